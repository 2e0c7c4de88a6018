using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Operations.Health;

/// <summary>Node B has announced a reboot.</summary>
public sealed class RebootFindingsTests
{
    private static readonly DateTimeOffset Noon = new(2026, 1, 5, 12, 0, 0, TimeSpan.Zero);
    private static readonly RebootFact Stopping = new(Epoch: 1, Noon + RebootFact.Allowed, IsStopping: true);
    private static readonly ProtectionFact Protection = new(7, "db", A, B, IsComplete: false, IsClaimed: false);
    private static readonly Member Down = Member(B, MemberStatus.Dead);
    private static readonly Finding NoQuorum = FindingKinds.QuorumLost.For("no quorum");
    private static readonly Finding Unprotected = FindingKinds.VmUnprotected.For("db", "the VM db has no replica");

    [Fact]
    public void A_rebooting_node_and_its_consequences_are_one_note()
    {
        FindingSummary note = Assert.Single(Shown(Stopping, Down, Noon, Member(C), Unprotected));

        Assert.Equal((FindingSummary.Note, "node node-b is rebooting"), (note.Category, note.Title));
        Assert.Contains("12:10 UTC", Assert.Single(note.Details), StringComparison.Ordinal);
        Assert.Equal("VM db is not protected", Assert.Single(note.Consequences!.Value).Title);
    }

    [Fact]
    public void A_late_node_is_dead() => AssertDead(Shown(Stopping, Down, Stopping.Until, Member(C)));

    [Fact]
    public void A_death_during_the_migrations_is_a_failure() =>
        AssertDead(Shown(Stopping with { IsStopping = false }, Down, Noon, Member(C)));

    [Fact]
    public void A_death_after_the_return_is_a_failure() => AssertDead(Shown(Stopping, Down with { Epoch = 2 }, Noon, Member(C)));

    [Fact]
    public void A_deadline_from_a_wrong_clock_hides_nothing() => AssertDead(Shown(Stopping, Down, Noon.AddDays(-1), Member(C)));

    [Fact]
    public void The_reboot_of_a_node_without_a_vote_does_not_explain_a_lost_quorum() =>
        Assert.Equal(FindingSummary.Failure, Shown(Stopping, Down, Noon, Member(C), NoQuorum)[0].Category);

    [Fact]
    public void The_missing_replica_of_an_unrelated_VM_stays_a_warning() => Assert.Equal(
        FindingSummary.Warning, Shown(Stopping, Down, Noon, Member(C), FindingKinds.VmUnprotected.For("other", "no replica"))[0].Category);

    [Fact]
    public void After_the_return_only_a_missing_replica_is_a_note()
    {
        FindingSummary note = Assert.Single(Shown(Stopping, Member(B) with { Epoch = 2 }, Noon, Member(C), Unprotected));

        Assert.Equal((FindingSummary.Note, "VM db is not protected"), (note.Category, note.Title));
    }

    private static void AssertDead(FindingSummary[] shown) =>
        Assert.Equal((FindingSummary.Failure, "node node-b is dead"), (Assert.Single(shown).Category, shown[0].Title));

    private static FindingSummary[] Shown(RebootFact fact, Member node, DateTimeOffset clock, Member third, params Finding[] further)
    {
        CatalogEntry entry = Entry(B, FactKeys.Reboot, FactKind.Reboot, FactCodec.Encode(fact));
        CatalogSnapshot now = Snapshot([Node(A), Node(B), Node(C), entry, Row(Protection)], Member(A), node, third);
        Finding[] found = [.. now.Members.Where(m => m.Status == MemberStatus.Dead).Select(ClusterFindings.Of), .. further];
        PlannedReboot[] reboots = [.. new[] { PlannedReboot.Of(node, now, clock) }.OfType<PlannedReboot>()];
        ImmutableArray<FindingInfo> all = [.. RebootFindings.Fold(found, reboots, now).Select(f => FindingInfos.Of(f, node: null))];
        return [.. FindingReport.Of(all, now, "node-a", _ => false).Groups.Select(group => group.Summary)];
    }
}
