using System.Net;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Probes.Links;
using Kcore.Daemon.Findings;
using static Kcore.Daemon.Tests.Dataplane.Probes.Links.LinkedCluster;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Links;

public sealed class LinkLossTests
{
    private static readonly LinkHost Host = LinkHost.None with { Devices = [new("eth0", 2, true), new("eth1", 3, true)] };

    [Fact]
    public void Both_nodes_leave_a_lossy_link_in_the_same_second_and_name_its_loss()
    {
        for (int seed = 0; seed < 20; seed++)
        {
            var cluster = new LinkedCluster(2, seed) { Drops = Losing(5, seed, First) };
            ValueList<LinkSight> before = cluster.Watches[0].Sights;
            RunUntil(cluster, 90, () => cluster.StateOf(0, 1, First) == LinkState.Lossy);
            cluster.Run(1);

            Assert.Equal((Second, Second), (cluster.InUse(0, 1), cluster.InUse(1, 0)));
            Finding finding = Assert.Single(FindingsOf(cluster, 1));
            Assert.Equal(new FindingKey("links", "link-lossy", $"link/{First}"), finding.Key);
            Assert.Matches(
                @"^link 10.99.0.0/24 to node 1 loses packets, and is not used: \d+ % of the probes through eth1 ", finding.Text);
            string change = Assert.Single(LinkTexts.Changes(LinkChange.Between(before, cluster.Watches[0].Sights, Host), _ => "b"));
            Assert.Matches(@"from link 10.99.0.0/24 to link 10.98.0.0/24: \d+ % of the probes", change);
        }
    }

    [Fact]
    public void The_link_stays_unused_while_it_is_lossy_and_waits_ten_minutes_after_its_second_failure()
    {
        var cluster = new LinkedCluster(2) { Drops = Losing(3, 1, First) };
        RunUntil(cluster, 120, () => cluster.InUse(0, 1) == Second);
        Holds(cluster, 300, () => cluster.InUse(0, 1) == Second);
        Assert.InRange(cluster.Watches[0].Sights[0].LossPercent, 4, 9);

        cluster.Drops = (_, _, _) => false;
        RunUntil(cluster, 150, () => cluster.InUse(0, 1) == First && cluster.InUse(1, 0) == First);
        Assert.Empty(FindingsOf(cluster, 0));

        cluster.Drops = Losing(5, 2, First);
        RunUntil(cluster, 90, () => cluster.InUse(0, 1) == Second);
        cluster.Drops = (_, _, _) => false;
        Holds(cluster, 600, () => cluster.InUse(0, 1) == Second);
        Finding probation = Assert.Single(FindingsOf(cluster, 0));
        Assert.Equal("link-lossy", probation.Key.Kind);
        Assert.Contains("is on probation", probation.Text, StringComparison.Ordinal);
        RunUntil(cluster, 150, () => cluster.InUse(0, 1) == First);
    }

    [Fact]
    public void A_lossy_link_serves_while_it_is_the_only_path()
    {
        Func<int, int, IPNetwork, bool> loses = Losing(3, 1, First);
        var cluster = new LinkedCluster(2) { Drops = loses };
        RunUntil(cluster, 120, () => cluster.InUse(0, 1) == Second);

        cluster.Drops = (from, to, link) => link != First || loses(from, to, link);
        cluster.Run(2);
        Holds(cluster, 300, () => cluster.InUse(0, 1) == First && cluster.InUse(1, 0) == First);
        Assert.Contains(FindingsOf(cluster, 0), f => f.Text.Contains("is still in use, because no other link", StringComparison.Ordinal));

        cluster.Drops = loses;
        RunUntil(cluster, 15, () => cluster.InUse(0, 1) == Second && cluster.InUse(1, 0) == Second);
    }

    /// <summary>Behind a switch, only one of the two nodes may see the traffic.</summary>
    [Fact]
    public void A_link_that_drops_probes_while_one_end_is_busy_is_not_lossy()
    {
        var cluster = new LinkedCluster(2) { Drops = Losing(3, 1, First) };
        cluster.Watches[1].BusyDevices = ["eth1"];
        Holds(cluster, 600, () => NoneIsLossy(cluster));

        cluster.Watches[1].BusyDevices = [];
        RunUntil(cluster, 120, () => !NoneIsLossy(cluster));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(5)]
    [InlineData(20)]
    public void Hosts_that_lose_probes_on_all_links_make_none_lossy(int percent)
    {
        var cluster = new LinkedCluster(2) { Drops = Losing(percent, 1, First, Second, LinkEnd.Advertised) };
        Holds(cluster, 1800, () => NoneIsLossy(cluster));
    }

