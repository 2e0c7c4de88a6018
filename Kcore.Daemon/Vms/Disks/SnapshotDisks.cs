using System.Collections.Immutable;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// The data disks in snapshots. Each copy is in the storage of its disk, so that the two can share blocks. A list beside the copy of the boot disk names them. It exists before
/// the first copy and until the last one is deleted. Snapshots of VMs without data disks have no list.
/// </summary>
internal sealed class SnapshotDisks(VmDirectories directories)
{
    private readonly DiskStore _files = new(directories);

    /// <summary>Returns the data disks of a snapshot.</summary>
    /// <exception cref="IOException">The list cannot be read.</exception>
    public static ImmutableArray<VmDisk> Of(SnapshotFiles snapshot) => [.. Read(snapshot)?.Disks ?? []];

    /// <summary>Returns where the copy of a data disk is.</summary>
    /// <exception cref="Catalog.RefusedException">NotFound: the node does not have its storage.</exception>
    public string PathOf(SnapshotFiles snapshot, VmDisk disk) =>
        Path.Combine(Path.GetDirectoryName(_files.PathOf(snapshot.Vm.Name, disk))!, $"{Path.GetFileNameWithoutExtension(snapshot.Disk)}.{disk.Name}.raw");

    /// <summary>Returns all disks of an existing snapshot.</summary>
    /// <inheritdoc cref="PathOf"/>
    public DiskSet SetOf(SnapshotFiles snapshot) =>
        SetOf(snapshot, [VmDisk.ForBoot(Host.Files.LengthOf(snapshot.Disk), snapshot.Vm.Storage), .. Of(snapshot)]);

    /// <summary>Creates the files of a snapshot. The order lets <see cref="DeleteUnfinished"/> find them: the boot disk, the list, the data disks.</summary>
    /// <param name="disks">The boot disk is the first one.</param>
    public DiskSet Create(SnapshotFiles snapshot, IEnumerable<VmDisk> disks, NewDisks fresh)
    {
        DiskSet set = SetOf(snapshot, disks);
        fresh.Add(set.Boot);
        if (set.Count > 1)
        {
            Write(snapshot, new SnapshotList([.. set.Data.Select(d => d.Spec)]));
        }

        fresh.AddRange(set.Data);
        return set;
    }

    /// <summary>Writes the list of a snapshot whose copies follow.</summary>
    /// <exception cref="IOException">A file of an earlier snapshot has the name of a copy.</exception>
    public void Write(SnapshotFiles snapshot, SnapshotList list)
    {
        if (list.Disks.Select(d => PathOf(snapshot, d)).FirstOrDefault(Host.Files.Exists) is { } taken)
        {
            throw new IOException($"{taken} exists, but no snapshot uses it");
        }

        Host.Files.WriteDurably(snapshot.List, Encoding.UTF8.GetBytes(list.ToJson()));
    }

    /// <summary>Describes a snapshot with its data disks.</summary>
    public SnapshotInfo Describe(SnapshotFiles snapshot, string node)
    {
        SnapshotInfo boot = snapshot.DescribeBoot(node);
        return Readable(snapshot) is not { Length: > 0 } dataDisks ? boot : boot with
        {
            DiskBytes = boot.DiskBytes + dataDisks.Sum(d => d.Bytes),
            UsedBytes = boot.UsedBytes + dataDisks.Sum(d => Host.Files.UsedBytes(PathOf(snapshot, d))),
            Disks = [.. dataDisks.Select(d => d.ToRequest())],
        };
    }

    /// <summary>Deletes what is left of deleted snapshots, and of snapshots and roll backs that were interrupted. Call this only while none is in progress.</summary>
    public void DeleteUnfinished(VmFiles files)
    {
        if (directories.Sharing.IsForeign(files.Name, files.Storage))
        {
            return;
        }

        foreach (SnapshotFiles left in SnapshotFiles.Listed(files).Where(s => !Host.Files.Exists(s.Disk)))
        {
            // Without the unfinished copy of the boot disk, no snapshot was interrupted here: a user has moved its file, or a roll back has not begun.
            if (Host.Files.Exists(left.Unfinished))
            {
                DeleteCopies(left);
            }

            OwnFiles.DeleteOfSnapshot(left.List);
        }

        OwnFiles.DeleteUnfinished(files);
        foreach (string? storage in _files.OwnStorages(files.Name).Where(s => s != files.Storage))
        {
            OwnFiles.DeleteUnfinished(_files.FolderOf(files.Name, storage));
        }
    }

    /// <summary>Deletes a snapshot. Call this only while no other snapshot of its VM is being changed.</summary>
    public void Delete(SnapshotFiles snapshot)
    {
        Host.Files.Move(snapshot.Disk, snapshot.Unfinished);
        Host.Files.FlushDirectory(snapshot.Vm.Directory);
        DeleteUnfinished(snapshot.Vm);
    }

    /// <summary>Deletes the data disks of all snapshots of a VM, because the VM is deleted with its snapshots.</summary>
    public void DeleteAll(VmFiles files)
    {
        foreach (SnapshotFiles snapshot in SnapshotFiles.Of(files))
        {
            DeleteCopies(snapshot);
        }
    }

    /// <summary>Makes the data disks of a snapshot kept disks.</summary>
    /// <param name="vm">The name of the VM.</param>
    /// <param name="name">The beginning of their names.</param>
    public void Keep(SnapshotFiles snapshot, string vm, string name)
    {
        foreach (VmDisk disk in Readable(snapshot).Where(d => Host.Files.Exists(PathOf(snapshot, d))))
        {
            _files.Kept.Keep(new DiskFile(disk.Name, disk.Storage, PathOf(snapshot, disk)), vm, $"{name}-{disk.Name}");
        }
    }

