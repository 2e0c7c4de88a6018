using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Events;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Snapshots;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Makes and deletes snapshots of this node's VMs, and rolls VMs back to them, at the request of users.</summary>
internal sealed class VmSnapshots(
    LocalNode self, VmJobs jobs, VmTable table, LocalVms locals, VmPower vms, VmDirectories directories, SnapshotCopy copy,
    NextStart nextStart, LeftSnapshots leftSnapshots, ICatalog catalog, TimeProvider time)
{
    private readonly DiskStore _files = new(directories);
    private readonly VmDisks _disks = new(directories);
    private readonly SnapshotDisks _snapshots = new(directories);

    /// <summary>Deletes what a crash of the daemon has left. Call this before the first change.</summary>
    public void DeleteUnfinished()
    {
        foreach (VmRecord vm in table.Current.Current.Records.Values)
        {
            Tidy(vm);
        }
    }

    /// <summary>Returns the snapshots of all VMs of this node, and those that failovers have left here.</summary>
    public ImmutableArray<SnapshotInfo> List()
    {
        IEnumerable<(string Vm, VmFiles Files)> left = LeftFolders().Select(l => (l.Vm, l.Folder.Files));
        IEnumerable<(string Vm, VmFiles Files)> own =
            table.Current.Current.Records.Values.Where(v => v.IsHere).Select(v => (v.Name, directories.Of(v)));
        IEnumerable<SnapshotInfo?> found = left.Concat(own)
            .SelectMany(d => SnapshotFiles.Of(d.Files).Select(s => DescribeOrNull(s, d.Vm)));
        return [.. found.OfType<SnapshotInfo>()];
    }

    /// <summary>Whether a snapshot is in the directories of a VM.</summary>
    public bool Has(string vm, string name) =>
        table.Current.Current.Find(vm) is { } record && SnapshotFiles.Of(directories.Of(record)).Any(s => s.Name == name);

    /// <summary>Gives a VM the snapshots that a failover has left on this node. Does nothing unless the VM is ready.</summary>
    /// <exception cref="RefusedException">Another command changes the snapshots.</exception>
    public async Task ReturnLeftAsync(VmRecord vm, CancellationToken token)
    {
        foreach (LeftFolder folder in leftSnapshots.FoldersOf(vm.Id))
        {
            using RunningJob job = await jobs.BeginAsync(vm.Name, Job.Adopt, token);
            locals.WhileReady(vm, () => leftSnapshots.Return(folder, vm));
        }
    }

    /// <summary>Returns the storage in which a left snapshot waits for its VM. Null if the VM is in that storage.</summary>
    public string? OtherStorageOf(VmRecord vm, string snapshot) => (
        from folder in leftSnapshots.FoldersOf(vm.Id)
        where folder.Files.Storage != vm.Storage && SnapshotFiles.Of(folder.Files).Any(s => s.Name == snapshot)
        select folder.Files.Storage ?? StorageUsage.Default).FirstOrDefault();

    /// <exception cref="RefusedException">NotFound.</exception>
    public SnapshotFiles Find(VmRecord vm, string name) =>
        SnapshotFiles.Of(directories.Of(vm)).FirstOrDefault(s => s.Name == name)
        ?? throw Errors.NotFound($"VM '{vm.Name}' has no snapshot '{name}'", Remedy.ListSnapshots(vm.Name));

    /// <summary>Makes a snapshot. The guest goes on. If this fails or is cancelled, nothing is left.</summary>
    public async Task<SnapshotInfo> CreateAsync(string name, SnapshotRequest request, Action<TransferProgress> report, CancellationToken token)
    {
        VmRecord vm = locals.FindReady(name);
        VmFiles files = directories.Of(vm);
        DateTimeOffset now = time.GetUtcNow();
        SnapshotFiles snapshot = string.IsNullOrWhiteSpace(request.Name) ? SnapshotFiles.New(files, "", now) : new SnapshotFiles(files, ObjectName.CheckNew(request.Name, "snapshot"));
        if (Host.Files.Exists(snapshot.Disk))
        {
            throw Errors.Exists(
                $"VM '{name}' has a snapshot '{snapshot.Name}' already", Remedy.ListSnapshots(name), "another name is possible (--name)");
        }

        return await AloneAsync(vm, async (local, ended) =>
        {
            // The job may have waited for a resize.
            VmRecord present = table.Current.Current.Find(vm.Id) ?? vm;
            string? consistency = await copy.TakeAsync(present, snapshot, report, ended);
            Commit(vm, local, snapshot, now);
            ImmutableArray<string> omitted = [.. present.Disks.Where(d => d.IsOmitted && !d.IsLeaving).Select(d => d.Name)];
            return _snapshots.Describe(snapshot, self.Name) with
            {
                OmittedDisks = omitted.IsEmpty ? null : omitted,
                Consistency = consistency,
            };
        }, token);
    }

    /// <summary>Gives the flushed files of a snapshot their final name. Call this within <see cref="AloneAsync"/>.</summary>
    public void Commit(VmRecord vm, LocalVm local, SnapshotFiles snapshot, DateTimeOffset date)
    {
        SnapshotFiles.Date(snapshot.Unfinished, date);
        Change(vm, () => Host.Files.Move(snapshot.Unfinished, snapshot.Disk));
        Host.Files.FlushDirectory(snapshot.Vm.Directory);
        if (!SnapshotFiles.IsRestored(snapshot.Name))
        {
            local.Event(EventTypes.VmSnapshotCreated, $" has a new snapshot {snapshot.Name}");
        }
    }

    public async Task DeleteAsync(string name, string snapshot, CancellationToken token)
    {
        bool isHere = table.Current.Current.Find(name) is { IsHere: true };
        bool isOwn = isHere && Has(name, snapshot);
        if (!isOwn && LeftFolders().Any(l => l.Vm == name && leftSnapshots.Delete(l.Folder, name, snapshot)))
        {
            return;
        }

        if (!isHere)
        {
            throw Errors.NotFound($"node {self.Name} has no snapshot '{name}/{snapshot}'", Remedy.ListSnapshots(name));
        }

        VmRecord vm = locals.FindReady(name);
        SnapshotFiles found = Find(vm, snapshot);
        await AloneAsync(vm, (local, _) =>
        {
            // With another name it is no snapshot any more, and the rest is deleted in any case.
            DiskRules.Demand(DiskWarrant.Named, label: null, wasStarted: true, found.Disk);
            Change(vm, () => Host.Files.Move(found.Disk, found.Unfinished));
            bool endsRestore = SnapshotFiles.IsRestored(snapshot) && local.RollbackTarget == snapshot;
            if (!endsRestore)
            {
                local.Event(EventTypes.VmSnapshotDeleted, $" no longer has the snapshot {snapshot}");
            }

            return Task.FromResult(true);
        }, token);
    }

    /// <summary>Gives a VM the disks that it had at a snapshot, which stays. The present disks become a snapshot, too.</summary>
    /// <param name="cancelled">Cancels the roll back while the snapshot is copied. Has no effect afterwards.</param>
    /// <param name="token">Ends the wait for the replacement of the disks, which goes on.</param>
    public async Task<VmReceipt> RollBackAsync(
        string name, string snapshot, bool force, Action<TransferProgress> report, CancellationToken cancelled, CancellationToken token)
    {
        VmRecord vm = locals.FindReady(name);
        VmFiles files = directories.Of(vm);
        SnapshotFiles wanted = Find(vm, snapshot);
        if (!force && locals.Of(vm).Status.Current.State is not (VmState.Stopped or VmState.Failed))
        {
            throw Errors.Precondition(
                $"VM '{name}' runs",
                Remedy.Run($"kctl rollback vm {name}/{snapshot} --force"), "--force stops it first and starts it again afterwards");
        }

        (string before, ImmutableArray<string> warnings) = await AloneAsync(vm, async (local, ended) =>
        {
            // A disk that was missing may be back, for example with its file system. It must not be taken for one of the snapshot.
            VmRecord present = locals.Edit(vm, _files.WithUnknown);
            ImmutableArray<VmDisk> dataDisks = SnapshotDisks.Of(wanted);
            var disks = RollbackDisks.Of(present, dataDisks, d => _files.Kept.NameFor(name, d.Name), d => _files.Of(name, d).Exists);
            ImmutableArray<string> boot = Host.Files.Exists(files.Disk) && Host.Files.LengthOf(files.Disk) is > 0 and var bytes
                ? RollbackDisks.Shrinking(VmDisk.Boot, bytes, Host.Files.LengthOf(wanted.Disk))
                : [$"disk '{VmDisk.Boot}' was lost, so it is empty in the snapshot of the previous state"];
            await nextStart.CheckAsync(present, getsOtherDisks: true, ended);
            await copy.PrepareRollbackAsync(wanted, disks.Next, report, ended);
            string prefix = SnapshotFiles.IsRestored(snapshot) ? SnapshotFiles.BeforeRestore : SnapshotFiles.BeforeRollback;
            SnapshotFiles kept = SnapshotFiles.New(files, prefix, time.GetUtcNow());
            if (!dataDisks.IsEmpty)
            {
                // A disk whose file is lost returns, too. A short one is kept with the size that it has.
                IEnumerable<VmDisk> left = disks.Replaced.Select(d => _files.Of(name, d)).Where(d => d.Exists)
                    .Select(d => d.Spec with { Bytes = ShortDisk.Among(d)?.Length ?? d.Spec.Bytes });
                _snapshots.Write(kept, new SnapshotList([.. left], [.. disks.Next]));
            }

            if (_files.ShortOf(present) is not null || _files.MissingOf(present).Any())
            {
                // The replica may have what these disks have lost.
                new DiskLabels(directories).ForgetHistory(present);
            }

            local.RollbackTarget = snapshot;

            // A NIC that was attached meanwhile may have the port of a disk that returns.
            locals.BeginPhase(vm, v => v.Disks == present.Disks && v.FreePorts.SequenceEqual(present.FreePorts)
                ? v with { Phase = VmPhase.RollingBack, RollbackSnapshot = kept.Name }
                : throw Errors.Precondition(
                    $"the disks or NICs of VM '{name}' were changed meanwhile", Remedy.ShowVm(name), "the command can be repeated"));
            return (kept.Name, boot.AddRange(disks.Warnings));
        }, cancelled);
        VmReceipt receipt = await vms.RolledBackAsync(vm, token);
        return receipt with { Verb = "rolled back", Snapshot = before, Warnings = [.. receipt.Warnings, .. warnings] };
    }

    /// <summary>Changes the snapshots of a VM, unless this is done already. The work is cancelled if the VM is moved or deleted.</summary>
    public async Task<T> AloneAsync<T>(VmRecord vm, Func<LocalVm, CancellationToken, Task<T>> work, CancellationToken token)
    {
        using RunningJob job = await jobs.BeginAsync(vm.Name, Job.Snapshot, token);
        new DiskStore(directories).CheckConfigured(vm);
        if (_disks.UnmountedOf(vm, table.Current.Current) is { } refusal)
        {
            throw refusal;
        }

        try
        {
            LocalVm local = locals.Of(vm);
            T? result = default;
            bool isDone = await local.WhileAsync(v => v.Phase == VmPhase.Ready, async t => result = await work(local, t), token);
            return isDone ? result! : throw Interrupted(vm);
        }
        catch (IOException e) when (DiskSpace.IsFull(e))
        {
            throw DiskSpace.Refusal(directories.Of(vm).Root, $"a snapshot of VM '{vm.Name}'", null);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Errors.Unavailable($"the snapshots of VM '{vm.Name}' were not changed: {e.Message}", Remedy.ShowVm(vm.Name));
        }
        finally
        {
            Tidy(vm);
        }
    }

    /// <summary>Returns the left snapshots of the VMs that exist, with the present name of each VM.</summary>
    private IEnumerable<(string Vm, LeftFolder Folder)> LeftFolders()
    {
        CatalogSnapshot now = catalog.Current.Current;
        foreach (LeftFolder folder in leftSnapshots.Folders())
        {
            VmRecord? own = table.Current.Current.Find(folder.Vm);
            string? name = own is { IsHere: true } ? own.Name : now.View.Vms.FirstOrDefault(v => v.Fact.Id == folder.Vm)?.Fact.Name;
            if (name is not null)
            {
                yield return (name, folder);
            }
        }
    }

    /// <returns>Null if the snapshot was deleted or has returned to its VM meanwhile.</returns>
    private SnapshotInfo? DescribeOrNull(SnapshotFiles snapshot, string vm)
    {
        try
        {
            return _snapshots.Describe(snapshot, self.Name) with { Vm = vm };
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }

    private RefusedException Interrupted(VmRecord vm)
    {
        string cause = table.Current.Current.Find(vm.Id)?.Phase switch
        {
            VmPhase.Leaving => "is being moved",
            VmPhase.Deleting => "is being deleted",
            null or VmPhase.Standby => $"is no longer on node {self.Name}",
            _ => "was changed by another command",
        };
        return Errors.Precondition($"VM '{vm.Name}' {cause}", Remedy.ShowState(vm.Name));
    }

    /// <summary>Changes the names of files, unless the VM is moved, rolled back or deleted. Such a step needs to know all snapshots.</summary>
    private void Change(VmRecord vm, Action rename) => locals.Edit(vm, v =>
    {
        rename();
        return v;
    });

    /// <summary>Deletes unfinished files. In other phases than this one, they may be in use.</summary>
    private void Tidy(VmRecord vm)
    {
        if (table.Current.Current.Find(vm.Name) is not { Phase: VmPhase.Ready } present || present.Id != vm.Id)
        {
            return;
        }

        try
        {
            _snapshots.DeleteUnfinished(directories.Of(vm));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The next change deletes them.
        }
    }
}
