using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Consoles;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>Runs hypervisors that wait for a running guest of another node. <see cref="GuestTransfer"/> is the other side.</summary>
internal sealed class GuestReceiver(
    LocalNode self, LocalVms locals, VmDirectories directories, VmRunner runner, HypervisorHost hypervisors, VmNics nics, HomeNamespace home,
    TimeProvider time)
{
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(30);

    /// <summary>How long the guest may wait for its network devices. A guest without a network is better than one that stands still.</summary>
    private static readonly TimeSpan OpenTimeout = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private readonly DiskStore _store = new(directories);

    /// <summary>Starts a hypervisor like that of the other node. It accepts the disks and the memory on Unix sockets.</summary>
    /// <returns>The process, and when the guest booted.</returns>
    /// <exception cref="RefusedException">The guest cannot continue on this node.</exception>
    public async Task<ContinuedGuest?> StartAsync(VmRecord vm, LiveGuest guest, CancellationToken token)
    {
        HostCapabilities host = (await hypervisors.CapabilitiesAsync(token)).For(vm.Hardware);
        guest.Check(vm, self.Name, host, HostProcessor.Read());
        await EndAsync(vm, token);
        VmFiles files = directories.Of(vm);

        // The prepared NICs have their inherited groups from the catalog, which may be older than the record.
        nics.ApplyPermissions(vm);
        await nics.SetQueuesAsync(vm, mac => NicQueues.In(guest.Arguments).ElementAtOrDefault(guest.Macs.IndexOf(mac)) is > 1 and var n ? n : 1, token);
        ImmutableArray<NicInfo?> present = nics.Of(vm);
        VmStart start = guest.StartOn(
            vm,
            files,
            host,
            [.. guest.Macs.Select(mac => present.FirstOrDefault(n => n?.Mac == mac)?.Device ?? throw Refused(vm, "a network device is missing"))],
            Host.Files.HasDirectIo(files.Disk),
            [.. _store.Of(vm).Data.Select(disk => GuestDisks.Of(disk, vm.Hardware))],
            IsoDrives.PathsIn(files, vm));
        if (start.Obstacle(home) is { } obstacle)
        {
            throw Refused(vm, obstacle);
        }

        try
        {
            _store.MakeFolders(vm);
            await runner.PrepareAsync(vm, files, start, token);
            await runner.StartAsync(vm, files, start, token);
            QmpMonitor monitor = await StartedAsync(vm, files, token);
            if (guest.HasKvm)
            {
                // Only a hypervisor knows exactly what the processor, the kernel and QEMU of this host give to a guest.
                guest.Check(vm, self.Name, host, HostProcessor.Read() with { GuestFeatures = await GuestProcessor.FeaturesAsync(monitor, token) });
            }

            // QEMU announces the NICs as soon as the memory has arrived.
            await GuestLinks.SetAsync(monitor, start.Arguments, nics.LaunchOf(vm).Where(n => n.IsLinkDown == true), token);
            await monitor.Migration.ListenAsync(_store.Of(vm), files.SocketOf(PeerConnection.Disk), files.SocketOf(PeerConnection.Memory), token);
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
        VmFiles files = directories.Of(vm);
        try
        {
            QmpMonitor monitor = await ConnectAsync(vm, token);
            await monitor.Migration.ReceivedAsync(token);
            foreach (Disk disk in _store.Of(vm))
            {
                disk.Flush();
                if (vm.Protection is not null)
                {
                    // If the former disks become the replica, it lacks only these writes. A third replica need not save them.
                    await new DirtyBitmaps(monitor, disk.Node)
                        .AddAsync(DiskChanges.AfterMove(vm.Move!.Attempt), DirtyBitmaps.MirrorBlockBytes, isRecording: true, token);
                }
            }

            files.Firmware.Flush();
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
                await nics.OpenedAsync(vm, OpenTimeout, token);
                await (await ConnectAsync(vm, token)).ContinueAsync(token);
                await locals.Of(vm).CloseMonitorAsync();
                return;
            }

            // systemd has started the hypervisor again, and its memory is empty.
            await EndAsync(vm, token);
        }
        catch (IOException e)
        {
            // A hypervisor that systemd starts again would wait for the guest for ever. The next call ends it.
            if (await runner.LookAsync(vm, directories.Of(vm), token) is { Process: not null } or { IsStarting: true })
            {
                throw Refused(vm, e.Message);
            }
        }
    }

    /// <summary>Ends the hypervisor of a guest that stays on the other node. Does nothing if there is none.</summary>
    public async Task EndAsync(VmRecord vm, CancellationToken token)
    {
        await locals.Of(vm).CloseMonitorAsync();
        await runner.KillAsync(vm, directories.Of(vm), token);
    }

    /// <exception cref="IOException">The hypervisor has ended or does not answer.</exception>
    private async Task<bool> HasGuestAsync(VmRecord vm, CancellationToken token) =>
        await (await ConnectAsync(vm, token)).Migration.IsCompleteAsync(token);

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
                if (time.GetElapsedTime(begun) > StartTimeout || run is { Process: null, IsStarting: false })
                {
                    throw new IOException($"its hypervisor does not start: {run.LastWords ?? e.Message}", e);
                }

                await Task.Delay(PollInterval, time, token);
            }
        }
    }

    private Task<QmpMonitor> ConnectAsync(VmRecord vm, CancellationToken token) =>
        locals.Of(vm).ConnectQemuAsync(directories.Of(vm), token);

    private RefusedException Refused(VmRecord vm, string cause) => Errors.Precondition(
        $"VM '{vm.Name}' cannot continue on node {self.Name}: {cause}",
        Remedy.MigrateOffline(vm.Name, self.Name), "--offline stops the VM first and starts it there");
}
