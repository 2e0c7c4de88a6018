using System.Collections.Immutable;
using System.Globalization;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// The directory with the left snapshots of one VM. Its name is <c>NAME.ID.snapshots</c>, or <c>NAME.ID.STORAGE.snapshots</c>. The usual
/// directory always has one of this name, so that no other drive must wake for a search. Names of VMs have no dots.
/// </summary>
/// <param name="FormerName">The name that the VM had at the failover.</param>
internal sealed record LeftFolder(UInt128 Vm, string FormerName, VmFiles Files)
{
    private const string Suffix = "snapshots";

    public static LeftFolder Of(VmRecord vm, VmDirectories directories)
    {
        string?[] parts = [vm.Name, vm.Id.ToString("x32", CultureInfo.InvariantCulture), vm.Storage, Suffix];
        return new LeftFolder(vm.Id, vm.Name, directories.In(vm.Storage, string.Join('.', parts.OfType<string>())));
    }

    /// <returns>Null for the name of any other directory.</returns>
    public static LeftFolder? Parse(string name, VmDirectories directories)
    {
        string[] parts = name.Split('.');
        if (parts is not [{ Length: > 0 }, { Length: 32 }, .. { Length: <= 1 }, Suffix])
        {
            return null;
        }

        bool isId = UInt128.TryParse(parts[1], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out UInt128 id);
        string? storage = parts[2..^1].SingleOrDefault();
        return isId ? new LeftFolder(id, parts[0], directories.In(storage, name)) : null;
    }
}

/// <summary>
/// The snapshots that failovers have left on this node. They wait beside the directories of their VM until the VM returns or is deleted.
/// So replicas, migrations and renames do not affect them, and they need no record in the database. Thread-safe.
/// </summary>
internal sealed class LeftSnapshots(LocalNode self, VmDirectories directories, VmDisks disks, EventLog events)
{
    private readonly Lock _turn = new();
    private readonly DiskStore _store = new(directories);
    private readonly SnapshotDisks _snapshots = new(directories);
    private readonly SnapshotMove _move = new(directories);

    /// <summary>Replaced whenever a VM has left snapshots.</summary>
    public Published<object> Additions { get; } = new(new object());

    public ImmutableArray<LeftFolder> Folders() =>
    [
        .. Host.Files.DirectoriesIn(directories.OfVms)
            .Select(path => LeftFolder.Parse(Path.GetFileName(path), directories))
            .OfType<LeftFolder>()
            .Where(folder => !disks.IsForeign(folder.Files)),
    ];

    /// <summary>A VM has one folder for each storage in which it has failed over.</summary>
    public IEnumerable<LeftFolder> FoldersOf(UInt128 vm) => Folders().Where(folder => folder.Vm == vm);

    /// <summary>
    /// Takes the snapshots out of the directories of a VM that another node has now, because these directories become its replica.
    /// A snapshot that cannot be moved whole becomes detached disks. Unfinished snapshots and rollbacks are deleted. Idempotent.
    /// </summary>
    public void Leave(VmRecord vm)
    {
        VmFiles files = directories.Of(vm);
        _snapshots.DeleteUnfinished(files);
        if (SnapshotFiles.Of(files).IsEmpty || !disks.Owns(vm))
        {
            return;
        }

        lock (_turn)
        {
            LeftFolder folder = FoldersOf(vm.Id).FirstOrDefault(f => f.Files.Storage == vm.Storage) ?? LeftFolder.Of(vm, directories);
            if (folder.Files.Storage is not null)
            {
                VmDisks.MakeDirectory(_store.FolderOf(folder.Files.Name, storage: null));
            }

            _snapshots.DeleteUnfinished(folder.Files);
            string[] moved = MoveAll(files, folder.Files);
            Additions.Replace(new object());
            Report(EventTypes.VmSnapshotsLeft, vm.Name, $"is on another node now, and its snapshots stay on node {self.Name}", moved);
            Detach(files, vm.Name, vm.Id, "they could not be moved out of its replica");
            Tidy(folder);
        }
    }

