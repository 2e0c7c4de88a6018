using System.Collections.Immutable;
using Kcore.Daemon.Events;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Devices;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>What a guest has of the devices of its VM.</summary>
/// <param name="Wanted">The devices of the record that was compared with the guest.</param>
/// <param name="Waiting">By id, why the guest does not have a device, or still has it.</param>
internal sealed record DeviceReadings(ImmutableArray<VmDevice> Wanted, ImmutableDictionary<string, string> Waiting)
{
    public bool IsSameAs(DeviceReadings? other) =>
        other is not null && Wanted.SequenceEqual(other.Wanted) && Waiting.Count == other.Waiting.Count && Waiting.All(other.Waiting.Contains);
}

/// <summary>
/// Gives a running guest the USB devices that its record names, and removes detached devices from the record when the guest has lost them. Each turn compares
/// the host with the hypervisor, so a device that was replugged returns, also after a restart of the daemon.
/// </summary>
internal sealed class GuestHostDevices(LocalVm local, VmTable table, HostDevices host, VmDirectories directories, TimeProvider time)
{
    private readonly GuestDevices _devices = new(time);

    /// <summary>False until the first turn, because a hypervisor may have ended while no daemon ran.</summary>
    private bool _isReturned;

    /// <summary>Returns why the VM cannot start, or null. Its unit checks this again.</summary>
    public string? StartObstacle(VmRecord vm) => vm.Devices.All(d => d.IsUsb) ? null
        : Inventory(host.Read()).StartObstacle(vm.Name, vm.Devices)
            ?? DeviceUnitLines.Taken(vm).Select(host.RomObstacle).FirstOrDefault(obstacle => obstacle is not null);

    /// <param name="process">Null if the VM is off, and its unit has returned the devices.</param>
    public async Task TurnAsync(VmRecord vm, RunningProcess? process, CancellationToken token)
    {
        var waiting = ImmutableDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);
        if (process is null && !_isReturned)
        {
            ReturnUsb(vm);
        }

        _isReturned = process is null;
        if (process is not null && !vm.Devices.IsEmpty)
        {
            if (local.Monitor is not QmpMonitor guest || process.IsStopped || process.CommandLine() is not [_, ..] arguments)
            {
                return;
            }

            foreach (VmDevice device in vm.Devices.Where(d => !d.IsUsb && PassedDevices.IsIn(arguments, d) == d.IsLeaving))
            {
                string when = device.IsLeaving ? "loses it when the VM stops" : "gets it at its next start";
                waiting[device.Id] = $"the guest {when} (kctl restart vm {vm.Name})";
            }

            foreach (VmDevice card in DeviceUnitLines.Taken(vm).Where(d => d.IsPci && !PassedDevices.HasOptions(arguments, d)))
            {
                waiting.TryAdd(card.Id, $"the guest gets it with its new options at its next start (kctl restart vm {vm.Name})");
            }

            await CompareUsbAsync(guest, vm, waiting, token);
        }

        foreach (VmDevice lost in vm.Devices.Where(d => d.IsLeaving && !waiting.ContainsKey(d.Id)))
        {
            string outcome = Return(vm, lost);
            table.Change(vm, v => v with { Devices = v.Devices.Remove(lost) });
            local.Event(EventTypes.VmDeviceDetached, outcome);
        }

