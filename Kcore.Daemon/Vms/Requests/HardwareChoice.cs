using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>
/// Chooses the hardware that a guest must find unchanged at each start. An installed guest may not boot with another firmware, and Windows may ask for a new
/// activation on another machine type. Pure.
/// </summary>
internal static class HardwareChoice
{
    public const string SecureBoot = "secure-boot";
    public const string SecureBootOff = "secure-boot-off";

    /// <summary>What a user writes for the newest machine type of the installed QEMU.</summary>
    public const string Newest = "newest";

    /// <summary>Refuses a VM whose hardware its hypervisor or this node cannot provide.</summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public static void Check(VmRequest request, HypervisorKind hypervisor, HostCapabilities host)
    {
        if (request.Os is not null)
        {
            GuestHardware.CheckDevices(request.Name, hypervisor, host, next: Remedy.Declare("kctl create vm --help"));
        }

        if (request.Hardware?.Fixed.Tpm is not null && host.Tpm is null)
        {
            throw Errors.Precondition($"VM '{request.Name}' has a TPM, but swtpm is not installed", Remedy.Run("apt-get install swtpm"));
        }

        string? obstacle = request.Firmware switch
        {
            VmFirmware.Bios when hypervisor == HypervisorKind.CloudHypervisor => "Cloud Hypervisor boots by UEFI",
            VmFirmware.Bios when host.Architecture == Architecture.Arm64 => "this node has arm64 CPUs, which boot by UEFI",
            VmFirmware.Uefi when hypervisor != HypervisorKind.CloudHypervisor && host.Uefi is null => "this node has no UEFI firmware",
            null or VmFirmware.Bios or VmFirmware.Uefi => null,
            _ when request.Hardware?.Fixed.IsI440fx() == true => "the firmware for it needs the machine q35",
            _ when hypervisor == HypervisorKind.CloudHypervisor || host.FilesOf(request.Firmware) is null =>
                "this node has no firmware for it",
            _ => null,
        };
        if (obstacle is not null)
        {
            throw Errors.Precondition(
                $"VM '{request.Name}' cannot boot by {WordFor(request.Firmware!.Value)}: {obstacle}",
                request.Firmware != VmFirmware.Bios
                    ? HypervisorChoice.InstallQemu(host.Architecture)
                    : Remedy.Declare("kctl create vm --help"),
                [.. host.Faults]);
        }
    }