    /// <summary>
    /// Makes a roll back wait for the file system of a data disk, which may be mounted late after a power failure. Only the other disks would be set back otherwise.
    /// </summary>
    /// <param name="before">As for <see cref="Replace"/>.</param>
    /// <exception cref="IOException">A disk is missing.</exception>
    public void CheckMounted(SnapshotFiles before)
    {
        foreach (VmDisk disk in Read(before)?.Next ?? [])
        {
            string path = _files.PathOf(before.Vm.Name, disk);
            bool isThere = disk.IsLeaving
                ? Host.Files.DirectoryExists(Path.GetDirectoryName(path)!)
                : Host.Files.Exists(path) || Host.Files.Exists(Disk.PendingOf(path));
            if (!isThere)
            {
                throw new IOException($"{path} is missing, so its file system is probably not mounted; the roll back continues when it is");
            }
        }
    }

    /// <summary>Makes the present disks a snapshot, and the copies the disks of the VM. Idempotent. After a crash at any step, the next call does the rest.</summary>
    public void Replace(SnapshotFiles before, DateTimeOffset now)
    {
        VmFiles files = before.Vm;
        if (!Host.Files.Exists(Disk.PendingOf(files.Disk)))
        {
            return;
        }

        if (!Host.Files.Exists(before.Disk))
        {
            if (!Host.Files.Exists(files.Disk) || Host.Files.LengthOf(files.Disk) == 0)
            {
                // The snapshot keeps the other disks and the TPM, and needs a boot disk for that.
                Host.Files.Open(files.Disk, OpenMode.Create).Dispose();
                HypervisorUser.Give(files.Disk);
                DiskStore.Grow(files.Disk, Host.Files.LengthOf(Disk.PendingOf(files.Disk)));
            }

            files.Firmware.CopyTo(before.Firmware);
            SnapshotFiles.Date(files.Disk, now);
            Host.Files.Move(files.Disk, before.Disk);
            Host.Files.FlushDirectory(files.Directory);
        }

        files.Firmware.Pending.MoveTo(files.Firmware);
        ReplaceData(before);
        Host.Files.Move(Disk.PendingOf(files.Disk), files.Disk);
        Host.Files.FlushDirectory(files.Directory);
    }

    /// <summary>Puts the data disks in place that a roll back has prepared. The present ones become part of a snapshot. Idempotent.</summary>
    /// <param name="before">The snapshot with the disks as they were before.</param>
    private void ReplaceData(SnapshotFiles before)
    {
        SnapshotList? list = Read(before);
        foreach (VmDisk disk in list?.Next ?? [])
        {
            string path = _files.PathOf(before.Vm.Name, disk), pending = Disk.PendingOf(path);
            VmDisk? present = list!.Disks.FirstOrDefault(d => d.Name == disk.Name);
            if (!Host.Files.Exists(pending))
            {
                continue;
            }

            if (disk.IsLeaving || (present is null && Host.Files.Exists(path)))
            {
                _files.Kept.Keep(new DiskFile(disk.Name, disk.Storage, pending), before.Vm.Name, disk.KeptAs ?? $"{before.Vm.Name}-{disk.Name}");
                continue;
            }

            if (present is not null && Host.Files.Exists(path))
            {
                Host.Files.Move(path, PathOf(before, present));
                Host.Files.FlushDirectory(Path.GetDirectoryName(path)!);
            }

            Host.Files.Move(pending, path);
            Host.Files.FlushDirectory(Path.GetDirectoryName(path)!);
        }
    }

    /// <summary>Returns the data disks of a VM after <see cref="Replace"/>.</summary>
    /// <param name="before">As for <see cref="Replace"/>.</param>
    public static ImmutableArray<VmDisk> After(ImmutableArray<VmDisk> present, SnapshotFiles before) => RollbackDisks.After(present, Read(before)?.Next ?? []);

    /// <summary>Returns the data disks whose storage this node has. Returns none if the list is damaged, because other snapshots and the VM itself do not need it.</summary>
    private VmDisk[] Readable(SnapshotFiles snapshot)
    {
        try
        {
            return [.. Of(snapshot).Where(_files.HasStorageOf)];
        }
        catch (IOException)
        {
            return [];
        }
    }

    /// <summary>Data disks have no pending name, because the boot disk decides whether the snapshot exists.</summary>
    private DiskSet SetOf(SnapshotFiles snapshot, IEnumerable<VmDisk> disks) =>
        new(disks.Select(d => d.IsBoot ? new Disk(d, snapshot.Disk) : new Disk(d, PathOf(snapshot, d)) { Pending = PathOf(snapshot, d) }));

    private void DeleteCopies(SnapshotFiles snapshot)
    {
        foreach (VmDisk disk in Readable(snapshot))
        {
            OwnFiles.DeleteOfSnapshot(PathOf(snapshot, disk));
        }
    }

    private static SnapshotList? Read(SnapshotFiles snapshot)
    {
        using HostFile? file = Host.Files.TryOpen(snapshot.List, OpenMode.Read);
        if (file is null)
        {
            return null;
        }

        using var text = new StreamReader(file);
        return SnapshotList.Parse(text.ReadToEnd()) ?? throw new IOException($"{snapshot.List} is damaged");
    }
}
