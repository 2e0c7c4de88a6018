namespace Kcore.Daemon.Tests.Dataplane.Probes.Mesh;

/// <summary>All hosts of a LAN share one CPU. All times are simulated.</summary>
public sealed class MeshOverloadTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    [Fact]
    public void A_stall_of_25_nodes_causes_no_lasting_overload() => RecoverFromStall(size: 25);

    [Fact]
    [Trait("Category", "long")]
    public void All_of_100_nodes_enter_the_mesh_at_once_and_recover_from_a_stall() => RecoverFromStall(size: 100);

    [Fact]
    [Trait("Category", "long")]
    public void A_queue_that_is_longer_than_the_memory_of_the_questions_ends_too()
    {
        var world = new MeshSimulation(seed: 1, size: 60, servers: 0, isLan: true) { CpuPerPacket = TimeSpan.FromMicroseconds(250) };
        world.Stall(30 * Second);

        world.Run(3 * Second);

        world.Converge(limit: 240 * Second);
    }

    [Fact]
    public void Late_answers_on_paths_in_use_cause_at_most_twice_as_many_questions()
    {
        MeshSimulation world = Started(size: 10);
        world.Hosts.ForEach(host => world.Repeat(Second / 10, () => true, () => SendToAll(host)));
        world.Run(5 * Second);
        long idle = QuestionsDuring(world, () => world.Run(20 * Second));

        long late = QuestionsDuring(world, () =>
        {
            for (int i = 0; i < 20; i++)
            {
                world.Stall(0.4 * Second);
                world.Run(Second);
            }
        });

        Assert.InRange(late, 1, 2 * idle);

        void SendToAll(SimulatedHost from) => world.Hosts.ForEach(to => MeshSimulation.SendData(from, to));
    }

    private static void RecoverFromStall(int size)
    {
        MeshSimulation world = Started(size);

        world.Begin("a stall");
        world.Stall(2 * Second);
        world.Run(15 * Second);

        Assert.InRange(world.Backlog, TimeSpan.Zero, Second / 10);
        world.Converge(limit: TimeSpan.Zero);
    }

    private static MeshSimulation Started(int size)
    {
        var world = new MeshSimulation(seed: 1, size, servers: 0, isLan: true) { CpuPerPacket = TimeSpan.FromMicroseconds(150) };
        world.Run(3 * Second);
        world.Converge(limit: 30 * Second);
        world.Run(10 * Second);
        return world;
    }

    private static long QuestionsDuring(MeshSimulation world, Action run)
    {
        long before = world.Questions;
        run();
        return world.Questions - before;
    }
}