        DeviceReadings? readings = vm.Devices.IsEmpty ? null : new(vm.Devices, waiting.ToImmutable());
        if (!(readings?.IsSameAs(local.Status.Current.Devices) ?? local.Status.Current.Devices is null))
        {
            local.Report(s => s with { Devices = readings });
        }
    }

    /// <summary>Gives the devices of a VM that is being deleted back to the host. Its unit must have ended.</summary>
    public void ReturnAll(VmRecord vm)
    {
        ReturnUsb(vm);
        foreach (VmDevice card in vm.Devices.Where(d => d.IsPci))
        {
            local.Event(EventTypes.VmDeviceDetached, Return(vm, card));
        }
    }

    /// <returns>The text of the event.</returns>
    private string Return(VmRecord vm, VmDevice device)
    {
        try
        {
            if (device.IsPci)
            {
                host.ClaimOf(directories.TakenDevices(vm.Name)).ReturnCard(device.Place);
            }

            return $" has returned the device {device.Title} to its host";
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return $" has lost the device {device.Title}, but its host can use it only after a reboot: {e.Message}";
        }
    }

    /// <summary>Gives the USB devices back to the host. The hypervisor must have ended.</summary>
    private void ReturnUsb(VmRecord vm)
    {
        foreach (HostDevice usb in vm.Devices.Where(d => d.IsUsb).Select(d => Inventory(host.ReadUsb()).Find(d)).OfType<HostDevice>())
        {
            host.ReturnUsb(usb);
        }
    }

    private DeviceInventory Inventory(ImmutableArray<HostDevice> present) => DeviceInventory.Of(present, table.Current.Current.Records.Values);

    private async Task CompareUsbAsync(QmpMonitor guest, VmRecord vm, ImmutableDictionary<string, string>.Builder waiting, CancellationToken token)
    {
        VmDevice[] all = [.. vm.Devices.Where(d => d.IsUsb)];
        if (all.Length == 0)
        {
            return;
        }

        DeviceInventory inventory = Inventory(host.ReadUsb());
        (VmDevice Device, string? Node)[] wanted = [.. all.Where(d => !d.IsLeaving).Select(d => (d, inventory.Find(d)?.Node))];
        try
        {
            ImmutableHashSet<string> names = await GuestDevices.ListAsync(guest, token);
            foreach (string id in names.Where(n => n.StartsWith(PassedDevices.UsbPrefix, StringComparison.Ordinal))
                .Except(wanted.Select(w => w.Node).OfType<string>().Select(GuestUsb.IdOf), StringComparer.Ordinal))
            {
                await GuestUsb.UnplugAsync(guest, id, token);
            }

            // The VM cannot move while its guest has the controller.
            bool hasController = names.Contains(PassedDevices.UsbController);
            string? reason = wanted.Length == 0 ? await _devices.ReleaseAsync(guest, PassedDevices.UsbController, hasController, token)
                : !hasController && vm.Hardware is null && !names.Contains(HotPlug.Port(all[0].Port)) ? NeedsRestart(vm)
                : null;
            if (reason is not null)
            {
                Array.ForEach(all, device => waiting[device.Id] = reason);
                return;
            }

            await (wanted.Length == 0 || hasController ? Task.CompletedTask : GuestUsb.AddControllerAsync(guest, all[0].Port, vm.Hardware is not null, token));
            foreach ((VmDevice device, string? node) in wanted.Where(w => w.Node is null || !names.Contains(GuestUsb.IdOf(w.Node))))
            {
                if ((node is null ? inventory.Absence(device) : await PlugAsync(guest, vm, device, token)) is { } obstacle)
                {
                    waiting[device.Id] = obstacle;
                }
            }
        }
        catch (IOException e)
        {
            // The VM itself is not affected, and the next turn tries again.
            Array.ForEach(all, device => waiting[device.Id] = e.Message);
        }
    }

    /// <returns>Why the guest does not have the device. Null if it has.</returns>
    private async Task<string?> PlugAsync(QmpMonitor guest, VmRecord vm, VmDevice device, CancellationToken token)
    {
        DeviceInventory inventory = Inventory(host.Read());
        if (inventory.Find(device) is not { Use: null } present)
        {
            return inventory.Find(device)?.Use ?? inventory.Absence(device);
        }

        try
        {
            await GuestUsb.PlugAsync(guest, present.Node!, token);
            return null;
        }
        catch (IOException e)
        {
            // libusb needs a netlink socket, which the units of older versions forbid.
            return e.Message.Contains("init libusb", StringComparison.Ordinal) ? NeedsRestart(vm) : e.Message;
        }
    }

    private static string NeedsRestart(VmRecord vm) =>
        $"an older version of Kcore has started the VM, so it gets USB devices from its next start on (kctl restart vm {vm.Name})";
}
