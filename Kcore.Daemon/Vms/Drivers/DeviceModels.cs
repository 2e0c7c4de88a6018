using System.Collections.Immutable;

namespace Kcore.Daemon.Vms.Drivers;

/// <param name="Name">The word in requests.</param>
/// <param name="Driver">The name in QEMU.</param>
/// <param name="Targets">For a disk controller, the number of values of <see cref="Contracts.DiskHardware.Target"/>.</param>
/// <param name="Units">The same for <see cref="Contracts.DiskHardware.Unit"/>.</param>
internal sealed record DeviceModel(string Name, string Driver, int Targets = 1, int Units = 1);

/// <summary>The devices that an imported VM can have. QEMU can migrate all of them.</summary>
internal static class DeviceModels
{
    public const string VirtioBlock = "virtio-blk";
    public const string VirtioScsi = "virtio-scsi";
    public const string Sas = "mptsas";
    public const string Ide = "ide";
    public const string Ahci = "ahci";
    public const string VirtioNic = "virtio";
    public const string Bridge = "pci-bridge";
    public const string RootPort = "pcie-root-port";
    public const string DmiBridge = "dmi-to-pci-bridge";

    public static ImmutableArray<DeviceModel> Controllers { get; } =
    [
        new(VirtioBlock, "virtio-blk-pci"),
        new(Ide, "piix3-ide", Targets: 2, Units: 2),
        new(Ahci, "ahci", Targets: 6),
        new(VirtioScsi, "virtio-scsi-pci", Targets: 256, Units: 16384),
        new("lsi", "lsi53c895a", Targets: 7),
        new("lsi53c810", "lsi53c810", Targets: 7),
        new("megasas", "megasas", Targets: 64, Units: 256),
        new("pvscsi", "pvscsi", Targets: 64),
        new(Sas, "mptsas1068", Targets: 8, Units: 2),
    ];

    public static ImmutableArray<DeviceModel> Nics { get; } =
    [
        new(VirtioNic, "virtio-net-pci"), new("e1000", "e1000"), new("e1000e", "e1000e"), new("rtl8139", "rtl8139"), new("vmxnet3", "vmxnet3"),
        new("pcnet", "pcnet"), new("ne2k_pci", "ne2k_pci"),
    ];

    public static ImmutableArray<DeviceModel> Bridges { get; } =
        [new(Bridge, "pci-bridge"), new(RootPort, "pcie-root-port"), new("pcie-to-pci-bridge", "pcie-pci-bridge"), new(DmiBridge, "i82801b11-bridge")];

    public static DeviceModel Named(this ImmutableArray<DeviceModel> models, string name) => models.First(model => model.Name == name);

    public static bool IsScsi(string controller) => controller is not (VirtioBlock or Ide or Ahci);
}
