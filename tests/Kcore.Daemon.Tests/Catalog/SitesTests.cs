using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog;

public sealed class SitesTests
{
    [Theory]
    [InlineData("10.1.0.0/24 10.1.0.0/24 10.1.0.0/24", "Same Same")] // one LAN
    [InlineData("10.1.0.0/16 10.1.2.0/24 10.1.0.7/32", "Same Same")] // one LAN with different prefix lengths
    [InlineData("198.51.100.1/32 198.51.100.2/32 203.0.113.3/32", "Unknown Unknown")] // rented servers
    [InlineData("198.51.100.0/26 198.51.100.0/26 203.0.113.0/26", "Same Unknown")] // two of them happen to be neighbours
    [InlineData("10.1.0.0/24 10.2.0.0/24 10.3.0.0/24", "Unknown Unknown")] // one host in each rack
    [InlineData("10.1.0.0/24 10.1.0.0/24 10.2.0.0/24", "Same Other")] // an office and a branch
    [InlineData("10.1.0.0/24@192.0.2.1 10.1.0.0/24@192.0.2.1 10.1.0.0/24@192.0.2.2", "Same Other")] // two offices with one subnet
    [InlineData("10.1.0.0/24@192.0.2.9 10.1.0.0/24@192.0.2.1 203.0.113.3/32", "Other Other")] // only one host knows the new address
    [InlineData("main Main branch", "Same Other")]
    [InlineData("main branch -", "Same Same")] // a node of 0.3.0
    public void The_distance_follows_from_what_the_nodes_announce(string announced, string fromA)
    {
        var sites = new Sites(Snapshot(NodesAt(announced), Member(A), Member(B), Member(C)));

        Assert.Equal(fromA, $"{sites.Between(A, B)} {sites.Between(A, C)}");
    }

    [Fact]
    public void A_dead_node_still_belongs_to_its_site_and_one_that_has_left_does_not()
    {
        CatalogEntry[] nodes = NodesAt("10.1.0.0/24 10.1.0.0/24 203.0.113.3/32");

        Assert.Equal(SiteDistance.Other, new Sites(Snapshot(nodes, Member(A), Member(B, MemberStatus.Dead), Member(C))).Between(A, C));
        Assert.Equal(SiteDistance.Unknown, new Sites(Snapshot(nodes, Member(A), Member(B, MemberStatus.Left), Member(C))).Between(A, C));
    }

    [Fact]
    public void Only_the_site_of_a_silent_node_behind_NAT_may_be_stale()
    {
        CatalogEntry[] nodes = NodesAt("10.1.0.0/24@2001:db8::1 10.1.0.0/24@192.0.2.1 203.0.113.3/32");
        var sites = new Sites(Snapshot(nodes, Member(A), Member(B), Member(C, MemberStatus.Dead)));

        Assert.Equal("10.1.0.0/24@2001:db8::1", sites.NameOf(A));
        Assert.False(sites.MayBeStale);
        Assert.True(new Sites(Snapshot(nodes, Member(A), Member(B, MemberStatus.Dead), Member(C))).MayBeStale);
    }

    /// <summary>Returns the facts of the nodes A, B and C. A dash stands for a node that announces no site.</summary>
    internal static CatalogEntry[] NodesAt(string sites) => [.. sites.Split(' ').Zip([A, B, C], NodeAt)];

    private static CatalogEntry NodeAt(string site, NodeId node)
    {
        NodeFact fact = Snapshot([Node(node)]).View.Nodes[node] with { Level = Daemon.Cluster.FeatureLevel.Current, Site = Parse(site) };
        return Entry(node, FactKeys.Node, FactKind.Node, FactCodec.Encode(fact));
    }

    private static NodeSite? Parse(string site) => site.Split('@') switch
    {
        ["-"] => null,
        [var subnet, var address] => NodeSite.Of(setting: null, IPNetwork.Parse(subnet), IPAddress.Parse(address)),
        _ when site.Contains('/', StringComparison.Ordinal) => NodeSite.Of(setting: null, IPNetwork.Parse(site), publicAddress: null),
        _ => NodeSite.Of(site, IPNetwork.Parse("10.9.0.0/24"), publicAddress: null),
    };
}
