using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// Decides to which VM the disks of this node belong. A disk without a VM is one that a user kept, or one that survived the loss of the daemon's database. Before
/// the record of a new VM is stored, such a disk is either given to the VM or moved to the kept disks.
/// </summary>
internal sealed partial class VmDisks(VmDirectories directories)
{
    private const UnixFileMode Owner = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private const UnixFileMode OwnerAndGroup = Owner | UnixFileMode.GroupRead | UnixFileMode.GroupWrite | UnixFileMode.GroupExecute;

    private readonly DiskStore _store = new(directories);
    private readonly DiskLabels _labels = new(directories);
    private readonly SnapshotDisks _snapshots = new(directories);

    /// <summary>
    /// Refuses to create files while the disks of all known VMs are missing. Their file system is then probably not mounted, and it would hide the new files later.
    /// Also refuses a directory of VMs that another node uses.
    /// </summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public void CheckMounted(VmSet known)
    {
        if (_store.SeemsUnmounted(storage: null, known))
        {
            throw Errors.Precondition(
                $"{directories.Data} has none of the disks of this node's VMs, so its file system is probably not mounted",
                Remedy.Run($"df {directories.Data}"),
                "the VMs start by themselves when it is mounted",
                "if the disks are lost, kctl status says how to restore the VMs; they can also be deleted");
        }

        CheckReplicasMounted(storage: null, known);
        new StorageRoot(_store, storage: null).CheckMounted(known);
        directories.Sharing.CheckOwn(storage: null);
    }

    /// <summary>
    /// As <see cref="CheckMounted"/>, for a node that may have only replicas. One of them can be the former disk of a VM, which must not appear in place of a
    /// newer one. An empty file system that is mounted is a new drive, which gets the replicas again.
    /// </summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public void CheckReplicasMounted(string? storage, VmSet known)
    {
        string root = _store.RootOf(storage);
        if (_store.SeemsUnmountedForReplicas(storage, known))
        {
            throw Errors.Precondition(
                $"{root} has none of this node's replicas, so its file system is probably not mounted",
                Remedy.Run($"df {root}"), $"if that file system is gone for good, create the directory {_store.SignOfVms(storage)}");
        }
    }

    /// <summary>Returns why a missing disk must not be replaced: it may return with its file system, and hide the new one.</summary>
    public RefusedException? UnmountedOf(VmRecord vm, VmSet known) => (
        from disk in _store.MissingOf(vm)
        where _store.SeemsUnmounted(disk.Spec.Storage, known)
        let root = _store.RootOf(disk.Spec.Storage)
        select Errors.Precondition(
            $"the file system of {root} is probably not mounted",
            Remedy.Run($"df {ShellWord.Of(root)}"),
            "if it is lost for good, mount a new one there, or allow a new disk in the present directory: "
                + $"mkdir -p {ShellWord.Of(disk.Folder)} && touch {ShellWord.Of(disk.Path)}")).FirstOrDefault();

    /// <summary>
    /// As <see cref="UnmountedOf"/>, for a VM that this node has given up. Its files must wait for the mount, which would otherwise put an
    /// old data disk in place of a newer one.
    /// </summary>
    public RefusedException? UnmountedOfFormer(VmRecord vm, VmSet known) => _store.HasFormerDisks(vm) ? UnmountedOf(vm, known) : null;

    /// <summary>Whether the disk in the directory of the VM is its own, and not that of another node. True if there is none.</summary>
    public bool Owns(VmRecord vm) => OwnFiles.Owns(directories.Of(vm), vm.Id) && !IsForeign(directories.Of(vm));

    /// <inheritdoc cref="ISharedRoots.IsForeign"/>
    public bool IsForeign(VmFiles files) => directories.Sharing.IsForeign(files.Name, files.Storage);

