using Kcore.Daemon.Catalog;
using Kcore.Daemon.Findings;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog;

public sealed class CatalogFindingsTests
{
    [Fact]
    public void Two_nodes_with_one_name_are_a_warning()
    {
        Member[] members = [Member(A), Member(B) with { Name = "node-a" }, Member(C) with { Name = "node-a", Status = MemberStatus.Left }];

        Finding finding = Assert.Single(CatalogFindings.Of(Snapshot([], members), A, "node-a"));

        Assert.StartsWith("2 nodes are called 'node-a' (", finding.Text, StringComparison.Ordinal);
        Assert.Equal(Severity.Warning, finding.Severity);
    }

    [Fact]
    public void A_network_that_exists_on_no_node_is_a_failure_with_the_command_that_deletes_it()
    {
        // Both names have the same VNI.
        CatalogSnapshot now = Snapshot([Claim(Created(A, "overlay", 1, 1)), Claim(Created(A, "overlay0", 2, 2, Overlay("10.89.0.1")))]);

        Finding finding = Assert.Single(CatalogFindings.Of(now, B, "node-b"));

        Assert.Equal("networks", finding.Check);
        Assert.StartsWith("network overlay0: VNI ", finding.Text, StringComparison.Ordinal);
        Assert.EndsWith("(cannot be undone): kctl delete network overlay0", $"{finding.Next}", StringComparison.Ordinal);
    }

    [Fact]
    public void A_local_network_is_only_reported_on_its_node()
    {
        CatalogSnapshot now = Snapshot([Claim(Created(A, "private", 1, 1)), Claim(Local(B, "private", B, 2, 2))]);

        Assert.Empty(CatalogFindings.Of(now, A, "node-a"));
        string next = $"{Assert.Single(CatalogFindings.Of(now, B, "node-b")).Next}";
        Assert.EndsWith("(cannot be undone): kctl delete network private --target-node node-b", next, StringComparison.Ordinal);
    }
}
