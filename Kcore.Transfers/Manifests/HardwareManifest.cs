using Kcore.Contracts;

namespace Kcore.Transfers.Manifests;

/// <summary>Reads the field <c>hardware</c> of a VM. The daemon validates the values.</summary>
internal static class HardwareManifest
{
    public static VmHardware Read(Fields hardware) => new()
    {
        Machine = hardware.Text("machine"),
        Uuid = hardware.Text("uuid"),
        GenerationId = hardware.Text("generationId"),
        Smbios = hardware.One("smbios", Smbios),
        Clock = hardware.Text("clock"),
        UefiLayout = hardware.Text("uefiLayout"),
        Tpm = hardware.Text("tpm"),
        TpmVersion = hardware.Text("tpmVersion"),
        Bridges = hardware.Each("bridges", bridge => new PciBridge(bridge.Text("model") ?? "", bridge.Text("pciAddress") ?? "")),
        Disks = hardware.Each("disks", Disk),
        BootDisk = hardware.Text("bootDisk"),
    };

    private static SmbiosSystem Smbios(Fields system) => new()
    {
        Manufacturer = system.Text("manufacturer"),
        Product = system.Text("product"),
        Version = system.Text("version"),
        Serial = system.Text("serial"),
        Sku = system.Text("sku"),
        Family = system.Text("family"),
    };

    private static DiskHardware Disk(Fields disk) => new(disk.Text("name") ?? "", disk.Text("controller") ?? "")
    {
        PciAddress = disk.Text("pciAddress"),
        Target = disk.Number("target"),
        Unit = disk.Number("unit"),
        Serial = disk.Text("serial"),
        Wwn = disk.Text("wwn"),
        DeviceId = disk.Text("deviceId"),
    };
}
