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
    [Fact]
    public void Nodes_below_the_newest_level_are_named_also_when_they_are_down()
    {
        CatalogEntry[] nodes = [Announced(C, "node-c", 0), Announced(A, "node-a", 1), Announced(B, "node-b", 2)];

        Assert.Equal<string>(
            [
                "node-a runs version 0.1.0 with feature level 1; the newest in the cluster is 2",
                "node-c runs version 0.1.0 with feature level 0; the newest in the cluster is 2",
            ],
            OlderNodes.Of(Snapshot(nodes)));
        Assert.Empty(OlderNodes.Of(Snapshot([nodes[0], Node(A), Node(B)])));
        Assert.Empty(OlderNodes.Of(Snapshot([])));
        Assert.Empty(OlderNodes.Of(Snapshot([nodes[2], nodes[0], Removed(C)])));
    }

    [Fact]
    public void Each_node_that_ignores_a_part_of_a_network_is_named_with_what_is_missing()
    {
        CatalogEntry[] nodes = [Announced(A, "node-a", FeatureLevel.Current), Announced(B, "node-b", 9), Announced(C, "node-c", 2)];
        CatalogSnapshot now = Snapshot(nodes);
        NetworkSpec plain = Overlay(), six = plain with { Prefix6 = IPAddress.IPv6Any };
        var ports = new PortRules([new PublishRule(TransportProtocol.Tcp, 443, "web", 443)]);
        const string runs = "runs version 0.1.0, which", upgrade = "upgrade kcored there";

        Assert.Empty(OlderNodes.Ignoring(plain, null, now));
        Assert.Equal([$"node node-c {runs} gives guests no IPv6 addresses: {upgrade}"], OlderNodes.Ignoring(six, null, now));
        Assert.Equal([$"node node-c {runs} does not publish ports of vxlan networks: {upgrade}"], OlderNodes.Ignoring(plain with { Ports = ports }, null, now));
        Assert.Equal(
            [$"node node-c {runs} gives guests no IPv6 addresses and does not publish ports of vxlan networks: {upgrade}"],
            OlderNodes.Ignoring(six with { Ports = ports }, null, now));

        // Only these nodes have the network, or the port.
        Assert.Empty(OlderNodes.Ignoring(six with { Nodes = NodeSelection.OnlyOn(A) }, null, now));
        Assert.Empty(OlderNodes.Ignoring(six with { Type = NetworkType.Nat }, A, now));
        Assert.Single(OlderNodes.Ignoring(six with { Type = NetworkType.Nat }, C, now));
        Assert.Empty(OlderNodes.Ignoring(plain with { Ports = new PortRules([ports.Rules[0] with { Host = "node-a" }]) }, null, now));
        now = Snapshot([.. nodes, Claim(Created(A, "prod", 1, 1, six with { Ports = ports }))]);
        Assert.Single(CatalogFindings.Of(now, A, "node-a"), f => f.Key is { Check: "networks", Kind: "older-node" });
    }

    [Fact]
    public void All_work_since_the_last_release_shares_one_level()
    {
        Assert.Equal([0, 2, 9, 13, 18, 19, 20, 21], Enum.GetValues<KcoreRelease>().Select(r => (int)r));
        Assert.Equal(FeatureLevel.Current, (int)KcoreRelease.Unreleased);
    }

    [Fact]
    public void A_refusal_names_every_node_that_needs_an_upgrade()
    {
        CatalogSnapshot now = Snapshot([Announced(A, "node-a", 13), Announced(C, "node-c", 2), Announced(B, "node-b", 9)]);
        now.Require(Feature.Vms);
        now.Require(Feature.Https, on: A);

        Problem problem = Assert.Throws<RefusedException>(() => now.Require(Feature.Https, "it stays off", instead: "ssh works")).Problem;
        Assert.Equal("it stays off, because node node-b runs version 0.1.0, which has no HTTPS", problem.Message);
        Assert.Equal<string>(["it is possible after an upgrade of kcored on node-b, node-c", "ssh works"], problem.Details);
        problem = Assert.Throws<RefusedException>(() => now.Require(Feature.Https, on: C)).Problem;
        Assert.Equal(
            (ErrorCode.FailedPrecondition, "node node-c runs version 0.1.0, which has no HTTPS"), (problem.Code, problem.Message));
    }

    [Fact]
    public void A_setting_is_not_forwarded_to_a_node_that_cannot_read_it()
    {
        CatalogSnapshot now = Snapshot([Announced(A, "node-a", 19), Announced(B, "node-b", 18)]);
        var request = new CreateVmRequest { Name = "db", Description = "shop", ShutdownTimeoutSeconds = StopVmRequest.UsualSeconds };
        VmSetting.CheckKnown(request, A, now);
        VmSetting.CheckKnown(request with { ShutdownTimeoutSeconds = null }, B, now);

        Problem problem = Assert.Throws<RefusedException>(() => VmSetting.CheckKnown(request, B, now)).Problem;
        Assert.Equal(Feature.ShutdownTimeout.LackOf("node-b", "0.1.0"), problem.Message);

        var card = new VmDeviceRequest("01:00.0");
        request = new CreateVmRequest { Name = "db", Devices = [card] };
        VmSetting.CheckKnown(request, B, now);
        Assert.Throws<RefusedException>(() => VmSetting.CheckKnown(request with { Devices = [card with { Rom = "none" }] }, B, now));
    }

    [Fact]
    public void A_node_that_has_announced_nothing_neither_has_nor_lacks_a_feature() =>
        Assert.False(Snapshot([]).Has(A, Feature.Vms) || Snapshot([]).Lacks(A, Feature.Vms));

    private static CatalogEntry Announced(NodeId node, string name, int level) => Entry(
        node, FactKeys.Node, FactKind.Node, FactCodec.Encode(new NodeFact(name, IPAddress.Parse("192.0.2.1"), false, "0.1.0", 1500, "eth0", false) { Level = level }));
}
