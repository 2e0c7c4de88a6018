using System.Collections.Concurrent;
using Kcore.Daemon.Events;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Running;

internal enum DiskErrorWork
{
    /// <summary>Writes the mark, or its end, to the label.</summary>
    Store,

    /// <summary>Reads all data of the disks. This ends a mark or a suspicion, or confirms it.</summary>
    Scrub,

    /// <summary>Drops the evidence about a VM that has left the node.</summary>
    Forget,
}

/// <param name="Vm">Identifies the step, so that a change of the VM, such as a restore, ends the pause after a failure.</param>
internal sealed record DiskErrorStep(VmRecord Vm, DiskErrorWork Work);

/// <summary>Stores each <see cref="DiskErrorMark"/> beside its disks, and ends it when all their data can be read again.</summary>
internal sealed class DiskErrorLoop(
    VmTable table, LocalVms locals, VmDirectories directories, DriveWatch drives, CopyLimit limit, TimeProvider time, ILogger logger)
    : Reconciler<DiskErrorStep>("the disks with errors", time, logger, LongestPause)
{
    /// <summary>A drive can stall for seconds at a bad sector, which also delays the other VMs.</summary>
    private static readonly TimeSpan LongestPause = TimeSpan.FromMinutes(10);

    private readonly DiskStore _store = new(directories);
    private readonly DiskLabels _labels = new(directories);
    private readonly ConcurrentDictionary<UInt128, DiskScrub> _scrubs = [];

    protected override int AtOnce => int.MaxValue;

    /// <summary>The finding of the VM names the error.</summary>
    protected override bool IsFoundElsewhere(string cause) => true;

    protected override IEnumerable<DiskErrorStep> Plan(Watch read)
    {
        VmSet all = read.Read(table.Current);
        foreach (UInt128 gone in _scrubs.Keys.Where(id => all.Find(id) is not { IsHere: true }))
        {
            _scrubs.TryRemove(gone, out _);
        }

        foreach (VmRecord vm in all.Records.Values)
        {
            DiskEvidence evidence = read.Read(locals.Of(vm).DiskMark.Evidence);
            if (!vm.IsHere && evidence != DiskEvidence.None)
            {
                yield return new DiskErrorStep(vm, DiskErrorWork.Forget);
            }

            if (vm.IsHere && evidence.Error != evidence.Stored)
            {
                yield return new DiskErrorStep(vm, DiskErrorWork.Store);
            }

            if (vm.Phase == VmPhase.Ready && IsScrubDue(vm, evidence, read))
            {
                yield return new DiskErrorStep(vm, DiskErrorWork.Scrub);
            }
        }
    }

    protected override async Task<StepFailure?> DoAsync(DiskErrorStep step, CancellationToken token)
    {
        LocalVm local = locals.Of(step.Vm);
        switch (step.Work)
        {
            case DiskErrorWork.Store:
                string root = directories.Of(step.Vm).Root;
                await Host.Current.Drives.RunAsync(root, () => Store(step.Vm, local.DiskMark)).WaitAsync(token);
                break;
            case DiskErrorWork.Scrub:
                await local.WhileAsync(step.Vm.Equals, t => ScrubAsync(step.Vm, local, t), token);
                break;
            default:
                local.DiskMark.Forget();
                break;
        }

        return null;
    }

    private static bool IsScrubDue(VmRecord vm, DiskEvidence evidence, Watch read)
    {
        // A degraded VM first gets time to update its replica, which needs only the changes. A mark would prevent this.
        if (evidence.Error is null && (!evidence.IsSuspect || vm.Protection is not { IsDegraded: true }))
        {
            return evidence.IsSuspect;
        }

        // The mark stays until the failover. After a failed write, the disk is readable, but only the replica has the data.
        if (vm.Protection is { IsDegraded: false })
        {
            return false;
        }

        TimeSpan left = evidence.At + DriveHealth.Probation - Host.Uptime;
        if (left > TimeSpan.Zero)
        {
            read.Within(left);
        }

        return left <= TimeSpan.Zero;
    }

    private void Store(VmRecord vm, DiskErrorMark mark)
    {
        string? error = mark.Error;
        _labels.Mark(vm, error);
        mark.NoteStored(error);
    }

    private async Task ScrubAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        DiskEvidence evidence = local.DiskMark.Evidence.Current;
        if (!await drives.WorkAsync(vm, token))
        {
            throw new IOException($"a drive of VM '{vm.Name}' fails");
        }

        try
        {
            DiskSet disks = _store.AttachedOf(DiskErrorMark.Watched(vm));
            await _scrubs.GetOrAdd(vm.Id, _ => new DiskScrub()).RunAsync(disks, limit.Pace(Time), token);
        }
        catch (IOException e) when (evidence.Error is null)
        {
            local.DiskMark.Note(e, "a check after a failed backup, snapshot or migration");
            throw;
        }

        if (local.DiskMark.Clear(evidence))
        {
            local.Event(EventTypes.VmDiskReadable, " has no disk error any more: all data of its disks was read");
        }
    }
}
