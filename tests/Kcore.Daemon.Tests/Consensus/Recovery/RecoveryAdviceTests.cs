using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Recovery;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Consensus.Recovery;

public sealed class RecoveryAdviceTests
{
    private static readonly NodeId D = new(0xD);

    [Fact]
    public void A_live_majority_needs_no_recovery() => Assert.Null(RecoveryAdvice.Of(With(MemberStatus.Alive), [A, B, C], []));

    [Fact]
    public void The_command_names_lost_voters_and_lost_learners() => Assert.Equal(
        new RecoveryAdvice(
            "if node-b and node-c are lost for good",
            "if node-b and node-c are lost for good: kcored recover --lost node-b --lost node-c",
            Remedy.Run("kcored recover --lost node-b --lost node-c")),
        RecoveryAdvice.Of(With(MemberStatus.Dead), [B], [A, C]));

    [Theory]
    [InlineData(false, null)]
    [InlineData(true, "kcored recover --lost node-b --lost node-c")]
    public void A_suspect_voter_counts_as_lost_only_on_an_isolated_node(bool isIsolated, string? next) => Assert.Equal(
        next,
        LogFindings.NoQuorum(
            new QuorumView(false, null, [], null), RecoveryAdvice.Of(With(MemberStatus.Suspect), [A, B, C], []),
            isIsolated).Next?.Command);

    [Fact]
    public void A_node_without_the_log_names_a_node_that_has_it()
    {
        Assert.Equal(
            "ssh root@192.0.2.13 kcored recover --lost node-b --lost node-c",
            RecoveryAdvice.Of(With(MemberStatus.Dead), [B, C, D], [])!.Next?.Command);
        Assert.Null(RecoveryAdvice.Of(With(MemberStatus.Dead), [B], [])!.Next);
    }

    [Fact]
    public void A_recovery_is_not_finalized_while_a_node_is_missing()
    {
        CatalogSnapshot alone = Snapshot([], Member(A));

        Assert.Equal("kctl cluster recover-finalize", LogFindings.Recovered(alone).Next?.Command);
        Assert.Equal("kctl get nodes", LogFindings.Recovered(alone with { Missing = [Member(B, MemberStatus.Suspect)] }).Next?.Command);
    }

    private static CatalogSnapshot With(MemberStatus ofB) => Snapshot([], Member(A), Member(B, ofB), Member(C, MemberStatus.Dead), Member(D));
}
