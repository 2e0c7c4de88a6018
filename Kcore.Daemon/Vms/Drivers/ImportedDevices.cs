using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>The slots on <see cref="PciLayout.OwnBridge"/>. Slot 0 is unusable, and the next ones stand for the <see cref="VmRecord.Ports"/>.</summary>
internal enum OwnSlot
{
    Random = VmRecord.Ports + 1,
    Balloon,
    Agent,
    Usb,
    Drives,

    /// <summary>The bridge for PCI devices and whole disks of the host.</summary>
    Host,
}

/// <summary>
/// Translates <see cref="VmRecord.Hardware"/> to options of QEMU. Every device has an explicit address, because a live move changes the order of the
/// options. Pure.
/// </summary>
internal static class ImportedDevices
{
    private const string OwnBridge = "kcore";
    private const string OwnController = "drives";

    public static bool IsI440fx(this VmHardware? hardware) => hardware?.Machine == QemuMachines.I440fx;

    /// <summary>Returns the disk controller that is part of the chipset.</summary>
    public static string BuiltInController(this VmHardware hardware) => hardware.IsI440fx() ? DeviceModels.Ide : DeviceModels.Ahci;

    /// <summary>Returns null for a disk on a port. A read-only disk is always there, because IDE and SATA have no such disks.</summary>
    public static DiskHardware? Find(this VmHardware? hardware, string disk, bool isReadOnly) =>
        isReadOnly ? null : hardware?.Disks?.FirstOrDefault(d => d.Name == disk);

    /// <summary>Whether a running guest learns that it gets or loses the disk. The root bus of q35 has no hot-plug.</summary>
    public static bool CanPlug(this VmHardware? hardware, VmDisk disk) => hardware.Find(disk.Name, disk.IsReadOnly) switch
    {
        null or { Controller: DeviceModels.VirtioScsi } => true,
        { Controller: DeviceModels.VirtioBlock, PciAddress: { } text } =>
            PciAddress.Parse(text) is { Function: 0 } address && (hardware.IsI440fx() || address.Bridge is not null),
        _ => false,
    };