    /// <summary>Returns the path to which <see cref="Remove"/> moves a disk that the user wants to keep.</summary>
    public string KeptPathOf(VmRecord vm) => KeptPath(directories.Of(vm), DiskLabel.Of(vm));

    /// <summary>
    /// Prepares the directory of a new VM. A disk that is there belongs to a VM that was never deleted, for example before the host was installed again. The new VM
    /// continues with this disk if it is created like the old one. Otherwise the disk is kept.
    /// </summary>
    /// <param name="dryRun">Whether to return the same result without any change.</param>
    /// <returns>The record to store, and what the user should know.</returns>
    /// <exception cref="RefusedException">The files cannot be read or moved.</exception>
    public (VmRecord Vm, ImmutableArray<string> Warnings) Settle(VmRecord vm, bool dryRun = false) => Checked(vm.Name, () =>
    {
        VmFiles wanted = directories.Of(vm);
        VmFiles files = OwnFiles.HasData(wanted) ? wanted : directories.Found(vm.Name).FirstOrDefault(OwnFiles.HasData) ?? wanted;
        if (!dryRun)
        {
            _store.CreateSignOfVms(vm.Storage);
        }

        ImmutableArray<DiskFile> dataDisks = _store.Of(vm.Name);
        ImmutableArray<string> Kept() => dataDisks.IsEmpty ? [] : [$"data disks of an earlier VM '{vm.Name}' are kept (kctl get disks): {string.Join(", ", dataDisks.Select(f => f.Name))}"];
        if (!OwnFiles.HasData(files))
        {
            if (!dryRun)
            {
                // What an earlier VM has left is of no use without its disk.
                _store.Kept.KeepAll(vm.Name);
                OwnFiles.Delete(files, vm.Id, DiskWarrant.Unused);
            }

            return (vm, Kept());
        }

        DiskLabel? known = DiskLabel.Read(files.Label);
        DiskLabel label = known ?? Unlabelled(files.Disk);
        if (!Continues(files, vm.Image, vm.DiskBytes))
        {
            string kept = KeptPath(files, label), snapshots = SnapshotFiles.Of(files).IsEmpty ? "" : ", and its snapshots are beside it";
            if (!dryRun)
            {
                Keep(vm.Name, files, label);
                _store.Kept.KeepAll(vm.Name);
                OwnFiles.Delete(files, vm.Id, DiskWarrant.Unused);
                OwnFiles.Delete(wanted, vm.Id, DiskWarrant.Unused);
            }

            return (vm, [$"VM '{vm.Name}' has a new disk; the disk of an earlier VM '{vm.Name}' is kept as {kept}{snapshots}", .. Kept()]);
        }

        if (known is null && !dryRun)
        {
            // With the label of another VM, the disk stays if the creation is refused.
            label.Write(files.Label);
        }

        // Otherwise the VM would start without them, and nobody would notice.
        bool keepsDataDisks = !VmDisk.IsPossible(vm);
        if (keepsDataDisks && !dryRun)
        {
            _store.Kept.KeepAll(vm.Name);
        }

        long length = Host.Files.LengthOf(files.Disk);
        string? instance = InstanceOf(files.Seed);
        IEnumerable<VmDisk> found = dataDisks.Select(file => ExistingOf(file, vm));
        VmRecord continued = vm with
        {
            // A guest keeps its UUID, or the older hardware without one. A copy has no instance id, and is a new machine.
            Identity = label.Uuid is { } uuid ? MachineIdentity.Of(uuid) : instance is null ? vm.Identity : null,
            DiskBytes = Math.Max(length, VmDisk.SizeFor(vm.DiskBytes, length) ?? 0),
            Storage = files.Storage,
            CreatedAt = label.CreatedAt,
            Image = vm.Image with { Sha256 = label.Sha256 ?? vm.Image.Sha256, Source = label.Source ?? vm.Image.Source },
            InstanceId = instance,
            Disks = keepsDataDisks
                ? []
                : [.. found.Concat(vm.Disks).DistinctBy(d => d.Name).Select((disk, port) => disk with { Port = port })],
        };
        string created = label.CreatedAt.ToString("yyyy-MM-dd HH:mm", CultureInfo.InvariantCulture);
        ImmutableArray<string> warnings = label.IsRestored == true ? [] : [$"VM '{vm.Name}' continues with its disk of {created} UTC, which was still on this node; kctl delete vm {vm.Name} deletes it"];
        return (continued, [.. warnings, .. keepsDataDisks ? Kept() : []]);
    });

