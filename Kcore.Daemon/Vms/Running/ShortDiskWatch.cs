using Kcore.Daemon.Events;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>Notices a <see cref="ShortDisk"/>, and keeps the guest from spreading the damage to other disks and replicas.</summary>
internal sealed class ShortDiskWatch(LocalVm local, VmDirectories directories, TimeProvider time)
{
    /// <summary>inotify does not tell a truncation from a write, so this limits the work for a guest that writes.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    private readonly DiskStore _store = new(directories);
    private readonly DiskLabels _labels = new(directories);
    private bool _hasNewHistory;

    /// <summary>The hypervisor whose guest must not continue, because its caches no longer match the disk.</summary>
    private RunningProcess? _harmed;

    /// <summary>Updates the labels and then the status, whose advice makes the damage invisible.</summary>
    public void Look(VmRecord vm)
    {
        ShortDisk? found = ShortDisk.Among(_store.Of(vm).Reachable);
        try
        {
            if (found is not null && !_hasNewHistory)
            {
                _labels.ForgetHistory(vm);
            }

            _hasNewHistory = found is not null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The file system is read-only or broken. The next turn tries again.
        }

        bool lacksDisk = _store.MissingOf(vm).Any();
        local.Report(s => s with { ShortDisk = found, LacksDisk = lacksDisk });
    }

    /// <summary>Begins the next turn as soon as a disk of a running guest has shrunk.</summary>
    public void Follow(VmRecord vm)
    {
        Disk[] disks = [.. _store.Of(vm).Reachable];
        if (local.Status.Current.ShortDisk is null && disks.Length > 0)
        {
            local.Watch.Until(token => UntilShortAsync(disks, token));
        }
    }

    /// <summary>Pauses a guest whose disk has shrunk. A guest that an earlier version has started with the short file runs on.</summary>
    /// <returns>Why the guest must not continue. Null if it may.</returns>
    public async Task<string?> HoldAsync(VmRecord vm, VmStatus status, QmpMonitor guest, GuestState state, CancellationToken token)
    {
        if (status.ShortDisk is { } disk && _harmed != status.Process
            && (state == GuestState.Waiting
                || (await guest.Blocks.NodesAsync(token)).Any(n => n.File == disk.Path && n.Bytes > disk.Length)))
        {
            _harmed = status.Process;
            local.Event(EventTypes.VmPaused, $" is paused: {disk.Fault}");
        }

        if (_harmed != status.Process)
        {
            return null;
        }

        await (state == GuestState.Running ? guest.PauseAsync(token) : Task.CompletedTask);
        return status.ShortDisk?.Fault ?? $"a disk was too short while the guest had it (kctl restart vm {vm.Name} --force)";
    }

    private async Task UntilShortAsync(Disk[] disks, CancellationToken token)
    {
        while (true)
        {
            // The watches begin before the check, so that no change is missed.
            Task[] changes = [.. disks.Select(disk => Host.Files.NextChangeOf(disk.Path))];
            if (ShortDisk.Among(disks) is not null)
            {
                return;
            }

            await FirstOf.WaitAsync(over => changes.Select(change => change.WaitAsync(over)), Timeout.InfiniteTimeSpan, time, token);
            if (ShortDisk.Among(disks) is not null)
            {
                return;
            }

            await Task.Delay(Pause, time, token);
        }
    }
}
