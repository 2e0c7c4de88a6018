using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>
/// Moves a stopped VM to another storage of this node (docs/decisions/disk-moves.md). The command copies the files, and changes the
/// record. The loop of the VM then removes the files that the record does not name, also after a crash.
/// </summary>
internal sealed class VmRelocation(
    LocalNode self, VmTable table, LocalVms locals, VmJobs jobs, VmRunner runner, VmDisks disks, DiskMoves dataDisks, VmReports reports,
    VmDirectories directories)
{
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(100), Limit = TimeSpan.FromSeconds(60);

    private readonly DiskStore _store = new(directories);

    /// <summary>Makes the checks of <see cref="MoveAsync"/>, and changes nothing.</summary>
    public VmReceipt Try(string name, string storageName)
    {
        VmRecord vm = locals.FindReady(name);
        string? storage = directories.StorageNamed(storageName);
        if (storage != vm.Storage)
        {
            Check(vm, storage);
        }

        return storage == vm.Storage ? Unchanged(vm) : reports.Receipt("moved", vm, ["storageName"]);
    }

    /// <summary>Moves the VM, and then the data disks that were in its storage.</summary>
    /// <exception cref="RefusedException">The VM or one of these disks is where it was.</exception>
    public async Task<VmReceipt> MoveAsync(string name, string storageName, Action<TransferProgress> report, CancellationToken token)
    {
        VmRecord before = locals.FindReady(name);
        string? storage = directories.StorageNamed(storageName);
        if (storage == before.Storage)
        {
            return Unchanged(locals.Edit(before, present => present.Storage == storage ? present with { MissingStorage = null } : present));
        }

        LocalVm local = locals.Of(before);
        try
        {
            await CopyAsync(before, storage, report, token);
        }
        finally
        {
            await local.WithinAsync(
                t => table.Current.WhenAsync(now => now.Find(before.Id)?.Phase != VmPhase.Relocating, t), Limit, CancellationToken.None);
        }

        foreach (VmDisk disk in DataDisksIn(locals.Find(name), before.Storage))
        {
            await dataDisks.MoveAsync(name, disk.Name, new MoveDiskRequest(storageName), report, token);
        }

        VmRecord after = locals.Find(name);
        IEnumerable<string> warnings =
            from snapshot in SnapshotFiles.Of(directories.Of(after))
            where SnapshotDisks.Of(snapshot).Any(disk => disk.Storage == before.Storage)
            select $"snapshot '{name}/{snapshot.Name}' keeps its data disks in storage '{NameOf(before.Storage)}'";
        return reports.Receipt("moved", after, ["storageName"]) with { Warnings = [.. warnings] };
    }

    /// <param name="vm">A VM in the phase <see cref="VmPhase.Relocating"/>.</param>
    public async Task<TimeSpan> TurnAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        // The job stores its result before it ends, so read the record afterwards.
        if (jobs.Has(vm.Name, Job.MoveDisk) || local.Record is not { Relocation: { } way } present)
        {
            return Poll;
        }

        var copy = new VmCopy(directories, present, way);
        if (present.Storage == way.To)
        {
            await runner.RemoveAsync(present, table.Current.Current.Records.Values, token);
            copy.Complete();
            local.Event(EventTypes.VmDiskMoved, $" has moved from storage {NameOf(way.From)} to {NameOf(way.To)}");
        }
        else
        {
            TryDiscard(copy);
        }

        // The next start names the paths, and must be prepared again.
        local.Report(status => status with { Prepared = null });
        table.Change(present, v => v with { Phase = VmPhase.Ready, Relocation = null });
        return TimeSpan.Zero;
    }

    private static string NameOf(string? storage) => storage ?? StorageUsage.Default;

    private static IEnumerable<VmDisk> DataDisksIn(VmRecord vm, string? storage) =>
        vm.Disks.Where(d => d.Storage == storage && !d.IsReadOnly && !d.IsLeaving);

    /// <summary>Names the data disks in other storages, because an interrupted move may have left them there.</summary>
    private VmReceipt Unchanged(VmRecord vm) => reports.Receipt("unchanged", vm, []) with
    {
        Warnings =
        [
            .. from disk in vm.Disks
               where disk.Storage != vm.Storage && !disk.IsReadOnly && !disk.IsLeaving
               select $"disk '{disk.Name}' is in storage '{NameOf(disk.Storage)}'; "
                   + $"to move it: kctl move disk {vm.Name} {disk.Name} --storage {NameOf(vm.Storage)}",
        ],
    };

    private static void TryDiscard(VmCopy copy)
    {
        try
        {
            copy.Discard();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A failed target must not keep the VM from starting. The next move there deletes the copy.
        }
    }

    private async Task CopyAsync(VmRecord before, string? storage, Action<TransferProgress> report, CancellationToken token)
    {
        using RunningJob job = await jobs.BeginAsync(before.Name, Job.MoveDisk, token);
        VmRecord vm = locals.Edit(before, present =>
        {
            Check(present, storage);
            return present with { Phase = VmPhase.Relocating, Relocation = new Relocation(present.Storage, storage) };
        });
        VmFiles files = directories.Of(vm);
        try
        {
            // After the present step of the loop, nothing prepares a start or writes a file of the VM.
            await locals.Of(vm).BetweenStepsAsync(HoldAsync, token);
            await new VmCopy(directories, vm, vm.Relocation!).CreateAsync(report, token);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Errors.Unavailable($"VM '{vm.Name}' was not moved: {e.Message}", Remedy.ListDisksOf(vm.Name));
        }

        table.Change(vm, v => v with { Storage = storage, MissingStorage = null });

        async Task HoldAsync()
        {
            disks.Claim(vm);
            if (Host.Files.Exists(files.Start))
            {
                await runner.HoldAsync(vm, files, "it is being moved to another storage", token);
            }

            if (await runner.LookAsync(vm, files, token) is not { Process: null, IsStarting: false })
            {
                throw new IOException("it was started meanwhile");
            }
        }
    }

    private void Check(VmRecord vm, string? storage)
    {
        VmSet known = table.Current.Current;
        disks.CheckMounted(known);
        _store.CheckStorage(storage, known);
        _store.CheckSizes(vm, "move");
        locals.Of(vm).DiskMark.CheckNeedsNoReplica(vm);
        if (disks.FaultOf(vm) is { } fault)
        {
            throw Errors.Precondition($"VM '{vm.Name}' cannot move: {fault}", Remedy.ListDisksOf(vm.Name));
        }

        VmFiles target = directories.In(storage, vm.Name);
        if (OwnFiles.HasData(target))
        {
            throw Errors.Exists(
                $"{target.Directory} on node {self.Name} has a disk of an earlier VM '{vm.Name}'",
                Remedy.Run($"ls -l {ShellWord.Of(target.Directory)}"));
        }

        new VmCopy(directories, vm, new Relocation(vm.Storage, storage)).CheckSpace(DataDisksIn(vm, vm.Storage));

        // These checks are last, so that no user stops a VM for a move that is then refused for another reason.
        if (vm.Protection is not null)
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' must be stopped and without high availability to change its storage on node {self.Name}",
                Remedy.Unprotect(vm.Name), $"kctl set vm {vm.Name} --protect makes a new replica afterwards");
        }

        if (vm.IsWanted || locals.Of(vm).Status.Current.State != VmState.Stopped)
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' must be stopped to change its storage on node {self.Name}",
                Remedy.Stop(vm.Name), "with --to, it moves to a storage of another node while it runs");
        }
    }
}