    /// <summary>Whether a new VM continues with the disk that is in its directory.</summary>
    /// <param name="bytes">The size that the user asks for.</param>
    public bool Continues(string name, VmImage image, long? bytes) => directories.Found(name).Any(files => Continues(files, image, bytes));

    private static bool Continues(VmFiles files, VmImage image, long? bytes)
    {
        // Older versions wrote no labels. They left only the disk if the user kept it, and a backup names the exact size of the disk.
        DiskLabel? known = DiskLabel.Read(files.Label);
        return Host.Files.Exists(files.Disk) && known?.Role is not (DiskRole.OutdatedCopy or DiskRole.Arriving)
            && (known is not null
                ? known.Image == image.Asked || (known.Sha256 is { } sha && sha == image.Sha256)
                : Host.Files.Exists(files.Start) && Host.Files.LengthOf(files.Disk) == bytes);
    }

    /// <summary>Moves a disk without a VM to the kept disks, because a VM of the same name arrives with a disk of its own.</summary>
    /// <exception cref="RefusedException">The files cannot be read or moved.</exception>
    public void SetAside(string name, UInt128 id) => Checked(name, () =>
    {
        _store.Kept.KeepAll(name);
        VmFiles[] found = [.. directories.Found(name).DefaultIfEmpty(directories.In(storage: null, name)).Where(f => !IsForeign(f))];
        foreach (VmFiles files in found.Where(OwnFiles.HasData))
        {
            Keep(name, files, DiskLabel.Read(files.Label) ?? Unlabelled(files.Disk));
        }

        Array.ForEach(found, files => OwnFiles.Delete(files, id, DiskWarrant.Unused));
        return true;
    });

    public static void MakeDirectory(VmFiles files) => MakeDirectory(files.Directory);

    /// <summary>
    /// Creates the directory of a VM. Only root and the owner of the files may enter it, until a hypervisor gets it (<see
    /// cref="Drivers.GuestFolders"/>).
    /// </summary>
    public static void MakeDirectory(string directory)
    {
        string parent = Path.GetDirectoryName(directory)!, root = Path.GetDirectoryName(parent)!;
        bool isNew = !Host.Files.DirectoryExists(directory);
        Host.Files.CreateDirectory(directory);
        Host.Files.SetMode(directory, OwnerAndGroup);
        HypervisorUser.Give(directory);
        if (isNew)
        {
            // Users delete VMs when the file system is full. It then has no space for the directory that gets their data disks.
            Host.Files.CreateDirectory(VmDirectories.KeptIn(root), Owner);
        }

        Host.Files.FlushDirectory(parent);
        Host.Files.FlushDirectory(root);
    }

    /// <summary>Makes a VM the owner of the disks in its directories. From then on, the boot disk is deleted with the VM.</summary>
    /// <returns>The history of the disks.</returns>
    public DiskHistory Claim(VmRecord vm) => _labels.Own(vm);

    /// <summary>Returns why the VM cannot run with the files of this node. Null if all its disks are there, whole and its own.</summary>
    public string? FaultOf(VmRecord vm)
    {
        try
        {
            VmFiles files = directories.Of(vm);
            return _store.AttachedOf(vm).Select(d => FaultOf(d.Path)).FirstOrDefault(f => f is not null)
                ?? DiskLabel.Read(files.Label) switch
                {
                    { } label when !label.IsOf(vm.Id) => $"its disk {files.Disk} belongs to another VM",
                    { Role: not (null or DiskRole.Disk) } => $"its disk {files.Disk} is labelled as a replica",
                    _ => ShortOf(vm)?.Fault,
                };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or RefusedException)
        {
            return $"its disk cannot be read: {e.Message}";
        }
    }

