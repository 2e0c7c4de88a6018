using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>
/// The copy of a protected VM that moves to the node of this copy. The move needs the names of the files, and it can still fail. So the copy waits in
/// directories beside those of the VM until the move is decided. All methods are idempotent.
/// </summary>
internal sealed class HeldCopy(VmDirectories directories, DiskDisposal disposal, LeftSnapshots snapshots)
{
    private readonly DiskStore _store = new(directories);

    public bool Exists(VmRecord vm) => Host.Files.Exists(directories.Of(Aside(vm)).Disk);

    /// <param name="copy">The record of the copy.</param>
    public void Hold(VmRecord copy)
    {
        Restore(copy);
        snapshots.Leave(copy);
        Move(copy, copy.Name, Aside(copy).Name);
    }

    /// <summary>Gives the copy its names back. The files of the move must be gone.</summary>
    public void Restore(VmRecord copy)
    {
        if (Host.Files.Exists(directories.Of(copy).Disk) && (Exists(copy) || HasNameConflict(copy)))
        {
            // The record of its move is lost, or a power cut has undone a part of Discard.
            Unshare(copy);
            disposal.SetAside(Aside(copy));
        }

        Move(copy, Aside(copy).Name, copy.Name);
        foreach (string folder in _store.FoldersOf(Aside(copy).Name))
        {
            OwnFiles.DeleteEmpty(folder);
        }
    }

    /// <summary>Removes the copy, because the VM has arrived.</summary>
    /// <param name="history">That of the disks that have arrived.</param>
    public void Discard(VmRecord vm, DiskHistory history)
    {
        if (Host.Files.DirectoryExists(directories.Of(Aside(vm)).Directory))
        {
            Unshare(vm);
            disposal.Discard(Aside(vm), new DiskWarrant.Newer(history), "the disk that has moved to this node does not provably descend from it");
        }
    }

    /// <summary>
    /// Ends a copy whose files are also the disks of the move (<see cref="ReusedReplica"/>). Call this if these disks stay, because a write to the copy would
    /// change them.
    /// </summary>
    public void Unshare(VmRecord vm)
    {
        (Disk Held, Disk Own)[] shared = [.. _store.Of(Aside(vm)).Zip(_store.Of(vm)).Where(d => Host.Files.IsSameFile(d.First.Path, d.Second.Path))];
        foreach ((Disk disk, _) in shared)
        {
            Host.Files.Move(disk.Path, disk.Pending, overwrite: true);
            OwnFiles.Delete(disk.Pending);
            Host.Files.FlushDirectory(disk.Folder);
        }

        if (shared.Length > 0)
        {
            disposal.SetAside(Aside(vm));
        }
    }

    /// <summary>Returns the record under whose name the copy waits. Names of VMs have no dots.</summary>
    public static VmRecord Aside(VmRecord vm) => vm with { Name = vm.Name + ".copy" };

    /// <summary>Whether a file exists under both names. An interrupted rename leaves each file under only one.</summary>
    private bool HasNameConflict(VmRecord copy)
    {
        string aside = Aside(copy).Name;
        return _store.OwnStorages(aside).Any(storage => FilesOf(copy, aside, storage)
            .Any(file => Host.Files.Exists(Path.Combine(_store.FolderOf(copy.Name, storage), Path.GetFileName(file)))));
    }

    private void Move(VmRecord copy, string from, string to)
    {
        foreach (string? storage in _store.OwnStorages(from))
        {
            (string source, string target) = (_store.FolderOf(from, storage), _store.FolderOf(to, storage));

            // The labels are last, so that the disks never wait under a label that is not theirs.
            string[] files = [.. FilesOf(copy, from, storage).OrderBy(f => f.EndsWith(".json", StringComparison.Ordinal))];
            if (files.Length > 0)
            {
                VmDisks.MakeDirectory(target);
                Array.ForEach(files, f => Host.Files.Move(f, Path.Combine(target, Path.GetFileName(f))));
                Host.Files.FlushDirectory(target);
                Host.Files.FlushDirectory(source);
            }
        }
    }

    private IEnumerable<string> FilesOf(VmRecord copy, string name, string? storage)
    {
        return Host.Files.FilesIn(_store.FolderOf(name, storage)).Where(IsOfCopy);

        bool IsOfCopy(string path)
        {
            VmFiles own = directories.In(copy.Storage, name);
            path = path.EndsWith(SparedFile.Extension, StringComparison.Ordinal) ? path[..^SparedFile.Extension.Length] : path;
            return DiskStore.IsDiskOrLabel(path) || new[] { own.Disk, own.Label, own.FirmwareVariables, own.Tpm, own.Seed, own.Start }.Contains(path);
        }
    }
}
