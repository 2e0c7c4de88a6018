using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Consoles;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Starting;
using Kcore.Netlink.Virtualization;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Vms.Moves;

/// <summary>Runs hypervisors that wait for a running guest of another node. <see cref="GuestTransfer"/> is the other side.</summary>
internal sealed class GuestReceiver(LocalNode self, VmDirectories directories, VmRunner runner, HypervisorHost hypervisors, VmNics nics, TimeProvider time)
{
    private static readonly TimeSpan StartPatience = TimeSpan.FromSeconds(30);

    /// <summary>How long the guest may wait for its network devices. A guest without a network is better than one that stands still.</summary>
    private static readonly TimeSpan OpenPatience = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(50);

    private readonly DiskFiles _further = new(directories);

    /// <summary>The control connections. After a restart of the daemon, they are opened again.</summary>
    private readonly ConcurrentDictionary<UInt128, QmpMonitor> _monitors = [];

    /// <summary>Starts a hypervisor like that of the other node. It accepts the disks and the memory on Unix sockets.</summary>
    /// <returns>The process, and when the guest booted.</returns>
    /// <exception cref="RefusedException">The guest cannot continue on this node.</exception>
    public async Task<ContinuedGuest?> StartAsync(VmRecord vm, LiveGuest guest, CancellationToken token)
    {
        HostCapabilities host = await hypervisors.CapabilitiesAsync(token);
        guest.Check(vm, self.Name, host, HostProcessor.Read());
        await EndAsync(vm, token);
        VmFiles files = directories.Of(vm.Name);
        await nics.SetQueuesAsync(vm, mac => NicQueues.In(guest.Arguments).ElementAtOrDefault(guest.Macs.IndexOf(mac)) is > 1 and var n ? n : 1, token);
        ImmutableArray<NicInfo?> present = nics.Of(vm);
        VmStart start = guest.StartOn(
            vm,
            files,
            host,
            [.. guest.Macs.Select(mac => present.FirstOrDefault(n => n?.Mac == mac)?.Device ?? throw Refused(vm, "a network device is missing"))],
            DirectIo.IsSupported(files.Disk),
            [.. vm.Disks.Select(d => GuestDisks.Of(_further.PathOf(vm.Name, d), d))]);
        if (start.Obstacle() is { } obstacle)
        {
            throw Refused(vm, obstacle);
        }

        try
        {
            _further.MakeFolders(vm.Name);
            await runner.PrepareAsync(vm, files, start, token);
            await runner.StartAsync(vm, files, start, token);
            QmpMonitor monitor = await StartedAsync(vm, files, token);
            if (guest.HasKvm)
            {
                // Only a hypervisor knows exactly what the processor, the kernel and QEMU of this host give to a guest.
                guest.Check(vm, self.Name, host, HostProcessor.Read() with { GuestFeatures = await GuestProcessor.FeaturesAsync(monitor, token) });
            }

            await monitor.ExecuteAsync("nbd-server-start", new JsonObject { ["addr"] = new JsonObject { ["type"] = "unix", ["data"] = new JsonObject { ["path"] = files.SocketOf(GuestLine.Disk) } } }, token);
            foreach (string disk in vm.Disks.Select(d => d.Id).Prepend(QemuCommand.DiskNode))
            {
                await monitor.ExecuteAsync("block-export-add", new JsonObject { ["type"] = "nbd", ["id"] = disk, ["node-name"] = disk, ["name"] = disk, ["writable"] = true }, token);
            }

            await monitor.ExecuteAsync("migrate-set-capabilities", GuestTransfer.Capabilities("events"), token);
            await monitor.ExecuteAsync("migrate-incoming", new JsonObject { ["uri"] = "unix:" + files.SocketOf(GuestLine.Memory) }, token);
            return (await runner.LookAsync(vm, files, token)).Process is { } process && guest.BootedAt is { } booted ? new ContinuedGuest(process.Pid, process.StartTime, booted) : null;
        }
        catch (Exception e) when (e is IOException or VmStartException)
        {
            throw Refused(vm, e.Message);
        }
    }

