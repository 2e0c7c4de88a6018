using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>Knows where the disks of VMs are. Each storage has one directory for each VM.</summary>
internal sealed partial class DiskStore(VmDirectories directories)
{
    /// <summary>Precedes the name of a disk. Users are unlikely to choose such a name for a file of their own.</summary>
    private const string Prefix = "attached-";
    public const string Extension = ".raw";

    /// <summary>Names the VM whose disks are in a directory of a storage, as <see cref="VmFiles.Label"/> does in its own one.</summary>
    private const string Label = "disks.json";

    public IEnumerable<string?> Storages => directories.AllStorages;

    /// <summary>Returns the storages of this node in which a VM has disks.</summary>
    public IEnumerable<string?> StoragesOf(VmRecord vm) => Storages.Where(s => s == vm.Storage || vm.Disks.Any(d => d.Storage == s));

    /// <summary>Returns the storages that have a directory under the name of a VM, except where it belongs to another node.</summary>
    public IEnumerable<string?> OwnStorages(string vm) =>
        Storages.Where(s => Host.Files.DirectoryExists(FolderOf(vm, s)) && !directories.Sharing.IsForeign(vm, s));

    public KeptDisks Kept => new(this, directories);

    /// <exception cref="RefusedException">NotFound: the node does not have the storage.</exception>
    public string PathOf(string vm, VmDisk disk) =>
        Path.Combine(FolderOf(vm, disk.Storage), disk.IsBoot ? VmFiles.DiskName : FileNameOf(disk.Name));

    /// <inheritdoc cref="PathOf"/>
    public Disk Of(string vm, VmDisk disk) => new(disk, PathOf(vm, disk));

    /// <summary>Returns all disks of a VM. A missing storage is no error, because a mirror must still end and the VM can still be deleted.</summary>
    public DiskSet Of(VmRecord vm) => new(vm.AllDisks.Select(d => HasStorageOf(d) ? Of(vm.Name, d) : new Disk(d, "")));

    /// <summary>Returns the disks with which a VM starts.</summary>
    /// <inheritdoc cref="PathOf"/>
    public DiskSet AttachedOf(VmRecord vm) => new(vm.AllDisks.Where(d => !d.IsLeaving).Select(d => Of(vm.Name, d)));

    public bool HasStorageOf(VmDisk disk) => disk.Storage is null || directories.Storages.ContainsKey(disk.Storage);

    /// <summary>Refuses a VM whose storage the configuration has lost. Its <see cref="VmFiles"/> are placeholders.</summary>
    /// <exception cref="RefusedException">NotFound.</exception>
    public void CheckConfigured(VmRecord vm) => _ = RootOf(vm.Storage);

    /// <summary>Returns the data disks that are in the directories of a VM, except those of another node.</summary>
    public ImmutableArray<DiskFile> Of(string vm) =>
    [
        .. from storage in Storages
           from file in Host.Files.FilesIn(FolderOf(vm, storage))
           let name = DiskName().Match(Path.GetFileName(file))
           where name.Success && !directories.Sharing.IsForeign(vm, storage)
           select new DiskFile(name.Groups["name"].Value, storage, file),
    ];

    /// <summary>Returns all disks of a VM that is to be copied.</summary>
    /// <exception cref="RefusedException">A data disk is missing.</exception>
    public DiskSet AllOf(VmRecord vm) => vm.Disks.Select(d => Of(vm.Name, d)).FirstOrDefault(d => !d.Exists) is not { } lost ? Of(vm)
        : throw Errors.Precondition(
            $"disk '{lost.Name}' of VM '{vm.Name}' is missing: {lost.Path}",
            Remedy.DetachDisk(vm.Name, lost.Name), "without this disk, the VM can be cloned");

    /// <summary>Returns the first short disk of a VM. During a creation or a roll back, the record does not describe the files.</summary>
    public ShortDisk? ShortOf(VmRecord vm) =>
        vm.Phase is VmPhase.Creating or VmPhase.RollingBack ? null : ShortDisk.Among(Of(vm).Attached.Reachable);

    public IEnumerable<Disk> MissingOf(VmRecord vm) => Of(vm).Attached.Reachable.Where(d => !d.Exists);

    /// <summary>Refuses work that would take a short disk for the newest state of its VM.</summary>
    /// <inheritdoc cref="ShortDisk.Refusal"/>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public void CheckSizes(VmRecord vm, string verb)
    {
        if (ShortOf(vm) is { } found)
        {
            throw found.Refusal(vm, verb);
        }
    }

