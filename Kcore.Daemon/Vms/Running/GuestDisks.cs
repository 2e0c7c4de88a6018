using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>What a guest has of the data disks of its VM.</summary>
/// <param name="Wanted">The disks of the record that was compared with the guest.</param>
/// <param name="Waiting">By name, why a disk is not attached or detached yet.</param>
internal sealed record DiskReadings(ImmutableArray<VmDisk> Wanted, ImmutableDictionary<string, string> Waiting);

/// <summary>
/// Gives a running guest the data disks that the record of its VM names, and takes the others away. The files of disks that the guest has released become kept disks.
/// Every step compares the record with the hypervisor, so it can be repeated after a crash of the daemon.
/// </summary>
internal sealed class GuestDisks(LocalVm local, VmTable table, VmDirectories directories, TimeProvider time)
{
    private readonly DiskStore _store = new(directories);
    private readonly GuestDevices _devices = new(time);
    private RunningProcess? _process;
    private bool _isComplete;

    /// <summary>The hypervisor that knows the sizes in this record.</summary>
    private (RunningProcess Process, VmRecord Vm)? _sized;

    /// <summary>Performs the missing steps for a VM that is off or runs.</summary>
    public async Task TurnAsync(VmRecord vm, RunningProcess? process, CancellationToken token)
    {
        if (!_isComplete || local.HasUnrecordedDisks)
        {
            (_isComplete, local.HasUnrecordedDisks) = (true, false);
            if (_store.AsFound(vm) != vm && TryRecord(vm))
            {
                return;
            }
        }

        DiskReadings? known = local.Status.Current.Disks;
        bool isDone = process == _process && known?.Wanted == vm.Disks && vm.Disks.All(d => !d.IsLeaving);
        bool awaitsBackup = vm.Disks.Any(d => d.BackupFile is not null && known?.Waiting.ContainsKey(d.Name) == true);
        if ((isDone && !awaitsBackup) || (vm.Disks.IsEmpty && known is null))
        {
            return;
        }

        var waiting = ImmutableDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);
        try
        {
            if (process is not null)
            {
                if (local.Monitor is not QmpMonitor guest)
                {
                    return;
                }

                await CompareAsync(guest, process, vm, waiting, token);
            }

            foreach (VmDisk disk in vm.Disks.Where(d => d.IsLeaving && !waiting.ContainsKey(d.Name)))
            {
                Release(vm, disk);
            }

            _process = process;
            local.Report(s => s with { Disks = new DiskReadings(vm.Disks, waiting.ToImmutable()) });
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or RefusedException)
        {
            // The hypervisor has just ended, or a file cannot be moved. The VM itself is not affected, and the next turn tries again.
            foreach (VmDisk disk in vm.Disks.Where(d => d.IsLeaving || known is null || !known.Wanted.Contains(d) || known.Waiting.ContainsKey(d.Name)))
            {
                waiting[disk.Name] = e.Message;
            }

            local.Report(s => s with { Disks = new DiskReadings(vm.Disks, waiting.ToImmutable()) });
            _process = null;
        }
    }

    /// <summary>Whether <see cref="ResizeAsync"/> has nothing to do.</summary>
    public bool IsSized(VmRecord vm, RunningProcess? process) => _sized == (process, vm);

    /// <summary>Tells a running guest of larger disks. The command may have found no connection to the hypervisor, or may have been interrupted.</summary>
    public async Task ResizeAsync(VmRecord vm, RunningProcess process, VmJobs jobs, CancellationToken token)
    {
        if (_sized == (process, vm) || process.IsStopped || local.Monitor is not QmpMonitor guest)
        {
            return;
        }

        // QEMU cuts a file to the given size, so no command may enlarge it meanwhile.
        using RunningJob? job = jobs.TryBegin(vm.Name, Job.Resize, token);
        if (job is null)
        {
            return;
        }

        try
        {
            BlockNode[] nodes = await guest.Blocks.NodesAsync(token);
            bool HasGrown(Disk disk) => disk.Exists && nodes.Any(n => n.Name == disk.Node && n.Bytes < Host.Files.LengthOf(disk.Path));
            foreach (Disk disk in _store.Of(vm).Where(HasGrown))
            {
                await guest.ResizeDiskAsync(disk.Node, Host.Files.LengthOf(disk.Path), token);
            }

            _sized = (process, vm);
        }
        catch (IOException)
        {
            // A job uses the disk, or the hypervisor has ended. The next turn tries again.
        }
    }

    /// <summary>Stores the disks as their files are. If the database is full, a later turn tries again.</summary>
    private bool TryRecord(VmRecord vm)
    {
        try
        {
            table.Change(vm, _store.AsFound);
            return true;
        }
        catch (StorageException)
        {
            local.HasUnrecordedDisks = true;
            return false;
        }
    }

    private async Task CompareAsync(
        QmpMonitor guest, RunningProcess process, VmRecord vm, ImmutableDictionary<string, string>.Builder waiting, CancellationToken token)
    {
        ImmutableHashSet<string> devices = await GuestDevices.ListAsync(guest, token);
        foreach (VmDisk disk in vm.Disks)
        {
            string? reason = !vm.Hardware.CanPlug(disk) && disk.IsLeaving == devices.Contains(disk.Id)
                ? $"the disks of its controller change only at the next start (kctl restart vm {vm.Name})"
                : disk.IsLeaving ? await UnplugAsync(guest, disk, devices.Contains(disk.Id), token)
                : devices.Contains(disk.Id) ? null
                : vm.Hardware is null && !devices.Contains(HotPlug.Port(disk.Port)) ? "the VM was started before it could get disks while it runs"
                : await PlugAsync(guest, process, vm, disk, token);
            if (reason is not null)
            {
                waiting[disk.Name] = reason;
            }
        }
    }

    /// <returns>Why the guest does not have the disk. Null if it has.</returns>
    private async Task<string?> PlugAsync(QmpMonitor guest, RunningProcess process, VmRecord vm, VmDisk disk, CancellationToken token)
    {
        string folder = _store.FolderOf(vm.Name, disk.Storage);
        return await LateFolders.OpenAsync(directories.Of(vm), VmUnits.NameOf(vm.Name), process, folder, time, token)
            ?? await GuestDevices.PlugAsync(guest, PluggedOf(vm, disk), token);
    }

    /// <returns>Why the guest still has the disk. Null if the hypervisor does not use its file any more.</returns>
    private async Task<string?> UnplugAsync(QmpMonitor guest, VmDisk disk, bool isPresent, CancellationToken token)
    {
        if (await _devices.ReleaseAsync(guest, disk.Id, isPresent, token) is { } reason)
        {
            return reason;
        }

        await guest.Blocks.RemoveAsync(disk.Id, token);
        await new StorageMirror(guest).CloseUnusedAsync(token);
        return null;
    }

    private PluggedDisk PluggedOf(VmRecord vm, VmDisk disk) => Of(_store.Of(vm.Name, disk), vm.Hardware) with
    {
        Server = disk.BackupFile is null ? null : directories.Of(vm).BackupOf(disk),
    };

    private void Release(VmRecord vm, VmDisk disk)
    {
        _store.DeletePlaceholders(vm with { Disks = [disk] });
        DiskFile? file = _store.Of(vm.Name).FirstOrDefault(f => (f.Name, f.Storage) == (disk.Name, disk.Storage));
        string end = file is not null ? $"which is kept as {_store.Kept.Keep(file, local.First.Name, disk.KeptAs!, disk)}"
            : disk.BackupFile is null ? "whose file is missing" : "which it has read in a backup";
        table.Change(vm, v => v with { Disks = [.. v.Disks.Where(d => d.Port != disk.Port || !d.IsLeaving)] });
        local.Event(EventTypes.VmDiskDetached, $" has detached its disk {disk.Name}, {end}");
    }

    /// <summary>Returns the description of a disk for the hypervisor.</summary>
    public static PluggedDisk Of(Disk disk, VmHardware? hardware = null) =>
        new(disk.Node, disk.Spec.Port, disk.Path, disk.Name, Host.Files.HasDirectIo(disk.Path), disk.Spec.IsReadOnly, hardware);
}
