using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Consoles;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Snapshots;

/// <summary>
/// Replaces the disks of a VM by those of a snapshot. Their copies are complete before this begins, so only files are renamed here. After a crash the daemon continues, and
/// until then the VM cannot start.
/// </summary>
internal sealed class VmRollback(VmTable table, VmDirectories directories, VmRunner runner, ConsoleHub consoles, TimeProvider time)
{
    private readonly SnapshotDisks _snapshots = new(directories);

    /// <summary>Shuts the guest down and replaces its disks. Afterwards the VM starts again if it is supposed to run.</summary>
    /// <param name="vm">A VM in the phase <see cref="VmPhase.RollingBack"/>.</param>
    public async Task<TimeSpan> TurnAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        VmFiles files = directories.Of(vm);
        local.Report(s => s with { State = VmState.Stopping, Reason = null });
        if (Host.Files.Exists(files.Start))
        {
            await runner.HoldAsync(vm, files, "its disk is being replaced by that of a snapshot", token);
        }

        await runner.ShutDownAsync(vm, files, token);
        consoles.Forget(vm.Name);
        await local.CloseMonitorAsync();
        var before = new SnapshotFiles(files, vm.RollbackSnapshot!);
        _snapshots.CheckMounted(before);
        _snapshots.Replace(before, time.GetUtcNow());
        long bytes = Host.Files.LengthOf(files.Disk);
        local.Report(_ => new VmStatus(VmState.Stopped));
        ImmutableArray<VmDisk> disks = SnapshotDisks.After(vm.Disks, before);
        table.Change(vm, v => v.Phase == VmPhase.RollingBack
            ? v with
            {
                Phase = VmPhase.Ready,
                RollbackSnapshot = null,
                Identity = v.Identity?.NextGeneration(),
                DiskBytes = bytes,
                Disks = disks,
                HasPorts = v.HasPorts || !disks.IsEmpty,
                IsRestarting = v.IsWanted,
            }
            : v);
        string target = local.RollbackTarget is null ? "a snapshot" : $"snapshot {local.RollbackTarget}";
        bool isRestore = before.Name.StartsWith(SnapshotFiles.BeforeRestore, StringComparison.Ordinal);
        string[] facts =
        [
            isRestore ? " was restored from a backup" : $" was rolled back to {target}",
            .. RollbackDisks.Shrinking(VmDisk.Boot, vm.DiskBytes ?? bytes, bytes),
            .. vm.Disks.SelectMany(old => disks.Where(d => d.Name == old.Name).SelectMany(d => RollbackDisks.Shrinking(d.Name, old.Bytes, d.Bytes))),
            $"its previous state is snapshot {before.Name}",
        ];
        local.Event(isRestore ? EventTypes.VmRestored : EventTypes.VmRolledBack, string.Join("; ", facts));
        return TimeSpan.Zero;
    }
}
