using System.Collections.Immutable;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Storage;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Images;

namespace Kcore.Daemon.Vms.Snapshots;

/// <summary>
/// The further disks in snapshots. Each copy is in the storage of its disk, so that the two can share blocks. A list beside the copy of the boot disk names them. It exists before
/// the first copy and until the last one is deleted. Snapshots of VMs without further disks have no list.
/// </summary>
internal sealed class SnapshotDisks(VmDirectories directories)
{
    private readonly DiskFiles _files = new(directories);

    /// <summary>Returns the further disks of a snapshot.</summary>
    /// <exception cref="IOException">The list cannot be read.</exception>
    public static ImmutableArray<VmDisk> Of(SnapshotFiles snapshot) => [.. Read(snapshot)?.Disks ?? []];

    /// <summary>Returns where the copy of a further disk is.</summary>
    /// <exception cref="Catalog.RefusedException">NotFound: the node does not have its storage.</exception>
    public string PathOf(SnapshotFiles snapshot, VmDisk disk) =>
        Path.Combine(Path.GetDirectoryName(_files.PathOf(snapshot.Vm.Name, disk))!, $"{Path.GetFileNameWithoutExtension(snapshot.Disk)}.{disk.Name}.raw");

    /// <summary>Writes the list of a snapshot whose copies follow.</summary>
    /// <exception cref="IOException">A file of an earlier snapshot has the name of a copy.</exception>
    public void Write(SnapshotFiles snapshot, SnapshotList list)
    {
        if (list.Disks.Select(d => PathOf(snapshot, d)).FirstOrDefault(File.Exists) is { } taken)
        {
            throw new IOException($"{taken} exists, but no snapshot uses it");
        }

        DurableFile.Write(snapshot.List, Encoding.UTF8.GetBytes(list.ToJson()));
    }

    /// <summary>Describes a snapshot with its further disks.</summary>
    public SnapshotInfo Describe(SnapshotFiles snapshot, string node)
    {
        SnapshotInfo boot = snapshot.DescribeBoot(node);
        return Readable(snapshot) is not { Length: > 0 } further ? boot : boot with
        {
            DiskBytes = boot.DiskBytes + further.Sum(d => d.Bytes),
            UsedBytes = boot.UsedBytes + further.Sum(d => SparseFile.UsedBytes(PathOf(snapshot, d))),
            Disks = [.. further.Select(d => new VmDiskRequest { Name = d.Name, SizeBytes = d.Bytes, StorageName = d.Storage })],
        };
    }

    /// <summary>Deletes what is left of deleted snapshots, and of snapshots and roll backs that were interrupted. Call this only while none is in progress.</summary>
    public void DeleteUnfinished(VmFiles files)
    {
        foreach (SnapshotFiles left in SnapshotFiles.Listed(files).Where(s => !File.Exists(s.Disk)))
        {
            // Without the unfinished copy of the boot disk, no snapshot was interrupted here: a user has moved its file, or a roll back has not begun.
            if (File.Exists(left.Unfinished))
            {
                DeleteCopies(left);
            }

            OwnFiles.DeleteOfSnapshot(left.List);
        }

        OwnFiles.DeleteUnfinished(files);
        foreach (string storage in directories.Storages.Values)
        {
            OwnFiles.DeleteUnfinished(VmDirectories.InStorage(storage, files.Name));
        }
    }

    /// <summary>Deletes the further disks of all snapshots of a VM, because the VM is deleted with its snapshots.</summary>
    public void DeleteAll(VmFiles files)
    {
        foreach (SnapshotFiles snapshot in SnapshotFiles.Of(files))
        {
            DeleteCopies(snapshot);
        }
    }

    /// <summary>Makes the further disks of a snapshot kept disks.</summary>
    /// <param name="name">The beginning of their names.</param>
    public void Keep(SnapshotFiles snapshot, string name)
    {
        foreach (VmDisk disk in Readable(snapshot).Where(d => File.Exists(PathOf(snapshot, d))))
        {
            _files.Keep(new DiskFile(disk.Name, disk.Storage, PathOf(snapshot, disk)), $"{name}-{disk.Name}");
        }
    }

    /// <summary>
    /// Makes a roll back wait for the file system of a further disk, which may be mounted late after a power failure. Only the other disks would be set back otherwise.
    /// </summary>
    /// <param name="before">As for <see cref="Replace"/>.</param>
    /// <exception cref="IOException">A disk is missing.</exception>
    public void CheckMounted(SnapshotFiles before)
    {
        foreach (VmDisk disk in Read(before)?.Next ?? [])
        {
            string path = _files.PathOf(before.Vm.Name, disk);
            bool isThere = disk.IsLeaving ? Directory.Exists(Path.GetDirectoryName(path)) : File.Exists(path) || File.Exists(VmRollback.PendingOf(path));
            if (!isThere)
            {
                throw new IOException($"{path} is missing, so its file system is probably not mounted; the roll back continues when it is");
            }
        }
    }

    /// <summary>Puts the further disks in place that a roll back has prepared. The present ones become part of a snapshot. Idempotent.</summary>
    /// <param name="before">The snapshot with the disks as they were before.</param>
    public void Replace(SnapshotFiles before)
    {
        SnapshotList? list = Read(before);
        foreach (VmDisk disk in list?.Next ?? [])
        {
            string path = _files.PathOf(before.Vm.Name, disk), pending = VmRollback.PendingOf(path);
            VmDisk? present = list!.Disks.FirstOrDefault(d => d.Name == disk.Name);
            if (!File.Exists(pending))
            {
                continue;
            }

            if (disk.IsLeaving || (present is null && File.Exists(path)))
            {
                _files.Keep(new DiskFile(disk.Name, disk.Storage, pending), disk.KeptAs ?? $"{before.Vm.Name}-{disk.Name}");
                continue;
            }

            if (present is not null && File.Exists(path))
            {
                File.Move(path, PathOf(before, present));
                DirectorySync.Flush(Path.GetDirectoryName(path)!);
            }

            File.Move(pending, path);
            DirectorySync.Flush(Path.GetDirectoryName(path)!);
        }
    }

    /// <summary>Returns the further disks of a VM after <see cref="Replace"/>.</summary>
    /// <param name="before">As for <see cref="Replace"/>.</param>
    public static ImmutableArray<VmDisk> After(ImmutableArray<VmDisk> present, SnapshotFiles before) => RollbackDisks.After(present, Read(before)?.Next ?? []);

    /// <summary>Returns the further disks whose storage this node has. Returns none if the list is damaged, because other snapshots and the VM itself do not need it.</summary>
    private VmDisk[] Readable(SnapshotFiles snapshot)
    {
        try
        {
            return [.. Of(snapshot).Where(d => d.Storage is null || directories.Storages.ContainsKey(d.Storage))];
        }
        catch (IOException)
        {
            return [];
        }
    }

    private void DeleteCopies(SnapshotFiles snapshot)
    {
        foreach (VmDisk disk in Readable(snapshot))
        {
            OwnFiles.DeleteOfSnapshot(PathOf(snapshot, disk));
        }
    }

    private static SnapshotList? Read(SnapshotFiles snapshot)
    {
        using FileStream? file = HypervisorFile.OpenRead(snapshot.List);
        if (file is null)
        {
            return null;
        }

        using var text = new StreamReader(file);
        return SnapshotList.Parse(text.ReadToEnd()) ?? throw new IOException($"{snapshot.List} is damaged");
    }
}