    /// <summary>Refuses a storage that is not there, is closed, or is used by another node. Call this before disks arrive from elsewhere.</summary>
    /// <param name="storage">Null for the usual directory, which <see cref="VmDisks.CheckMounted"/> checks.</param>
    /// <exception cref="RefusedException">NotFound, or FailedPrecondition.</exception>
    public void CheckStorage(string? storage, VmSet known)
    {
        CheckUsable(storage, known);
        directories.Sharing.CheckOwn(storage);
    }

    /// <summary>
    /// As <see cref="CheckStorage"/>, for an empty disk of a VM of this node. A shared storage can have it, because other nodes leave it
    /// alone. The exceptions are a protected VM, and a directory that has files of another node.
    /// </summary>
    public void CheckStorageFor(VmRecord vm, string? storage, VmSet known)
    {
        CheckUsable(storage, known);
        directories.Sharing.Mark(storage);
        bool isTaken = directories.Sharing.IsForeign(vm.Name, storage) && Host.Files.FilesIn(FolderOf(vm.Name, storage)).Length > 0;
        if (isTaken || vm.Protection is not null)
        {
            directories.Sharing.CheckOwn(storage);
        }
    }

    /// <summary>Refuses to continue a creation whose storage is no longer mounted, for example after a reboot.</summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public void CheckStillMounted(VmRecord vm, VmSet known)
    {
        if (HasStorageOf(vm.BootDisk) && !Host.Files.DirectoryExists(SignOfVms(vm.Storage)))
        {
            CheckMounted(vm.Storage, known);
        }
    }

    private void CheckUsable(string? storage, VmSet known)
    {
        CheckMounted(storage, known);
        new StorageRoot(this, storage).CheckOpen();
    }

    /// <summary>A new disk would be hidden as soon as the file system of its storage is mounted.</summary>
    private void CheckMounted(string? storage, VmSet known)
    {
        string root = RootOf(storage);
        new StorageRoot(this, storage).CheckMounted(known);
        if (storage is not null
            && (!Host.Files.DirectoryExists(root) || SeemsUnmounted(storage, known) || SeemsUnmountedForReplicas(storage, known)))
        {
            throw Errors.Precondition(
                $"{root} {(Host.Files.DirectoryExists(root) ? "has none of the disks" : "does not exist, which is the directory")} of storage '{storage}', so its file system is probably not mounted",
                Remedy.Run($"df {root}"));
        }
    }

    /// <summary>Whether a storage shows no trace of the VMs that have disks in it. An empty mounted file system is a new drive.</summary>
    /// <remarks>Only the labels of boot disks count, because <see cref="MakeFolders"/> lets others get below a mount point.</remarks>
    public bool SeemsUnmounted(string? storage, VmSet known)
    {
        try
        {
            (VmRecord Vm, VmDisk Disk)[] expected =
            [
                .. from vm in known.Records.Values
                   from disk in vm.AllDisks
                   where disk.Storage == storage && !disk.IsLeaving
                   where IsExpected(vm)
                   select (vm, disk),
            ];
            bool lacksSign = known.Records.Values.Any(v => v.Phase == VmPhase.Creating && v.Storage == storage)
                && !Host.Files.DirectoryExists(SignOfVms(storage));
            return (expected.Length > 0 || lacksSign)
                && !Array.Exists(expected, e => Of(e.Vm.Name, e.Disk).Exists || (e.Disk.IsBoot && IsClaimed(e.Vm, e.Disk)))
                && !IsMountPoint(RootOf(storage));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The drive has failed, or was unplugged.
            return true;
        }

        bool IsExpected(VmRecord vm)
        {
            bool isReady = vm.Phase is VmPhase.Ready or VmPhase.Leaving;
            if (storage == vm.Storage)
            {
                return isReady;
            }

            bool hasDisks = storage is null ? isReady : vm.IsHere;
            return hasDisks || HasFormerDisks(vm);
        }
    }

    /// <summary>As <see cref="SeemsUnmounted"/>, for a storage that may have only replicas and arriving VMs.</summary>
    public bool SeemsUnmountedForReplicas(string? storage, VmSet known) => known.Records.Values.Any(v => !v.IsHere && v.Storage == storage)
        && (storage is null || directories.Storages.ContainsKey(storage))
        && !Host.Files.DirectoryExists(SignOfVms(storage)) && !IsMountPoint(RootOf(storage));

    /// <summary>
    /// Returns a directory that exists if a storage has ever been that of a VM. A record without it means that the file system is not
    /// mounted. In a named storage, <c>vms</c> proves nothing because of <see cref="MakeFolders"/>.
    /// </summary>
    public string SignOfVms(string? storage) => storage is null ? directories.OfVms : Path.Combine(RootOf(storage), ".has-vms");

