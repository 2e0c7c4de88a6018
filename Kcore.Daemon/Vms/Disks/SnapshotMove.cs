using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// Moves a snapshot to other directories of the same storages. It builds the target from hard links, and deletes the source afterwards.
/// After a crash, at least one of the two is complete, and <see cref="SnapshotDisks.DeleteUnfinished"/> removes an incomplete one.
/// </summary>
internal sealed class SnapshotMove(VmDirectories directories)
{
    private readonly DiskStore _store = new(directories);
    private readonly SnapshotDisks _snapshots = new(directories);

    /// <summary>A call after a crash does the rest. No other change of the snapshots in these directories may be in progress.</summary>
    /// <returns>
    /// The snapshot in its new place, with a number behind its name if the name is taken. Null if the snapshot stays, because one of its
    /// disks is missing, or because a file system is full or has no hard links.
    /// </returns>
    public SnapshotFiles? TryMove(SnapshotFiles source, VmFiles to)
    {
        SnapshotFiles? target = SnapshotFiles.Of(to).FirstOrDefault(s => Host.Files.IsSameFile(s.Disk, source.Disk));
        if (target is null)
        {
            target = TryLinkUnfinished(source, to);
            if (target is null)
            {
                return null;
            }

            Host.Files.Move(target.Unfinished, target.Disk);
        }

        Host.Files.FlushDirectory(to.Directory);
        _snapshots.Delete(source);
        return target;
    }

    private SnapshotFiles? TryLinkUnfinished(SnapshotFiles source, VmFiles to)
    {
        Stack<string> linked = [];
        try
        {
            VmDisk[] disks = [.. SnapshotDisks.Of(source)];
            if (!Array.TrueForAll(disks, disk => CanMove(source, disk, to)))
            {
                return null;
            }

            SnapshotFiles target = Enumerable.Range(1, int.MaxValue)
                .Select(number => source.Numbered(to, number))
                .First(candidate => !Host.Files.Exists(candidate.Disk) && !PathsOf(candidate, disks).Any(Host.Files.Exists));
            Link(source.Disk, target.Unfinished, linked);
            foreach ((string from, string path) in PathsOf(source, disks).Zip(PathsOf(target, disks)).Skip(1))
            {
                // The data disks exist. The list and the firmware files are optional.
                if (Host.Files.Exists(from))
                {
                    Link(from, path, linked);
                }
            }

            return target;
        }
        catch (IOException)
        {
            Array.ForEach([.. linked], OwnFiles.DeleteOfSnapshot);
            return null;
        }
    }

    private bool CanMove(SnapshotFiles source, VmDisk disk, VmFiles to) =>
        _store.HasStorageOf(disk)
        && Host.Files.Exists(_snapshots.PathOf(source, disk))
        && !directories.Sharing.IsForeign(source.Vm.Name, disk.Storage)
        && !directories.Sharing.IsForeign(to.Name, disk.Storage);

    /// <summary>Returns the files of an unfinished snapshot in the order of <see cref="SnapshotDisks.Create"/>.</summary>
    private string[] PathsOf(SnapshotFiles snapshot, VmDisk[] disks) =>
        [snapshot.Unfinished, snapshot.List, .. disks.Select(disk => _snapshots.PathOf(snapshot, disk)), .. snapshot.Firmware.All];

    private static void Link(string from, string to, Stack<string> linked)
    {
        string folder = Path.GetDirectoryName(to)!;
        if (!Host.Files.DirectoryExists(folder))
        {
            // An existing directory keeps its owner, which may be a running hypervisor.
            VmDisks.MakeDirectory(folder);
        }

        if (!Host.Files.TryLink(from, to))
        {
            throw new IOException($"{from} cannot be linked to {to}");
        }

        linked.Push(to);
        Host.Files.FlushDirectory(folder);
    }
}
