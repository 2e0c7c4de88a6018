using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Operations.Health;

public sealed class RemoteFindingsTests
{
    [Theory]
    [InlineData(null, null)]
    [InlineData("kctl describe vm db", "kctl describe vm db")]
    [InlineData("kctl plan", "ssh root@192.0.2.11 'kctl plan'")]
    [InlineData("ls 'a b'", @"ssh root@192.0.2.11 'ls '\''a b'\'''")]
    public void A_finding_names_its_node_and_a_command_that_works_here(string? published, string? shown)
    {
        Remedy? next = published is null ? null : Remedy.Run(published) with { RunsAnywhere = published == shown };
        CatalogSnapshot now = Snapshot([Node(B), Full(next)], Member(B));

        FindingInfo finding = Assert.Single(RemoteFindings.Of(now, A));
        Assert.Equal(
            new FindingInfo("log", "failure", "node node-b: the disk is full", shown)
            {
                Kind = "stopped",
                Node = "node-b",
                OwnText = "the disk is full",
                Cause = "the disk is full",
            },
            finding with { Action = null });
        Assert.Equal(shown, finding.Action?.Command);
        Assert.Empty(RemoteFindings.Of(now, B));
    }

    [Theory]
    [InlineData(MemberStatus.Suspect, 1)]
    [InlineData(MemberStatus.Dead, 0)]
    [InlineData(MemberStatus.Left, 0)]
    public void Findings_end_with_their_node(MemberStatus status, int count) =>
        Assert.Equal(count, RemoteFindings.Of(Snapshot([Node(B), Full()], Member(B, status)), A).Count());

    [Fact]
    public void A_stored_finding_without_a_kind_is_not_shown() =>
        Assert.Empty(RemoteFindings.Of(Snapshot([Node(B), EntryOf(new FindingFact(0, "log", Severity.Failure, "x", null))], Member(B)), A));

    [Fact]
    public void Another_node_gets_the_cause_the_advice_and_the_objects()
    {
        Finding own = FindingKinds.SameAddress.For("lan/192.0.2.7", "two NICs have it").WithAdvice("change one", ':').WithGuests("a", "b");

        FindingInfo shown = Published(own);

        Assert.Equal((own.Cause, own.Advice, "two NICs have it: change one"), (shown.Cause, shown.Advice, shown.OwnText));
        Assert.Equal(own.Involves!, shown.Involves!.Value);
        Assert.Contains("guest/b", shown.Involves.Value);
    }

    [Fact]
    public void A_released_code_stays_in_the_text_but_is_no_part_of_the_cause()
    {
        FindingInfo shown = Published(FindingKinds.FirewallBlocks.For("gossip", "gossip is dropped").WithAdvice("allow it"));

        Assert.Equal(("node node-b: HostFirewallBlocks: gossip is dropped; allow it", "gossip is dropped"), (shown.Text, shown.Cause));
    }

    [Fact]
    public void Objects_that_do_not_all_fit_are_unknown() => Assert.Null(
        Published(FindingKinds.DrainedWithVms.For("VMs still run").WithGuests(Enumerable.Range(0, 50).Select(i => $"vm-{i}"))).Involves);

    private static FindingInfo Published(Finding finding)
    {
        var slots = new FindingSlots();
        slots.Next([finding], [], TimeSpan.FromSeconds(20));
        FindingFact fact = Assert.Single(slots.Next([finding], [], TimeSpan.FromSeconds(22)));
        return Assert.Single(RemoteFindings.Of(Snapshot([Node(B), EntryOf(fact)], Member(B)), A));
    }

    /// <summary>A fact as version 0.4.0 publishes it.</summary>
    private static CatalogEntry Full(Remedy? next = null) =>
        EntryOf(new FindingFact(0, "log", Severity.Failure, "the disk is full", next?.Command)
        {
            Kind = "stopped",
            Action = next is null ? null : FindingFact.ActionOf(next),
        });

    private static CatalogEntry EntryOf(FindingFact fact) => Entry(B, FactKeys.Finding(0), FactKind.Finding, FactCodec.Encode(fact));
}
