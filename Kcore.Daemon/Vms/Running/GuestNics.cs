using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>What a guest has of the NICs of its VM.</summary>
/// <param name="Wanted">The NICs of the record that was compared with the guest.</param>
/// <param name="Waiting">By <see cref="VmNic.Key"/>, why a NIC is not attached or detached yet.</param>
internal sealed record NicReadings(ImmutableArray<VmNic> Wanted, ImmutableDictionary<string, string> Waiting)
{
    /// <summary>By <see cref="VmNic.Key"/>, why the VM did not get the last such NIC.</summary>
    public ImmutableDictionary<string, Problem> Refused { get; init; } = ImmutableDictionary<string, Problem>.Empty;
}

/// <summary>
/// Gives a VM the NICs that its record names, and takes the others away. An address is released only after the guest has released the device. Every step compares the record
/// with the host and the hypervisor, so it can be repeated after a crash of the daemon.
/// </summary>
internal sealed class GuestNics(LocalVm local, VmTable table, VmDirectories directories, VmNics nics, VmRunner runner, TimeProvider time)
{
    /// <summary>How long to wait for an address. Without a quorum, later turns continue, and meanwhile the VM can be stopped.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(3);

    private readonly GuestDevices _devices = new(time);
    private RunningProcess? _process;

    /// <summary>Performs the missing steps for a VM that is off or runs.</summary>
    public async Task TurnAsync(VmRecord vm, RunningProcess? process, CancellationToken token)
    {
        // Use the present record, because a command may have changed the permission since this turn began.
        nics.ApplyPermissions(table.Current.Current.Find(vm.Name) ?? vm);
        if (process is null && !vm.IsWanted)
        {
            GuestTaps.Reserve(vm.Name, nics.Of(vm).OfType<NicInfo>().Select(nic => nic.Device));
        }

        NicReadings? known = local.Status.Current.Nics;
        if (process == _process && known?.Wanted == vm.Nics && vm.Nics.All(n => n.Stage == VmNicStage.Attached))
        {
            return;
        }

        if (process is not null && vm.Hypervisor != HypervisorKind.CloudHypervisor && (local.Monitor is not QmpMonitor || process.IsStopped))
        {
            // The hypervisor does not answer. That of a protected VM is stopped while the log does not confirm that the VM may run.
            return;
        }

        var waiting = ImmutableDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);
        _process = process;
        try
        {
            foreach (VmNic nic in vm.Nics.Where(n => n.Stage == VmNicStage.Joining))
            {
                await JoinAsync(vm, nic, waiting, token);
            }

            if (process is not null)
            {
                await CompareAsync(process, vm, waiting, token);
            }

            foreach (VmNic nic in vm.Nics.Where(n => n.Stage == VmNicStage.Leaving && !waiting.ContainsKey(n.Key)))
            {
                await nics.DetachAsync(vm, nic, token);
                await runner.LeaveAsync(vm, nic, table.Current.Current.Records.Values, token);
                table.Change(vm, v => v with { Nics = [.. v.Nics.Where(n => n.Key != nic.Key || n.Stage != VmNicStage.Leaving)] });
                local.Event(EventTypes.VmNicDetached, $" has lost its NIC on network {nic.Network}");
            }
        }
        catch (Exception e) when (e is IOException or RefusedException)
        {
            // The hypervisor has just ended, or the address cannot be released. The VM itself is not affected, and the next turn tries again.
            foreach (VmNic nic in vm.Nics.Where(n => n.Stage != VmNicStage.Attached || known?.Wanted.Contains(n) != true))
            {
                waiting[nic.Key] = e.Message;
            }

            _process = null;
        }