    /// <summary>Gives the snapshots back to a VM of this node. A snapshot with a missing disk stays. Idempotent.</summary>
    public void Return(LeftFolder folder, VmRecord vm)
    {
        VmFiles files = directories.Of(vm);
        lock (_turn)
        {
            // Without the label, the file system may not be mounted, or the snapshots would pass to an earlier VM of this name.
            if (_store.IsClaimed(vm, vm.BootDisk) && disks.Owns(vm))
            {
                Report(
                    EventTypes.VmSnapshotsReturned, vm.Name, $"has its snapshots on node {self.Name} again",
                    MoveAll(folder.Files, files));
                Tidy(folder);
            }
        }
    }

    /// <summary>Deletes a snapshot that a user has named.</summary>
    /// <param name="vm">The present name of the VM.</param>
    /// <returns>False if the folder does not have the snapshot.</returns>
    public bool Delete(LeftFolder folder, string vm, string name)
    {
        lock (_turn)
        {
            SnapshotFiles? snapshot = SnapshotFiles.Of(folder.Files).FirstOrDefault(s => s.Name == name);
            if (snapshot is null)
            {
                return false;
            }

            _snapshots.Delete(snapshot);
            events.Add(EventTypes.VmSnapshotDeleted, $"VM {vm} no longer has the snapshot {name}", self.Id.ToString(), null, ("vm", vm));
            Tidy(folder);
            return true;
        }
    }

    /// <summary>Deletes the snapshots of a VM that a user has deleted with its snapshots.</summary>
    public void DeleteAll(LeftFolder folder, string vm)
    {
        lock (_turn)
        {
            foreach (SnapshotFiles snapshot in SnapshotFiles.Of(folder.Files))
            {
                Delete(folder, vm, snapshot.Name);
            }

            Tidy(folder);
        }
    }

    /// <summary>Turns the snapshots of a VM that no longer exists into detached disks.</summary>
    public void DetachAll(LeftFolder folder, string vm)
    {
        lock (_turn)
        {
            Detach(folder.Files, vm, folder.Vm, "the VM no longer exists");
            Tidy(folder);
        }
    }

    /// <summary>Deletes what an interrupted change has left in a folder, and the folder itself if it is empty.</summary>
    public void Tidy(LeftFolder folder)
    {
        lock (_turn)
        {
            _snapshots.DeleteUnfinished(folder.Files);

            // The usual directory is last, because the others are found by it.
            foreach (string? storage in _store.OwnStorages(folder.Files.Name).Reverse())
            {
                if (storage is not null || folder.Files.Storage is null || IsGone(folder.Files))
                {
                    OwnFiles.DeleteEmpty(_store.FolderOf(folder.Files.Name, storage));
                }
            }
        }
    }

    /// <summary>Whether a folder in a named storage does not exist, although the file system of the storage is mounted.</summary>
    private bool IsGone(VmFiles files) => _store.Storages.Contains(files.Storage)
        && Host.Files.DirectoryExists(_store.SignOfVms(files.Storage)) && !Host.Files.DirectoryExists(files.Directory);

    /// <returns>For each moved snapshot, its name for an event.</returns>
    private string[] MoveAll(VmFiles from, VmFiles to)
    {
        List<string> names = [];
        foreach (SnapshotFiles source in SnapshotFiles.Of(from))
        {
            SnapshotFiles? target = _move.TryMove(source, to);
            if (target is not null)
            {
                names.Add(target.Name == source.Name ? source.Name : $"{source.Name} (now {target.Name}, because its name was taken)");
            }
        }

        return [.. names];
    }

    private void Detach(VmFiles files, string vm, UInt128 id, string reason) => Report(
        EventTypes.VmSnapshotsKept,
        vm,
        $"has snapshots that are detached disks on node {self.Name} now, because {reason}",
        [.. disks.KeepSnapshots(files, vm, id)]);

    private void Report(EventType type, string vm, string what, string[] snapshots)
    {
        if (snapshots.Length > 0)
        {
            events.Add(type, $"VM {vm} {what}: {string.Join(", ", snapshots)}", self.Id.ToString(), null, ("vm", vm));
        }
    }
}
