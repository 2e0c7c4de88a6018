using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

// The control connection to a running hypervisor, and the state of its guest.
internal sealed partial class VmSupervision
{
    /// <summary>Asks the hypervisor for the state of the guest. Resumes a guest that was paused because the disk of the host was full.</summary>
    /// <param name="before">The status with the previous state of the VM.</param>
    private async Task<VmStatus> AskAsync(VmRecord vm, VmStatus before, CancellationToken token)
    {
        if (before.Process is { IsStopped: true })
        {
            return before with { State = VmState.Paused, Reason = protection.Obstacle(vm, before.Process) ?? "its hypervisor was stopped by a signal" };
        }

        try
        {
            if (local.Monitor is not { } monitor)
            {
                monitor = await local.ConnectAsync(vm.Hypervisor, Files, token, opened => ClearAsync(vm, opened, token));
                _lastEnd = GuestEnd.Unknown;
                consoles.Watch(vm.Name, Files.Console, Files.ConsoleLog, vm.Hypervisor == HypervisorKind.CloudHypervisor);
            }

            if (monitor is QmpMonitor { Ended.IsCompleted: false } watched)
            {
                local.Watch.Read(watched.News);
                local.Watch.Until(watched.Ended);
            }

            GuestReport report = await monitor.ReportAsync(token);
            _silentSince = null;
            if (local.IsHeld)
            {
                return before;
            }

            if (report.State == GuestState.Off)
            {
                await monitor.PressPowerButtonAsync(token);
                return before with { State = VmState.Stopping, Reason = null };
            }

            if (monitor is QmpMonitor held && await _shortDisks.HoldAsync(vm, before, held, report.State, token) is { } damage)
            {
                return before with { State = VmState.Paused, Reason = damage };
            }

            string? obstacle = report.State switch
            {
                GuestState.Running => null,
                _ when protection.Obstacle(vm, before.Process) is { } reason => reason,
                GuestState.Waiting => null,
                GuestState.DiskFull => _store.Of(vm).Reachable.Select(d => d.Spec.Storage).Distinct().Select(MissingSpace).FirstOrDefault(s => s is not null),
                GuestState.Panicked => $"the guest's kernel panicked (kctl console vm {vm.Name} --log; kctl restart vm {vm.Name} --force)",
                _ => report.Detail ?? "its hypervisor has paused it",
            };
            if (obstacle is null && report.State != GuestState.Running)
            {
                if (report.State == GuestState.Waiting && monitor is QmpMonitor qemu)
                {
                    await _nics.SetLinksAsync(vm, qemu, before.Process, token);
                    await DiskStamp.BeginAsync(qemu, _store.Of(vm).Reachable, time.GetUtcNow(), token);
                }

                await monitor.ContinueAsync(token);
            }

            switch (before.State, obstacle)
            {
                case (VmState.Paused, null) when report.State != GuestState.Waiting:
                    local.Event(EventTypes.VmResumed, " continues");
                    break;
                case (not VmState.Running, null):
                    local.Event(EventTypes.VmStarted, " runs");
                    break;
                case (not VmState.Paused, not null) when report.State == GuestState.DiskFull:
                    local.Event(EventTypes.VmPaused, $" is paused: {obstacle}");
                    break;
            }

            string? trouble = obstacle ?? (monitor is QmpMonitor guest ? await local.Agent.TurnAsync(guest, Files.Agent, token) : null);
            return before with { State = obstacle is null ? VmState.Running : VmState.Paused, Reason = trouble, HypervisorVersion = report.Version };
        }
        catch (IOException e)
        {
            await CloseAsync();
            _silentSince ??= Now;
            return Now - _silentSince < Timeout
                ? before with { State = before.State == VmState.Running ? VmState.Running : VmState.Starting }
                : before with { State = VmState.Running, Reason = $"its hypervisor does not answer: {e.Message}" };
        }
    }

    private async Task ClearAsync(VmRecord vm, IVmMonitor monitor, CancellationToken token)
    {
        if (monitor is not QmpMonitor qemu)
        {
            return;
        }

        if (!vm.Disks.IsEmpty)
        {
            // The move of a disk ends with its connection. The guest may be paused, and may still have the old file.
            await new StorageMirror(qemu).EndAsync(_store.Of(vm).Reachable, () => local.IsHeld, token);
        }

        if (!_isCleared)
        {
            // A restart of the daemon may have interrupted a backup. The agent must be asked to thaw, and the temporary file would grow.
            await local.Agent.ForgetAsync();
            await new DiskPoint(qemu, Files, local.Agent, _store.Of(vm).Reachable).EndAsync(token);

            // An interrupted copy of a protected VM leaves an export too, which would prevent enlarging the disk.
            await new DiskExports(qemu, Files).RemoveAllAsync(token);
            _isCleared = true;
        }
    }

    /// <summary>Returns why a guest with a full disk cannot continue, or null if the host has enough space again.</summary>
    /// <param name="storage">As <see cref="VmDisk.Storage"/>.</param>
    private string? MissingSpace(string? storage)
    {
        string directory = _store.RootOf(storage);
        var disk = Host.Files.SpaceOf(storage == Files.Storage ? Files.Directory : directory);
        long needed = Math.Min(ComfortableSpace, disk.Total / 10);
        return disk.Free >= needed
            ? null
            : $"the disk of node {self.Name} is full; the VM continues when {needed >> 20} MiB are free below {directory}";
    }

    /// <summary>Closes the connections to a hypervisor that has ended.</summary>
    private async Task ForgetAsync()
    {
        consoles.Forget(local.First.Name);
        DiskPoint.DeleteOverwritten(Files);
        await local.Agent.ForgetAsync();
        await CloseAsync();
        _silentSince = null;
    }

    private async ValueTask CloseAsync()
    {
        if (local.Monitor is { } monitor)
        {
            _lastEnd = monitor.Ended.IsCompleted ? await monitor.Ended : GuestEnd.Unknown;
            await local.CloseMonitorAsync();
        }
    }
}