    /// <summary>Waits until the complete guest is here and its disks are flushed, so that a power failure loses nothing.</summary>
    /// <param name="log">Output on the serial console that is not in the log of this node yet.</param>
    /// <exception cref="RefusedException">The transfer has failed.</exception>
    public async Task CompleteAsync(VmRecord vm, byte[] log, CancellationToken token)
    {
        VmFiles files = directories.Of(vm.Name);
        try
        {
            QmpMonitor monitor = await ConnectAsync(vm, token);
            await monitor.UntilAsync("query-migrate", m => GuestTransfer.HasReached(m, "completed"), token);
            await monitor.ExecuteAsync("nbd-server-stop", null, token);
            foreach (string path in vm.Disks.Select(d => _further.PathOf(vm.Name, d)).Append(files.Disk))
            {
                using SafeFileHandle disk = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
                FileSync.Flush(disk);
            }

            new ConsoleLog(files.ConsoleLog).Write(log);
        }
        catch (IOException e)
        {
            throw Refused(vm, e.Message);
        }
    }

    /// <summary>Returns what this node has of the guest.</summary>
    public async Task<Received> LookAsync(VmRecord vm, CancellationToken token)
    {
        try
        {
            return vm.Move is not { IsReceived: true } ? Received.Part : await HasGuestAsync(vm, token) ? Received.Guest : Received.Disk;
        }
        catch (IOException)
        {
            return Received.Disk;
        }
    }

    /// <summary>Continues the guest, which belongs to this node now. If its hypervisor has ended, nothing is done, and the VM boots from its disk.</summary>
    /// <exception cref="RefusedException">The hypervisor does not answer. The call can be repeated.</exception>
    public async Task ContinueAsync(VmRecord vm, CancellationToken token)
    {
        try
        {
            if (await HasGuestAsync(vm, token))
            {
                await nics.OpenedAsync(vm, OpenPatience, token);
                await (await ConnectAsync(vm, token)).ContinueAsync(token);
                await CloseAsync(vm);
                return;
            }

            // systemd has started the hypervisor again, and its memory is empty.
            await EndAsync(vm, token);
        }
        catch (IOException e)
        {
            if ((await runner.LookAsync(vm, directories.Of(vm.Name), token)).Process is not null)
            {
                throw Refused(vm, e.Message);
            }
        }
    }

    /// <summary>Ends the hypervisor of a guest that stays on the other node. Does nothing if there is none.</summary>
    public async Task EndAsync(VmRecord vm, CancellationToken token)
    {
        await CloseAsync(vm);
        await runner.KillAsync(vm, directories.Of(vm.Name), token);
    }

    /// <exception cref="IOException">The hypervisor has ended or does not answer.</exception>
    private async Task<bool> HasGuestAsync(VmRecord vm, CancellationToken token) =>
        GuestTransfer.StatusOf(await (await ConnectAsync(vm, token)).ExecuteAsync("query-migrate", null, token)) == "completed";

    private async Task<QmpMonitor> StartedAsync(VmRecord vm, VmFiles files, CancellationToken token)
    {
        long begun = time.GetTimestamp();
        while (true)
        {
            try
            {
                return await ConnectAsync(vm, token);
            }
            catch (IOException e)
            {
                VmRun run = await runner.LookAsync(vm, files, token);
                if (time.GetElapsedTime(begun) > StartPatience || run is { Process: null, IsStarting: false })
                {
                    throw new IOException($"its hypervisor does not start: {run.LastWords ?? e.Message}", e);
                }

                await Task.Delay(Look, time, token);
            }
        }
    }

    private async Task<QmpMonitor> ConnectAsync(VmRecord vm, CancellationToken token)
    {
        if (_monitors.TryGetValue(vm.Id, out QmpMonitor? known) && !known.Ended.IsCompleted)
        {
            return known;
        }

        await CloseAsync(vm);
        return _monitors[vm.Id] = await QmpMonitor.ConnectAsync(directories.Of(vm.Name).Control, time, token);
    }

    private async Task CloseAsync(VmRecord vm)
    {
        if (_monitors.TryRemove(vm.Id, out QmpMonitor? monitor))
        {
            await monitor.DisposeAsync();
        }
    }

    private RefusedException Refused(VmRecord vm, string cause) => new(
        ErrorCode.FailedPrecondition, $"VM '{vm.Name}' cannot continue on node {self.Name}: {cause}", ["--offline stops the VM first and starts it there"], $"kctl move vm {vm.Name} --to {self.Name} --offline");
}
