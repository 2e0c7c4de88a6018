using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Moves a data disk to another storage of this node, also while its VM runs (docs/decisions/disk-moves.md).</summary>
internal sealed class DiskMoves(
    LocalNode self, VmTable table, LocalVms locals, VmJobs jobs, VmRunner runner, VmDisks disks, DiskService service,
    ProtectionService protection, VmDirectories directories, CopyLimit limit, TimeProvider time)
{
    private readonly DiskStore _store = new(directories);
    private readonly MovingDisks _moving = new(directories);

    /// <exception cref="RefusedException">The disk is where it was, unless the text says otherwise.</exception>
    public async Task<DiskInfo> MoveAsync(
        string name, string disk, MoveDiskRequest request, Action<TransferProgress> report, CancellationToken token)
    {
        using RunningJob job = await jobs.BeginAsync(locals.FindReady(name).Name, Job.MoveDisk, token);
        VmRecord vm = locals.FindReady(name);
        string? storage = directories.StorageNamed(request.StorageName);
        if (disk == VmDisk.Boot)
        {
            throw Errors.Invalid(
                $"VM '{name}' boots from its disk '{disk}', which moves only with the VM itself",
                Remedy.Run($"kctl move vm {name} --storage {storage ?? StorageUsage.Default}"));
        }

        Disk from = _store.Of(name, DiskService.Find(vm, disk));
        Disk to = _store.Of(name, from.Spec with { Storage = storage, MissingStorage = null });
        if (to.Path != from.Path)
        {
            await RunAsync(new Move(vm, locals.Of(vm), from, to), report, token);
            locals.Of(vm).Event(EventTypes.VmDiskMoved, $" has moved its disk {disk} from storage {NameOf(from)} to {NameOf(to)}");
        }
        else if (from.Spec.MissingStorage is not null)
        {
            locals.Edit(vm, present => present.WithDisk(disk, d => d with { MissingStorage = null }));
        }

        return service.Describe(vm, disk);
    }

    private static string NameOf(Disk disk) => disk.Spec.Storage ?? StorageUsage.Default;

    private async Task RunAsync(Move move, Action<TransferProgress> report, CancellationToken token)
    {
        string subject = $"disk '{move.From.Name}' of VM '{move.Vm.Name}'";
        try
        {
            Check(move, subject);
            await (move.Local.Status.Current.Process is null ? MoveIdleAsync(move, report, token) : MoveLiveAsync(move, report, token));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            bool hasMoved = table.Current.Current.Find(move.Vm.Id)?.Disks.Any(move.IsTarget) == true;
            string outcome = hasMoved ? "has moved, but its guest may be paused for a moment" : "was not moved";
            throw Errors.Unavailable($"{subject} {outcome}: {e.Message}", Remedy.ListDisksOf(move.Vm.Name));
        }
        finally
        {
            DeleteUnfinished(move.To);
        }
    }

    private void Check(Move move, string subject)
    {
        (VmRecord vm, LocalVm local, Disk from, Disk to) = move;
        if (from.Spec.IsReadOnly || service.Describe(vm, from.Name).State != "Attached")
        {
            throw Errors.Precondition($"{subject} cannot move unless it is attached and writable", Remedy.ListDisksOf(vm.Name));
        }

        _store.CheckSizes(vm, "move a disk");
        local.DiskMark.CheckNeedsNoReplica(vm);
        _store.CheckStorageFor(vm, to.Spec.Storage, table.Current.Current);
        if (disks.FaultOf(vm) is { } fault)
        {
            throw new IOException(fault);
        }

        if (to.Exists)
        {
            throw Errors.Exists($"{subject} cannot move, because {to.Path} exists on node {self.Name}", Remedy.ListDisksOf(vm.Name));
        }
    }

    private async Task MoveIdleAsync(Move move, Action<TransferProgress> report, CancellationToken token)
    {
        // The stamp tells the replica that the content is the same.
        string stamp = DiskStamp.Of(move.From.Path);
        using (var copy = new DiskPairs())
        {
            copy.Open(new DiskSet(move.From), new DiskSet(move.To));
            await move.WhileUnchangedAsync(t => copy.CopyIdleAsync(report, t), token);
            copy.Flush();
        }

        DiskStamp.Give(move.To.Pending, stamp);
        await SwitchAsync(move, () => CommitAsync(move, CheckUnwrittenAsync), token);

        async Task CheckUnwrittenAsync()
        {
            VmRun run = await runner.LookAsync(move.Vm, directories.Of(move.Vm), token);
            if (run is not { Process: null, IsStarting: false } || DiskStamp.Of(MovingDisks.PathOf(move.From)) != stamp)
            {
                throw new IOException("the VM was started meanwhile");
            }
        }
    }

    private async Task MoveLiveAsync(Move move, Action<TransferProgress> report, CancellationToken token)
    {
        var mirror = new StorageMirror(move.Local.Monitor as QmpMonitor ?? throw new IOException("its hypervisor does not answer yet"));
        NewDisks.CreateEmpty(move.To);
        CheckSpace(move);
        await OpenFolderAsync(move, token);
        bool hasEnded = false;
        try
        {
            await move.WhileUnchangedAsync(t => mirror.CopyAsync(move.From, move.To.Pending, limit.BytesPerSecond ?? 0, report, t), token);
            await SwitchAsync(move, PauseAndCommitAsync, token);
        }
        finally
        {
            if (!hasEnded)
            {
                await move.Local.BetweenStepsAsync(() => EndAsync(move, mirror), CancellationToken.None);
            }
        }

        async Task PauseAndCommitAsync()
        {
            try
            {
                await mirror.PauseAsync(move.From, CancellationToken.None);
                await CommitAsync(move, () => mirror.CheckPausedAsync(CancellationToken.None));
            }
            finally
            {
                hasEnded = true;
                await EndAsync(move, mirror);
            }
        }
    }

    private async Task OpenFolderAsync(Move move, CancellationToken token)
    {
        RunningProcess hypervisor = move.Local.Status.Current.Process ?? throw new IOException("its hypervisor has ended");
        string? obstacle = await LateFolders.OpenAsync(
            directories.Of(move.Vm), VmUnits.NameOf(move.Vm.Name), hypervisor, move.To.Folder, time, token);
        if (obstacle is not null)
        {
            throw Errors.Precondition(
                $"disk '{move.From.Name}' cannot move while VM '{move.Vm.Name}' runs: {obstacle}", Remedy.Stop(move.Vm.Name));
        }
    }

    /// <summary>QEMU first clears its target. Where it cannot punch holes, as on NFS 3, it writes zeros over the whole size.</summary>
    private void CheckSpace(Move move)
    {
        using HostFile empty = Host.Files.Open(move.To.Pending, OpenMode.Write);
        (long bytes, string what) = empty.TryClear(0, move.To.Spec.Bytes)
            ? (move.From.DataBytes(), "the disk")
            : (move.To.Spec.Bytes, "the whole disk, which stays thin in this storage only if its VM is stopped for the move");
        DiskSpace.Check([(_store.RootOf(move.To.Spec.Storage), bytes)], what, isForGuests: true);
    }

    /// <summary>Runs the short last part of a move. Nobody else starts or continues the guest meanwhile.</summary>
    private Task SwitchAsync(Move move, Func<Task> work, CancellationToken token) =>
        protection.WithoutReplicaAsync(move.Vm, () => move.Local.BetweenStepsAsync(work, token), token);

    /// <param name="checkUnwritten">Throws unless the old file is still as it was copied. No hypervisor can open it by then.</param>
    private async Task CommitAsync(Move move, Func<Task> checkUnwritten)
    {
        try
        {
            MovingDisks.Withdraw(move.From, move.From.Path);
            await checkUnwritten();
            MovingDisks.Withdraw(move.To, move.To.Pending);
            locals.Edit(move.Vm, present =>
            {
                VmRecord moved = move.Applied(present);
                disks.Claim(moved);
                return moved;
            });
        }
        finally
        {
            // If this fails, the loop of the VM repeats it.
            move.Local.HasMovingDisks = true;
            _moving.Settle(table.Current.Current.Find(move.Vm.Id) ?? move.Vm);
        }
    }

    private async Task EndAsync(Move move, StorageMirror mirror)
    {
        try
        {
            VmRecord present = table.Current.Current.Find(move.Vm.Id) ?? move.Vm;
            await mirror.EndAsync(_store.Of(present).Reachable, () => move.Local.IsHeld, CancellationToken.None);
        }
        catch (IOException)
        {
            // Nobody can continue the guest without a connection, and the next one repeats these steps first.
            await move.Local.CloseMonitorAsync();
            throw;
        }
    }

    private static void DeleteUnfinished(Disk target)
    {
        try
        {
            OwnFiles.Delete(target.Pending);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The next start of the daemon deletes the file.
        }
    }

    private sealed record Move(VmRecord Vm, LocalVm Local, Disk From, Disk To)
    {
        public bool IsTarget(VmDisk disk) => disk.IsSameAs(To.Spec) && disk.Storage == To.Spec.Storage;

        /// <exception cref="IOException">Another command has made the move impossible.</exception>
        public VmRecord Applied(VmRecord present) => IsPossible(present) && present.Protection is null or { IsDegraded: true }
            ? present.WithDisk(From.Name, d => d with { Storage = To.Spec.Storage, MissingStorage = null })
            : throw Changed();

        /// <inheritdoc cref="Applied"/>
        public async Task WhileUnchangedAsync(Func<CancellationToken, Task> work, CancellationToken token)
        {
            if (!await Local.WhileAsync(IsPossible, work, token))
            {
                throw Changed();
            }
        }

        private static IOException Changed() => new("the VM was started or deleted meanwhile, or has lost the disk");

        private bool IsPossible(VmRecord present) =>
            present.Phase == VmPhase.Ready && present.Starts == Vm.Starts && present.Disks.Any(d => d.IsSameAs(From.Spec) && !d.IsLeaving);
    }
}