    /// <summary>Detaches the read-only disks of a VM that has failed over, because its new node lacks them. Idempotent.</summary>
    /// <returns>The record without them.</returns>
    public VmRecord KeepReadOnly(VmRecord vm)
    {
        _store.DeletePlaceholders(vm);
        foreach (Disk disk in _store.Of(vm).Reachable.Where(d => d.Spec.IsReadOnly && d.Exists))
        {
            var file = new DiskFile(disk.Name, disk.Spec.Storage, disk.Path);
            _store.Kept.Keep(file, vm.Name, _store.Kept.NameFor(vm.Name, disk.Name), disk.Spec);
        }

        return vm.Replicated();
    }

    /// <inheritdoc cref="DiskStore.ShortOf"/>
    public ShortDisk? ShortOf(VmRecord vm) => _store.ShortOf(vm);

    /// <summary>Whether a warrant is sufficient to delete or overwrite all disks that this node has of a VM.</summary>
    public bool Permit(VmRecord vm, DiskWarrant warrant)
    {
        VmFiles files = directories.Of(vm);
        bool wasStarted = OwnFiles.WasStarted(files);
        return Owns(vm) && _labels.InStorages(vm).Append(DiskLabel.Read(files.Label)).All(label => DiskRules.Permit(warrant, label, wasStarted));
    }

    /// <summary>
    /// Deletes the files of a VM that another node has. Keeps data disks that its record does not name, or whose label does not name the VM.
    /// </summary>
    /// <param name="warrant">One that <see cref="Permit"/> has accepted.</param>
    public void RemoveCopy(VmRecord vm, DiskWarrant warrant)
    {
        _store.DeleteCopies(vm, warrant);
        RemoveFiles(vm with { KeepDisk = false }, warrant);
    }

    /// <summary>
    /// Deletes the files of a VM, except data disks, and a disk that the user wants to keep, with its snapshots. Does nothing if the files belong to another VM.
    /// </summary>
    public void Remove(VmRecord vm) => RemoveFiles(vm, DiskWarrant.Named);

    private void RemoveFiles(VmRecord vm, DiskWarrant warrant)
    {
        VmFiles files = directories.Of(vm);
        if (IsForeign(files))
        {
            // The data disks in unshared storages are those of this node.
            _store.Kept.KeepAll(vm.Name, vm.Disks);
            OwnFiles.DeleteSockets(files);
            return;
        }

        if (Owns(vm))
        {
            if (vm.RollbackSnapshot is { } before && Host.Files.Exists(new SnapshotFiles(files, before).Disk))
            {
                // Complete an interrupted roll back, because some data disks may have neither their old name nor their new one.
                _snapshots.Replace(new SnapshotFiles(files, before), vm.CreatedAt);
            }

            new MovingDisks(directories).Settle(vm);
            _store.DeletePlaceholders(vm);

            // Also in storages, where nothing else would find what an interrupted snapshot or roll back has left.
            _snapshots.DeleteUnfinished(files);
            if (vm.KeepDisk && OwnFiles.HasData(files))
            {
                Keep(vm.Name, files, DiskLabel.Of(vm));
            }

            _snapshots.DeleteAll(files);
            _store.Kept.KeepAll(vm.Name, vm.Disks);
        }

        OwnFiles.Delete(files, vm.Id, warrant);
    }

    /// <summary>Moves the snapshots in a directory to the kept disks, under the name and the id of their VM.</summary>
    /// <returns>The new paths.</returns>
    public ImmutableArray<string> KeepSnapshots(VmFiles files, string vm, UInt128 id) =>
        KeepSnapshots(files, vm, Unused(Path.Combine(files.Kept, $"{vm}-{DiskLabel.ShortIdOf(id)}")));

