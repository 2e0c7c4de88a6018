using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>The last answer of the other node that its replica is good.</summary>
/// <param name="At">When the request was sent (<see cref="Host.Uptime"/>).</param>
/// <param name="PeerEpoch">The <see cref="Member.Epoch"/> of that node at this time. After its next start, the answer says nothing any more.</param>
/// <param name="Obstacle">As <see cref="ReplicaAnswer.Obstacle"/>.</param>
internal sealed record Confirmation(TimeSpan At, uint? PeerEpoch, string? Obstacle)
{
    /// <summary>As from <see cref="DiskServers.Doubt"/>. Unlike an obstacle, it prevents no failover.</summary>
    public string? CommonServer { get; init; }

    /// <summary>As <see cref="ReplicaAnswer.LackOfQuorum"/>. It prevents no failover from an owner that still votes.</summary>
    public string? LackOfQuorum { get; init; }

    /// <summary>As <see cref="ReplicaAnswer.LackOfSpace"/>. It prevents no failover, because root may have reserved space.</summary>
    public string? LackOfSpace { get; init; }

    /// <summary>As <see cref="ReplicaAnswer.FitsAlone"/>.</summary>
    public bool FitsAlone { get; init; }

    /// <summary>As <see cref="ReplicaAnswer.IsOwnerUnsteady"/>.</summary>
    public bool IsOwnerUnsteady { get; init; }
}

/// <param name="Index">The log index of the claim.</param>
/// <param name="SeenAt">When the owner read it first (<see cref="Host.Uptime"/>).</param>
internal sealed record ClaimSighting(ulong Index, TimeSpan SeenAt);

/// <param name="Index">As <see cref="VmFact.ReleasedClaim"/>.</param>
/// <param name="At">When the lease has ended (<see cref="Host.Uptime"/>).</param>
internal sealed record ClaimRelease(ulong Index, TimeSpan At);

/// <summary>
/// What this node has learned about one of its protected VMs since the start of the daemon. Never stored. Times are as
/// <see cref="Host.Uptime"/>. The lease, the mirror, the synchronization and the checks advance independently, on different threads.
/// </summary>
/// <param name="inDoubtUntil">Until when a degraded VM waits for the log before its guest starts.</param>
internal sealed class ProtectedVm(TimeSpan inDoubtUntil = default)
{
    private TimeSpan? _comparedAtUptime;

    private static readonly TimeSpan FlushInterval = TimeSpan.FromMinutes(1);

    private TimeSpan _inDoubtUntil = inDoubtUntil;
    private TimeSpan _flushedAt;
    private ReplicaReview _review = new();

    /// <summary>Null if no hypervisor has a mirror.</summary>
    private Mirror? _mirror;

    /// <summary>The configuration that the node with the replica has.</summary>
    private VmRecord? _announced;

    /// <summary>The last record whose configuration was found equal to the announced one. A comparison serializes both.</summary>
    private Tuple<VmRecord, VmRecord>? _equal;

    public Synchronization Synchronization { get; } = new();

    /// <summary>The attempts of <see cref="ReplicaSuccession"/>.</summary>
    public Synchronization Succession { get; } = new();

    public Published<Successor> Successor { get; } = new(HighAvailability.Successor.None);

    /// <summary>The node that was expected back with the last complete replica. Null once the VM has a complete one again.</summary>
    public NodeId? Awaited { get; set; }

    /// <summary>Whether this host has booted with a replica that counted. After a power cut, the other host may boot later.</summary>
    public bool MayPeerBoot { get; set; }

    public RecoveryDoubt Recovery { get; set; } = new();

    public ReplicaReview Review => _review;

    /// <summary>As <see cref="Degradation.FirstCause"/>.</summary>
    public HaCause FirstCause { get; private set; } = HaCause.ReplicaIncomplete;

    /// <summary>The status as <see cref="HaEvents"/> has last seen it.</summary>
    public Published<HaStatus> Recorded { get; } = new(HaStatus.Unknown);

    /// <summary>Until when no other node can start the VM.</summary>
    public TimeSpan LeaseEnd { get; private set; }

    /// <summary>The claim in the last confirmed read of the log. Null if there was none.</summary>
    public ClaimSighting? Claim { get; private set; }

    public Published<ClaimRelease> ReleasedClaim { get; } = new(new ClaimRelease(0, TimeSpan.MinValue));

    /// <summary>The hypervisor whose watchdog was armed last.</summary>
    public RunningProcess? Watched { get; private set; }

