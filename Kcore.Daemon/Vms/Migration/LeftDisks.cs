using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>
/// The disks that a protected VM leaves behind when it moves to the node of its copy. They become its new copy, so that nothing is sent back.
/// </summary>
internal sealed class LeftDisks(VmDirectories directories, VmDisks disks)
{
    private readonly DiskStore _store = new(directories);
    private readonly DiskLabels _labels = new(directories);
    private readonly SnapshotDisks _snapshots = new(directories);

    /// <summary>Labels the disks as a copy, and deletes the other files of the VM. The target node must have taken the VM over. Idempotent.</summary>
    /// <returns>False if these are not the disks that have moved, or if they cannot be written.</returns>
    public bool TryMakeCopy(VmRecord vm, VmMove move, DateTimeOffset now)
    {
        try
        {
            DiskSet set = _store.Of(vm);
            if (_labels.Of(vm) is not { History: not null } label || !disks.Permit(vm, new DiskWarrant.Moved(move.History))
                || !set.All(d => d.Exists && !d.Spec.IsLeaving))
            {
                return false;
            }

            VmFiles files = directories.Of(vm);
            _snapshots.DeleteAll(files);
            Array.ForEach([.. SnapshotFiles.Of(files).Select(s => s.Disk)], OwnFiles.DeleteOfSnapshot);
            _snapshots.DeleteUnfinished(files);
            Array.ForEach(
                [.. files.Others.Except(files.Firmware.All, StringComparer.Ordinal), files.Start, files.Start + SparedFile.Extension], OwnFiles.Delete);
            Array.ForEach([.. new IsoTransfer(directories).Of(vm).Select(iso => iso.Path)], OwnFiles.Delete);
            Array.ForEach([.. set], disk => disk.Flush());
            SortedDictionary<string, string> bases = move.IsLive
                ? new(set.ToDictionary(d => d.Name, _ => DiskChanges.AfterMove(move.Attempt), StringComparer.Ordinal), StringComparer.Ordinal)
                : DiskStamp.Of(set);
            _labels.Write(vm, label with { Role = DiskRole.OutdatedCopy, Bases = bases, Files = DiskStamp.Of(set), FlushedAt = now });
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
