using Kcore.Gossip;
using Kcore.Simulation.Engine;

namespace Kcore.Simulation.Gossip;

/// <summary>All nodes are short of processor time: each one stops again and again, for up to 1.5 s.</summary>
[Trait("Category", "short")]
public sealed class OverloadTests
{
    private const int Nodes = 60;

    private readonly GossipCluster _cluster = new(3, Nodes) { Trace = null };
    private readonly Random _random = new(3);
    private int _suspicions;
    private int _deaths;
    private int _streams;

    public OverloadTests()
    {
        _cluster.StartAll();
        _cluster.RunUntil(() => _cluster.InSync() && _cluster.AllSeeAll(), TimeSpan.FromMinutes(1), "a full view", TimeSpan.FromSeconds(1));
        _cluster.RunFor(TimeSpan.FromSeconds(15));
        _cluster.Watch = (node, effect) =>
        {
            _suspicions += effect is GossipEffect.MemberChanged { After.Status: MemberStatus.Suspect } change && change.Accuser == node.Id ? 1 : 0;
            _deaths += effect is GossipEffect.MemberChanged { After.Status: MemberStatus.Dead } ? 1 : 0;
            _streams += effect is GossipEffect.OpenStream ? 1 : 0;
        };
    }

    [Fact]
    public void Overloaded_nodes_accuse_nobody_and_send_less_than_idle_ones()
    {
        long idle = SentDuring(() => _cluster.RunFor(TimeSpan.FromMinutes(1)));
        Overload(TimeSpan.FromSeconds(15));

        long overloaded = SentDuring(() => Overload(TimeSpan.FromMinutes(1)));

        Assert.Equal((0, 0), (_suspicions, _streams));
        Assert.InRange(overloaded, 1, idle);
        _cluster.RunUntil(_cluster.AllSeeAll, TimeSpan.FromSeconds(5), "a full view");
    }

    [Fact]
    public void A_node_that_stops_for_long_when_an_overload_begins_is_not_declared_dead()
    {
        _cluster.Stall(_cluster.Nodes[9], TimeSpan.FromSeconds(8));
        Overload(TimeSpan.FromSeconds(15));

        Assert.Equal(0, _deaths);
    }

    [Fact]
    public void While_many_members_refute_suspicions_a_longer_silence_is_no_death()
    {
        Storm(TimeSpan.FromSeconds(30));
        _deaths = 0;

        _cluster.Stall(_cluster.Nodes[9], TimeSpan.FromSeconds(30));
        Storm(TimeSpan.FromSeconds(35));

        Assert.Equal(0, _deaths);
    }

    [Fact]
    public void A_crash_is_known_also_if_a_storm_never_ends()
    {
        Storm(TimeSpan.FromSeconds(30));
        SimulatedNode crashed = _cluster.Nodes[9];
        _cluster.Crash(crashed, loseWriteBehind: false);
        Storm(TimeSpan.FromSeconds(90));

        Assert.Equal(MemberStatus.Dead, _cluster.Nodes[0].Core!.Members.Find(crashed.Id)!.Status);
    }

    [Fact]
    public void A_crash_during_overload_is_known_soon_after_it_at_the_latest()
    {
        Overload(TimeSpan.FromSeconds(15));
        SimulatedNode crashed = _cluster.Nodes[9];
        _cluster.Crash(crashed, loseWriteBehind: false);
        Overload(TimeSpan.FromSeconds(5));

        _cluster.RunUntil(() => _cluster.Running.All(n => Dead(n).SequenceEqual([crashed.Id])), TimeSpan.FromSeconds(20), "only the crashed node is dead");

        static IEnumerable<NodeId> Dead(SimulatedNode node) => node.Core!.Members.Members.Where(m => m.Status == MemberStatus.Dead).Select(m => m.Id);
    }

    private long SentDuring(Action action)
    {
        long before = _cluster.Nodes.Sum(n => n.Sent.Datagrams);
        action();
        return _cluster.Nodes.Sum(n => n.Sent.Datagrams) - before;
    }

    /// <summary>Stops one member after the other for so long that many of them are suspected.</summary>
    private void Storm(TimeSpan time)
    {
        for (TimeSpan end = _cluster.Now + time; _cluster.Now < end; _cluster.RunFor(TimeSpan.FromMilliseconds(500)))
        {
            SimulatedNode[] awake = [.. _cluster.Nodes.Skip(10).Where(n => n.StalledUntil + TimeSpan.FromSeconds(3) < _cluster.Now)];
            _cluster.Stall(awake[_random.Next(awake.Length)], TimeSpan.FromSeconds(_random.Next(2, 16)));
        }
    }

    private void Overload(TimeSpan time)
    {
        for (TimeSpan end = _cluster.Now + time; _cluster.Now < end; _cluster.RunFor(TimeSpan.FromMilliseconds(100)))
        {
            foreach (SimulatedNode node in _cluster.Running.Where(n => n.StalledUntil < _cluster.Now && _random.Next(10) == 0))
            {
                _cluster.Stall(node, TimeSpan.FromMilliseconds(_random.Next(200, 1500)));
            }
        }
    }
}
