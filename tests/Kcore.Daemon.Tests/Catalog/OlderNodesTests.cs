using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Vms.Requests;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog;

public sealed class OlderNodesTests
{
    private static readonly Feature Teleports = new(KcoreRelease.Unreleased, "cannot teleport");

    private static CatalogSnapshot Mixed => Snapshot(
    [
        Announced(A, "node-a", FeatureLevel.Current),
        Announced(C, "node-c", FeatureLevel.Oldest),
        Announced(B, "node-b", FeatureLevel.Oldest),
    ]);

    [Fact]
    public void Nodes_below_the_newest_level_are_named_also_when_they_are_down()
    {
        CatalogEntry[] nodes = [Announced(C, "node-c", 0), Announced(A, "node-a", 1), Announced(B, "node-b", 2)];

        Assert.Equal<string>(
            [
                "node-a runs version 0.4.0 with feature level 1; the newest in the cluster is 2",
                "node-c runs version 0.4.0 with feature level 0; the newest in the cluster is 2",
            ],
            OlderNodes.Of(Snapshot(nodes)));
        Assert.Empty(OlderNodes.Of(Snapshot([nodes[0], Node(A), Node(B)])));
        Assert.Empty(OlderNodes.Of(Snapshot([])));
        Assert.Empty(OlderNodes.Of(Snapshot([nodes[2], nodes[0], Removed(C)])));
    }

    [Fact]
    public void All_work_since_the_last_release_shares_one_level()
    {
        Assert.Equal(FeatureLevel.Oldest, (int)KcoreRelease.Version040);
        Assert.Equal(FeatureLevel.Oldest + 1, FeatureLevel.Current);
        Assert.Equal(FeatureLevel.Current, (int)KcoreRelease.Unreleased);
    }

    [Fact]
    public void A_refusal_names_every_node_that_needs_an_upgrade()
    {
        CatalogSnapshot now = Mixed;
        now.Require(Teleports, on: A);

        Problem problem = Assert.Throws<RefusedException>(() => now.Require(Teleports, "it stays here", instead: "ssh works")).Problem;
        Assert.Equal("it stays here, because node node-b runs version 0.4.0, which cannot teleport", problem.Message);
        Assert.Equal<string>(["it is possible after an upgrade of kcored on node-b, node-c", "ssh works"], problem.Details);
        problem = Assert.Throws<RefusedException>(() => now.Require(Teleports, on: C)).Problem;
        Assert.Equal(
            (ErrorCode.FailedPrecondition, "node node-c runs version 0.4.0, which cannot teleport"), (problem.Code, problem.Message));
    }

    [Fact]
    public void A_setting_is_not_forwarded_to_a_node_that_cannot_read_it()
    {
        var request = new CreateVmRequest { Name = "db", Description = "shop", InheritedGroups = "web" };
        VmSetting.CheckKnown(request, A, Mixed);
        VmSetting.CheckKnown(request with { InheritedGroups = null }, B, Mixed);

        Problem problem = Assert.Throws<RefusedException>(() => VmSetting.CheckKnown(request, B, Mixed)).Problem;
        Assert.Equal(Feature.InheritedGroups.LackOf("node-b", "0.4.0"), problem.Message);
    }

    [Fact]
    public void A_node_that_has_announced_nothing_neither_has_nor_lacks_a_feature() =>
        Assert.False(Snapshot([]).Has(A, Teleports) || Snapshot([]).Lacks(A, Teleports));

    private static CatalogEntry Announced(NodeId node, string name, int level) => Entry(
        node, FactKeys.Node, FactKind.Node, FactCodec.Encode(new NodeFact(name, IPAddress.Parse("192.0.2.1"), false, "0.4.0", 1500, "eth0", false) { Level = level }));
}
