using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Tests.Dataplane;
using Kcore.Gossip;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Route;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Nics;

public sealed class SubnetRulesTests
{
    private const ulong Pods = 7;

    private static readonly ClaimFact Network = Created(A, "pods", 1, Pods, Overlay("10.244.255.254", 16) with { NodePrefix = 24 });
    private static readonly ImmutableArray<CatalogEntry> Start = [Node(A), Node(B), Claim(Network), Pool(Pods, "pods")];

    [Fact]
    public void Nodes_that_start_together_request_different_subnets()
    {
        var a = Assert.IsType<ConsensusCommand.Allocate>(Assert.Single(Plan(Start, A)));
        var b = Assert.IsType<ConsensusCommand.Allocate>(Assert.Single(Plan(Start, B)));

        Assert.Equal(IPAddress.Parse("10.244.0.1"), a.Wanted);
        Assert.Equal(IPAddress.Parse("10.244.1.1"), b.Wanted);
    }

    [Fact]
    public void A_node_with_a_subnet_requests_no_other_and_takes_none_of_another_node()
    {
        ImmutableArray<CatalogEntry> entries = [.. Start, Subnet(1, A, "10.244.0.1")];

        Assert.Empty(Plan(entries, A));
        Assert.Equal(IPAddress.Parse("10.244.1.1"), Assert.IsType<ConsensusCommand.Allocate>(Assert.Single(Plan(entries, B))).Wanted);
    }

    [Fact]
    public void A_leaving_node_returns_its_subnet_only_when_no_container_uses_it()
    {
        ImmutableArray<CatalogEntry> entries = [.. Start, Subnet(1, A, "10.244.0.1")];

        Assert.Empty(Plan(entries, A, takesPart: false, isUsed: subnet => subnet == IPNetwork.Parse("10.244.0.0/24")));
        Assert.Equal(new AttachmentId(1), Assert.IsType<ConsensusCommand.Release>(Assert.Single(Plan(entries, A, takesPart: false))).Attachment);
    }

    [Fact]
    public void Networks_without_subnets_for_nodes_need_none()
    {
        ClaimFact plain = Created(A, "plain", 1, Pods);

        Assert.Empty(Plan([Node(A), Claim(plain), Pool(Pods, "plain")], A));
    }

    [Fact]
    public async Task Only_empty_bridges_of_subnets_that_the_node_has_given_up_are_removed()
    {
        await using KernelLab lab = new();
        string host = lab.AddNamespace("host");
        foreach ((string bridge, int range) in ((string, int)[])[("cni-pods", 244), ("cni-gone", 1), ("cni-busy", 2), ("cni-anew", 3), ("cni-podman0", 88)])
        {
            KernelLab.Ip(host, $"link add {bridge} type bridge");
            KernelLab.Ip(host, $"addr add 10.{range}.0.1/24 dev {bridge}");
        }

        KernelLab.Ip(host, "link add pod master cni-busy type veth peer name inside");
        CatalogView view = CatalogViewBuilder.Build(
        [
            .. Start, Subnet(1, A, "10.244.0.1"),
            Claim(Deleted(A, Created(A, "gone", 2, 8), 3)), Claim(Deleted(A, Created(A, "busy", 4, 9), 5)),
            Claim(Created(A, "anew", 6, 10, Overlay("10.245.255.254", 16) with { NodePrefix = 24 })), Pool(10, "anew"), Lease(2, 10, "10.245.0.1", A),
        ]);
        using NetworkNamespace inside = NetworkNamespace.Open($"/run/netns/{host}");
        using RouteSocket socket = RouteSocket.Open(inside);

        Assert.False(SubnetBridgeLoop.RemoveStale(socket, SubnetRules.Bridges(view, A)));
        Assert.Equal(["cni-pods", "cni-busy", "cni-podman0"], socket.DumpLinks("bridge").Select(l => l.Name));

        KernelLab.Ip(host, "link delete pod");
        Assert.True(SubnetBridgeLoop.RemoveStale(socket, SubnetRules.Bridges(view, A)));
        Assert.Equal(["cni-pods", "cni-podman0"], socket.DumpLinks("bridge").Select(l => l.Name));
    }

    private static CatalogEntry Subnet(UInt128 lease, NodeId node, string address) => Entry(
        NodeId.Raft,
        FactKeys.Lease(new AttachmentId(lease)),
        FactKind.Lease,
        FactCodec.Encode(new LeaseFact(new AttachmentId(lease), new NetworkUid(Pods), IPAddress.Parse(address), Mac(1), node, SubnetRules.NameOf("node"), 5)));

    private static ConsensusCommand[] Plan(ImmutableArray<CatalogEntry> entries, NodeId self, bool takesPart = true, Func<IPNetwork, bool>? isUsed = null)
    {
        CatalogView view = CatalogViewBuilder.Build(entries);
        return [.. SubnetRules.Plan(view, self, "node", takesPart, isUsed ?? (_ => false), () => new AttachmentId(99), validUntil: 100)];
    }
}
