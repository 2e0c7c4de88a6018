using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>Collects what this node knows about its protected VMs, for the pure rules. It opens no disk, and changes nothing.</summary>
internal sealed class OwnerView(
    LocalNode self, ICatalog catalog, IQuorum quorum, LocalVms locals, VmJobs jobs, ProtectedVms vms, StoppingNodes stopping,
    ReplicaMoves moves, DriveFailover failover, TimeProvider time)
{
    private readonly DateTimeOffset _daemonStartedAt = time.GetUtcNow();

    public OwnerInputs InputsOf(VmRecord vm, CatalogSnapshot now)
    {
        VmStatus status = locals.Of(vm).Status.Current;
        OwnerInputs assumed = InputsOf(vm, status.Process, now);

        // Reading each process in each turn would keep a full host busy. The status follows the process soon, which is enough while no
        // step is due.
        if (status is { State: VmState.Running, Process: not null } && OwnerRules.Next(assumed).Step == OwnerStep.Rest)
        {
            return assumed;
        }

        return assumed with
        {
            Guest = ReplicaSource.PresenceOf(status),
            IsPaused = status.Process is { IsStopped: true },
            HasGuestEnded = vms.Of(vm).Watched is { IsAlive: false },
        };
    }

    public HaStatus StatusOf(VmRecord vm)
    {
        CatalogSnapshot now = catalog.Current.Current;
        return StatusOf(vm, InputsOf(vm, now), now);
    }

    public HaStatus StatusOf(VmRecord vm, OwnerInputs inputs, CatalogSnapshot now)
    {
        ProtectedVm known = vms.Of(vm);
        NodeId? peer = vm.Protection!.Peer;
        RunningProcess? hypervisor = inputs.Guest == GuestPresence.Present ? locals.Of(vm).Status.Current.Process : null;
        ImmutableArray<VoterView> voters = quorum.Current.Voters;
        var evidence = new ProtectionEvidence(
            peer is null ? null : now.Gossip.Members.Find(peer.Value),
            peer is null ? null : ReplicaMoves.DriveFaultOf(vm, peer.Value, now) ?? NetworkFaults.Of(vm, peer.Value, now),
            known.Confirmation,
            IsMirrored: hypervisor is null || (known.MirrorOf(hypervisor) == MirrorState.InSync && known.Disk is { IsConnected: true }),
            HasWatchdog: hypervisor is null || hypervisor == known.Watched,
            QuorumRule.LackWithout(self.Id, voters, VoterFaults.After(self.Id, voters, now)));
        return HaStates.Of(inputs, new Degradation(known.FirstCause, known.Synchronization.IsUnderWay(Host.Uptime)), evidence);
    }

    /// <summary>Returns the inputs under the assumption that the guest runs.</summary>
    private OwnerInputs InputsOf(VmRecord vm, RunningProcess? hypervisor, CatalogSnapshot now)
    {
        ProtectedVm known = vms.Of(vm);
        NodeId? peer = vm.Protection!.Peer;
        ProtectionFact? row = now.View.Protections.GetValueOrDefault(vm.Id);
        MirrorState mirror = known.MirrorOf(hypervisor);
        return new OwnerInputs(self.Id, row, GuestPresence.Present)
        {
            IsDegraded = vm.Protection.IsDegraded,
            HasLease = !vms.AreLeasesRevoked && Host.Uptime < known.LeaseEnd,
            ReleasedClaim = known.ReleasedClaim.Current.Index,
            Mirror = mirror == MirrorState.InSync && known.Disk is { IsSilent: true } ? MirrorState.Silent : mirror,
            IsMirrorInherited = !known.HasTransferred,
            IsGuestInherited = locals.Of(vm).Status.Current.StartedAt < _daemonStartedAt,
            IsBusy = vm.Phase != VmPhase.Ready,
            IsChangingDisks = jobs.Has(vm.Name, Job.Change),
            IsDaemonStopping = vms.DaemonStop.IsCompleted,
            IsDiskLost = known.DiskFault is not null,
            IsDiskMarked = locals.Of(vm).DiskMark.Error is not null,
            Failover = FailoverOf(vm, row, now),
            RecoveryDoubt = RecoveryCheck.WhyWait(vm, known, now),
            ReplicaNode = peer is null ? "" : now.NameOf(peer.Value),
            Unconfirmed = peer is null ? TimeSpan.Zero : Host.Uptime - known.Confirmation.At,
            IsReplicaNodeRemoved = peer is not null && now.View.Removals.ContainsKey(peer.Value),
            IsPeerStopping = stopping.Endanger(peer),
            ReplicaLoss = known.Loss,
            ReplicaMove = vm.Protection.IsDegraded ? null : moves.WhyDue(vm, now),
        };
    }

    /// <inheritdoc cref="OwnerInputs.Failover"/>
    public HaCause? FailoverOf(VmRecord vm, ProtectionFact? row, CatalogSnapshot now)
    {
        if (jobs.Has(vm.Name, Job.Failover))
        {
            return HaCause.FailoverRequested;
        }

        if (row is not { IsClaimed: true } || failover.IsOverdue(vm, row))
        {
            return null;
        }

        // A node that has died after its claim completes no failover, so the guest must not wait for it. An unsteady owner cannot tell,
        // because it takes all nodes for dead when it returns.
        bool isPeerActive = now.MemberOf(row.Copy) is { IsActive: true };
        string? fault = (isPeerActive ? failover.SoughtFor(vm) : null) ?? UnsteadinessOf(vm);
        return fault is null ? null : HaCause.OwnerFault(fault);
    }

    /// <summary>Returns why this node leaves a claim alone although it is back. Null if the VM could not work on the peer.</summary>
    private string? UnsteadinessOf(VmRecord vm)
    {
        ProtectedVm known = vms.Of(vm);
        bool isCounting = vm is { Phase: VmPhase.Ready, Protection.IsDegraded: false } && known.Loss is null;
        return isCounting && known.Confirmation is { IsOwnerUnsteady: true, Obstacle: null, LackOfSpace: null }
            ? $"node {self.Name} keeps losing its connection"
            : null;
    }
}
