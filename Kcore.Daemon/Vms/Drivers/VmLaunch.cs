using System.Collections.Immutable;
using System.Net.NetworkInformation;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>The hypervisor of a VM. Each start chooses between the two kinds of QEMU again. The numbers are stored, so they must not change.</summary>
internal enum HypervisorKind
{
    CloudHypervisor = 1,

    /// <summary>QEMU with hardware virtualisation (KVM).</summary>
    QemuKvm = 2,

    /// <summary>QEMU with an emulated processor, which is 10 to 30 times slower.</summary>
    QemuTcg = 3,
}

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

    /// <inheritdoc cref="VmRecord.Identity"/>
    public MachineIdentity? Identity { get; init; }

    /// <summary>Null for a cloud image, which has no screen and no CD drives.</summary>
    public GuestSystem? Os { get; init; }

    /// <summary>Paths of the ISO files in the CD drives. Null for an empty drive.</summary>
    public ImmutableArray<string?> Isos { get; init; } = [];

    /// <summary>Whether the firmware tries the CD drives before the disk.</summary>
    public bool BootsFromIso { get; init; }

    /// <summary>Whether the firmware starts only boot loaders with a valid signature. It then has a part that the guest cannot change (SMM).</summary>
    public bool HasSecureBoot { get; init; }

    /// <summary>Whether swtpm listens on <see cref="VmSockets.Tpm"/>.</summary>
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
}

/// <param name="Device">Name of the TAP device on the host.</param>
internal sealed record VmLaunchNic(string Device, PhysicalAddress Mac, int Mtu)
{
    /// <summary>Number of its PCIe port (<see cref="HotPlug"/>). Null for a NIC that the guest has from its start to its end.</summary>
    public int? Port { get; init; }

    /// <summary>Number of queue pairs. QEMU cannot open a TAP device that was made for several queues with one, nor the reverse.</summary>
    public int Queues { get; init; } = 1;

    /// <summary>Name of the device and of its backend in QMP. Used only with a port.</summary>
    public string Id { get; init; } = "";
}

/// <summary>A program and its arguments. The arguments do not include the program itself.</summary>
internal sealed record VmCommand(string Program, ImmutableArray<string> Arguments);

/// <summary>File names of the sockets in <see cref="VmLaunch.Sockets"/>.</summary>
internal static class VmSockets
{
    /// <summary>Control socket for the daemon. QEMU serves one client at a time on each socket.</summary>
    public const string Control = "control";

    /// <summary>Control socket for <c>kcored vm-shutdown</c>, which must work while the daemon uses the other socket or does not run.</summary>
    public const string Power = "power";

    public const string Console = "console";

    /// <summary>Screen, keyboard and mouse (RFB). Only for QEMU.</summary>
    public const string Screen = "screen";

    /// <summary>The connection of QEMU with swtpm.</summary>
    public const string Tpm = "tpm";

    /// <summary>The channel to the program qemu-guest-agent in the guest. Only for QEMU.</summary>
    public const string Agent = "agent";

    /// <summary>Returns the control socket for <c>kcored vm-shutdown</c>. Cloud Hypervisor has one socket for any number of clients.</summary>
    public static string PowerOf(HypervisorKind kind) => kind == HypervisorKind.CloudHypervisor ? Control : Power;
}
