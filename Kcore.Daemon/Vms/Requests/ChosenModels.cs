using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>The disk controller and the NIC models that a user chooses for a VM that is not imported. Pure.</summary>
internal static class ChosenModels
{
    /// <summary>Every firmware for q35 boots from these.</summary>
    private static readonly ImmutableArray<DeviceModel> _controllers =
        [.. DeviceModels.Controllers.Where(c => c.Name is DeviceModels.VirtioBlock or DeviceModels.VirtioScsi or DeviceModels.Ahci)];

    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static string CheckController(string text) => HardwareRequest.CheckModel(text, "controller", _controllers).Name;

    /// <summary>Returns the value for <see cref="VmNic.Model"/>. Only an imported VM stores the usual model.</summary>
    public static string? Stored(VmRecord vm, string? model) =>
        vm.Hardware is not null ? model ?? GuestHardware.Nic(vm.Os) : model == GuestHardware.Nic(vm.Os) ? null : model;

    /// <summary>
    /// Returns the NICs of a manifest whose model an existing VM does not get. Manifests for 0.2.0 could only say virtio, which meant the
    /// usual model of the operating system. A guest without the driver would lose its network.
    /// </summary>
    public static IEnumerable<VmNic> IgnoredIn(ImmutableArray<VmNic> manifest, VmRecord vm) => manifest.Where(asked =>
        asked.Model == DeviceModels.VirtioNic && !GuestHardware.HasVirtio(vm.Os)
        && vm.Nics.Any(nic => nic.Key == asked.Key && nic.Model is null));

    public static bool AreIn(VmRecord vm) =>
        vm.Spec.Controller is not null || (vm.Hardware is null && vm.Nics.Any(nic => Stored(vm, nic.Model) is not null));

    /// <summary>Refuses models with which the VM could not start.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static void Check(VmRecord vm, Architecture architecture)
    {
        string? obstacle = !AreIn(vm) ? null
            : vm.Hardware is not null ? "an imported VM has its controllers in hardware.disks"
            : vm.Hypervisor == HypervisorKind.CloudHypervisor ? "Cloud Hypervisor has only its own virtio devices"
            : architecture != Architecture.X64 ? "its node has no x86_64 CPUs"
            : null;
        if (obstacle is not null)
        {
            throw Errors.Invalid($"VM '{vm.Name}' cannot get this controller or NIC model, because {obstacle}");
        }
    }
}
