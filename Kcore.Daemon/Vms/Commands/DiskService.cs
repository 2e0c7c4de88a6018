using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Events;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Attaches, enlarges and detaches data disks of this node's VMs, and deletes kept disks, at the request of users.</summary>
internal sealed class DiskService(
    LocalNode self, VmTable table, LocalVms locals, VmJobs jobs, VmReports reports, ProtectionService protection, VmDisks disks, VmDirectories directories,
    SizeWarnings sizes, ICatalog catalog, EventLog events, TimeProvider time)
{
    /// <summary>How long a command waits for the guest. <see cref="GuestDisks"/> continues afterwards.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(12);

    private readonly DiskStore _files = new(directories);

    /// <summary>Returns the disks of this node.</summary>
    public ImmutableArray<DiskInfo> List() =>
    [
        .. table.Current.Current.Records.Values.Where(v => v is { IsHere: true, Phase: not VmPhase.Unreadable }).SelectMany(v => reports.DisksOf(v)),
        .. _files.Kept.All().Select(kept => Describe(kept) with { FormerVm = FormerVm.Read(kept) }),
    ];

    public async Task<DiskInfo> AttachAsync(string name, AttachDiskRequest request, CancellationToken token, bool dryRun = false)
    {
        VmRecord vm = locals.FindReady(name);
        DiskFile? kept = string.IsNullOrWhiteSpace(request.From) ? null : _files.Kept.Find(request.From);
        if (kept is not null && RecoveryCheck.WaitingFor(KeptNote.Read(kept), self.Id, catalog.Current.Current) is { } waiting)
        {
            throw Errors.Precondition(
                $"VM '{waiting.Fact.Name}' waits for your choice between disk '{kept.Name}' and its own, and would go on with its own",
                Remedy.Run("kctl create vm --help"), $"a new VM with --image {kept.Path} gets a copy of the disk");
        }

        long length = kept is null ? 0 : Host.Files.LengthOf(kept.Path);
        long? asked = VmRequest.CheckDisk(request.SizeBytes, next: Remedy.Run("kctl attach disk --help"));
        long bytes = VmDisk.SizeFor(asked, length) ?? length;
        string? storage = directories.StorageNamed(request.StorageName, kept is null ? vm.Storage : kept.Storage);
        if (bytes == 0)
        {
            throw Errors.Invalid("a new disk needs a size", Remedy.Run("kctl attach disk --help"));
        }

        if (request.BackupFile is not null && (kept is not null || storage != vm.Storage))
        {
            throw Errors.Invalid("a disk that is read in a backup has neither a storage nor a detached disk");
        }

        if (kept is not null && storage != kept.Storage)
        {
            throw Errors.Invalid(
                $"disk '{kept.Name}' is in {(kept.Storage is null ? "the usual directory" : $"storage '{kept.Storage}'")} and stays there",
                Remedy.Run($"kctl attach disk {name} --from {kept.Name}"));
        }

        disks.CheckMounted(table.Current.Current);
        _files.CheckStorageFor(vm, storage, table.Current.Current);
        if (kept is not null)
        {
            directories.Sharing.CheckOwn(storage);
        }

        VmDisk.CheckPossible(vm);
        FormerSettings? former = kept is null ? null : FormerSettings.Read(kept);
        AttachDiskRequest wanted = Reattachment.Completed(request, former, vm);
        var planned = VmDisk.New(name, vm.Disks, wanted.Name, bytes, storage, vm.OtherPorts);
        ImmutableArray<string> growth =
            request.BackupFile is null ? WarningsOf(vm with { Disks = [planned with { Bytes = length }] }, planned) ?? [] : [];
        ImmutableArray<string> all = [.. growth, .. Reattachment.Warnings(request, former, planned.Name)];
        ImmutableArray<string>? warnings = all.IsEmpty ? null : all;
        if (dryRun)
        {
            return new DiskInfo(planned.Name, name, self.Name, "Waiting", bytes, 0, "") { StorageName = storage, Warnings = warnings };
        }

        return await AddAsync(vm, wanted, bytes, storage, kept, token) with { Warnings = warnings };
    }

    /// <summary>Attaches a disk that has passed all checks, and waits for the guest.</summary>
    private async Task<DiskInfo> AddAsync(
        VmRecord vm, AttachDiskRequest request, long bytes, string? storage, DiskFile? kept, CancellationToken token)
    {
        string name = vm.Name;

        // A disk that was missing may be back, for example with its file system. A new disk of the same name must not get its data.
        await ChangeAsync(vm, _files.WithUnknown, token);
        VmDisk? added = null;
        await ChangeAsync(vm, v =>
        {
            VmDisk.CheckPossible(v);
            added = VmDisk.New(name, v.Disks, request.Name, bytes, storage, v.OtherPorts) with
            {
                AttachedAt = time.GetUtcNow(),
                IsReadOnly = request.ReadOnly == true || request.BackupFile is not null,
                IsOmitted = request.Backup == false || request.BackupFile is not null,
                BackupFile = request.BackupFile,
            };
            VmRecord changed = v with { Disks = v.Disks.Add(added), HasPorts = true };
            if (disks.FaultOf(v) is null)
            {
                // An empty disk fits on a full file system. Its label does not, and the VM could not start without the label.
                disks.Claim(changed);
            }

            if (kept is null)
            {
                _files.Create(name, added);
            }
            else
            {
                _files.Kept.Take(kept, name, added);
            }

            return changed;
        }, token);
        LocalVm local = locals.Of(vm);
        local.Event(EventTypes.VmDiskAttached, $" has a new disk {added!.Name}{(added.BackupFile is null ? "" : ", which is a backup")}");
        await TimeLimit.TryAsync(t => local.Status.WhenAsync(IsSettled, t), Timeout, time, token);
        return Describe(vm, added.Name);

        // The guest gets a disk in a backup when its server has started.
        bool IsSettled(VmStatus status) => status.Disks is { } guest && guest.Wanted.Contains(added)
            && (added.BackupFile is null || !guest.Waiting.ContainsKey(added.Name));
    }

    /// <summary>Detaches a disk, which becomes a kept one as soon as the guest has released it.</summary>
    /// <returns>The kept disk, the disk of the VM if the guest still has it, or a lost one if its file was missing.</returns>
    public async Task<DiskInfo> DetachAsync(string name, string disk, string? suffix, CancellationToken token)
    {
        VmRecord vm = locals.FindReady(name);
        VmDisk found = Find(vm, disk);
        string kept = found.KeptAs ?? _files.Kept.NameFor(name, suffix is null ? disk : $"{disk}-{ObjectName.Check(suffix, "suffix")}");
        if (vm.Protection is not null && !found.IsReadOnly && _files.Of(name).All(f => (f.Name, f.Storage) != (disk, found.Storage)))
        {
            throw Errors.Precondition(
                $"the file of disk '{disk}' is missing, and the other node would delete the replica of the disk, because VM '{name}' is protected",
                Remedy.ShowVm(name), "the file system of the disk is probably not mounted");
        }

        await ChangeAsync(vm, v => v with { Disks = [.. v.Disks.Select(d => d.Name == disk ? d with { KeptAs = d.KeptAs ?? kept } : d)] }, token);
        await TimeLimit.TryAsync(t => table.Current.WhenAsync(s => s.Find(name)?.Disks.Any(d => d.Name == disk) != true, t), Timeout, time, token);
        string gone = found.BackupFile is null ? "Lost" : "Released";
        return reports.DisksOf(locals.Find(name)).FirstOrDefault(d => d.Name == disk)
            ?? _files.Kept.All().Where(k => k.Name == kept).Select(Describe).FirstOrDefault()
            ?? new DiskInfo(disk, null, self.Name, gone, found.Bytes, 0, "") { StorageName = found.Storage };
    }

    /// <summary>Enlarges a disk and tells a running guest, or changes whether backups have the disk.</summary>
    public async Task<DiskInfo> SetAsync(string name, string disk, SetDiskRequest request, CancellationToken token, bool dryRun = false)
    {
        VmRecord vm = locals.FindReady(name);
        if (disk == VmDisk.Boot && request.Backup is not null)
        {
            throw Errors.Invalid($"every backup of VM '{name}' has the disk from which it boots", Remedy.ListDisksOf(name));
        }

        VmDisk found = Find(vm, disk);
        long? asked = VmDisk.SizeFor(VmRequest.CheckDisk(request.SizeBytes, next: Remedy.ListDisksOf(name)), found.Bytes);
        if (asked is null && request.Backup is null)
        {
            throw Errors.Invalid("the new size is missing", Remedy.Run("kctl set disk --help"));
        }

        if (found.IsReadOnly)
        {
            throw Errors.Precondition($"disk '{disk}' of VM '{name}' is read-only", Remedy.ListDisksOf(name));
        }

        SparseFile.CheckGrowth(found.Bytes, asked ?? found.Bytes);
        ImmutableArray<string>? warnings = asked is null ? null : WarningsOf(vm, found with { Bytes = asked.Value });
        if (dryRun)
        {
            return Describe(vm, disk) with { Warnings = warnings };
        }

        string? cause = asked is null ? null : await ResizeAsync(vm, found, asked.Value, token);
        if (request.Backup == found.IsOmitted)
        {
            await OmitAsync(vm, disk, !found.IsOmitted, token);
        }

        DiskInfo changed = Describe(vm, disk) with { Warnings = warnings };
        return cause is null ? changed : changed with { Reason = $"the running guest sees the new size after its next start ({cause})" };
    }

    /// <summary>Enlarges the boot disk or a data disk. The caller has begun a <see cref="Job.Resize"/>.</summary>
    /// <returns>Why a running guest does not see the new size. Null if it does, or if none runs.</returns>
    public async Task<string?> GrowAsync(VmRecord vm, VmDisk disk, long bytes, CancellationToken token)
    {
        string? cause = null;
        await ChangeAsync(vm, Grow, token, TellAsync);
        return cause;

        VmRecord Grow(VmRecord present)
        {
            _files.CheckSizes(present, "change its disks");
            string path = _files.PathOf(vm.Name, disk), stamp = DiskStamp.Of(path);
            DiskStore.Grow(path, bytes);
            if (locals.Of(present).Status.Current is { State: VmState.Stopped, Process: null })
            {
                // The replica then needs no comparison, which would copy unnoticed damage into it.
                DiskStamp.Give(path, stamp);
            }

            return present.Resized(disk.Name, bytes);
        }

        async Task TellAsync()
        {
            try
            {
                if (Describe(vm, disk.Name).State == "Attached" && locals.Of(vm).Monitor is { } guest)
                {
                    await guest.ResizeDiskAsync(disk.Id, bytes, token);
                }
            }
            catch (IOException e)
            {
                cause = e.Message;
            }
        }
    }

    /// <summary>Deletes a disk that belongs to no VM.</summary>
    public ChangeReceipt Delete(string name)
    {
        DiskFile kept = _files.Kept.Find(name);

        // In a shared directory, the file can be the disk of a guest that runs on another node.
        directories.Sharing.CheckOwn(kept.Storage);
        string? formerVm = FormerVm.Read(kept);
        Checked(() =>
        {
            OwnFiles.Delete(kept, DiskWarrant.Named);
            return true;
        });
        events.Add(
            EventTypes.DiskDeleted, $"detached disk {kept.Name} was deleted on node {self.Name}", self.Id.ToString(),
            details: formerVm is null ? [] : [("vm", formerVm)]);
        return new ChangeReceipt("deleted", "Disk", kept.Name, self.Name);
    }

    /// <summary>Attaches the disks of a manifest that the VM lacks, and changes others. Disks that it does not mention stay.</summary>
    /// <param name="request">The checked <paramref name="body"/>.</param>
    /// <param name="receipt">The result of all other changes.</param>
    public async Task<VmReceipt> AddMissingAsync(
        CreateVmRequest body, VmRequest request, VmReceipt receipt, bool dryRun, CancellationToken token)
    {
        VmRecord vm = locals.Find(request.Name);
        VmDiskRequest[] entries = [.. (body.Disks ?? []).TakeLast(request.Disks.Length)];
        List<VmDisk> sized = [];
        List<Func<Task>> steps = [];
        foreach ((VmDisk disk, VmDiskRequest entry) in request.Disks.Zip(entries))
        {
            VmDisk? present = vm.Disks.FirstOrDefault(d => d.Name == disk.Name);
            bool hasSize = present is not null && present.Bytes == VmDisk.SizeFor(disk.Bytes, present.Bytes);
            if (!hasSize)
            {
                sized.Add(disk);
            }

            if (present is null)
            {
                AttachDiskRequest added = new()
                {
                    Name = disk.Name,
                    SizeBytes = disk.Bytes,
                    StorageName = disk.Storage,
                    Backup = entry.Backup,
                };
                steps.Add(() => AttachAsync(vm.Name, added, token));
            }
            else if (!hasSize || entry.Backup == present.IsOmitted)
            {
                SetDiskRequest change = new() { SizeBytes = hasSize ? null : disk.Bytes, Backup = entry.Backup };
                steps.Add(() => SetAsync(vm.Name, disk.Name, change, token));
            }
        }

        receipt = receipt with { Warnings = [.. receipt.Warnings, .. WarningsOf(vm, [.. sized]) ?? [], .. Misplaced(vm, request)] };
        foreach (Func<Task> step in dryRun ? [] : steps)
        {
            await step();
        }

        return steps.Count == 0 ? receipt : receipt with { Verb = "updated", Fields = [.. receipt.Fields, "disks"] };
    }

    /// <summary>Checks whether the disks of a VM fit on this node before they are copied to it.</summary>
    /// <param name="bytes">The data on each disk. The VM boots from the first one.</param>
    /// <exception cref="RefusedException">ResourceExhausted, or NotFound: this node does not have the storage of a disk.</exception>
    public void CheckSpace(VmRequest request, IEnumerable<long> bytes) => DiskSpace.Check(
        request.WithStoragesOf(directories).AllDisks.Zip(bytes, (disk, data) => (_files.RootOf(disk.Storage), data)),
        $"the disks of VM '{request.Name}'",
        isForGuests: false);

    /// <summary>A manifest moves no disk, because that can take hours.</summary>
    private IEnumerable<string> Misplaced(VmRecord vm, VmRequest request) =>
        from wanted in request.AllDisks
        let storage = directories.StorageNamed(wanted.Storage)
        where !string.IsNullOrWhiteSpace(wanted.Storage) && _files.Storages.Contains(storage)
        where vm.AllDisks.Any(d => d.Name == wanted.Name && d.Storage != storage)
        let move = wanted.IsBoot ? $"kctl move vm {vm.Name}" : $"kctl move disk {vm.Name} {wanted.Name}"
        let name = storage ?? StorageUsage.Default
        select $"disk '{wanted.Name}' is not in storage '{name}'; to move it: {move} --storage {name}";

    /// <inheritdoc cref="GrowAsync" path="/returns"/>
    private async Task<string?> ResizeAsync(VmRecord vm, VmDisk disk, long bytes, CancellationToken token)
    {
        using RunningJob job = await jobs.BeginAsync(vm.Name, Job.Resize, token);

        // The job may have waited for a move of the disk.
        string? cause = await GrowAsync(vm, Find(locals.FindReady(vm.Name), disk.Name), bytes, token);
        if (bytes != disk.Bytes)
        {
            locals.Of(vm).Event(
                EventTypes.VmDiskResized, $" has a larger disk {disk.Name}: {ByteSize.Text(disk.Bytes)} → {ByteSize.Text(bytes)}");
        }

        return cause;
    }

    private async Task OmitAsync(VmRecord vm, string disk, bool isOmitted, CancellationToken token)
    {
        await ChangeAsync(vm, v => v.WithDisk(disk, d => d with { IsOmitted = isOmitted }), token);
        string effect = isOmitted ? "leave it out" : "have it again";
        locals.Of(vm).Event(EventTypes.VmDiskChanged, $" has changed its disk {disk}: backups and snapshots {effect}");
    }

    private ImmutableArray<string>? WarningsOf(VmRecord vm, params VmDisk[] wanted) =>
        sizes.Of(vm with { Disks = [.. wanted] }, vm).ToImmutableArray() is { IsEmpty: false } warnings ? warnings : null;

    /// <exception cref="RefusedException">The VM has no data disk with this name.</exception>
    public static VmDisk Find(VmRecord vm, string disk) =>
        vm.Disks.FirstOrDefault(d => d.Name == disk)
        ?? throw (disk == VmDisk.Boot
            ? Errors.Invalid($"VM '{vm.Name}' boots from its disk '{disk}'", Remedy.ShowVm(vm.Name), "kctl set vm --disk resizes it")
            : Errors.NotFound($"VM '{vm.Name}' has no disk '{disk}'", Remedy.ListDisksOf(vm.Name)));

    /// <param name="tell">Tells the guest about the change. Null if <see cref="GuestDisks"/> does this.</param>
    private async Task ChangeAsync(VmRecord vm, Func<VmRecord, VmRecord> change, CancellationToken token, Func<Task>? tell = null)
    {
        if (vm.Protection is not null)
        {
            // The replica would stop counting, and a failover needs it to have the disks of the record.
            _files.CheckSizes(vm, "change its disks");
        }

        try
        {
            await protection.ChangeDisksAsync(vm, v => Checked(() => change(v)), tell ?? (() => Task.CompletedTask), token);
        }
        catch (StorageException)
        {
            // The files change before the record. A replica has the sizes of the record, and could never equal a larger disk.
            locals.Of(vm).HasUnrecordedDisks = true;
            throw;
        }
    }

    private static T Checked<T>(Func<T> work)
    {
        try
        {
            return work();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Errors.Precondition($"the disk cannot be changed: {e.Message}", Remedy.ListDisks);
        }
    }

    public DiskInfo Describe(VmRecord vm, string disk) => reports.DisksOf(locals.Find(vm.Name)).FirstOrDefault(d => d.Name == disk)
        ?? throw Errors.NotFound($"another command has detached the disk '{disk}' of VM '{vm.Name}'", Remedy.ListDisks);

    private DiskInfo Describe(DiskFile kept)
    {
        DateTimeOffset? end = KeptNote.Read(kept)?.ExpiresAt;
        return new(kept.Name, null, self.Name, "Kept", Host.Files.LengthOf(kept.Path), Host.Files.UsedBytes(kept.Path), kept.Path)
        {
            StorageName = kept.Storage,
            Reason = end is null ? null : $"old blocks of a replica, until {end:yyyy-MM-dd}",
        };
    }
}
