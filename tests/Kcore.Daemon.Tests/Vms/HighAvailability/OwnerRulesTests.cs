using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Running;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>What node A does with its protected VM.</summary>
public sealed class OwnerRulesTests
{
    private static readonly ProtectionFact Complete = new(9, "web-01", A, B, IsComplete: true, IsClaimed: false);
    private static readonly OwnerInputs Off = new(A, Complete, GuestPresence.Off) { HasLease = true, ReplicaNode = "node-b" };
    private static readonly OwnerInputs Running = Off with { Guest = GuestPresence.Present, Mirror = MirrorState.InSync };

    [Fact]
    public void A_VM_that_is_off_gets_a_replica_and_keeps_it()
    {
        Assert.Equal(OwnerStep.Synchronize, StepOf(Off with { IsDegraded = true, Row = null }));
        Assert.Equal(OwnerStep.Rest, StepOf(Off with { IsDegraded = true, Guest = GuestPresence.Unknown }));
        Assert.Equal(OwnerStep.Rest, StepOf(Off));
        Assert.Equal(OwnerStep.CountReplica, StepOf(Off with { Row = Complete with { IsClaimed = true } }));
        Assert.Equal(OwnerStep.Degrade, StepOf(Off with { Row = Complete with { IsComplete = false } }));
    }

    [Fact]
    public void The_replica_of_a_lost_disk_is_neither_written_nor_given_up()
    {
        Assert.Equal(OwnerStep.Rest, StepOf(Off with { IsDegraded = true, IsDiskLost = true }));
        Assert.Equal(OwnerStep.Rest, StepOf(Running with { IsDegraded = true, IsDiskLost = true, Mirror = MirrorState.None }));
        Assert.Equal(OwnerStep.Rest, StepOf(Off with { Row = Complete with { IsClaimed = true }, IsDiskLost = true }));
        Assert.Equal(OwnerStep.Rest, StepOf(Running with { IsDiskLost = true, IsDaemonStopping = true }));
    }

    [Fact]
    public void After_a_recovery_the_guest_waits_until_no_newer_disk_is_known()
    {
        OwnerInputs recovered = Running with { Row = Complete with { IsComplete = false }, RecoveryDoubt = HaCause.LogRecovered };

        Assert.Equal(OwnerStep.Pause, StepOf(recovered));
        Assert.Equal(OwnerStep.AskForNewerDisk, StepOf(recovered with { IsPaused = true }));
        Assert.Equal(OwnerStep.AskForNewerDisk, StepOf(recovered with { Guest = GuestPresence.Off }));
        Assert.Equal(OwnerStep.Continue, StepOf(recovered with { IsPaused = true, RecoveryDoubt = null }));
    }

    [Fact]
    public void A_marked_disk_gives_up_its_replica_only_for_its_guest()
    {
        OwnerInputs marked = Running with { IsDiskMarked = true };

        Assert.Equal(OwnerStep.Rest, StepOf(marked with { ReplicaMove = HaCause.ReplicaMoves("node-b") }));
        Assert.Equal(OwnerStep.Rest, StepOf(Off with { IsDiskMarked = true, Unconfirmed = TimeSpan.FromHours(1) }));
        Assert.Equal(OwnerStep.Degrade, StepOf(marked with { Mirror = MirrorState.Silent }));
        Assert.Equal(OwnerStep.Degrade, StepOf(marked with { IsDaemonStopping = true }));
    }

    [Fact]
    public void A_mirror_of_an_earlier_daemon_does_not_make_a_replica_count_again()
    {
        // That daemon has released the guest with a full database, and has ended before it had removed the mirror.
        OwnerInputs uncounted = Running with { Row = Complete with { IsComplete = false } };
        Assert.Equal(OwnerStep.CountReplica, StepOf(uncounted));
        Assert.Equal(OwnerStep.Degrade, StepOf(uncounted with { IsMirrorInherited = true }));
        Assert.Equal(OwnerStep.Rest, StepOf(Running with { IsMirrorInherited = true }));
    }

    [Fact]
    public void Each_cause_of_a_degradation_has_its_name()
    {
        (OwnerInputs Inputs, string Reason)[] cases =
        [
            (Running with { IsBusy = true }, "Busy"),
            (Running with { IsChangingDisks = true }, "DiskChange"),
            (Running with { ReplicaLoss = "it differs" }, "ReplicaLost"),
            (Running with { IsDaemonStopping = true }, "DaemonStops"),
            (Running with { IsPeerStopping = true }, "PeerStops"),
            (Running with { Mirror = MirrorState.Silent }, "ReplicaSilent"),
            (Running with { Unconfirmed = TimeSpan.FromMinutes(2) }, "ReplicaSilent"),
            (Running with { Mirror = MirrorState.None, IsPaused = true }, "GuestStarts"),
            (Running with { Mirror = MirrorState.None, IsPaused = true, IsGuestInherited = true }, "DaemonStarted"),
            (Running with { ReplicaMove = HaCause.ReplicaMoves("node-b") }, "ReplicaMoves"),
            (Off with { IsReplicaNodeRemoved = true }, "ReplicaNodeRemoved"),
            (Off with { Unconfirmed = TimeSpan.FromMinutes(6) }, "ReplicaSilent"),
        ];
        Assert.All(cases, c =>
        {
            OwnerDecision decision = OwnerRules.Next(c.Inputs);
            Assert.Equal((OwnerStep.Degrade, c.Reason), (decision.Step, decision.Cause?.Reason));
        });
    }

    [Fact]
    public void A_VM_is_given_up_although_its_status_still_has_the_killed_hypervisor()
    {
        GuestPresence guest = ReplicaSource.PresenceOf(new VmStatus(VmState.Failed) { Process = new RunningProcess(int.MaxValue, 1) });
        Assert.Equal(OwnerStep.GiveUp, StepOf(Off with { Row = Complete with { Owner = B, Copy = A }, Guest = guest }));
    }

    [Fact]
    public void A_node_that_may_have_been_replaced_runs_no_guest_unless_the_row_names_it()
    {
        ProtectionFact incomplete = Complete with { IsComplete = false };
        IEnumerable<OwnerInputs> cases =
            from row in new[] { null, incomplete with { Owner = C }, incomplete with { Ending = ReplicationEnd.Deleted } }
            from mirror in Enum.GetValues<MirrorState>()
            from flags in Enumerable.Range(0, 16)
            select Running with
            {
                Row = row,
                Mirror = mirror,
                HasLease = false,
                IsBusy = (flags & 1) > 0,
                IsChangingDisks = (flags & 2) > 0,
                Failover = (flags & 4) > 0 ? HaCause.FailoverRequested : null,
                IsDiskLost = (flags & 8) > 0,
            };
        Assert.All(cases, inputs =>
        {
            OwnerStep withoutRow = inputs.Failover is null ? OwnerStep.Degrade : OwnerStep.Rest;
            Assert.Equal(OwnerStep.Pause, StepOf(inputs));
            Assert.Equal(inputs.Row is null ? withoutRow : OwnerStep.GiveUp, StepOf(inputs with { IsPaused = true }));
        });
    }

    private static OwnerStep StepOf(OwnerInputs inputs) => OwnerRules.Next(inputs).Step;
}
