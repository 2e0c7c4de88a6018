using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Seed;

namespace Kcore.Daemon.Vms.Backups;

/// <summary>
/// Receives the disks of a VM that is restored from a backup. The VM is then created with a usual request, and continues with these disks (<see cref="VmDisks.Settle"/>).
/// </summary>
internal sealed class DiskWriter(
    LocalNode self, VmTable table, VmJobs jobs, VmDirectories directories, VmDisks disks, DiskReader reader, CopyLimit limit,
    TimeProvider time)
{
    /// <summary>A restore whose files have not changed for this long was killed. While it receives a disk, it writes all the time.</summary>
    private static readonly TimeSpan AbandonedAfter = TimeSpan.FromDays(1);

    private readonly DiskStore _store = new(directories);

    /// <summary>Serves an empty disk by NBD until the client disconnects.</summary>
    /// <param name="id">Chosen by the client. The other methods accept only the disk that was received with this id.</param>
    /// <param name="accept">Returns the connection to the client.</param>
    /// <param name="storage">As <see cref="CreateVmRequest.StorageName"/>.</param>
    /// <exception cref="RefusedException">The name is taken, or the disk has no place.</exception>
    public async Task ServeAsync(
        string vm, string id, long bytes, Func<Task<Stream>> accept, CancellationToken token, string? storage = null)
    {
        VmFiles files = CheckNew(vm, id, bytes, storage);
        using RunningJob job = jobs.Begin(vm, Job.Restore, token);
        await reader.ReceiveFileAsync(files, CreateBootDisk(files, id, bytes).Pending, accept, token);
    }

    /// <summary>As <see cref="ServeAsync"/>, for a data disk. That method must have begun with the boot disk.</summary>
    /// <param name="disk">As <see cref="VmDisk.Name"/>.</param>
    /// <param name="storage">As <see cref="VmDiskRequest.StorageName"/>.</param>
    /// <inheritdoc cref="ServeAsync"/>
    public async Task ServeDataDiskAsync(
        string vm, string id, string disk, string? storage, long bytes, Func<Task<Stream>> accept, CancellationToken token)
    {
        Disk added = CreateDataDisk(vm, id, disk, storage, bytes);
        await reader.ReceiveDataDiskAsync(directories.Of(vm), added.Spec.Port, added.Pending, accept, token);
    }

    /// <summary>Copies all disks from a VM or a snapshot of this node, instead of receiving them.</summary>
    /// <returns>The boot disk.</returns>
    /// <inheritdoc cref="ServeAsync"/>
    public async Task<Disk> CloneAsync(
        string vm, string id, DiskSource source, CloneDisksRequest wanted, Action<TransferProgress> report, CancellationToken token)
    {
        long bootBytes = Math.Max(source.Disks.Boot.Spec.Bytes, wanted.BootBytes ?? 0);
        VmFiles files = CheckNew(vm, id, bootBytes, wanted.StorageName);
        using RunningJob job = jobs.Begin(vm, Job.Restore, token);
        try
        {
            List<Disk> targets = [CreateBootDisk(files, id, bootBytes)];
            foreach (Disk disk in source.Disks.Data)
            {
                VmDiskRequest entry = wanted.Disks.First(d => d.Name == disk.Name);
                targets.Add(CreateDataDisk(vm, id, disk.Name, entry.StorageName, Math.Max(disk.Spec.Bytes, entry.SizeBytes ?? 0)));
            }

            using var copies = new DiskPairs();
            copies.Open(source.Disks, new DiskSet(targets));
            await new MomentCopy(reader, source) { Pace = limit.Pace(time) }.RunAsync(copies, report, token);
            return targets[0];
        }
        catch (IOException e) when (DiskSpace.IsFull(e))
        {
            throw DiskSpace.Refusal(files.Root, $"the disks of VM '{vm}'", null);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Errors.Unavailable($"VM '{vm}' was not created: {e.Message}", Remedy.ShowVm(source.Vm.Name));
        }
    }

    private VmFiles CheckNew(string vm, string id, long bytes, string? storage)
    {
        Witnesses.Exclude(self, "disks");
        VmFiles files = directories.In(directories.StorageNamed(storage), ObjectName.Check(vm, "VM"));
        disks.CheckMounted(table.Current.Current);
        _store.CheckStorage(files.Storage, table.Current.Current);
        bool hasDisk = directories.Found(vm).Any(OwnFiles.HasData);
        if (table.Current.Current.Find(vm) is not null || hasDisk)
        {
            throw Errors.Exists(
                $"node {self.Name} has {(hasDisk ? "a disk" : "a VM")} with the name '{vm}' already",
                Remedy.ShowVm(vm), "another name is possible (--as)");
        }

        VmRequest.CheckDisk(bytes, next: null);
        _ = IdOf(id);
        DeleteAbandoned(files.Storage);
        return files;
    }

    private Disk CreateBootDisk(VmFiles files, string id, long bytes)
    {
        string vm = files.Name;

        // The next requests find the storage by the label, so an interrupted restore must not leave one in another storage.
        foreach (VmFiles earlier in directories.Found(vm).Where(found => found.Storage != files.Storage).ToArray())
        {
            OwnFiles.DeleteMoved(earlier, IdOf(id), DiskWarrant.Unused);
        }

        // Data disks of an earlier VM must not become part of this one.
        _store.Kept.KeepAll(vm);
        VmDisks.MakeDirectory(files);
        new DiskLabel(IdOf(id).ToString("x32", CultureInfo.InvariantCulture), time.GetUtcNow(), IsRestored: false).Write(files.Label);
        Disk boot = _store.Of(vm, VmDisk.ForBoot(bytes, files.Storage));
        NewDisks.CreateEmpty(boot);
        return boot;
    }

    private Disk CreateDataDisk(string vm, string id, string disk, string? storage, long bytes)
    {
        VmFiles files = directories.Of(ObjectName.Check(vm, "VM"));
        if (!IsReceived(vm, files, id) || DiskLabel.Read(files.Label) is not { } label)
        {
            throw Missing(vm);
        }

        VmRequest.CheckDisk(bytes, next: null);
        storage = directories.StorageNamed(storage, files.Storage);
        _store.CheckStorage(storage, table.Current.Current);
        VmDisk[] present = DataDisksIn(label);
        Disk added = _store.Of(vm, VmDisk.New(vm, [.. present], disk, bytes, storage));
        NewDisks.CreateEmpty(added);

        // Later than the file, because the disk of this name is deleted if the VM cannot be created.
        (label with { DataDisks = [.. present, added.Spec] }).Write(files.Label);
        return added;
    }

    /// <summary>Makes the received disks usable.</summary>
    /// <param name="image">The image of the VM in its manifest, by which the disk is recognised.</param>
    /// <param name="instance">The id by which cloud-init in the guest recognises its VM. Null for a copy, which is configured as a new VM.</param>
    /// <param name="uefiVariables">As from <see cref="FirmwareContent.Pack"/>.</param>
    /// <param name="uuid">The UUID of the VM. Null for a copy, and for a VM that had none.</param>
    /// <exception cref="RefusedException">NotFound: this node has received no disk with this id, or another VM has its name by now.</exception>
    public void Complete(string vm, string id, string image, string? instance, byte[] uefiVariables, string? uuid = null, DiskOrigin? origin = null)
    {
        VmFiles files = directories.Of(ObjectName.Check(vm, "VM"));
        if (!IsReceived(vm, files, id) || Host.Files.Exists(files.Disk) || DiskLabel.Read(files.Label) is not { } label)
        {
            throw Missing(vm);
        }

        Guid? known = uuid is null ? null
            : Guid.TryParse(uuid, out Guid parsed) ? parsed
            : throw Errors.Invalid($"the UUID '{uuid}' in the backup of VM '{vm}' is damaged");
        if (instance is not null)
        {
            SeedImage.Write(files.Seed, SeedText.For(vm, instance, [], [], null));
        }

        try
        {
            FirmwareContent.Unpack(uefiVariables, files.FirmwareVariables);
        }
        catch (InvalidDataException e)
        {
            throw Errors.Invalid($"the UEFI variables of VM '{vm}' are damaged: {e.Message}");
        }

        (label with { CreatedAt = time.GetUtcNow(), Image = image, IsRestored = true, Uuid = known, Origin = origin }).Write(files.Label);
        NewDisks.Commit(DataDisksIn(label).Append(VmDisk.ForBoot(0, files.Storage)).Select(d => _store.Of(vm, d)));
    }

    /// <summary>Deletes the received disks, because the VM could not be created. Does nothing if they belong to a VM.</summary>
    public void Forget(string vm, string id)
    {
        VmFiles files = directories.Of(ObjectName.Check(vm, "VM"));
        if (IsReceived(vm, files, id))
        {
            foreach (VmDisk disk in DataDisksIn(DiskLabel.Read(files.Label)!))
            {
                // While the received file has its unfinished name, another one belongs to a user.
                string unfinished = UnfinishedOf(vm, disk);
                OwnFiles.Delete(
                    new DiskFile(disk.Name, disk.Storage, Host.Files.Exists(unfinished) ? unfinished : _store.PathOf(vm, disk)), DiskWarrant.Unused);
            }

            OwnFiles.Delete(files, IdOf(id), DiskWarrant.Unused);
        }
    }

    /// <summary>Deletes what restores have received that were killed long ago. A disk that was received completely stays.</summary>
    public void DeleteAbandoned(string? storage = null)
    {
        foreach (string vm in Host.Files.DirectoriesIn(_store.FolderOf("", storage)).Select(d => Path.GetFileName(d)))
        {
            try
            {
                using RunningJob job = jobs.Begin(vm, Job.Restore, CancellationToken.None);
                DeleteAbandoned(vm, directories.In(storage, vm));
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or RefusedException)
            {
                // The restore still runs, the file system is read-only, or a storage is not there now. The next restore tries it again.
            }
        }
    }

    private void DeleteAbandoned(string vm, VmFiles files)
    {
        if (table.Current.Current.Find(vm) is not null || OwnFiles.HasData(files) || DiskLabel.Read(files.Label) is not { IsRestored: false } label)
        {
            return;
        }

        if (disks.IsForeign(files))
        {
            return;
        }

        string[] dataDisks = [.. DataDisksIn(label).Select(d => UnfinishedOf(vm, d))];
        if (time.GetUtcNow().UtcDateTime - dataDisks.Concat(Host.Files.FilesIn(files.Directory)).Select(Host.Files.LastWriteOf).Max() < AbandonedAfter)
        {
            return;
        }

        foreach (string unfinished in dataDisks)
        {
            OwnFiles.Delete(unfinished);
        }

        OwnFiles.Delete(files, IdOf(label.Vm), DiskWarrant.Unused);
    }

    /// <summary>Returns the data disks in a label. Their names become parts of paths, and the hypervisor can write to the directory of the label.</summary>
    private static VmDisk[] DataDisksIn(DiskLabel label) => [.. (label.DataDisks ?? []).Where(d => ObjectName.IsValid(d.Name))];

    private string UnfinishedOf(string vm, VmDisk disk) => _store.Of(vm, disk).Pending;

    private RefusedException Missing(string vm) =>
        Errors.NotFound($"node {self.Name} has received no disk for VM '{vm}' with this id", Remedy.ShowState(vm));

    private bool IsReceived(string vm, VmFiles files, string id) =>
        table.Current.Current.Find(vm) is null && DiskLabel.Read(files.Label) is { } label && label.IsOf(IdOf(id));

    private static UInt128 IdOf(string text) => UInt128.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out UInt128 id)
        ? id
        : throw Errors.Invalid("the id of the disk is not a hexadecimal number");
}
