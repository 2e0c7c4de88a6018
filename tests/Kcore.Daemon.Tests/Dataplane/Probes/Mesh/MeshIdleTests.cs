using System.Globalization;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Mesh;

/// <summary>What an idle node sends. All times are simulated.</summary>
public sealed class MeshIdleTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private static readonly int Nodes =
        int.Parse(Environment.GetEnvironmentVariable("KCORE_MESH_NODES") ?? "60", CultureInfo.InvariantCulture);

    [Fact]
    [Trait("Category", "long")]
    public void A_large_mesh_recovers_from_a_stall_and_then_sends_at_most_twice_as_much_from_each_node_as_one_of_10()
    {
        double small = PacketsOfIdleNode(size: 10), large = PacketsOfIdleNode(Nodes);

        output.WriteLine($"packets a second from each node: {small:F1} among 10, {large:F1} among {Nodes}");
        Assert.InRange(large, 1, 2 * small);
    }

    [Fact]
    public void Only_a_host_with_a_firewall_sends_keepalives_and_a_new_firewall_is_noticed()
    {
        var world = new MeshSimulation(seed: 1, size: 8, servers: 0, isLan: true);
        world.Hosts[0].HasFirewall = true;
        world.Run(40 * Second);
        Assert.Equal([7, 0, 0, 0, 0, 0, 0, 0], world.Hosts.Select(KeepalivesOf));

        world.Hosts[1].HasFirewall = true;
        world.Run(25 * Second);
        Assert.Equal([7, 7, 0, 0, 0, 0, 0, 0], world.Hosts.Select(KeepalivesOf));
    }

    [Fact]
    public void A_host_behind_NAT_sends_keepalives_only_through_its_router()
    {
        var world = new MeshSimulation(seed: 1, size: 8, servers: 2, isLan: true);
        world.Run(60 * Second);

        Assert.Equal([0, 0, 2, 2, 2, 2, 2, 2], world.Hosts.Select(KeepalivesOf));
    }

    [Fact]
    [Trait("Category", "long")]
    public void Idle_pairs_behind_NAT_search_rarely()
    {
        var world = new MeshSimulation(seed: 1, size: 40, servers: 2);
        world.Run(120 * Second);
        long before = world.Questions;

        world.Run(60 * Second);

        double questions = (world.Questions - before) / 60.0 / world.Hosts.Count;
        output.WriteLine($"{questions:F1} questions a second from each node");
        Assert.InRange(questions, 1, 16);
    }

    private static int KeepalivesOf(SimulatedHost host) => host.Device!.Peers.Count(peer => peer.Info.Keepalive > 0);

    /// <summary>A hundred hosts share one CPU. More hosts get one for each 10,000 paths, so 20 of 500 share one.</summary>
    private double PacketsOfIdleNode(int size)
    {
        TimeSpan cpu = TimeSpan.FromMicroseconds(150) / Math.Max(1, size * size / 10_000);
        var world = new MeshSimulation(seed: 1, size, servers: 0, isLan: true) { CpuPerPacket = cpu };
        world.Run(3 * Second);
        output.WriteLine($"{size} nodes have their paths after {world.Converge(limit: 60 * Second).TotalSeconds + 3:F0} s");

        world.Begin("a stall");
        world.Stall(2 * Second);
        world.Run(15 * Second);
        Assert.InRange(world.Backlog, TimeSpan.Zero, Second / 10);
        world.Converge(limit: TimeSpan.Zero);

        // Each node checks four paths in a second. The first sessions have then expired too.
        world.Run((130 + (size / 4)) * Second);
        long before = world.Packets;
        world.Run(30 * Second);
        return (world.Packets - before) / 30.0 / size;
    }
}