    /// <summary>Refuses a VM of another node if a user requested hardware that this node cannot provide. What nobody requested, the node may choose.</summary>
    /// <param name="hasTpm">As <see cref="Files.FirmwareFiles.HasTpm"/> on the other node.</param>
    /// <param name="hypervisor">The hypervisor that the VM would have on this node.</param>
    /// <param name="node">The name of this node.</param>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public static void CheckRequested(VmRecord vm, bool hasTpm, HypervisorKind hypervisor, string node, HostCapabilities host)
    {
        // Secure Boot follows from a requested operating system, and never from an image.
        VmFirmware? firmware = vm.IsFirmwareRequested || vm.Firmware == VmFirmware.SecureUefi ? vm.Firmware : null;
        bool needsQemu = (vm.Os is not null || firmware is not null || !vm.Disks.IsEmpty || ChosenModels.AreIn(vm))
            && vm.Hypervisor != HypervisorKind.CloudHypervisor;
        string? missing =
            hypervisor == HypervisorKind.CloudHypervisor ? (needsQemu ? "QEMU" : null)
            : firmware is VmFirmware.SecureUefi or VmFirmware.KeylessUefi && host.FilesOf(firmware) is null ? "firmware with Secure Boot"
            : firmware == VmFirmware.Uefi && host.Uefi is null ? "UEFI firmware"
            : (hasTpm || vm.Hardware?.Tpm is not null) && host.Tpm is null ? "swtpm"
            : null;
        if (missing is not null)
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' cannot run on node {node}, which has no {missing}",
                missing == "swtpm" ? Remedy.Run("apt-get install swtpm") : HypervisorChoice.InstallQemu(host.Architecture),
                [$"the command installs it on node {node}", "another node may have it", .. host.Faults]);
        }
    }

    /// <param name="disk">How the disk of the VM can boot.</param>
    /// <exception cref="RefusedException">FailedPrecondition: this node has no firmware that can boot the disk.</exception>
    public static VmFirmware Firmware(VmRecord vm, BootWays disk, HostCapabilities host)
    {
        string image = vm.Image.IsNone && vm.Isos is [var iso, ..] ? iso.Asked : vm.Image.Asked;
        bool needsUefi = vm.Hypervisor == HypervisorKind.CloudHypervisor || host.Architecture == Architecture.Arm64;
        return disk switch
        {
            BootWays.Bios when needsUefi => throw Errors.Precondition(
                $"image {image} boots only by BIOS, because it has no EFI partition",
                host.Architecture == Architecture.Arm64
                    ? null
                    : KctlCommand.Of(VmRequest.Of(vm, "") with { TargetNode = null, Hypervisor = HypervisorChoice.Qemu }),
                [host.Architecture == Architecture.Arm64
                    ? "this node has arm64 CPUs, which boot by UEFI"
                    : "Cloud Hypervisor boots by UEFI, and QEMU by both"]),
            BootWays.Bios => VmFirmware.Bios,
            BootWays.Uefi when !needsUefi && host.Uefi is null => throw Errors.Precondition(
                $"image {image} boots only by UEFI, and this node has no UEFI firmware",
                HypervisorChoice.InstallQemu(host.Architecture), [.. host.Faults]),
            _ => !needsUefi && host.Uefi is null ? VmFirmware.Bios : vm.Os == GuestSystem.Windows && host.SecureUefi is not null ? VmFirmware.SecureUefi : VmFirmware.Uefi,
        };
    }

    /// <summary>Returns the word for the firmware in requests.</summary>
    public static string WordFor(VmFirmware firmware) => firmware switch
    {
        VmFirmware.Bios => "bios",
        VmFirmware.SecureUefi => SecureBoot,
        VmFirmware.KeylessUefi => SecureBootOff,
        _ => "uefi",
    };

    /// <summary>Checks a machine type that a user asked for.</summary>
    /// <returns>Its full name; null if none was given.</returns>
    /// <exception cref="RefusedException">The installed QEMU does not know the type.</exception>
    public static string? CheckMachine(string vm, string? asked, HostCapabilities host)
    {
        if (string.IsNullOrWhiteSpace(asked))
        {
            return null;
        }

        string name = asked.Trim().ToLowerInvariant();
        if (host.Machines is not { } machines)
        {
            throw Errors.Precondition(
                "this node has no QEMU that lists its machine types", HypervisorChoice.InstallQemu(host.Architecture), [.. host.Faults]);
        }

        ImmutableArray<string> similar = machines.Similar;
        return name == Newest ? machines.Newest
            : similar.Contains(name) ? name
            : throw Errors.Invalid(
                $"QEMU on this node has no machine type '{asked.Trim()}' for VM '{vm}'",
                Remedy.SetMachine(vm, Newest), $"known: {string.Join(", ", similar)}");
    }

    /// <summary>Refuses a VM whose hardware the installed QEMU cannot provide.</summary>
    /// <param name="next">The command that gives the VM other hardware.</param>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public static void CheckKnown(VmRecord vm, HostCapabilities host, Remedy next)
    {
        if (vm is { Machine: { } machine, Hypervisor: not HypervisorKind.CloudHypervisor } && host.Machines is { } machines && !machines.Known.Contains(machine))
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' has the machine type {machine}, which QEMU {host.Qemu?.Version} does not provide",
                next, "with another type, the guest finds other hardware at its next start");
        }
    }

    /// <summary>Whether the newest hardware for a VM is <see cref="VmRecord.IsTunedForLinux"/>.</summary>
    public static bool TunesForLinux(VmRecord vm) =>
        vm is { Os: null or GuestSystem.Linux, Hardware: null, Hypervisor: not HypervisorKind.CloudHypervisor };
}