    /// <summary>
    /// Gives the disks on mptsas a WWN if they have none. QEMU reports it as the SAS address, and Linux ignores a disk without one. The digit 3 marks a
    /// locally assigned name (NAA in SPC-4).
    /// </summary>
    public static VmHardware WithWwns(this VmHardware hardware)
    {
        static bool LacksWwn(DiskHardware disk) => disk is { Controller: DeviceModels.Sas, Wwn: null };
        static string WwnOf(DiskHardware disk) => "0x3" + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(disk.Name)))[..15];
        return hardware.Disks is { } disks && disks.Any(LacksWwn)
            ? hardware with { Disks = [.. disks.Select(d => LacksWwn(d) ? d with { Wwn = WwnOf(d) } : d)] }
            : hardware;
    }

    /// <summary>Returns the bridges and controllers. They must precede the devices on their buses.</summary>
    public static IEnumerable<string> Buses(VmLaunch launch)
    {
        if (launch.Hardware is not { } hardware)
        {
            return [];
        }

        PciLayout layout = LayoutOf(launch);
        string Device(string driver, PciAddress at) => $"{driver},id={IdOf(at)}{hardware.At(at)}{(layout.IsMultifunction(at) ? ",multifunction=on" : "")}";
        string[] devices =
        [
            .. layout.Bridges.Select((bridge, i) => Device(DeviceModels.Bridges.Named(bridge.Model).Driver, bridge.Address) + bridge.Model switch
            {
                DeviceModels.Bridge => $",chassis_nr={i + 1}",

                // A machine has I/O ports for only about ten bridges, and libvirt adds 14 root ports.
                DeviceModels.RootPort => $",chassis={i + 1}{(layout.All.Any(d => d.Address.Bridge == bridge.Address) ? "" : ",io-reserve=0")}",
                _ => "",
            }),
            .. layout.Controllers.Select(c => Device(DeviceModels.Controllers.Named(c.Model).Driver, c.Address)),
            $"pci-bridge,id={OwnBridge}{hardware.At(layout.OwnBridge!)},chassis_nr={layout.Bridges.Length + 1}",
            .. FreeDrives(hardware).Length < GuestHardware.Drives ? (string[])[$"ahci,id={OwnController}{hardware.At(OwnSlot.Drives)}"] : [],
        ];
        return devices.SelectMany(device => (string[])["-device", device]);
    }

    public static string[] Smbios(SmbiosSystem? system) => system is null ? [] :
    [
        "-smbios",
        string.Concat(
            "type=1", Text("manufacturer", system.Manufacturer), Text("product", system.Product), Text("version", system.Version),
            Text("serial", system.Serial), Text("sku", system.Sku), Text("family", system.Family)),
    ];

    /// <summary>Returns the end of the option for a device.</summary>
    public static string At(this VmHardware hardware, PciAddress address) => $",bus={BusOf(hardware, address)},addr={address.OnBus}";

    /// <summary>Returns the end of the option for one of Kcore's own devices. Null if the VM is not imported.</summary>
    public static string? At(this VmHardware? hardware, OwnSlot slot) => hardware is null ? null : $",bus={OwnBridge},addr={(int)slot:x2}";

    /// <summary>Returns the end of the option for the graphics card. Null if the VM is not imported.</summary>
    public static string? Screen(VmLaunch launch) => launch.Hardware?.At(LayoutOf(launch).Screen!);

    /// <summary>Returns the bus of a CD drive. It is on the chipset if there is room, because old systems have no driver for AHCI.</summary>
    public static string Drive(this VmHardware hardware, int index) => FreeDrives(hardware).ElementAtOrDefault(index) ?? $"{OwnController}.{index}";

    /// <summary>Returns the first arguments of <c>device_add</c> for a device that the guest has not brought along.</summary>
    public static JsonObject OnPort(string driver, int port) => new() { ["driver"] = driver, ["bus"] = OwnBridge, ["addr"] = $"{port + 1:x2}" };

    /// <summary>Returns the model, the place and the ids of a disk, as arguments of <c>device_add</c>.</summary>
    public static JsonObject Device(this VmHardware hardware, DiskHardware disk)
    {
        PciAddress? address = disk.PciAddress is null ? null : PciAddress.Parse(disk.PciAddress);
        string controller = address is null ? "ide" : IdOf(address);
        JsonObject device = disk.Controller switch
        {
            DeviceModels.VirtioBlock => new() { ["driver"] = "virtio-blk-pci", ["bus"] = BusOf(hardware, address!), ["addr"] = address!.OnBus },
            DeviceModels.Ide or DeviceModels.Ahci => new() { ["driver"] = "ide-hd", ["bus"] = $"{controller}.{disk.Target ?? 0}", ["unit"] = disk.Unit ?? 0 },
            _ => new() { ["driver"] = "scsi-hd", ["bus"] = $"{controller}.0", ["scsi-id"] = disk.Target ?? 0, ["lun"] = disk.Unit ?? 0 },
        };
        (string Name, JsonNode? Value)[] ids =
            [("serial", disk.Serial), ("device_id", disk.DeviceId), ("wwn", disk.Wwn is null ? null : JsonValue.Create(Convert.ToUInt64(disk.Wwn, 16)))];
        foreach ((string name, JsonNode? value) in ids.Where(id => id.Value is not null))
        {
            device[name] = value;
        }

        return device;
    }

    private static PciLayout LayoutOf(VmLaunch launch) => new(launch.Hardware!, launch.Nics.Select(n => n.PciAddress));

    private static string Text(string name, string? value) => value is null ? "" : $",{name}={QemuCommand.Escape(value)}";

    private static string IdOf(PciAddress address) => "at-" + address.ToString().Replace('/', '-').Replace('.', '_');

    private static string BusOf(VmHardware hardware, PciAddress address) =>
        address.Bridge is { } bridge ? IdOf(bridge) : hardware.IsI440fx() ? "pci.0" : "pcie.0";

    private static string[] FreeDrives(VmHardware hardware)
    {
        DeviceModel model = DeviceModels.Controllers.Named(hardware.BuiltInController());
        return
        [
            .. from unit in Enumerable.Range(0, model.Units)
               from target in Enumerable.Range(0, model.Targets)
               where !(hardware.Disks ?? []).Any(d => d.PciAddress is null && (d.Target ?? 0, d.Unit ?? 0) == (target, unit))
               select $"ide.{target},unit={unit}",
        ];
    }
}
