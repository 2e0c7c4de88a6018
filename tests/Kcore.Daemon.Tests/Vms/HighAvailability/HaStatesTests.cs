using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>What node A says about its protected VM.</summary>
public sealed class HaStatesTests
{
    private static readonly ProtectionFact Row = new(9, "web-01", A, B, IsComplete: true, IsClaimed: false);
    private static readonly OwnerInputs Inputs = new(A, Row, GuestPresence.Present) { HasLease = true, ReplicaNode = "node-b" };
    private static readonly Degradation Earlier = new(HaCause.DiskChange, IsSyncing: false);
    private static readonly Member Peer = Member(B);
    private static readonly Confirmation Confirmed = new(TimeSpan.Zero, Peer.Epoch, null);
    private static readonly ProtectionEvidence Good =
        new(Peer, PeerFault: null, Confirmed, IsMirrored: true, HasWatchdog: true, LackOfQuorum: null);

    [Fact]
    public void A_VM_is_protected_only_with_a_recent_confirmation_a_watchdog_and_a_quorum_without_its_node()
    {
        Assert.Equal(new HaStatus(HaState.Protected, null), HaStates.Of(Inputs, Earlier, Good));
        (OwnerInputs Inputs, ProtectionEvidence Evidence, string Text)[] bad =
        [
            (Inputs with { Row = null }, Good, "does not know the VM"),
            (Inputs with { ReplicaLoss = "it differs" }, Good, "it differs"),
            (Inputs with { Unconfirmed = ProtectionVerdict.Recent }, Good, "has not confirmed"),
            (Inputs, Good with { PeerFault = "its drive fails" }, "its drive fails"),
            (Inputs with { IsReplicaNodeRemoved = true }, Good, "not in the cluster"),
            (Inputs, Good with { Peer = null, Confirmation = Confirmed with { PeerEpoch = null } }, "since the last start"),
            (Inputs, Good with { Peer = Peer with { Epoch = Peer.Epoch + 1 } }, "since the last start"),
            (Inputs, Good with { Peer = Peer with { Status = MemberStatus.Suspect } }, "node node-b with its replica does not answer"),
            (Inputs, Good with { IsMirrored = false }, "do not reach node node-b"),
            (Inputs, Good with { Confirmation = Confirmed with { Obstacle = "no memory" } }, "no memory"),
            (Inputs, Good with { Confirmation = Confirmed with { CommonServer = "on one NAS" } }, "on one NAS"),
            (Inputs, Good with { HasWatchdog = false }, "fencing"),
            (Inputs, Good with { LackOfQuorum = "node-c (dead)" }, "no quorum would be left: node-c (dead)"),
            (Inputs, Good with { Confirmation = Confirmed with { LackOfQuorum = "node-c" } }, "no quorum"),
            (Inputs, Good with { Confirmation = Confirmed with { LackOfSpace = "is full" } }, "is full"),
        ];
        Assert.All(bad, b =>
        {
            HaStatus status = HaStates.Of(b.Inputs, Earlier, b.Evidence);
            Assert.Equal(HaState.AtRisk, status.State);
            Assert.Contains(b.Text, status.Cause?.Text, StringComparison.Ordinal);
        });
    }

    [Fact]
    public void A_degraded_VM_keeps_its_first_cause_until_the_Raft_log_counts_its_replica()
    {
        OwnerInputs uncounted = Inputs with { Row = Row with { IsComplete = false } };
        Degradation syncing = Earlier with { IsSyncing = true };
        Assert.Equal(new HaStatus(HaState.Degraded, HaCause.DiskChange), HaStates.Of(uncounted with { IsDegraded = true }, Earlier, Good));
        Assert.Equal(new HaStatus(HaState.Syncing, HaCause.DiskChange), HaStates.Of(uncounted with { IsDegraded = true }, syncing, Good));
        Assert.Equal(new HaStatus(HaState.Syncing, HaCause.DiskChange), HaStates.Of(uncounted, syncing, Good));
    }

    [Fact]
    public void A_guest_without_a_lease_is_paused_and_then_fails_over()
    {
        OwnerInputs paused = Inputs with { HasLease = false, IsPaused = true };
        Assert.Equal(new HaStatus(HaState.Paused, HaCause.LeaseExpired), HaStates.Of(paused, Earlier, Good));
        Assert.Equal(HaState.FailingOver, HaStates.Of(paused with { Row = Row with { IsClaimed = true } }, Earlier, Good).State);
        Assert.Equal(HaState.FailingOver, HaStates.Of(paused with { Row = Row with { Owner = B, Copy = A } }, Earlier, Good).State);
    }

    [Fact]
    public void The_VM_of_a_silent_node_is_failing_over_only_after_a_claim()
    {
        Assert.Equal(HaState.Unknown, HaStates.OfSilent(A, Row).State);
        Assert.Equal(HaState.FailingOver, HaStates.OfSilent(A, Row with { IsClaimed = true }).State);
    }
}
