using Kcore.Daemon.Catalog;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog;

public sealed class MissingNodesTests
{
    private readonly MissingNodes _missing = new();

    [Fact]
    public void An_admitted_node_that_gossip_does_not_know_is_listed_at_once_and_becomes_a_failure()
    {
        CatalogSnapshot restarted = Snapshot([Admitted(A), Admitted(B), Node(A), Node(B)], Member(A));

        CatalogSnapshot first = At(restarted, TimeSpan.Zero), later = At(restarted, MissingNodes.Grace);

        Assert.Equal((B, "suspect"), (first.FindNode("node-b"), first.StatusOf(B)));
        Assert.Empty(Failures(first));
        Assert.Equal([A], first.Surveyed.Select(m => m.Id));
        Finding dead = Assert.Single(Failures(later));
        Assert.Equal(("node node-b is dead", "node-b (192.0.2.11) is dead", true), (dead.Text, dead.TextInCheck, dead.IsClusterWide));
        Assert.Equal([A, B], later.Surveyed.Select(m => m.Id));
    }

    [Fact]
    public void Members_and_removed_nodes_are_not_missing() =>
        Assert.Empty(_missing.In(Snapshot([Admitted(B), Admitted(C), Removed(C)], Member(A), Member(B, MemberStatus.Dead)), TimeSpan.Zero));

    [Fact]
    public void No_node_is_missing_before_gossip_has_started() => Assert.Empty(_missing.In(Snapshot([Admitted(A), Admitted(B)]), TimeSpan.Zero));

    [Fact]
    public void A_node_without_facts_has_the_name_of_its_admission() =>
        Assert.Equal("any", Assert.Single(_missing.In(Snapshot([Admitted(B)], Member(A)), TimeSpan.Zero)).Name);

    [Fact]
    public void A_restart_does_not_report_a_dead_node_as_solved() => Assert.True(MissingNodes.Grace < FindingChanges.Lasting);

    private static IEnumerable<Finding> Failures(CatalogSnapshot now) => CatalogFindings.Of(now, A, "node-a").Where(f => f.Severity == Severity.Failure);

    private CatalogSnapshot At(CatalogSnapshot now, TimeSpan time) => now with { Missing = _missing.In(now, time) };
}
