using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Api.Findings;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Api.Findings;

public sealed class RemoteFindingsTests
{
    [Theory]
    [InlineData(null, null)]
    [InlineData("kctl describe vm db", "kctl describe vm db")]
    [InlineData("kctl plan", "ssh root@192.0.2.11 'kctl plan'")]
    [InlineData("ls 'a b'", @"ssh root@192.0.2.11 'ls '\''a b'\'''")]
    public void A_finding_names_its_node_and_a_command_that_works_here(string? published, string? shown)
    {
        CatalogSnapshot now = Snapshot([Current(B), Full(B, published)], Member(B));

        FindingInfo finding = Assert.Single(RemoteFindings.Of(now, A));
        Assert.Equal(
            new FindingInfo("log", "failure", "node node-b: the disk is full", shown) { Node = "node-b", OwnText = "the disk is full" },
            finding with { Action = null });
        Assert.Equal(shown, finding.Action?.Command);
        Assert.Empty(RemoteFindings.Of(now, B));
    }

    [Theory]
    [InlineData(MemberStatus.Suspect, 1)]
    [InlineData(MemberStatus.Dead, 0)]
    [InlineData(MemberStatus.Left, 0)]
    public void Findings_end_with_their_node(MemberStatus status, int count) =>
        Assert.Equal(count, RemoteFindings.Of(Snapshot([Current(B), Full(B)], Member(B, status)), A).Count());

    [Fact]
    public void Of_a_downgraded_node_only_the_failed_VMs_are_shown()
    {
        CatalogSnapshot now = Snapshot([Node(B), Full(B), Vm(B, VmFact(1, "db", VmState.Failed) with { Reason = "no memory" })], Member(B));

        Assert.Equal("node node-b: VM db is Failed: no memory", Assert.Single(RemoteFindings.Of(now, A)).Text);
    }

    private static CatalogEntry Current(NodeId node) => Entry(
        node, FactKeys.Node, FactKind.Node,
        FactCodec.Encode(new NodeFact("b", IPAddress.Loopback, false, "", 1500, "", false) { Level = Feature.PublishedFindings.Level }));

    private static CatalogEntry Full(NodeId node, string? next = null) =>
        Entry(node, FactKeys.Finding(0), FactKind.Finding, FactCodec.Encode(new FindingFact(0, "log", Severity.Failure, "the disk is full", next)));
}