    /// <summary>Why the replica must not count any more, although the log says that it does. Null if nothing is wrong.</summary>
    public string? Loss { get; private set; }

    public FirmwareMirror Firmware { get; private set; } = new();

    public Confirmation Confirmation { get; private set; } = new(Host.Uptime - ProtectionVerdict.Recent, null, null);

    /// <summary>As <see cref="ReplicaAnswer.ComparedAt"/>.</summary>
    public DateTimeOffset? ComparedAt { get; private set; }

    public TimeSpan CheckedAt { get; private set; }

    /// <summary>As <see cref="VmDisks.FaultOf(VmRecord)"/> at the last check.</summary>
    public string? DiskFault { get; private set; }

    /// <summary>The first of the checks in a row that have found a <see cref="DiskFault"/>. Null if the last one has found none.</summary>
    public TimeSpan? DiskFaultSince { get; private set; }

    /// <summary>Whether the VM was off at the last check.</summary>
    public bool WasOff { get; set; }

    public DiskMirror? Disk { get; set; }

    /// <summary>The last event of the hypervisor after which the mirror was looked at.</summary>
    public QmpMessage? TendedNews { get; set; }

    /// <summary>Why the guest does not have exactly these data disks of the VM, which the replica needs.</summary>
    public (ImmutableArray<VmDisk> Disks, string Text)? DiskProblem { get; set; }

    /// <summary>Whether the guest was degraded while its label could not be written.</summary>
    public bool IsEpochDue { get; set; }

    /// <summary>Whether a user is ending the protection. This is the only consent with which a VM without a row is degraded.</summary>
    public bool IsUnprotecting { get; set; }

    /// <summary>Whether the hypervisor may have a mirror. It refuses to resize the disks meanwhile.</summary>
    public bool IsMirroring => _mirror is { Hypervisor.IsAlive: true };

    /// <summary>Whether this daemon has completed a replica of the VM.</summary>
    public bool HasTransferred { get; private set; }

    public bool IsMirrorInSync => _mirror is { IsInSync: true };

    public bool IsCheckpointDue => Host.Uptime - _flushedAt >= FlushInterval && Disk is { HasChanges: true };

    public bool MayRun(VmProtection protection, RunningProcess? hypervisor) =>
        protection.IsDegraded ? Host.Uptime >= _inDoubtUntil : MirrorOf(hypervisor) == MirrorState.InSync && Host.Uptime < LeaseEnd;

    /// <summary>Only a confirmed read of the log extends the lease. See <see cref="ProtectionRules.LeaseAfter"/>.</summary>
    public void Renew(TimeSpan asked, ProtectionFact? row, NodeId self)
    {
        ClaimRelease release = ReleasedClaim.Current;
        if (asked <= release.At)
        {
            // The answer may be older than the claim.
            return;
        }

        if (release.Index != 0 && row?.ChangedIndex != release.Index)
        {
            ReleasedClaim.Replace(release with { Index = 0 });
        }

        LeaseEnd = ProtectionRules.LeaseAfter(LeaseEnd, asked, row, self);
        Claim = row is not { IsClaimed: true } ? null
            : Claim?.Index == row.ChangedIndex ? Claim
            : new ClaimSighting(row.ChangedIndex, asked);
    }

    /// <summary>Ends the lease. Only a read that begins later gives a new one, and only if the row no longer has this claim.</summary>
    public void Release(ProtectionFact claimed)
    {
        LeaseEnd = TimeSpan.Zero;
        ReleasedClaim.Replace(new ClaimRelease(claimed.ChangedIndex, Host.Uptime));
    }

    /// <returns>Whether the VM was in doubt.</returns>
    public bool EndDoubt()
    {
        (bool wasInDoubt, _inDoubtUntil) = (_inDoubtUntil > TimeSpan.Zero, TimeSpan.Zero);
        return wasInDoubt;
    }

    /// <summary>The replica of a guest without a watchdog must not count.</summary>
    public void NoteWatchdog(RunningProcess hypervisor, bool isArmed)
    {
        Watched = isArmed ? hypervisor : null;
        if (!isArmed && hypervisor.IsAlive)
        {
            Lose(HaCause.NoWatchdog.Text);
        }
    }

    /// <summary>Only <see cref="NoteDegraded"/> and <see cref="CompleteTransfer"/> end a loss.</summary>
    public void Lose(string reason) => Loss = reason;