    [Fact]
    public void Outages_are_no_losses()
    {
        var cluster = new LinkedCluster(2);
        for (int outage = 0; outage < 20; outage++)
        {
            cluster.Drops = (_, _, link) => link == First;
            cluster.Run(2);
            cluster.Drops = (_, _, _) => false;
            Holds(cluster, 5, () => NoneIsLossy(cluster));
        }
    }

    [Theory]
    [InlineData(false, true, true)]
    [InlineData(true, true, false)]
    [InlineData(false, false, false)]
    public void A_probe_is_lost_only_without_a_late_answer_and_if_the_peer_was_responsive(bool isLate, bool isPrompt, bool isLossy)
    {
        var loss = new LinkLoss();
        for (int round = 0; round < 100; round++)
        {
            loss.Asked(round, isCompared: true, TimeSpan.FromSeconds(round));
            loss.AdvertisedAnswered(round, isPrompt);
            if (isLate)
            {
                loss.LinkAnswered(round - 2);
            }

            loss.Evaluate(TimeSpan.FromSeconds(round));
        }

        Assert.Equal(isLossy ? 100 : 0, loss.Percent);
    }

    [Fact]
    public void In_a_large_cluster_only_the_paths_through_the_lossy_NIC_change()
    {
        const int Nodes = 20;
        Func<int, int, IPNetwork, bool> loses = Losing(5, 1, First);
        var cluster = new LinkedCluster(Nodes) { Drops = (from, to, link) => (from == 0 || to == 0) && loses(from, to, link) };
        int[] others = [.. Enumerable.Range(1, Nodes - 1)];

        RunUntil(cluster, 600, () => others.All(node => (cluster.InUse(0, node), cluster.InUse(node, 0)) == (Second, Second)));

        Assert.All(others.Skip(1), node => Assert.Equal(First, cluster.InUse(1, node)));
    }

    [Fact]
    public void The_new_fields_of_a_probe_use_only_bits_that_older_nodes_ignore()
    {
        var random = new Random(1);
        for (int round = 0; round < 200; round++)
        {
            var plain = new LinkProbe(IdOf(1), First, random.NextInt64(), random.Next(10));
            LinkProbe full = plain with { LossPercent = random.Next(101), IsBusy = random.Next(2) == 0 };

            Assert.Equal(full, LinkProbe.Of(full.Peer, full.Nonce));
            Assert.Equal(plain.Nonce, full.Nonce & ~((UInt128)ushort.MaxValue << 80));
        }
    }

    [Fact]
    public void A_device_is_busy_for_as_long_as_its_counters_rise_fast()
    {
        long? bytes = 1L << 40;
        var traffic = new LinkTraffic(device => device == "eth1" ? bytes : 0);
        string BusyAfter(double seconds, long? more)
        {
            bytes += more;
            return string.Join(' ', traffic.BusyAmong(["eth1", "eth2"], TimeSpan.FromSeconds(seconds)));
        }

        Assert.Equal(
            ["", "eth1", "eth1", "", "eth1", ""],
            [BusyAfter(1, 0), BusyAfter(2, 11_000_000), BusyAfter(2.5, 0), BusyAfter(12, 11_000_000), BusyAfter(13, 5_000_000),
                BusyAfter(14, null)]);
    }

    private static Func<int, int, IPNetwork, bool> Losing(int percent, int seed, params IPNetwork[] links)
    {
        var random = new Random(seed);
        return (_, _, link) => links.Contains(link) && random.Next(100) < percent;
    }

    private static bool NoneIsLossy(LinkedCluster cluster) => cluster.Watches.SelectMany(w => w.Sights).All(s => s.LossPercent == 0);

    private static IEnumerable<Finding> FindingsOf(LinkedCluster cluster, int node) =>
        LinkTexts.Findings(new LinkStatus(Host, cluster.Watches[node].Sights, null), id => $"{id.Value}");

    private static void RunUntil(LinkedCluster cluster, int secondsMax, Func<bool> condition)
    {
        for (int second = 0; second < secondsMax && !condition(); second++)
        {
            cluster.Run(1);
        }

        Assert.True(condition(), $"not within {secondsMax} simulated seconds");
    }

    private static void Holds(LinkedCluster cluster, int seconds, Func<bool> condition)
    {
        for (int second = 0; second < seconds; second++)
        {
            cluster.Run(1);
            Assert.True(condition(), $"not in simulated second {second}");
        }
    }
}
