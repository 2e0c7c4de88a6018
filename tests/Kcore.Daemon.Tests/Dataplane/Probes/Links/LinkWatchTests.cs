using System.Net;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Probes.Links;
using static Kcore.Daemon.Tests.Dataplane.Probes.Links.LinkedCluster;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Links;

public sealed class LinkWatchTests
{
    [Theory]
    [InlineData(2, 1)]
    [InlineData(5, 1)]
    [InlineData(30, 2)]
    public void Both_ends_leave_a_NIC_that_fails_in_either_direction_and_later_return(int nodes, double seconds)
    {
        for (int seed = 0; seed < 12; seed++)
        {
            var cluster = new LinkedCluster(nodes, seed);
            IEnumerable<IPNetwork> used =
                Enumerable.Range(1, nodes - 1).SelectMany(n => new[] { cluster.InUse(0, n), cluster.InUse(n, 0) });
            Assert.All(used, link => Assert.Equal(First, link));

            cluster.Drops = (from, to, link) => link == First && (seed % 2 == 0 ? from : to) == 0;
            cluster.Run(seconds);
            Assert.All(used, link => Assert.Equal(Second, link));
            Assert.True(nodes == 2 || cluster.InUse(1, 2) == First);

            cluster.Drops = (_, _, _) => false;
            cluster.Run(9);
            Assert.All(used, link => Assert.Equal(Second, link));
            cluster.Run(6);
            Assert.All(used, link => Assert.Equal(First, link));
        }
    }

    [Fact]
    public void All_pairs_notice_the_dead_cable_between_two_switches()
    {
        var cluster = new LinkedCluster(30) { Drops = (from, to, link) => link != LinkEnd.Advertised && from < 15 != to < 15 };
        cluster.Run(2);

        Assert.All(
            from a in Enumerable.Range(0, 30) from b in Enumerable.Range(0, 30) where a != b select (a, b),
            pair => Assert.Equal(pair.a < 15 == pair.b < 15 ? First : LinkEnd.Advertised, cluster.InUse(pair.a, pair.b)));
    }

    [Theory]
    [InlineData(10)]
    [InlineData(100)]
    public void An_idle_node_sends_as_many_probes_in_a_large_cluster_as_in_a_small_one(int nodes)
    {
        var cluster = new LinkedCluster(nodes) { Questions = 0 };
        cluster.Run(20);

        Assert.InRange(cluster.Questions / 20.0 / nodes, 2.5, 2.8);
    }

    [Fact]
    public void The_failure_of_one_NIC_does_not_make_all_pairs_probe()
    {
        var cluster = new LinkedCluster(100) { Questions = 0, Drops = (from, to, link) => link == First && (from == 0 || to == 0) };
        cluster.Run(2);

        Assert.All(Enumerable.Range(1, 99), node => Assert.Equal((Second, Second), (cluster.InUse(0, node), cluster.InUse(node, 0))));
        Assert.InRange(cluster.Questions, 0, 100 * 99);
    }

    [Theory]
    [InlineData(3, false)]
    [InlineData(12, true)]
    public void A_new_link_is_taken_as_soon_as_the_last_node_knows_it(double secondsLate, bool isReported)
    {
        var cluster = new LinkedCluster(100) { Drops = (_, to, link) => link == First && to == 0 };
        int[] others = [.. Enumerable.Range(1, 99)];
        Array.ForEach([0, .. others], node => cluster.SetFirstLink(node, exists: false));
        Array.ForEach(others, node => cluster.SetFirstLink(node, exists: true));
        cluster.Run(secondsLate);
        Assert.All(others, node => Assert.Equal(isReported ? LinkState.Dead : LinkState.Unknown, cluster.StateOf(node, 0, First)));

        cluster.Drops = (_, _, _) => false;
        cluster.SetFirstLink(0, exists: true);
        cluster.Run(1);

        Assert.All(others, node => Assert.Equal((First, First), (cluster.InUse(0, node), cluster.InUse(node, 0))));
    }

