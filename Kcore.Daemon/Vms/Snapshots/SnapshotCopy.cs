using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Snapshots;

/// <summary>Copies the disks of a VM to a snapshot and back. The guest goes on meanwhile.</summary>
internal sealed class SnapshotCopy(DiskReader reader, VmDirectories directories, TimeProvider time)
{
    private readonly DiskStore _files = new(directories);
    private readonly SnapshotDisks _snapshots = new(directories);

    /// <summary>Copies the disks, as they are at one moment, to the unfinished files of a snapshot.</summary>
    /// <exception cref="RefusedException">A disk cannot be read, or there is not enough space.</exception>
    /// <exception cref="IOException">The copy has failed.</exception>
    /// <returns>As <see cref="MomentCopy.Consistency"/>.</returns>
    public async Task<string?> TakeAsync(VmRecord vm, SnapshotFiles snapshot, Action<TransferProgress> report, CancellationToken token)
    {
        _files.CheckSizes(vm, "get a snapshot");
        DiskSet disks = _files.AttachedOf(vm with { Disks = vm.Disks.RemoveAll(d => d.IsOmitted) });
        using var copies = new DiskPairs();
        copies.Open(disks, fresh => _snapshots.Create(snapshot, disks.Select(d => d.Spec), fresh));
        var copy = new MomentCopy(reader, new DiskSource(vm, Snapshot: null, disks))
        {
            AtMoment = () => snapshot.Vm.Firmware.CaptureAsync(snapshot.Firmware, time, token),
        };
        await copy.RunAsync(copies, report, token);
        return copy.Consistency;
    }

    /// <summary>Copies a snapshot to the files that <see cref="SnapshotDisks.Replace"/> expects.</summary>
    /// <param name="next">As <see cref="RollbackDisks.Next"/>. A disk may have moved to another storage since the snapshot.</param>
    /// <exception cref="RefusedException">There is not enough space.</exception>
    /// <exception cref="IOException">The copy has failed.</exception>
    public async Task PrepareRollbackAsync(
        SnapshotFiles snapshot, IEnumerable<VmDisk> next, Action<TransferProgress> report, CancellationToken token)
    {
        DiskSet disks = new(_snapshots.SetOf(snapshot).Where(disk => disk.Spec.IsBoot || next.Any(d => d.Name == disk.Name)));
        ShortDisk.ThrowIfAny(disks);
        using var copies = new DiskPairs();
        var targets = new DiskSet(next.Prepend(disks.Boot.Spec).Select(d => _files.Of(snapshot.Vm.Name, d)));
        copies.Open(disks, targets);
        await copies.CopyIdleAsync(report, token);
        copies.Flush();
        snapshot.Firmware.CopyTo(snapshot.Vm.Firmware.Pending);

        // After a power cut, a missing copy would count as one that is in place already.
        foreach (string folder in targets.Select(disk => disk.Folder).Distinct())
        {
            Host.Files.FlushDirectory(folder);
        }
    }
}
