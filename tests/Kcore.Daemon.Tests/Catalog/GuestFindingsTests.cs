using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog;

/// <summary>Guests that older versions accepted, and that others cannot tell apart.</summary>
public sealed class GuestFindingsTests
{
    [Fact]
    public void Names_that_differ_only_in_case_are_named_once_for_each_network()
    {
        Finding found = Assert.Single(Find(
            Node(A), Node(B),
            Claim(Created(A, "up", 1, 5)),
            Claim(Created(A, "other", 2, 6, Overlay("10.89.0.1"))),
            Nic(A, NicFact(1, 5, "db", 1)),
            Nic(B, NicFact(2, 5, "DB", 2)),
            Nic(B, NicFact(3, 6, "Db", 3))));

        Assert.Equal(Severity.Warning, found.Severity);
        Assert.Contains("DB and db of network 'up'", found.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Equal_MACs_in_the_bridge_networks_of_two_nodes_are_named()
    {
        NetworkSpec lan = Overlay("10.99.0.1") with { Type = NetworkType.Bridge };
        Finding found = Assert.Single(Find(
            Node(A), Node(B),
            Claim(Local(A, "lan", A, 1, 5, lan)),
            Claim(Local(B, "lan", B, 1, 6, lan)),
            Claim(Created(A, "up", 1, 7)),
            Nic(A, NicFact(1, 5, "web", 1)),
            Nic(B, NicFact(2, 6, "db", 1)),
            Nic(B, NicFact(3, 7, "web", 1))));

        Assert.Contains("NIC 'web' on node node-a and NIC 'db' on node node-b have the same MAC 52:54:00:00:00:01", found.Text, StringComparison.Ordinal);
    }

    private static IEnumerable<Finding> Find(params CatalogEntry[] entries) => GuestFindings.Find(Snapshot(entries).View);
}