    [Fact]
    public void Peers_that_do_not_answer_get_few_questions()
    {
        var cluster = new LinkedCluster(100) { Drops = (_, _, _) => true };
        Array.ForEach(cluster.Watches, watch => watch.Sweep());
        cluster.Run(0.3);
        cluster.Questions = 0;
        cluster.Run(1);

        Assert.InRange(cluster.Questions / 100, 1, 150);
    }

    [Fact]
    public void A_change_that_is_undone_at_once_still_has_its_event()
    {
        var cluster = new LinkedCluster(3) { Drops = (_, _, link) => link == First };
        ValueList<LinkSight> before = cluster.Watches[0].Sights;
        cluster.Run(2);
        ValueList<LinkSight> between = cluster.Watches[0].Sights;
        LinkChange[] changes =
            [.. LinkChange.Between(before, between, LinkHost.None), .. LinkChange.Between(between, before, LinkHost.None)];

        Assert.Equal(
            [
                $"traffic to nodes 2, 3 has changed from link {First} to link {Second}",
                $"traffic to nodes 2, 3 has changed from link {Second} to link {First}",
            ],
            LinkTexts.Changes(changes, node => $"{node.Value}").Select(text => text.Split(':')[0]));
    }

    [Fact]
    public void A_link_that_is_not_in_use_is_found_dead()
    {
        var cluster = new LinkedCluster(30) { Drops = (from, _, link) => from == 7 && link == LinkEnd.Advertised };
        cluster.Run(4);

        Assert.Equal((First, LinkState.Dead), (cluster.InUse(3, 7), cluster.StateOf(3, 7, LinkEnd.Advertised)));
    }

    [Fact]
    public void A_silent_daemon_changes_nothing_until_its_host_is_gone_too()
    {
        var cluster = new LinkedCluster(2) { Drops = (_, _, _) => true };
        cluster.Run(60);
        Assert.Equal((First, LinkState.Unknown), (cluster.InUse(0, 1), cluster.StateOf(0, 1, First)));

        cluster.Watches[0].Observe([PeerOf(0, 1) with { IsGone = true }], NoRoutes);
        cluster.Run(1);
        Assert.Equal(LinkEnd.Advertised, cluster.InUse(0, 1));

        cluster.Drops = (_, _, _) => false;
        cluster.Run(2);
        Assert.Equal(First, cluster.InUse(0, 1));
    }

    [Fact]
    public void A_link_that_fails_twice_waits_ten_minutes_unless_it_is_the_last_one()
    {
        var cluster = new LinkedCluster(2);
        foreach (IPNetwork expected in new[] { First, Second, Second })
        {
            cluster.Drops = (_, _, link) => link == First;
            cluster.Run(3);
            cluster.Drops = (_, _, _) => false;
            cluster.Run(500);
            Assert.Equal(expected, cluster.InUse(0, 1));
        }

        cluster.Drops = (_, _, link) => link != First;
        cluster.Run(1);
        Assert.Equal(First, cluster.InUse(0, 1));
    }

    [Fact]
    public void Rare_losses_change_no_link()
    {
        var random = new Random(1);
        var cluster = new LinkedCluster(3) { Drops = (_, _, _) => random.Next(100) == 0 };
        ValueList<LinkSight> before = cluster.Watches[0].Sights;
        cluster.Run(600);

        Assert.Same(before, cluster.Watches[0].Sights);
    }

    [Fact]
    public void A_restarted_daemon_keeps_its_route_and_ignores_recorded_answers()
    {
        var watch = new LinkWatch(1000);
        LinkPeer peer = PeerOf(0, 1);
        watch.Observe([peer], new Dictionary<IPAddress, IPAddress> { [peer.Address] = peer.Paths[1].Far.Address });
        for (int round = 0; round < 20; round++)
        {
            watch.Round(watch.NextRound);
            watch.Receive(new LinkProbe(peer.Node, First, 500 + round, 0), isAnswer: true);
            watch.Receive(new LinkProbe(peer.Node, First, 5000 + round, 0), isAnswer: true);
        }

        Assert.Equal(Second, Assert.Single(watch.Sights, sight => sight.IsInUse).Path.Link);
    }
}
