using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Members;
using Kcore.Gossip;
using Kcore.Simulation.Engine;

namespace Kcore.Simulation.Gossip;

/// <summary>Counts what one event costs each of the other nodes, beyond their idle work, in a cluster and in one that is five times as large.</summary>
public sealed class WorkPerEventTests
{
    private static readonly TimeSpan Window = TimeSpan.FromSeconds(12);

    [Fact]
    public void A_join_costs_each_node_the_same_few_datagrams_one_view_and_no_stream() => Compare(datagrams: 20, views: 1.5, cluster =>
    {
        SimulatedNode newcomer = cluster.AddHost();
        cluster.Start(newcomer, [cluster.Nodes[0].Endpoint]);
        foreach (FactKind kind in (FactKind[])[FactKind.Keys, FactKind.Claim, FactKind.Processor, FactKind.Node, FactKind.Participation])
        {
            cluster.RunFor(TimeSpan.FromMilliseconds(40));
            cluster.Put(newcomer, new LocalWrite(kind.ToString(), (ushort)kind, new byte[100]));
        }
    });

    [Fact]
    public void A_suspicion_and_its_refutation_cost_each_node_the_same_few_datagrams_one_view_and_no_stream() => Compare(datagrams: 15, views: 2, cluster =>
    {
        SimulatedNode slow = cluster.Nodes[7];
        while (cluster.Running.All(n => n.Core!.Members.Find(slow.Id)!.Status == MemberStatus.Alive))
        {
            cluster.Stall(slow, TimeSpan.FromMilliseconds(100));
            cluster.RunFor(TimeSpan.FromMilliseconds(50));
        }
    });

    [Fact]
    public void Reports_of_all_nodes_share_their_datagrams_and_need_no_stream()
    {
        Work work = Measure(100, cluster =>
        {
            foreach (SimulatedNode node in cluster.Nodes)
            {
                cluster.Put(node, new LocalWrite("network", (ushort)FactKind.Participation, new byte[50]));
                cluster.RunFor(TimeSpan.FromMilliseconds(30));
            }

            cluster.RunUntil(cluster.InSync, TimeSpan.FromSeconds(3), "all reports");
        });

        Assert.True(work is { Datagrams: < 60, Views: <= 3, Streams: 0 }, work.ToString());
    }

    [Fact]
    public void A_pause_of_one_node_is_no_work_for_the_others()
    {
        Work work = Measure(100, cluster => cluster.Stall(cluster.Nodes[7], TimeSpan.FromSeconds(1.5)));

        Assert.True(work is { Datagrams: < 1, Views: 0, Streams: 0 }, work.ToString());
    }

    private static void Compare(double datagrams, double views, Action<GossipCluster> happen)
    {
        Work small = Measure(40, happen), large = Measure(200, happen);

        Assert.All([small, large], work => Assert.True(work.Datagrams <= datagrams && work.Views <= views && work.Streams < 0.2, work.ToString()));
        Assert.True(large.Datagrams <= (1.25 * small.Datagrams) + 1, $"{small}, but {large}");
        Assert.True(small is { Datagrams: >= 3, Views: >= 1 }, $"the event has not reached all nodes: {small}");
    }

    private static Work Measure(int count, Action<GossipCluster> happen)
    {
        var cluster = new GossipCluster(1, count, new GossipOptions { IsReport = FactUrgency.IsReport }) { Trace = null };
        var shells = cluster.Nodes.ToDictionary(n => n, n => new Shell(n));
        cluster.Watch = (node, effect) => shells.GetValueOrDefault(node)?.Take(effect, cluster.Now);
        cluster.StartAll();
        cluster.RunUntil(() => cluster.InSync() && cluster.AllSeeAll(), TimeSpan.FromMinutes(1), "a full view", TimeSpan.FromSeconds(1));
        foreach (SimulatedNode node in cluster.Nodes)
        {
            cluster.Put(node, new LocalWrite("node", (ushort)FactKind.Node, new byte[10]));
        }

        cluster.RunFor(TimeSpan.FromSeconds(15));
        Work idle = During(() => { });
        Work busy = During(() => happen(cluster));
        return busy with { Datagrams = busy.Datagrams - idle.Datagrams };

        Work During(Action action)
        {
            (Work before, TimeSpan end) = (Total(), cluster.Now + Window);
            action();
            cluster.RunFor(end - cluster.Now);
            Work after = Total();
            return new Work((after.Datagrams - before.Datagrams) / count, (after.Views - before.Views) / count, (after.Streams - before.Streams) / count);
        }

        Work Total() => new(shells.Keys.Sum(n => n.Sent.Datagrams), shells.Values.Sum(s => s.ViewsUntil(cluster.Now)), shells.Values.Sum(s => s.Streams));
    }

    private sealed record Work(double Datagrams, double Views, double Streams);

    /// <summary>Passes the effects of a core to the rule of the daemon that decides on views.</summary>
    private sealed class Shell(SimulatedNode node)
    {
        private readonly ViewPace _pace = new(node.Id, FactUrgency.Of);
        private int _views;

        public int Streams { get; private set; }

        public int ViewsUntil(TimeSpan now)
        {
            if (_pace.Due <= now)
            {
                _views++;
                _pace.Published();
            }

            return _views;
        }

        public void Take(GossipEffect effect, TimeSpan now)
        {
            ViewsUntil(now);
            Streams += effect is GossipEffect.OpenStream ? 1 : 0;
            _pace.Note(effect, node.Core!.MemberCount, now);
        }
    }
}
