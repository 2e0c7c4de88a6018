using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Devices;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Makes the checks of a start while the guest still runs, so that no command stops a guest that cannot start again.</summary>
internal sealed class NextStart(
    LocalNode self, VmTable table, LocalVms locals, VmBuilder builder, VmDisks disks, VmNics nics, HypervisorHost hypervisors,
    HostDevices devices, VmDirectories directories, TimeProvider time)
{
    private static readonly TimeSpan PendingLimit = TimeSpan.FromSeconds(15), PendingPace = TimeSpan.FromMilliseconds(100);

    /// <param name="getsOtherDisks">The command replaces the disks, so the present ones may be lost.</param>
    /// <exception cref="RefusedException">A guest runs, and could not start again.</exception>
    public Task CheckAsync(VmRecord vm, bool getsOtherDisks, CancellationToken token) => CheckAsync(vm, getsOtherDisks, [vm], token);

    /// <summary>Checks VMs that stop with the host. Each may count on the memory of all guests.</summary>
    /// <exception cref="RefusedException">A guest runs, and could not start again.</exception>
    public async Task CheckRebootAsync(IEnumerable<string> vms, CancellationToken token)
    {
        VmRecord[] all = [.. table.Current.Current.Records.Values.Where(vm => vm.IsHere)];
        foreach (VmRecord vm in all.IntersectBy(vms, vm => vm.Name, StringComparer.Ordinal))
        {
            await CheckAsync(vm, getsOtherDisks: false, all, token);
        }
    }

    private async Task CheckAsync(VmRecord vm, bool getsOtherDisks, VmRecord[] stopping, CancellationToken token)
    {
        LocalVm local = locals.Of(vm);
        if (!vm.IsWanted || local.Status.Current.Process is not { IsAlive: true })
        {
            return;
        }

        try
        {
            HostCapabilities host = (await hypervisors.CapabilitiesAsync(token)).For(vm.Hardware);
            builder.CheckHost(vm with { Hypervisor = HypervisorChoice.ForArrival(vm.Hypervisor, host) }, host);
        }
        catch (RefusedException e)
        {
            throw Refusal(e.Message, e.Problem.Remedy);
        }

        if (LackOfMemory(stopping, vm.Spec.MemoryBytes) is { } lack)
        {
            throw Refusal(lack, local.Status.Current.Size is { } size && size.MemoryBytes < vm.Spec.MemoryBytes
                ? Remedy.Run($"kctl set vm {vm.Name} --memory {ByteSize.Exact(size.MemoryBytes, ByteSize.MiB)}")
                : Remedy.ShowUsage);
        }

        // After a start of the daemon, working NICs are pending until the first pass of the data plane.
        long begun = time.GetTimestamp();
        while (nics.Of(vm).Any(nic => nic?.State == nameof(ObjectState.Pending)) && time.GetElapsedTime(begun) < PendingLimit)
        {
            await Task.Delay(PendingPace, time, token);
        }

        string? obstacle = (getsOtherDisks ? null : disks.FaultOf(vm))
            ?? new GuestHostDevices(local, table, devices, directories, time).StartObstacle(vm)
            ?? vm.Nics.Zip(nics.Of(vm)).Where(n => n.First.Stage == VmNicStage.Attached && n.Second?.State != nameof(ObjectState.Ready))
                .Select(n => $"its NIC on network '{n.First.Network}' is not ready").FirstOrDefault();
        if (obstacle is not null)
        {
            throw Refusal(obstacle, Remedy.ShowVm(vm.Name));
        }

        RefusedException Refusal(string cause, Remedy? next) =>
            Errors.Precondition($"VM '{vm.Name}' was not stopped, because it could not start again: {cause}", next);
    }

    /// <summary>Returns why a VM could not start with this much memory now. Null if it could.</summary>
    /// <param name="stopping">Their guests free memory first.</param>
    public string? LackOfMemory(IEnumerable<VmRecord> stopping, long bytes)
    {
        long freed = stopping.Sum(vm => locals.Of(vm).Status.Current.Process?.MemoryBytes() ?? 0);
        long available = Host.Current.AvailableMemory;
        return bytes - freed <= available ? null
            : $"it needs {DiskSpace.Text(bytes)} of memory, and node {self.Name} has {DiskSpace.Text(available + freed)} for it";
    }
}