    /// <summary>Call this before a record names a storage as that of its VM.</summary>
    public void CreateSignOfVms(string? storage)
    {
        // The usual directory can get data disks of the VM while it runs.
        foreach (string? used in ((string?[])[null, storage]).Distinct())
        {
            Host.Files.CreateDirectory(SignOfVms(used));
            Host.Files.FlushDirectory(RootOf(used));
        }
    }

    /// <summary>Whether this node has given a VM up, and its disks have not become a replica yet.</summary>
    public bool HasFormerDisks(VmRecord vm) =>
        vm.Phase == VmPhase.Standby && DiskLabel.Read(directories.Of(vm).Label)?.Role == DiskRole.Disk;

    public static bool IsMountPoint(string directory) => Host.Files.DirectoryExists(directory)
        && Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(directory)) is { } parent
        && Host.Files.FileSystemOf(directory) != Host.Files.FileSystemOf(parent);

    /// <summary>Creates the directories in which a running hypervisor finds disks that are attached later. Skips storages that are not there.</summary>
    public void MakeFolders(VmRecord vm)
    {
        // In the usual directory, a new folder must not become the sign of VMs while replicas wait for its file system.
        bool IsThere(string? storage) => Host.Files.DirectoryExists(storage is null ? SignOfVms(storage) : RootOf(storage));
        foreach (string? storage in Storages.Where(s => s != vm.Storage && IsThere(s) && !Host.Files.DirectoryExists(FolderOf(vm.Name, s))))
        {
            try
            {
                VmDisks.MakeDirectory(FolderOf(vm.Name, storage));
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
        if (Host.Files.Exists(path))
        {
            Grow(path, disk.Bytes);
            return;
        }

        NewDisks.CreateEmpty(Of(vm, disk));
        NewDisks.Commit(Of(vm, disk));
    }

    /// <summary>Returns a disk of another node as it will be on this one.</summary>
    public VmDisk Place(VmDisk disk) => disk.PlacedIn(Storages.Contains(disk.ChosenStorage) ? disk.ChosenStorage : null);

    /// <summary>
    /// Returns a VM of another node with the storages that it gets on this one. A replica stays where it is, also if the other node has
    /// moved the disk to another storage.
    /// </summary>
    /// <param name="known">This node's record with the name of the VM. Null if there is none.</param>
    public VmRecord Place(VmRecord vm, VmRecord? known)
    {
        ImmutableArray<VmDisk> present = known?.Id == vm.Id && !known.IsHere ? known.AllDisks : [];
        VmDisk[] placed =
        [
            .. from disk in vm.AllDisks
               let replica = present.FirstOrDefault(disk.IsSameAs)
               select replica is not null && HasStorageOf(replica) ? disk.PlacedIn(replica.Storage) : Place(disk),
        ];
        return vm with { Storage = placed[0].Storage, MissingStorage = placed[0].MissingStorage, Disks = [.. placed.Skip(1)] };
    }

    /// <summary>Returns the directories that a VM can have, beginning with the usual one.</summary>
    public IEnumerable<string> FoldersOf(string vm) => Storages.Select(s => FolderOf(vm, s));

    /// <summary>Whether a file is a data disk, or the label in a storage.</summary>
    public static bool IsDiskOrLabel(string path) => Path.GetFileName(path) is var name && (name == Label || DiskName().IsMatch(name));

    /// <summary>Returns the paths of the labels in the other storages in which a VM has disks, as far as this node has them.</summary>
    public IEnumerable<string> LabelsOf(VmRecord vm) => StoragesOf(vm).Where(s => s != vm.Storage).Select(s => LabelOf(vm, s));

    /// <summary>
    /// Whether the label in the directory of a disk names this VM. A file system that is mounted late may have that of an earlier VM of the same name.
    /// </summary>
    public bool IsClaimed(VmRecord vm, VmDisk disk) =>
        HasStorageOf(disk) && DiskLabel.Read(LabelOf(vm, disk.Storage))?.IsOf(vm.Id) == true;

    /// <summary>Whether this node has the copy of a data disk of a VM on another node.</summary>
    public bool HasCopy(VmRecord vm, VmDisk disk) => IsClaimed(vm, disk) && Host.Files.Exists(PathOf(vm.Name, disk));

    /// <summary>
    /// Deletes the data disks of a VM that another node has with all its disks. Leaves disks that the record does not name, and disks in a directory whose label does not name
    /// this VM.
    /// </summary>
    /// <exception cref="InvalidOperationException">The warrant is not sufficient.</exception>
    public void DeleteCopies(VmRecord vm, DiskWarrant warrant)
    {
        // A storage whose file system has failed must not prevent that other VMs leave this node.
        IEnumerable<string?> used = Storages.Where(s => vm.Disks.Any(d => d.Storage == s));
        foreach (string? storage in used.Where(s => DiskLabel.Read(LabelOf(vm, s))?.IsOf(vm.Id) == true))
        {
            if (directories.Sharing.IsForeign(vm.Name, storage))
            {
                continue;
            }

            foreach (VmDisk disk in vm.Disks.Where(d => d.Storage == storage))
            {
                OwnFiles.Delete(Of(vm.Name, disk).Pending);
                OwnFiles.Delete(new DiskFile(disk.Name, storage, PathOf(vm.Name, disk)), warrant, DiskLabel.Read(LabelOf(vm, storage)));
            }
        }
    }

    /// <summary>Deletes the empty files of the disks that a VM reads in backups, so that they do not become detached disks.</summary>
    public void DeletePlaceholders(VmRecord vm)
    {
        foreach (Disk disk in Of(vm).Where(d => d.Spec.BackupFile is not null && d.Exists && d.DataBytes() == 0))
        {
            OwnFiles.Delete(new DiskFile(disk.Name, disk.Spec.Storage, disk.Path), DiskWarrant.Unused);
        }
    }

    /// <summary>Enlarges a disk. The VM may be running.</summary>
    /// <exception cref="RefusedException">The disk is larger, or the file system does not support the size.</exception>
    public static void Grow(string path, long bytes)
    {
        using HostFile file = Host.Files.Open(path, OpenMode.Write);
        SparseFile.SetLength(file, bytes);
        file.Sync();
    }

    /// <summary>
    /// Returns the record of a VM with all disks in its directories. The daemon may have ended before it stored that a disk was attached, or an older copy of its database
    /// was restored. A complete copy on another node has no such disk, and none was attached since.
    /// </summary>
    public VmRecord WithUnknown(VmRecord vm) => !VmDisk.IsPossible(vm)
        || vm.Protection is { IsDegraded: false } || !OwnFiles.Owns(directories.Of(vm), vm.Id) ? vm : Of(vm.Name)
        .Where(f => vm.Disks.All(d => d.Name != f.Name))
        .DistinctBy(f => f.Name)
        .Aggregate(vm, (v, f) => v.FreePorts.IsEmpty ? v : v with
        {
            Disks = v.Disks.Add(VmDisk.New(v.Name, v.Disks, f.Name, Host.Files.LengthOf(f.Path), f.Storage, v.OtherPorts)),
            HasPorts = true,
        });

    /// <summary>As <see cref="WithUnknown"/>, and with the sizes of files that the daemon has enlarged before it could store this.</summary>
    public VmRecord AsFound(VmRecord vm) => vm.Protection is { IsDegraded: false } || !OwnFiles.Owns(directories.Of(vm), vm.Id) ? vm
        : Of(vm).Where(d => d.Exists && Host.Files.LengthOf(d.Path) > d.Spec.Bytes)
            .Aggregate(WithUnknown(vm), (found, d) => found.Resized(d.Name, Host.Files.LengthOf(d.Path)));

    /// <summary>Returns the directory of a storage.</summary>
    /// <exception cref="RefusedException">NotFound.</exception>
    public string RootOf(string? storage) => storage is null ? directories.Data
        : directories.Storages.TryGetValue(storage, out string? root) ? root
        : throw Errors.NotFound(
            $"this node has no storage '{storage}'",
            directories.Storages.IsEmpty ? "its configuration names none" : $"known: {string.Join(", ", directories.Storages.Keys)}",
            "the section storage of /etc/kcore/kcored.yaml gives names to directories, such as fast: /srv/ssd");

    private static string FileNameOf(string disk) => Prefix + disk + Extension;

    public string FolderOf(string vm, string? storage) => VmDirectories.InStorage(RootOf(storage), vm);

    public string LabelOf(VmRecord vm, string? storage) => storage == vm.Storage ? directories.Of(vm).Label : DataLabelOf(vm.Name, storage);

    /// <summary>Returns the path of the label in a storage that is not the one of the VM itself.</summary>
    public string DataLabelOf(string vm, string? storage) => Path.Combine(FolderOf(vm, storage), Label);

    [GeneratedRegex(@"^attached-(?<name>[0-9A-Za-z_-]{1,63})\.raw\z", RegexOptions.ExplicitCapture, Timeout.Infinite)]
    private static partial Regex DiskName();
}
