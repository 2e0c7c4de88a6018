using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Probes.Links;
using Kcore.Daemon.Findings;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Links;

/// <summary>Node A judges itself. It has a link to node B, and none to the witness C.</summary>
public sealed class AdvertisedRuleTests
{
    private static readonly AdvertisedFact Isolated = new(IsIsolated: true, IsLost: false), Lost = new(IsIsolated: true, IsLost: true);

    private readonly AdvertisedRule _rule = new(A);
    private AdvertisedFact? _own, _ofPeer;
    private MemberStatus _peerStatus = MemberStatus.Alive;

    [Fact]
    public void A_node_has_lost_the_network_after_30_seconds_and_until_it_has_worked_for_30()
    {
        Assert.Null(At(0, isIsolated: false));
        Assert.Equal(Isolated, At(10, isIsolated: true));
        Assert.Equal(Isolated, At(39, isIsolated: true));
        Assert.Equal(Lost, At(40, isIsolated: true));
        Assert.Equal(Lost with { IsIsolated = false }, At(100, isIsolated: false));
        Assert.Equal(Lost with { IsIsolated = false }, At(129, isIsolated: false));
        Assert.Null(At(130, isIsolated: false));
    }

    [Theory]
    [InlineData(20, true)]
    [InlineData(90, true)]
    [InlineData(160, false)]
    public void Outages_of_8_seconds_add_up_unless_they_are_rare(int period, bool isLost)
    {
        AdvertisedFact?[] facts = [.. Enumerable.Range(0, 1000).Select(second => At(second, isIsolated: second % period < 8))];

        Assert.Equal(isLost, Array.Exists(facts, fact => fact is { IsLost: true }));
    }

    [Fact]
    public void A_dead_switch_is_no_fault_of_a_node_although_its_ports_return_seconds_apart()
    {
        At(0, isIsolated: true);
        _ofPeer = Isolated;
        At(2, isIsolated: true);
        Assert.Equal(Isolated, At(600, isIsolated: true));
        _ofPeer = null;
        At(601, isIsolated: true);
        Assert.Equal(Isolated, At(625, isIsolated: true));
    }

    [Fact]
    public void The_verdict_outlasts_a_restart_of_the_daemon()
    {
        _own = Lost;
        Assert.Equal(Lost with { IsIsolated = false }, At(0, isIsolated: false));
        Assert.Equal(Lost, At(2, isIsolated: true));
        At(10, isIsolated: false);
        Assert.Null(At(40, isIsolated: false));
    }

    [Fact]
    public void The_verdict_stays_when_the_switch_dies_too()
    {
        At(0, isIsolated: true);
        At(30, isIsolated: true);
        _ofPeer = Isolated;
        At(31, isIsolated: true);
        Assert.Equal(Lost, At(900, isIsolated: true));
    }

    [Fact]
    public void A_suspect_peer_proves_nothing()
    {
        _peerStatus = MemberStatus.Suspect;
        At(0, isIsolated: true);
        Assert.Equal(Isolated, At(100, isIsolated: true));
    }

    [Fact]
    public void A_dead_NIC_hides_all_peers_from_its_own_node_only()
    {
        var cluster = new LinkedCluster(20);
        Assert.DoesNotContain(cluster.Watches, watch => AdvertisedRule.MissesAllPeers(watch.Sights));

        cluster.Drops = (from, to, link) => link == LinkEnd.Advertised && (from == 3 || to == 3);
        cluster.Run(15);

        Assert.Equal([3], Enumerable.Range(0, 20).Where(node => AdvertisedRule.MissesAllPeers(cluster.Watches[node].Sights)));
    }

    [Fact]
    public void A_node_without_links_probes_nobody() => Assert.False(AdvertisedRule.MissesAllPeers([]));

    [Fact]
    public void Only_nodes_without_a_common_link_are_probed()
    {
        var sight = new LinkSight(B, LinkedCluster.PeerOf(0, 1).Paths[^1], LinkState.Dead, IsInUse: false);

        Assert.Equal(C, Assert.Single(_rule.ThirdNodes([sight], Facts())).Id);
    }

    [Fact]
    public void Only_the_verdict_is_a_finding_and_keeps_VMs_away()
    {
        _ofPeer = Isolated;
        AdvertisedNetwork.Exclude(B, Facts());
        Assert.Empty(AdvertisedNetwork.FindingsOf(Facts()));

        _ofPeer = Lost with { IsIsolated = false };
        RefusedException refusal = Assert.Throws<RefusedException>(() => AdvertisedNetwork.Exclude(B, Facts()));
        Assert.StartsWith("node node-b has lost the advertised network", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(new FindingKey("links", "advertised-lost", "node/node-b"), Assert.Single(AdvertisedNetwork.FindingsOf(Facts())).Key);
    }

    private static CatalogEntry Linked(NodeId node)
    {
        LinkEnd end = LinkedCluster.PeerOf(0, 1).Paths[0].Own;
        var fact = new NodeFact(Member(node).Name, Member(node).Endpoint.Address, false, "0.3.0", 1500, "eth0", true);
        return Entry(node, FactKeys.Node, FactKind.Node, FactCodec.Encode(fact with { Level = (int)KcoreRelease.Version040, Links = [end] }));
    }

    private AdvertisedFact? At(int second, bool isIsolated) => _rule.Next(isIsolated, Facts(), TimeSpan.FromSeconds(second));

    private CatalogSnapshot Facts()
    {
        List<CatalogEntry> entries = [Linked(A), Linked(B), CurrentNode(C)];
        if (_own is not null)
        {
            entries.Add(Entry(A, FactKeys.Advertised, FactKind.Advertised, FactCodec.Encode(_own)));
        }

        if (_ofPeer is not null)
        {
            entries.Add(Entry(B, FactKeys.Advertised, FactKind.Advertised, FactCodec.Encode(_ofPeer)));
        }

        return Snapshot(entries, Member(A), Member(B, _peerStatus), Member(C));
    }
}
