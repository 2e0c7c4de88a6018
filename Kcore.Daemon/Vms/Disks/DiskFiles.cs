using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Storage;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>The file of a further disk, or of a kept one.</summary>
/// <param name="Storage">As <see cref="VmDisk.Storage"/>.</param>
internal sealed record DiskFile(string Name, string? Storage, string Path);

/// <summary>
/// The files of further disks (<see cref="VmDisk"/>) and of kept ones. A disk that a VM loses in any way becomes a kept disk, and only a user deletes it. Each storage has
/// one directory for each VM and one for kept disks, so a disk changes its owner without being copied.
/// </summary>
internal sealed partial class DiskFiles(VmDirectories directories)
{
    /// <summary>Precedes the name of a disk. Users are unlikely to choose such a name for a file of their own.</summary>
    private const string Prefix = "attached-";
    private const string Extension = ".raw";
    private const string Unfinished = ".part";

    /// <summary>Names the VM whose disks are in a directory of a storage, as <see cref="VmFiles.Label"/> does in the usual directory.</summary>
    private const string Label = "disks.json";
    private const UnixFileMode Owner = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    private IEnumerable<string?> Storages => directories.Storages.Keys.Prepend<string?>(null);

    /// <exception cref="RefusedException">NotFound: the node does not have the storage.</exception>
    public string PathOf(string vm, VmDisk disk) => Path.Combine(FolderOf(vm, disk.Storage), FileNameOf(disk.Name));

    /// <summary>Returns the further disks that are in the directories of a VM.</summary>
    public ImmutableArray<DiskFile> Of(string vm) =>
    [
        .. from storage in Storages
           from file in In(FolderOf(vm, storage))
           let name = DiskName().Match(Path.GetFileName(file))
           where name.Success
           select new DiskFile(name.Groups["name"].Value, storage, file),
    ];

    /// <summary>Returns the files of all further disks in the record of a VM.</summary>
    /// <exception cref="RefusedException">A disk is missing, so the VM cannot be copied.</exception>
    public ImmutableArray<string> AllOf(VmRecord vm) =>
    [
        .. from disk in vm.Disks
           let path = PathOf(vm.Name, disk)
           select File.Exists(path) ? path : throw new RefusedException(
               ErrorCode.FailedPrecondition, $"disk '{disk.Name}' of VM '{vm.Name}' is missing: {path}", ["without this disk, the VM can be copied"], $"kctl detach disk {vm.Name} {disk.Name}"),
    ];

    /// <summary>Returns the disks that belong to no VM.</summary>
    public ImmutableArray<DiskFile> Kept() =>
    [
        .. from storage in Storages
           from file in In(KeptIn(storage))
           where file.EndsWith(Extension, StringComparison.Ordinal)
           select new DiskFile(Path.GetFileNameWithoutExtension(file), storage, file),
    ];

    /// <summary>Returns the kept disks whose names show that a VM had them.</summary>
    /// <param name="known">The VMs of this node. A disk counts for the longest name with which it begins.</param>
    public IEnumerable<DiskFile> KeptOf(string vm, VmSet known) =>
        Kept().Where(k => known.Records.Keys.Append(vm).Where(v => k.Name.StartsWith(v + "-", StringComparison.Ordinal)).MaxBy(v => v.Length) == vm);

    /// <exception cref="RefusedException">NotFound, or FailedPrecondition: two storages have a disk of this name, because one of them was not mounted for a while.</exception>
    public DiskFile FindKept(string name) => Kept().Where(k => k.Name == name.Trim()).ToArray() switch
    {
        [var found] => found,
        [] => throw new RefusedException(ErrorCode.NotFound, $"this node has no kept disk '{name.Trim()}'", next: "kctl get disks"),
        [var first, ..] several => throw new RefusedException(
            ErrorCode.FailedPrecondition,
            $"this node has {several.Length} kept disks '{name.Trim()}'",
            [.. several.Select(d => d.Path), "another name for one of the files tells them apart"],
            $"mv {first.Path} {Path.ChangeExtension(first.Path, null)}-other{Extension}"),
    };

    /// <summary>Returns the name that a disk of a VM gets when it is kept.</summary>
    public string KeptNameOf(string vm, string disk)
    {
        ImmutableArray<DiskFile> kept = Kept();
        return Enumerable.Range(1, int.MaxValue).Select(i => i == 1 ? $"{vm}-{disk}" : $"{vm}-{disk}-{i}").First(n => kept.All(k => k.Name != n));
    }

