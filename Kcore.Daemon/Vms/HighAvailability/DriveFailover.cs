using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Both sides of a failover from a node that lives while a drive or a disk of the VM has failed. The owner may be unable to store or
/// propose anything. So it only publishes <see cref="VmFact.SeeksFailover"/> with the cause, and leaves the claim of the other node
/// alone. It then ends its lease, or the lease fences it as usual.
/// </summary>
internal sealed class DriveFailover(
    LocalNode self, ICatalog catalog, VmTable table, LocalVms locals, VmDirectories directories, DriveWatch drives, ProtectedVms vms,
    VmJobs jobs, AutomaticSteps steps, TimeProvider time)
{
    /// <summary>How long a VM waits for a missing disk. systemd waits 90 s for a device before it gives up a mount.</summary>
    public static readonly TimeSpan MountWait = TimeSpan.FromMinutes(2);

    /// <summary>How long a new daemon waits for the first confirmation of a replica, whose host may be booting too.</summary>
    private static readonly TimeSpan BootWait = TimeSpan.FromMinutes(1);

    /// <summary>How long a failed read waits for the failover. Guests give up a request after 30 s or more.</summary>
    private static readonly TimeSpan ReadWait = TimeSpan.FromSeconds(20);

    /// <summary>How long a guest that could run waits for the failover after a claim. This is almost twice the usual time.</summary>
    private static readonly TimeSpan ClaimWait = TimeSpan.FromSeconds(25);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    private readonly DiskLabels _labels = new(directories);

    /// <summary>Returns the fault for which the owner of a VM seeks a failover. Null if it does not.</summary>
    public static string? CauseOf(VmRecord replica, CatalogSnapshot now)
    {
        VmFact? fact = now.View.FactOfOwner(now.View.Protections.GetValueOrDefault(replica.Id));
        return fact is { SeeksFailover: true } ? fact.FailoverCause : null;
    }

    /// <summary>
    /// Whether the guest of a VM that seeks a failover stands still, although the drives of its node work. Marked disks keep their
    /// replica, so a new guest stays paused there, and a guest that is cut off from the replica cannot write.
    /// <see cref="StepRule"/> does not delay this failover, because each one needs another start or another cut.
    /// </summary>
    public static bool IsHeldByMark(VmRecord replica, CatalogSnapshot now)
    {
        ProtectionFact? row = now.View.Protections.GetValueOrDefault(replica.Id);
        return now.View.FactOfOwner(row) is { SeeksFailover: true, State: VmState.Paused } or { LacksMirror: true }
            && FailedDrives.FaultOf(row!.Owner, replica.ChosenStorages(), now) is null;
    }

    /// <summary>On the owner: returns why the VM should fail over. Null also if the last dry run has failed.</summary>
    public string? SoughtFor(VmRecord vm)
    {
        if (!NeedsReplica(vm) || vms.Of(vm).Confirmation.Obstacle is not null)
        {
            return null;
        }

        return drives.FaultOf(vm) ?? (vms.Of(vm).Loss is null ? locals.Of(vm).DiskMark.Error ?? AbsenceOf(vm) : null);
    }

    /// <summary>
    /// On the owner: whether a guest with working disks has waited too long for its failover. The drive of the other node may hang too,
    /// which that node reports only later. It claims the VM again when its drives work.
    /// </summary>
    public bool IsOverdue(VmRecord vm, ProtectionFact row) =>
        vms.Of(vm).Claim is { } claim && claim.Index == row.ChangedIndex && Host.Uptime - claim.SeenAt > ClaimWait
        && locals.Of(vm).DiskMark.Error is null && drives.SparesDisksOf(vm);

    /// <summary>
    /// On the owner, before a replica stops counting. A failing drive also interrupts the mirror, and the replica is then the only good
    /// disk. Marked disks, and disks on another drive, keep their replica only while it can start the VM, because their guest could
    /// otherwise run without HA.
    /// </summary>
    /// <exception cref="RefusedException">Unavailable: the VM should fail over instead.</exception>
    public async Task CheckReleaseAsync(VmRecord vm, CancellationToken token)
    {
        if (!NeedsReplica(vm))
        {
            return;
        }

        if (!await DrivesPermitReleaseAsync(vm, token))
        {
            throw Errors.Unavailable($"VM '{vm.Name}' keeps its replica, because a drive of node {self.Name} fails", Remedy.ShowStatus);
        }

        string? error = locals.Of(vm).DiskMark.Recall(vm, _labels);
        if (error is not null && CanReplicaStart(vm))
        {
            throw Errors.Unavailable($"VM '{vm.Name}' keeps its replica, because {error}", Remedy.ShowStatus);
        }
    }

    /// <summary>
    /// On the owner, when a disk has failed a read of its guest. Marks the disks, and waits while the failover is about to end the guest.
    /// The guest gets its error when this returns.
    /// </summary>
    public async Task HoldFailedReadAsync(VmRecord vm, string disk, CancellationToken token)
    {
        locals.Of(vm).DiskMark.Note($"its disk {disk} has failed a read of its guest");
        TimeSpan end = Host.Uptime + ReadWait;
        while (Host.Uptime < end && IsImminent(table.Current.Current.Find(vm.Id)))
        {
            await Task.Delay(PollInterval, time, token);
        }
    }

    /// <summary>On the node of the replica: whether it should claim a VM that seeks a failover.</summary>
    public async Task<bool> AcceptsAsync(VmRecord replica, CancellationToken token)
    {
        // If the drives of both nodes hang, the probe ends when they return.
        return IsDue() && await drives.WorkAsync(replica, token) && IsDue();

        bool IsDue() => CauseOf(replica, catalog.Current.Current) is not null
            && drives.Fact?.Affects(replica.PresentStorages()) != true
            && (!IsPausing(replica) || IsHeldByMark(replica, catalog.Current.Current));
    }

    /// <summary>On the new owner: records a failover that <see cref="AcceptsAsync"/> has asked for.</summary>
    public Task RecordAsync(VmRecord vm, string former, string fault, CancellationToken token) => steps.RecordAsync(
        vm, StepReason.DriveFailed, $"VM {vm.Name} failed over from node {former} to node {self.Name}, because {fault}", token);

    /// <summary>A command of a user, such as a deletion, overrides this.</summary>
    private bool NeedsReplica(VmRecord vm)
    {
        if (vm is not { Phase: VmPhase.Ready, Protection.IsDegraded: false })
        {
            return false;
        }

        if (!jobs.Has(vm.Name, Job.Change))
        {
            return true;
        }

        // The change still waits for the Raft log. It would have been refused if the disks had failed a moment earlier.
        return !vms.Of(vm).IsUnprotecting && locals.Of(vm).DiskMark.Error is not null;
    }

    /// <summary>A drive without disks of the VM matters only for as long as the VM could fail over from it.</summary>
    private async Task<bool> DrivesPermitReleaseAsync(VmRecord vm, CancellationToken token)
    {
        Task<bool>? all = CanReplicaStart(vm) ? drives.WorkAsync(vm, token) : null;

        // The probe of a hanging drive does not end.
        while (all is { IsCompleted: false } && CanReplicaStart(vm))
        {
            await Task.WhenAny(all, Task.Delay(PollInterval, time, token));
        }

        return await (all is { IsCompleted: true } ? all : drives.DisksWorkAsync(vm, token));
    }

    private bool IsPausing(VmRecord vm) => steps.WaitOf(vm.Id, StepReason.DriveFailed) > TimeSpan.Zero;

    private bool IsImminent(VmRecord? vm) => vm is not null && NeedsReplica(vm) && CanReplicaStart(vm) && !IsPausing(vm);

    /// <summary>Whether the node of the replica accepts the failover of marked disks, at the latest after the pause.</summary>
    private bool CanReplicaStart(VmRecord vm)
    {
        CatalogSnapshot now = catalog.Current.Current;
        ProtectedVm known = vms.Of(vm);
        NodeId? peer = vm.Protection!.Peer;
        bool isCounting = now.View.Protections.GetValueOrDefault(vm.Id) is { IsComplete: true } && known.Loss is null;
        if (peer is null || !isCounting)
        {
            return false;
        }

        Confirmation last = known.Confirmation;
        TimeSpan valid = ProtectionVerdict.Recent + (last.PeerEpoch is null ? BootWait : TimeSpan.Zero);
        return last.Obstacle is null && Host.Uptime - last.At < valid
            && FailedDrives.FaultOf(peer.Value, vm.Replicated().ChosenStorages(), now) is null;
    }

    /// <summary>
    /// Returns the fault of a lost disk that has kept the VM from running for <see cref="MountWait"/>. A guest that still has the file
    /// open runs on. A VM that is off on request stays, because a user may be moving its files.
    /// </summary>
    private string? AbsenceOf(VmRecord vm)
    {
        ProtectedVm known = vms.Of(vm);
        bool isDown = vm.IsWanted && locals.Of(vm).Status.Current.State != VmState.Running;
        return isDown && Host.Uptime - known.DiskFaultSince >= MountWait ? known.DiskFault : null;
    }
}