    /// <summary>Moves a disk with its snapshots, its UEFI variables and its TPM to the directory of kept disks, which Kcore never deletes.</summary>
    private void Keep(string name, VmFiles files, DiskLabel label)
    {
        string kept = KeptPath(files, label);
        Host.Files.CreateDirectory(files.Kept, Owner);
        KeepSnapshots(files, name, kept);

        // The disk is last. After a crash in between, it gets the same path again.
        files.Firmware.MoveTo(FirmwareFiles.Beside(kept));
        if (Host.Files.Exists(files.Disk))
        {
            Host.Files.Move(files.Disk, kept);
        }

        Host.Files.FlushDirectory(files.Root);
        Host.Files.FlushDirectory(files.Kept);
        Host.Files.FlushDirectory(files.Directory);
    }

    /// <param name="disk">The path of the kept disk. Those of the snapshots begin like it.</param>
    private ImmutableArray<string> KeepSnapshots(VmFiles files, string vm, string disk)
    {
        var kept = ImmutableArray.CreateBuilder<string>();
        foreach (SnapshotFiles snapshot in SnapshotFiles.Of(files))
        {
            Host.Files.CreateDirectory(files.Kept, Owner);
            string path = Unused(Path.ChangeExtension(disk, null) + "-" + snapshot.Name);
            _snapshots.Keep(snapshot, vm, Path.GetFileNameWithoutExtension(path));
            snapshot.Firmware.MoveTo(FirmwareFiles.Beside(path));
            Host.Files.Move(snapshot.Disk, path);
            kept.Add(path);
        }

        return kept.ToImmutable();
    }

    private static string KeptPath(VmFiles files, DiskLabel label) => Unused(Path.Combine(files.Kept, $"{files.Name}-{label.ShortId}"));

    /// <summary>Returns the path of a file that does not exist yet. A node may keep several disks of a protected VM, whose copy returns to it.</summary>
    private static string Unused(string path) => Enumerable.Range(1, int.MaxValue).Select(i => i == 1 ? path + ".raw" : $"{path}-{i}.raw").First(p => !Host.Files.Exists(p));

    private static string? FaultOf(string path)
    {
        using HostFile? disk = Host.Files.TryOpen(path, OpenMode.Read);
        return disk is null ? $"its disk {path} is missing" : null;
    }

    private static VmDisk ExistingOf(DiskFile file, VmRecord wanted) => new(file.Name, Host.Files.LengthOf(file.Path), Port: 0)
    {
        Storage = file.Storage,
        IsOmitted = wanted.Disks.Any(d => d.Name == file.Name && d.IsOmitted),
    };

    private static DiskLabel Unlabelled(string disk) => new(Uid.NewRandom().ToString("x32", CultureInfo.InvariantCulture), new DateTimeOffset(Host.Files.LastWriteOf(disk)));

    /// <summary>Returns the instance id in an existing seed. With the same id, cloud-init does not configure the guest again.</summary>
    private static string? InstanceOf(string seed) =>
        Host.Files.Exists(seed) && InstanceId().Match(Encoding.Latin1.GetString(Host.Files.ReadAllBytes(seed))) is { Success: true } found ? found.Groups["id"].Value : null;

    private static T Checked<T>(string vm, Func<T> work)
    {
        try
        {
            return work();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Errors.Precondition(
                $"a disk of an earlier VM '{vm}' cannot be kept: {e.Message}", Remedy.ListVms, "another name is possible");
        }
    }

    [GeneratedRegex("instance-id: \"?(?<id>[0-9A-Za-z-]+)\"?\n", RegexOptions.ExplicitCapture, Timeout.Infinite)]
    private static partial Regex InstanceId();
}