    /// <summary>Refuses a storage that is not there, because a new disk would be hidden as soon as its file system is mounted.</summary>
    /// <param name="storage">Null for the usual directory, which <see cref="VmDisks.CheckMounted"/> checks.</param>
    /// <exception cref="RefusedException">NotFound, or FailedPrecondition.</exception>
    public void CheckStorage(string? storage, VmSet known)
    {
        string root = RootOf(storage);
        string[] files = [.. from vm in known.Records.Values where vm.IsHere from disk in vm.Disks where disk.Storage == storage && !disk.IsLeaving select PathOf(vm.Name, disk)];
        if (storage is not null && (!Directory.Exists(root) || (files.Length > 0 && !Array.Exists(files, File.Exists))))
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition,
                $"{root} {(Directory.Exists(root) ? "has none of the disks" : "does not exist, which is the directory")} of storage '{storage}', so its file system is probably not mounted",
                next: $"df {root}");
        }
    }

    /// <summary>Creates the directories in which a running hypervisor finds disks that are attached later. Skips storages that are not there.</summary>
    public void MakeFolders(string vm)
    {
        foreach (string? storage in Storages.Where(s => s is not null && Directory.Exists(RootOf(s)) && !Directory.Exists(FolderOf(vm, s))))
        {
            try
            {
                VmDisks.MakeDirectory(FolderOf(vm, storage));
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // The directory may be full or read-only, and the VM has no disk there.
            }
        }
    }

    /// <summary>Creates an empty disk. Idempotent.</summary>
    /// <exception cref="RefusedException">The file system does not support the size.</exception>
    public void Create(string vm, VmDisk disk)
    {
        string path = PathOf(vm, disk);
        if (File.Exists(path))
        {
            Grow(path, disk.Bytes);
            return;
        }

        using (SparseFile file = Begin(vm, disk))
        {
            file.Skip(disk.Bytes);
            file.Flush();
        }

        Complete(vm, disk);
    }

    /// <summary>Creates the file of a disk whose content follows. The VM has the disk after <see cref="Complete"/>.</summary>
    /// <exception cref="RefusedException">The file system does not support the size.</exception>
    public SparseFile Begin(string vm, VmDisk disk)
    {
        string unfinished = PathOf(vm, disk) + Unfinished;
        VmDisks.MakeDirectory(FolderOf(vm, disk.Storage));
        OwnFiles.Delete(unfinished);
        var file = new SparseFile(HypervisorFile.OpenNew(unfinished).SafeFileHandle);
        try
        {
            // Refuse a size that the file system does not support before the file has this length, which it would get again when it is closed.
            SparseFile.SetLength(file.Handle, disk.Bytes);
            return file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Gives a disk its name when its content is complete and flushed.</summary>
    /// <exception cref="IOException">There is another disk of this name.</exception>
    public void Complete(string vm, VmDisk disk)
    {
        string path = PathOf(vm, disk), unfinished = path + Unfinished;
        SystemUser.Find(VmUnits.User)?.Give(unfinished);
        Move(unfinished, path);
    }

    /// <summary>Returns a disk of another node as it will be on this one.</summary>
    public VmDisk Place(VmDisk disk)
    {
        string? chosen = disk.ChosenStorage;
        bool isMissing = chosen is not null && !directories.Storages.ContainsKey(chosen);
        return disk with { Storage = isMissing ? null : chosen, MissingStorage = isMissing ? chosen : null };
    }

    /// <summary>Returns the directories that a VM can have, beginning with the usual one.</summary>
    public IEnumerable<string> FoldersOf(string vm) => Storages.Select(s => FolderOf(vm, s));

    /// <summary>Whether a file is a further disk, or the label in a storage.</summary>
    public static bool IsDiskOrLabel(string path) => Path.GetFileName(path) is var name && (name == Label || DiskName().IsMatch(name));

    /// <summary>Returns the paths of the labels in the storages in which a VM has disks. Skips storages that this node does not have.</summary>
    public IEnumerable<string> LabelsOf(VmRecord vm) =>
        directories.Storages.Keys.Where(s => vm.Disks.Any(d => d.Storage == s)).Select(s => LabelOf(vm.Name, s));

    /// <summary>
    /// Whether the label in the directory of a disk names this VM. A file system that is mounted late may have that of an earlier VM of the same name.
    /// </summary>
    public bool IsClaimed(VmRecord vm, VmDisk disk) =>
        (disk.Storage is null || directories.Storages.ContainsKey(disk.Storage)) && DiskLabel.Read(LabelOf(vm.Name, disk.Storage))?.IsOf(vm.Id) == true;

    /// <summary>Whether this node has the copy of a further disk of a VM on another node.</summary>
    public bool HasCopy(VmRecord vm, VmDisk disk) => IsClaimed(vm, disk) && File.Exists(PathOf(vm.Name, disk));

    /// <summary>
    /// Deletes the further disks of a VM that another node has with all its disks. Leaves disks that the record does not name, and disks in a directory whose label does not name
    /// this VM.
    /// </summary>
    /// <exception cref="InvalidOperationException">The warrant is not sufficient.</exception>
    public void DeleteCopies(VmRecord vm, DiskWarrant warrant)
    {
        // A storage whose file system has failed must not prevent that other VMs leave this node.
        foreach (string? storage in Storages.Where(s => vm.Disks.Any(d => d.Storage == s) && DiskLabel.Read(LabelOf(vm.Name, s))?.IsOf(vm.Id) == true))
        {
            foreach (VmDisk disk in vm.Disks.Where(d => d.Storage == storage))
            {
                OwnFiles.Delete(PathOf(vm.Name, disk) + Unfinished);
                OwnFiles.Delete(new DiskFile(disk.Name, storage, PathOf(vm.Name, disk)), warrant, DiskLabel.Read(LabelOf(vm.Name, storage)));
            }
        }
    }

    /// <summary>Gives a kept disk to a VM.</summary>
    /// <exception cref="RefusedException">As for <see cref="Grow"/>. The disk stays a kept one.</exception>
    public void Take(DiskFile kept, string vm, VmDisk disk)
    {
        Grow(kept.Path, disk.Bytes);
        VmDisks.MakeDirectory(FolderOf(vm, disk.Storage));
        SystemUser.Find(VmUnits.User)?.Give(kept.Path);
        Move(kept.Path, PathOf(vm, disk));
        OwnFiles.DeleteNote(kept);
    }

    /// <summary>Enlarges a disk. The VM may be running.</summary>
    /// <exception cref="RefusedException">The disk is larger, or the file system does not support the size.</exception>
    public static void Grow(string path, long bytes)
    {
        using FileStream file = HypervisorFile.OpenWrite(path);
        SparseFile.SetLength(file.SafeFileHandle, bytes);
        FileSync.Flush(file.SafeFileHandle);
    }

    /// <summary>Makes a disk of a VM a kept one.</summary>
    /// <param name="name">The wanted name. A later kept disk may have taken it meanwhile.</param>
    /// <returns>The name that it got.</returns>
    public string Keep(DiskFile disk, string name)
    {
        string folder = KeptIn(disk.Storage), free = Enumerable.Range(1, int.MaxValue).Select(i => i == 1 ? name : $"{name}-{i}").First(n => Kept().All(k => k.Name != n));
        Directory.CreateDirectory(folder, Owner);
        Move(disk.Path, Path.Combine(folder, free + Extension));
        return free;
    }

    /// <summary>Keeps all further disks of a VM that is deleted.</summary>
    public void KeepAll(string vm)
    {
        foreach (DiskFile disk in Of(vm))
        {
            Keep(disk, KeptNameOf(vm, disk.Name));
        }

        foreach (string? storage in Storages.Where(s => s is not null))
        {
            try
            {
                OwnFiles.Delete(LabelOf(vm, storage));
                OwnFiles.DeleteEmpty(FolderOf(vm, storage));
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // The file system is read-only. An empty directory does not matter.
            }
        }
    }

    /// <summary>
    /// Returns the record of a VM with all disks in its directories. The daemon may have ended before it stored that a disk was attached, or an older copy of its database
    /// was restored. A complete copy on another node has no such disk, and none was attached since.
    /// </summary>
    public VmRecord WithUnknown(VmRecord vm) => !VmDisk.IsPossible(vm) || vm.Protection is { IsAlone: false } || !OwnFiles.Owns(directories.Of(vm.Name), vm.Id) ? vm : Of(vm.Name)
        .Where(f => vm.Disks.All(d => d.Name != f.Name))
        .DistinctBy(f => f.Name)
        .Aggregate(vm, (v, f) => v.FreePorts.IsEmpty ? v : v with { Disks = v.Disks.Add(VmDisk.New(v.Name, v.Disks, f.Name, new FileInfo(f.Path).Length, f.Storage, v.Nics)), HasPorts = true });

    /// <summary>Returns the directory of a storage.</summary>
    /// <exception cref="RefusedException">NotFound.</exception>
    public string RootOf(string? storage) => storage is null ? directories.Data
        : directories.Storages.TryGetValue(storage, out string? root) ? root
        : throw new RefusedException(
            ErrorCode.NotFound,
            $"this node has no storage '{storage}'",
            [
                directories.Storages.IsEmpty ? "its configuration names none" : $"known: {string.Join(", ", directories.Storages.Keys)}",
                "the section storage of /etc/kcore/kcored.yaml gives names to directories, such as fast: /srv/ssd",
            ]);

    private static string FileNameOf(string disk) => Prefix + disk + Extension;

    private static string[] In(string folder) => Directory.Exists(folder) ? Directory.GetFiles(folder) : [];

    private string FolderOf(string vm, string? storage) => storage is null ? directories.Of(vm).Directory : VmDirectories.InStorage(RootOf(storage), vm);

    private string LabelOf(string vm, string? storage) => storage is null ? directories.Of(vm).Label : Path.Combine(FolderOf(vm, storage), Label);

    private string KeptIn(string? storage) => storage is null ? directories.Kept : Path.Combine(RootOf(storage), "kept");

    private static void Move(string from, string to)
    {
        File.Move(from, to);
        DirectorySync.Flush(Path.GetDirectoryName(to)!);
        DirectorySync.Flush(Path.GetDirectoryName(from)!);
    }

    [GeneratedRegex(@"^attached-(?<name>[0-9A-Za-z_-]{1,63})\.raw\z", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex DiskName();
}
