using Kcore.Gossip;
using Kcore.Simulation.Engine;

namespace Kcore.Simulation.Gossip;

/// <summary>Everything that node 0 sends waits in a queue of up to one second.</summary>
[Trait("Category", "short")]
public sealed class FullUplinkTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(12)]
    public void No_member_is_suspected_once_the_delay_is_known(int nodes)
    {
        GossipCluster cluster = WithFullUplink(nodes);
        int suspicions = 0;
        cluster.Watch = (_, effect) => suspicions += effect is GossipEffect.MemberChanged { After.Status: not MemberStatus.Alive } ? 1 : 0;

        cluster.RunFor(120 * Second);

        Assert.Equal(0, suspicions);
    }

    [Fact]
    public void The_crash_of_another_member_is_known_within_the_usual_time() => Crash(index: 2, within: 5 * Second);

    [Fact]
    public void The_crash_of_the_slow_member_is_known_some_seconds_later() => Crash(index: 0, within: 10 * Second);

    private static void Crash(int index, TimeSpan within)
    {
        // With fewer nodes, the shortest suspicion would need the slow member as a witness.
        GossipCluster cluster = WithFullUplink(nodes: 6);
        SimulatedNode crashed = cluster.Nodes[index];

        cluster.Crash(crashed, loseWriteBehind: false);
        cluster.RunFor(within);

        Assert.Equal(MemberStatus.Dead, cluster.Nodes[1].Core!.Members.Find(crashed.Id)!.Status);
    }

    private static GossipCluster WithFullUplink(int nodes)
    {
        var cluster = new GossipCluster(seed: 5, nodes) { Trace = null };
        cluster.StartAll();
        cluster.RunUntil(() => cluster.InSync() && cluster.AllSeeAll(), 60 * Second, "a full view", Second);
        cluster.Network.Queue(0, Second);
        cluster.RunFor(30 * Second);
        return cluster;
    }
}
