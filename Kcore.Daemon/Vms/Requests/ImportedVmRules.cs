using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>Checks that <see cref="VmRecord.Hardware"/> and the rest of a VM fit together. Pure.</summary>
internal static class ImportedVmRules
{
    /// <returns>The same record.</returns>
    /// <exception cref="RefusedException">InvalidArgument: QEMU would not start, or the guest would not get something that the user asks for.</exception>
    public static VmRecord Check(VmRecord vm)
    {
        if (vm.Hardware is not { } hardware)
        {
            return vm;
        }

        if (vm.Spec is not { SshKeys.IsEmpty: true, PasswordHash: null, UserData: null })
        {
            throw Errors.Invalid(
                $"VM '{vm.Name}' can get no SSH keys, password or user data, because an imported VM has no cloud-init seed",
                "they can be changed in the guest");
        }

        return FaultOf(vm, hardware) is { } fault
            ? throw Errors.Invalid($"the hardware of VM '{vm.Name}' is not possible: {fault}")
            : vm;
    }

    /// <summary>Returns why the VM could not have this hardware, or null.</summary>
    public static string? FaultOf(VmRecord vm, VmHardware hardware)
    {
        var layout = new PciLayout(hardware, vm.Nics.Select(n => n.PciAddress));
        return
            layout.All.FirstOrDefault(d => FaultOf(d, layout) is not null) is { } device ? $"the {device.Model} at {device.Address} {FaultOf(device, layout)}"
            : layout.Screen is null || layout.OwnBridge is null ? "Kcore needs a free slot on the root bus, and a free address after its last bridge"
            : vm.Disks.Length + vm.Nics.Count(n => n.PciAddress is null) > VmRecord.Ports
                ? $"it has more than {VmRecord.Ports} data disks and NICs without a PCI address"
            : null;
    }

    private static string? FaultOf(PciDevice device, PciLayout layout)
    {
        PciAddress at = device.Address;
        string? bus = layout.Bridges.FirstOrDefault(b => b.Address == at.Bridge)?.Model;
        return layout.IsOfChipset(at) ? "is in a slot of the chipset"
            : layout.All.Count(d => d.Address == at) > 1 ? "shares its address with another device"
            : at.Bridge is not null && bus is null ? $"needs a bridge at {at.Bridge}"
            : device.Model == DeviceModels.RootPort && bus is not null ? "must be on the root bus"
            : bus == DeviceModels.RootPort && at.Slot != 0 ? "is behind a root port, which has only slot 00"
            : bus is not (null or DeviceModels.RootPort or DeviceModels.DmiBridge) && at.Slot == 0 ? $"is behind a {bus}, which has no slot 00"

            // A NIC or a virtio disk could be detached, and the guest would then not find the other functions.
            : at.Function > 0 && layout.Bridges.Concat(layout.Controllers).All(d => d.Address != at with { Function = 0 })
                ? "needs a bridge, or a controller for SCSI or SATA, as function 0 of its slot"
            : null;
    }
}
