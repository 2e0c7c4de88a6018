using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Consensus;

/// <summary>The nodes A, B and C vote, and D does not.</summary>
public sealed class VoterPathsTests
{
    private static readonly NodeId D = new(0xD);

    [Fact]
    public void With_direct_paths_one_of_three_voters_may_fail() => AssertPaths(margin: 1, needed: [], Relayed(D));

    [Fact]
    public void No_node_may_fail_if_one_voter_is_the_only_relay_of_the_others() =>
        AssertPaths(margin: 0, needed: [A], Relayed(B, C), Relayed(D, C));

    [Fact]
    public void A_node_with_direct_paths_to_both_voters_is_a_second_relay() => AssertPaths(margin: 1, needed: [], Relayed(B, C));

    [Fact]
    public void A_relay_counts_although_it_does_not_vote() => AssertPaths(margin: 0, needed: [D], Relayed(A, B, C), Relayed(B, C));

    [Fact]
    public void A_VM_on_the_only_relay_cannot_fail_over()
    {
        CatalogSnapshot now = CatalogWith(Relayed(B, C), Relayed(D, C));
        VoterView[] voters = [new(A, "a", "alive"), new(B, "b", "alive"), new(C, "c", "alive")];

        string? lack = QuorumRule.LackWithout(A, [.. voters], VoterFaults.After(A, voters, now));

        Assert.Contains("c (reached only through the relay", lack, StringComparison.Ordinal);
        Assert.Null(QuorumRule.LackWithout(B, [.. voters], VoterFaults.After(B, voters, now)));
    }

    [Fact]
    public void A_node_without_a_vote_can_depend_on_one_relay_too()
    {
        CatalogSnapshot now = CatalogWith(Relayed(D, B, C));

        Assert.True(VoterPaths.NeedsRelay(from: D, voter: B, relay: A, now));
        Assert.False(VoterPaths.NeedsRelay(from: D, voter: A, relay: B, now));
    }

    private static void AssertPaths(int margin, NodeId[] needed, params CatalogEntry[] ends)
    {
        var paths = new VoterPaths([A, B, C], voters: 3, CatalogWith(ends));

        Assert.Equal(margin, paths.Margin);
        Assert.Equal(needed, paths.NeededRelays);
    }

    private static CatalogSnapshot CatalogWith(params CatalogEntry[] ends) => Snapshot(ends, Member(A), Member(B), Member(C), Member(D));

    private static CatalogEntry Relayed(NodeId from, params NodeId[] voters)
    {
        LocalWrite write = FactCodec.Publish(new MeshEndsFact([IPEndPoint.Parse("192.168.1.2:51820")]) { RelayedVoters = [.. voters] });
        return Entry(from, write.Key, (FactKind)write.Kind, write.Value);
    }
}
