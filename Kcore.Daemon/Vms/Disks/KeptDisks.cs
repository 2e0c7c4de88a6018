using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// Disks without a VM. A data disk that a VM loses in any way becomes a kept disk, and only a user deletes it. Each storage has a directory for them, so a
/// disk changes its owner without being copied.
/// </summary>
internal sealed class KeptDisks(DiskStore store, VmDirectories directories)
{
    public const UnixFileMode Owner = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <summary>Begins the names of empty files that 0.4.0 may have left in a crash. Names of disks have no dots.</summary>
    private const string ProbePrefix = ".probe-";

    /// <summary>Returns the disks that belong to no VM.</summary>
    public ImmutableArray<DiskFile> All() =>
    [
        .. from storage in store.Storages
           from file in Host.Files.FilesIn(KeptIn(storage))
           where file.EndsWith(DiskStore.Extension, StringComparison.Ordinal)
               && !Path.GetFileName(file).StartsWith(ProbePrefix, StringComparison.Ordinal)
           select new DiskFile(Path.GetFileNameWithoutExtension(file), storage, file),
    ];

    /// <summary>Returns the kept disks whose names show that a VM had them, except those that expire.</summary>
    /// <param name="known">The VMs of this node. A disk counts for the longest name with which it begins.</param>
    public IEnumerable<DiskFile> LastingOf(string vm, VmSet known) =>
        from disk in All()
        let owners = known.Records.Keys.Append(vm).Where(name => disk.Name.StartsWith(name + "-", StringComparison.Ordinal))
        where owners.MaxBy(name => name.Length) == vm && KeptNote.Read(disk)?.ExpiresAt is null
        select disk;

    /// <exception cref="RefusedException">NotFound, or FailedPrecondition: two storages have a disk of this name, because one of them was not mounted for a while.</exception>
    public DiskFile Find(string name) => All().Where(k => k.Name == name.Trim()).ToArray() switch
    {
        [var found] => found,
        [] => throw Errors.NotFound($"this node has no detached disk '{name.Trim()}'", Remedy.ListDisks),
        [var first, ..] several => throw Errors.Precondition(
            $"this node has {several.Length} detached disks '{name.Trim()}'",
            Remedy.Run($"mv {first.Path} {Path.ChangeExtension(first.Path, null)}-other{DiskStore.Extension}"),
            [.. several.Select(d => d.Path), "another name for one of the files tells them apart"]),
    };

    /// <summary>Returns the name that a disk of a VM gets when it is kept.</summary>
    public string NameFor(string vm, string disk)
    {
        ImmutableArray<DiskFile> kept = All();
        return Enumerable.Range(1, int.MaxValue).Select(i => i == 1 ? $"{vm}-{disk}" : $"{vm}-{disk}-{i}").First(n => kept.All(k => k.Name != n));
    }

    /// <summary>Gives a kept disk to a VM.</summary>
    /// <exception cref="RefusedException">As for <see cref="DiskStore.Grow"/>. The disk stays a kept one.</exception>
    public void Take(DiskFile kept, string vm, VmDisk disk)
    {
        DiskStore.Grow(kept.Path, disk.Bytes);
        VmDisks.MakeDirectory(store.FolderOf(vm, disk.Storage));
        HypervisorUser.Give(kept.Path);
        Move(kept.Path, store.PathOf(vm, disk));
        OwnFiles.DeleteNote(kept);
    }

    /// <summary>Makes a disk of a VM a kept one.</summary>
    /// <param name="name">The wanted name. A later kept disk may have taken it meanwhile.</param>
    /// <param name="spec">The disk in the record of its VM. Null if that is not known.</param>
    /// <returns>The name that it got.</returns>
    public string Keep(DiskFile disk, string vm, string name, VmDisk? spec = null)
    {
        string folder = KeptIn(disk.Storage), free = Enumerable.Range(1, int.MaxValue).Select(i => i == 1 ? name : $"{name}-{i}").First(n => All().All(k => k.Name != n));
        Host.Files.CreateDirectory(folder, Owner);
        var kept = new DiskFile(free, disk.Storage, Path.Combine(folder, free + DiskStore.Extension));
        FormerVm.Write(kept, vm);
        new FormerSettings(disk.Name, spec?.IsOmitted == true, spec?.IsReadOnly == true).Write(kept);
        Move(disk.Path, kept.Path);
        return free;
    }

    /// <summary>Creates an empty kept disk with the size and the storage of a disk. The caller flushes its content.</summary>
    public DiskFile Create(VmDisk like, string name, KeptNote note)
    {
        string folder = KeptIn(like.Storage);
        Host.Files.CreateDirectory(folder, Owner);
        Host.Files.FlushDirectory(Path.GetDirectoryName(folder)!);
        var kept = new DiskFile(name, like.Storage, Path.Combine(folder, name + DiskStore.Extension));
        FormerVm.Write(kept, note.Vm);
        note.Write(kept);
        using HostFile file = Host.Files.Open(kept.Path, OpenMode.New);
        file.SetLength(like.Bytes);
        Host.Files.FlushDirectory(folder);
        return kept;
    }

    /// <summary>Keeps all data disks of a VM that is deleted.</summary>
    /// <param name="known">The disks in its record, if there is one.</param>
    public void KeepAll(string vm, params ImmutableArray<VmDisk> known)
    {
        foreach (DiskFile disk in store.Of(vm))
        {
            Keep(disk, vm, NameFor(vm, disk.Name), known.FirstOrDefault(d => (d.Name, d.Storage) == (disk.Name, disk.Storage)));
        }

        foreach (string? storage in store.OwnStorages(vm))
        {
            try
            {
                OwnFiles.Delete(store.DataLabelOf(vm, storage) + SparedFile.Extension);
                OwnFiles.Delete(store.DataLabelOf(vm, storage));
                OwnFiles.DeleteEmpty(store.FolderOf(vm, storage));
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // The file system is read-only. An empty directory does not matter.
            }
        }
    }

    private string KeptIn(string? storage) => storage is null ? directories.Kept : VmDirectories.KeptIn(store.RootOf(storage));

    private static void Move(string from, string to)
    {
        Host.Files.Move(from, to);
        Host.Files.FlushDirectory(Path.GetDirectoryName(to)!);
        Host.Files.FlushDirectory(Path.GetDirectoryName(from)!);
    }
}