        local.Report(s => s with { Nics = new NicReadings(vm.Nics, waiting.ToImmutable()) { Refused = s.Nics?.Refused ?? ImmutableDictionary<string, Problem>.Empty } });
    }

    /// <summary>Gives the guest the links of the record. A guest with a link that is down starts paused, and must not continue before this call.</summary>
    public Task SetLinksAsync(VmRecord vm, QmpMonitor guest, RunningProcess? process, CancellationToken token) =>
        vm.Nics.All(n => n.IsLinkDown is null) ? Task.CompletedTask : GuestLinks.SetAsync(guest, process?.CommandLine(), nics.LaunchOf(vm), token);

    /// <summary>Creates the device on the host and gets the address.</summary>
    private async Task JoinAsync(VmRecord vm, VmNic nic, ImmutableDictionary<string, string>.Builder waiting, CancellationToken token)
    {
        try
        {
            if (await TimeLimit.TryAsync(t => nics.AttachAsync(vm, nic, t), Timeout, time, token))
            {
                table.Change(vm, v => v with { Nics = [.. v.Nics.Select(n => n == nic ? n with { Stage = VmNicStage.Attached } : n)] });
                local.Event(EventTypes.VmNicAttached, $" has a new NIC on network {nic.Network}");
            }
            else
            {
                waiting[nic.Key] = "it has no address and no device yet";
            }
        }
        catch (RefusedException e) when (e.Problem.Code == ErrorCode.FailedPrecondition && nics.Of(vm, nic) is { } made)
        {
            // The NIC has its address already, and gets its device when the network is ready on this node. Without the record, nobody would release the address.
            waiting[nic.Key] = Later(made);
        }
        catch (RefusedException e) when (e.Problem.Code != ErrorCode.Unavailable)
        {
            table.Change(vm, v => v with { Nics = [.. v.Nics.Where(n => n != nic)] });
            local.Report(s =>
            {
                NicReadings now = s.Nics ?? new NicReadings([], ImmutableDictionary<string, string>.Empty);
                return s with { Nics = now with { Refused = now.Refused.SetItem(nic.Key, e.Problem) } };
            });
        }
    }

    private async Task CompareAsync(RunningProcess process, VmRecord vm, ImmutableDictionary<string, string>.Builder waiting, CancellationToken token)
    {
        string[] arguments = process.CommandLine() ?? [];
        var guest = local.Monitor as QmpMonitor;
        ImmutableHashSet<string> devices = guest is null ? [] : await GuestDevices.ListAsync(guest, token);
        foreach ((VmNic nic, NicInfo? info) in vm.Nics.Zip(nics.Of(vm)).Where(n => n.First.Stage != VmNicStage.Joining))
        {
            bool isLeaving = nic.Stage == VmNicStage.Leaving;
            string id = HotPlug.NicPrefix + nic.Key;
            string? reason = guest is null || nic.Port is not { } port
                ? (info is not null && arguments.Any(a => a.Contains(info.Device, StringComparison.Ordinal)), isLeaving) switch
                {
                    (true, true) => $"the guest loses it when the VM stops (kctl restart vm {vm.Name})",
                    (false, false) => $"the guest gets it at the next start of the VM (kctl restart vm {vm.Name})",
                    _ => null,
                }
                : isLeaving ? await UnplugAsync(guest, id, devices.Contains(id), token)
                : devices.Contains(id) || info is null ? null
                : info.State != nameof(ObjectState.Ready) ? Later(info)
                : vm.Hardware is null && !devices.Contains(HotPlug.Port(port))
                    ? $"the VM was started before it could get NICs while it runs; it gets this one at its next start (kctl restart vm {vm.Name})"
                : await PlugAsync(guest, nics.LaunchOf(vm, nic, info), HotPlug.HasVhost(arguments), token);
            if (reason is not null)
            {
                waiting[nic.Key] = reason;
            }
        }

        if (guest is not null)
        {
            await SetLinksAsync(vm, guest, process, token);
        }
    }

    /// <summary>Lets the next turn try again, because the device on the host is not there yet.</summary>
    private string Later(NicInfo nic)
    {
        _process = null;
        return nic.Reason ?? $"its device {nic.Device} is not ready yet";
    }

    /// <returns>Why the guest does not have the NIC. Null if it has.</returns>
    private async Task<string?> PlugAsync(QmpMonitor guest, VmLaunchNic nic, bool hasVhost, CancellationToken token)
    {
        try
        {
            // An earlier attempt may have been interrupted.
            await GuestDevices.CloseTapAsync(guest, nic.Id, token);
            GuestTaps.Give(directories.Of(local.Record), nic.Device);
            await GuestDevices.PlugAsync(guest, nic, hasVhost, token);
            return null;
        }
        catch (MonitorRefusedException e)
        {
            await GuestDevices.CloseTapAsync(guest, nic.Id, token);
            return e.Message;
        }
    }

    /// <returns>Why the guest still has the NIC. Null if the hypervisor does not use its device on the host any more.</returns>
    private async Task<string?> UnplugAsync(QmpMonitor guest, string id, bool isPresent, CancellationToken token)
    {
        if (await _devices.ReleaseAsync(guest, id, isPresent, token) is { } reason)
        {
            return reason;
        }

        await GuestDevices.CloseTapAsync(guest, id, token);
        return null;
    }
}
