using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.Protection;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Vms.Protection;

public sealed class ProtectionRulesTests
{
    private static readonly TimeSpan Now = TimeSpan.FromHours(1);
    private static readonly ProtectionFact Row = new(7, "db", new NodeId(1), new NodeId(2), IsComplete: true, IsClaimed: false);
    private static readonly OwnerSituation Owner = new(Row.Owner, Row, IsAlone: false, Now, Now + ProtectionRules.Lease, MirrorState.Whole, IsFrozen: false);
    private static readonly ReplicaSituation Copy = new(Row.Copy, Row, IsSound: true, IsOwnerHeard: false, Now, ClaimedSince: null);

    [Fact]
    public void A_guest_whose_copy_counts_needs_a_lease_and_a_mirror() => Assert.Equal(
        [OwnerStep.Rest, OwnerStep.Freeze, OwnerStep.Freeze],
        new[] { Owner, Owner with { LeaseEnd = Now }, Owner with { Mirror = MirrorState.None } }.Select(ProtectionRules.Next));

    [Fact]
    public void A_copy_is_declared_complete_only_when_it_is_whole() => Assert.Equal(
        [MirrorState.Whole],
        Enum.GetValues<MirrorState>().Where(mirror => ProtectionRules.Next(Owner with { IsAlone = true, Mirror = mirror }) == OwnerStep.DeclareComplete));

    [Fact]
    public void A_claim_ends_the_renewals() => Assert.Equal(Now, ProtectionRules.LeaseAfter(Now, Now, Row with { IsClaimed = true }, Row.Owner));

    [Fact]
    public void Only_a_complete_and_sound_copy_is_claimed() => Assert.Equal(
        [ReplicaStep.Claim, ReplicaStep.Rest, ReplicaStep.Rest],
        new[] { Copy, Copy with { IsSound = false }, Copy with { Row = Row with { IsComplete = false } } }.Select(ProtectionRules.Next));

    [Fact]
    public void The_takeover_waits_for_the_guard_even_with_a_slow_clock_there_and_a_fast_one_here()
    {
        // The last read of the owner begins at the moment of the claim.
        TimeSpan killed = (ProtectionRules.LeaseAfter(TimeSpan.Zero, TimeSpan.Zero, Row, Row.Owner) + ProtectionRules.Kill) * 1.01 / 0.99;
        ReplicaSituation claimed = Copy with { Row = Row with { IsClaimed = true }, ClaimedSince = TimeSpan.Zero };

        Assert.Equal(ReplicaStep.Rest, ProtectionRules.Next(claimed with { Now = killed }));
        Assert.Equal(ReplicaStep.TakeOver, ProtectionRules.Next(claimed with { Now = killed + TimeSpan.FromSeconds(1) }));
    }
}
