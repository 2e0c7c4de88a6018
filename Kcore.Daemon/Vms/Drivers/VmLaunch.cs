using System.Collections.Immutable;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>Everything that a driver needs to compute the command line of a VM.</summary>
/// <param name="Firmware">Path of the UEFI code. If null, QEMU uses its built-in BIOS.</param>
/// <param name="FirmwareVariables">
/// Path of the VM's writable copy of the UEFI variables. Null without <paramref name="Firmware"/>, or if the hypervisor stores no variables.
/// </param>
/// <param name="Sockets">Directory of the control and console sockets.</param>
internal sealed record VmLaunch(
    string Name,
    HypervisorKind Hypervisor,
    int Cpus,
    long MemoryBytes,
    string Disk,
    string Seed,
    string? Firmware,
    string? FirmwareVariables,
    string ConsoleLog,
    string Sockets,
    ImmutableArray<VmLaunchNic> Nics)
{
    /// <summary>Machine type of QEMU with its version (<see cref="QemuMachines"/>). Null for other hypervisors.</summary>
    public string? Machine { get; init; }

    /// <summary>The model of the processor with KVM. Null is that of the host.</summary>
    public string? Processor { get; init; }

    /// <inheritdoc cref="VmRecord.Identity"/>
    public MachineIdentity? Identity { get; init; }

    /// <inheritdoc cref="VmRecord.Hardware"/>
    public VmHardware? Hardware { get; init; }

    /// <summary>Null for a cloud image, which has no screen and no CD drives.</summary>
    public GuestSystem? Os { get; init; }

    /// <inheritdoc cref="VmRecord.IsTunedForWindows"/>
    public bool IsTunedForWindows { get; init; }

    /// <inheritdoc cref="VmRecord.IsTunedForLinux"/>
    public bool IsTunedForLinux { get; init; }

    /// <inheritdoc cref="VmSpec.Controller"/>
    public string? Controller { get; init; }

    /// <summary>Paths of the ISO files in the CD drives. Null for an empty drive.</summary>
    public ImmutableArray<string?> Isos { get; init; } = [];

    /// <summary>Whether the firmware tries the CD drives before the disk.</summary>
    public bool BootsFromIso { get; init; }

    /// <summary>Whether the firmware can check signatures. It then has a part that the guest cannot change (SMM).</summary>
    public bool HasSecureBoot { get; init; }

    /// <summary>Whether swtpm listens on <see cref="Files.VmSockets.Tpm"/>.</summary>
    public bool HasTpm { get; init; }

    /// <summary>Whether the guest finds the seed in a CD drive of its own, and not as a disk.</summary>
    public bool HasSeedInDrive { get; init; }

    /// <summary>Whether the guest waits until the daemon continues it. Only for QEMU.</summary>
    public bool IsPaused { get; init; }

    /// <summary>
    /// Whether the file system of the disk supports bypassing the page cache (<see cref="Netlink.Virtualization.DirectIo.IsSupported"/>). tmpfs does since
    /// Linux 6.6, and btrfs is not safe with it.
    /// </summary>
    public bool HasDirectIo { get; init; } = true;

    /// <summary>Whether the guest can get devices while it runs (<see cref="HotPlug"/>). Only for QEMU.</summary>
    public bool HasPorts { get; init; }

    /// <summary>Disks besides <see cref="Disk"/>. They need <see cref="HasPorts"/>.</summary>
    public ImmutableArray<PluggedDisk> PluggedDisks { get; init; } = [];

    /// <summary>The devices of the host that the guest gets. They need <see cref="HasPorts"/>.</summary>
    public ImmutableArray<VmDevice> Devices { get; init; } = [];
}

/// <param name="Device">Name of the TAP device on the host.</param>
internal sealed record VmLaunchNic(string Device, PhysicalAddress Mac, int Mtu)
{
    /// <summary>Number of its PCIe port (<see cref="HotPlug"/>). Null for a NIC that the guest has from its start to its end.</summary>
    public int? Port { get; init; }

    /// <summary>Whether its VM is imported, and has the slots of a bridge instead of ports.</summary>
    public bool IsImported { get; init; }

    /// <inheritdoc cref="VmNic.Model"/>
    public string? Model { get; init; }

    /// <inheritdoc cref="VmNic.PciAddress"/>
    public string? PciAddress { get; init; }

    /// <inheritdoc cref="VmNic.IsLinkDown"/>
    public bool? IsLinkDown { get; init; }

    /// <summary>Number of queue pairs. QEMU cannot open a TAP device that was made for several queues with one, nor the reverse.</summary>
    public int Queues { get; init; } = 1;

    /// <summary>Name of the device and of its backend in QMP. Used only with a port.</summary>
    public string Id { get; init; } = "";
}

/// <summary>A program and its arguments. The arguments do not include the program itself.</summary>
internal sealed record VmCommand(string Program, ImmutableArray<string> Arguments);