    /// <summary>The replica is about to stop counting.</summary>
    public void NoteDegrading(HaCause cause)
    {
        FirstCause = cause;
        Synchronization.Wait(Synchronization.Problem);
    }

    /// <summary>The log has agreed that the replica does not count.</summary>
    public void NoteDegraded()
    {
        Synchronization.Wait(Loss);
        Loss = null;
    }

    public void NoteAnnounced(VmRecord vm)
    {
        _announced = ReplicaSource.Configuration(vm);
        Synchronization.NoteReady();
    }

    public void BeginTransfer(NodeId peer)
    {
        Synchronization.Begin(peer, Host.Uptime);
        Firmware = new FirmwareMirror();
    }

    /// <param name="hypervisor">Null if the VM is off.</param>
    public void CompleteTransfer(RunningProcess? hypervisor)
    {
        NoteMirror(hypervisor, isInSync: true);
        (_flushedAt, Loss) = (Host.Uptime, null);
        (HasTransferred, Awaited, MayPeerBoot) = (true, null, false);
        Synchronization.Succeed();
        ForgetSuccessor();
    }

    public void ForgetSuccessor()
    {
        if (Successor.Current.Node is not null)
        {
            Successor.Replace(HighAvailability.Successor.None);
        }
    }

    public void ChangeReview(Func<ReplicaReview, ReplicaReview> change) => ImmutableInterlocked.Update(ref _review, change);

    public void NoteCheckpoint() => _flushedAt = Host.Uptime;

    public void NoteCheck(TimeSpan at, string? diskFault)
    {
        (CheckedAt, DiskFault) = (at, diskFault);
        DiskFaultSince = diskFault is null ? null : DiskFaultSince ?? at;
    }

    public void Confirm(Confirmation asked, ReplicaAnswer answer)
    {
        ComparedAt = answer.ComparedAt;
        Confirmation = asked with
        {
            Obstacle = answer.Obstacle,
            FitsAlone = answer.FitsAlone,
            LackOfQuorum = answer.LackOfQuorum,
            LackOfSpace = answer.LackOfSpace,
            IsOwnerUnsteady = answer.IsOwnerUnsteady,
        };
    }

    public void NoteComparison(TimeSpan uptime) => _comparedAtUptime = uptime;

    /// <summary>The date is from the clock of another node, so it counts only until this daemon has compared the replica itself.</summary>
    /// <returns>Null if the other node has not answered yet. A date in the future counts like one in the past.</returns>
    public TimeSpan? SinceComparison(DateTimeOffset now, TimeSpan uptime) =>
        (uptime - _comparedAtUptime) ?? (now - ComparedAt)?.Duration();

    /// <summary>Whether the node with the replica has the configuration of this record.</summary>
    public bool IsAnnounced(VmRecord vm)
    {
        VmRecord? announced = _announced;
        if (_equal is var (record, sent) && ReferenceEquals(record, vm) && ReferenceEquals(sent, announced))
        {
            return true;
        }

        bool isEqual = ReplicaSource.Configuration(vm).Equals(announced);
        _equal = isEqual ? Tuple.Create(vm, announced!) : null;
        return isEqual;
    }

    /// <summary>Returns why the VM has no replica that counts. Null while it is being made.</summary>
    public string? ProblemOf(VmRecord vm) =>
        DiskProblem is { } problem && problem.Disks == vm.Disks ? problem.Text : Synchronization.Problem;

    /// <summary>Whether all disks in the record of a VM are copied.</summary>
    public bool HasAll(VmRecord vm) => Disk is { } disk && disk.DataDisks.SequenceEqual(vm.Replicated().Disks);

    /// <param name="hypervisor">Null if none has a mirror.</param>
    public void NoteMirror(RunningProcess? hypervisor, bool isInSync) => _mirror = hypervisor is null ? null : new(hypervisor, isInSync);

    /// <summary>
    /// Call this before the end of a mirror begins. If the end is interrupted, the mirror misses writes and must not make the replica
    /// count again.
    /// </summary>
    public void DistrustMirror() => NoteMirror(_mirror?.Hypervisor, isInSync: false);

    public void EndMirror() => _mirror = null;

    /// <summary>Returns the state of the mirror. A new hypervisor has none.</summary>
    public MirrorState MirrorOf(RunningProcess? hypervisor) => _mirror is not { } mirror || mirror.Hypervisor != hypervisor
        ? MirrorState.None
        : mirror.IsInSync ? MirrorState.InSync : MirrorState.Copying;

    private sealed record Mirror(RunningProcess Hypervisor, bool IsInSync);
}
