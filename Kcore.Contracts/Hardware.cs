using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>
/// The x86 hardware that a guest had on another hypervisor. A VM with it gets no cloud-init seed. Only its disks, its TPM and the version of
/// <see cref="Machine"/> can change. The models and addresses of NICs are in <see cref="VmNicRequest"/>. The names of all properties in this file are stored.
/// </summary>
/// <remarks>
/// A PCI address is the path from the root bus, with a hexadecimal slot and a function in each step. <c>12.0</c> is slot 18 of the root bus, and
/// <c>1e.0/01.0/12.0</c> is slot 18 behind two bridges.
/// </remarks>
public sealed record VmHardware
{
    /// <summary>
    /// <c>i440fx</c>, <c>q35</c>, or a type with its version, such as <c>pc-i440fx-8.1</c>. The node takes the nearest version that its QEMU has.
    /// Null means <c>q35</c>.
    /// </summary>
    public string? Machine { get; init; }

    /// <summary>The UUID of a new VM. Null chooses one. <see cref="VmDetail.Spec"/> omits it, because no second VM may have it.</summary>
    public string? Uuid { get; init; }

    /// <summary>The first generation id of a new VM. Null chooses one. <see cref="VmDetail.Spec"/> omits it.</summary>
    public string? GenerationId { get; init; }

    public SmbiosSystem? Smbios { get; init; }

    /// <summary><c>utc</c> or <c>localtime</c>. Null means local time for Windows, and otherwise UTC.</summary>
    public string? Clock { get; init; }

    /// <summary>The build of the UEFI firmware: <c>2m</c> has 131,072 bytes of variables, and <c>4m</c> has 540,672. Null means <c>4m</c>.</summary>
    public string? UefiLayout { get; init; }

    /// <summary><c>tis</c> or <c>crb</c>. Null means no TPM, also for Windows.</summary>
    public string? Tpm { get; init; }

    /// <summary><c>1.2</c>, which needs <c>tis</c>, or <c>2.0</c>. Null means <c>2.0</c>.</summary>
    public string? TpmVersion { get; init; }

    /// <summary>The version of the TPM state that an import will send. A dry run is refused if the node cannot read it. It is not stored.</summary>
    public int? TpmStateVersion { get; init; }

    /// <summary>At most 64. Empty ones matter too, because Linux names a NIC after the number of its bus.</summary>
    public ImmutableArray<PciBridge>? Bridges { get; init; }

    /// <summary>At most 17. The boot disk, <c>disk0</c>, is required. A data disk without an entry is a virtio disk, as in other VMs.</summary>
    public ImmutableArray<DiskHardware>? Disks { get; init; }

    /// <summary>The disk that the firmware tries before all others. Null means <c>disk0</c>.</summary>
    public string? BootDisk { get; init; }
}

/// <summary>The texts of SMBIOS type 1. Each is one line of at most 255 characters.</summary>
public sealed record SmbiosSystem
{
    public string? Manufacturer { get; init; }

    public string? Product { get; init; }

    public string? Version { get; init; }

    public string? Serial { get; init; }

    public string? Sku { get; init; }

    public string? Family { get; init; }
}

/// <param name="Model"><c>pci-bridge</c>, and on q35 also <c>pcie-root-port</c>, <c>pcie-to-pci-bridge</c> and <c>dmi-to-pci-bridge</c>.</param>
public sealed record PciBridge(string Model, string PciAddress);

/// <summary>Where a guest finds a disk, and how it recognises it. Disks with the same <see cref="PciAddress"/> share their controller.</summary>
/// <param name="Name"><c>disk0</c>, or the name of a data disk.</param>
/// <param name="Controller">
/// <c>virtio-blk</c>, <c>ide</c>, <c>ahci</c>, or for SCSI <c>virtio-scsi</c>, <c>lsi</c>, <c>lsi53c810</c>, <c>megasas</c>, <c>pvscsi</c> or <c>mptsas</c>.
/// </param>
public sealed record DiskHardware(string Name, string Controller)
{
    /// <summary>The address of the controller. Null for that of the chipset, which is <c>ide</c> on i440fx and <c>ahci</c> on q35.</summary>
    public string? PciAddress { get; init; }

    /// <summary>The SCSI target, the port of AHCI, or the channel of IDE. Null means 0.</summary>
    public int? Target { get; init; }

    /// <summary>The SCSI LUN, or the unit on a channel of IDE. Null means 0.</summary>
    public int? Unit { get; init; }

    /// <summary>At most 36 printable ASCII characters, without commas. Guests see only 20 of them unless the controller is for SCSI.</summary>
    public string? Serial { get; init; }

    /// <summary>16 hexadecimal digits, with or without <c>0x</c>. Not for <c>virtio-blk</c>.</summary>
    public string? Wwn { get; init; }

    /// <summary>The id of a SCSI disk, such as <c>drive-scsi0</c>, which is part of its name in <c>/dev/disk/by-id</c>. At most 64 characters.</summary>
    public string? DeviceId { get; init; }
}
