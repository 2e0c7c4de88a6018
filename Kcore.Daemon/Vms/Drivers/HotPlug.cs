using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>A disk on a PCIe port of its own.</summary>
/// <param name="Id">Name of the block node and of the device in QMP.</param>
/// <param name="Serial">With it, the guest recognises the disk.</param>
/// <param name="HasDirectIo">As <see cref="VmLaunch.HasDirectIo"/>.</param>
/// <param name="Hardware">That of an imported VM. It may have another place for the disk.</param>
internal sealed record PluggedDisk(
    string Id, int Port, string Path, string Serial, bool HasDirectIo, bool IsReadOnly = false, VmHardware? Hardware = null)
{
    /// <summary>The socket of an NBD server, which the guest reads instead of <see cref="Path"/>.</summary>
    public string? Server { get; init; }
}

/// <summary>
/// Devices that a guest can get and lose while it runs. Each has a PCIe port, because no device can be added to the root bus of a running guest. The ports have fixed
/// addresses behind all other devices, which therefore keep theirs. An imported VM has slots of one bridge instead (<see cref="OwnSlot"/>). Pure.
/// </summary>
internal static class HotPlug
{
    /// <summary>Precedes <see cref="VmNic.Key"/> in the name of a NIC's device and of its backend.</summary>
    public const string NicPrefix = "nic-";

    private const string Vhost = "vhost=on";

    /// <summary>The first of the two slots with eight functions each. Chipsets use those from 0x1a on.</summary>
    private const int FirstSlot = 0x18;
    private const int Functions = 8;

    /// <summary>Name of a port in QMP, both as a device and as a bus.</summary>
    public static string Port(int index) => $"port{index}";

    /// <summary>Returns the arguments for the ports and for the devices that the VM has from the start.</summary>
    /// <param name="hasVhost">As for <see cref="Backend"/>.</param>
    public static IEnumerable<string> Arguments(VmLaunch launch, bool hasVhost) => !launch.HasPorts ? [] :
    [
        // A machine has too few I/O ports for this number of bridges. Only older models of NICs need them.
        .. Enumerable.Range(0, launch.Hardware is null ? VmRecord.Ports : 0).SelectMany(i => (string[])
        [
            "-device", $"pcie-root-port,id={Port(i)},bus=pcie.0,addr=0x{FirstSlot + (i / Functions):x}.{i % Functions},multifunction=on"
                + $",chassis={i + 1}{(launch.Nics.Any(nic => nic.Port == i && !IsVirtio(nic)) ? "" : ",io-reserve=0")}",
        ]),
        .. launch.PluggedDisks.SelectMany(d => Arguments(d)),
        .. Arguments(launch.Nics, hasVhost),
    ];

    /// <summary>Returns the arguments for a disk that the VM has from the start.</summary>
    public static string[] Arguments(PluggedDisk disk) => ["-blockdev", Node(disk).ToJsonString(), "-device", Option(Device(disk))];

    /// <summary>Returns the arguments for the NICs that have a port.</summary>
    /// <param name="hasVhost">As for <see cref="Backend"/>.</param>
    public static IEnumerable<string> Arguments(IEnumerable<VmLaunchNic> nics, bool hasVhost) =>
        nics.Where(n => n.Port is not null).SelectMany(nic => (string[])["-netdev", Option(Backend(nic, hasVhost)), "-device", Option(Device(nic))]);

    /// <summary>
    /// Returns the arguments of a running hypervisor without the devices on ports with which it was started, because the guest may have lost them meanwhile.
    /// </summary>
    public static ImmutableArray<string> WithoutDevices(ImmutableArray<string> arguments)
    {
        bool IsOfDevice(int i) => i >= 0 && i + 1 < arguments.Length && arguments[i] switch
        {
            "-blockdev" => arguments[i + 1].Contains($"\"node-name\":\"{VmDisk.NodePrefix}", StringComparison.Ordinal),
            "-netdev" => arguments[i + 1].Contains($",id={NicPrefix}", StringComparison.Ordinal),
            "-device" when arguments[i + 1].Contains($",id={PassedDevices.UsbController},", StringComparison.Ordinal) => true,
            "-device" => arguments[i + 1].Contains($",drive={VmDisk.NodePrefix}", StringComparison.Ordinal) || arguments[i + 1].Contains($",netdev={NicPrefix}", StringComparison.Ordinal),
            _ => false,
        };
        return [.. arguments.Where((_, i) => !IsOfDevice(i) && !IsOfDevice(i - 1))];
    }

    /// <summary>Whether a hypervisor was started with vhost, so that NICs that it gets later can have it, too.</summary>
    public static bool HasVhost(IEnumerable<string> arguments) =>
        arguments.Any(a => a.StartsWith("tap,", StringComparison.Ordinal) && a.Contains(Vhost, StringComparison.Ordinal));

    /// <summary>Returns the arguments of <c>netdev_add</c>.</summary>
    /// <param name="hasVhost">Whether the kernel of the host moves the packets.</param>
    public static JsonObject Backend(VmLaunchNic nic, bool hasVhost)
    {
        JsonObject backend = new() { ["type"] = "tap", ["id"] = nic.Id, ["ifname"] = nic.Device, ["script"] = "no", ["downscript"] = "no" };
        if (hasVhost && IsVirtio(nic))
        {
            backend["vhost"] = true;
        }

        if (nic.Queues > 1)
        {
            backend["queues"] = nic.Queues;
        }

        return backend;
    }

    /// <summary>Returns the arguments of <c>device_add</c>.</summary>
    public static JsonObject Device(VmLaunchNic nic)
    {
        JsonObject device = OnPort(DeviceModels.Nics.Named(nic.Model ?? DeviceModels.VirtioNic).Driver, nic.Port!.Value, nic.IsImported);
        device["netdev"] = nic.Id;
        device["id"] = nic.Id;
        device["mac"] = DerivedNames.MacText(nic.Mac);
        if (IsVirtio(nic))
        {
            device["host_mtu"] = nic.Mtu;
        }

        // As for the other NICs.
        device["romfile"] = "";
        if (nic.Queues > 1)
        {
            device["mq"] = true;
            device["vectors"] = NicQueues.Vectors(nic.Queues);
        }

        return device;
    }

    /// <summary>Returns the arguments of <c>blockdev-add</c>.</summary>
    public static JsonObject Node(PluggedDisk disk)
    {
        JsonObject node = Node(disk.Id, disk.Path, disk.HasDirectIo);
        if (disk.IsReadOnly)
        {
            node["read-only"] = true;
        }

        if (disk.Server is not null)
        {
            // Reads wait this long for a daemon that restarts.
            const int ReconnectSeconds = 30;
            node["file"] = new JsonObject
            {
                ["driver"] = "nbd",
                ["server"] = new JsonObject { ["type"] = "unix", ["path"] = disk.Server },
                ["reconnect-delay"] = ReconnectSeconds,
            };
        }

        return node;
    }

    /// <inheritdoc cref="Node(PluggedDisk)"/>
    public static JsonObject Node(string name, string path, bool hasDirectIo) => new()
    {
        ["driver"] = "raw",
        ["node-name"] = name,
        ["discard"] = "unmap",
        ["file"] = FileNode(path, hasDirectIo),
    };

    /// <summary>
    /// Returns the options for the file of a disk. It bypasses the page cache of the host, because the guest has its own. It uses threads,
    /// because native AIO blocks QEMU while a sparse file allocates new blocks.
    /// </summary>
    public static JsonObject FileNode(string path, bool hasDirectIo) => new()
    {
        ["driver"] = "file",
        ["filename"] = path,
        ["aio"] = "threads",
        ["cache"] = new JsonObject { ["direct"] = hasDirectIo },
    };

    /// <summary>Returns the arguments of <c>device_add</c>.</summary>
    public static JsonObject Device(PluggedDisk disk)
    {
        DiskHardware? imported = disk.Hardware.Find(disk.Serial, disk.IsReadOnly);
        JsonObject device = imported is null ? OnPort("virtio-blk-pci", disk.Port, isImported: disk.Hardware is not null) : disk.Hardware!.Device(imported);
        device["drive"] = disk.Id;
        device["id"] = disk.Id;
        if (imported is null)
        {
            device["serial"] = disk.Serial;
        }

        if (BootOrder.Of(disk) is { } index)
        {
            device["bootindex"] = index;
        }

        // As for the boot disk.
        device["werror"] = "enospc";
        device["rerror"] = "report";
        return device;
    }

    /// <summary>Writes the arguments of <c>device_add</c> or <c>netdev_add</c> as an option. Older versions of QEMU accept no JSON there.</summary>
    public static string Option(JsonObject device) => string.Join(',', device.Select(member =>
        (member.Key is "driver" or "type" ? "" : member.Key + "=") + (member.Value!.GetValueKind() == JsonValueKind.True ? "on" : QemuCommand.Escape(member.Value.ToString()))));

    /// <summary>Returns the first arguments of <c>device_add</c> for a device on a port.</summary>
    public static JsonObject OnPort(string driver, int port, bool isImported) =>
        isImported ? ImportedDevices.OnPort(driver, port) : new JsonObject { ["driver"] = driver, ["bus"] = Port(port) };

    private static bool IsVirtio(VmLaunchNic nic) => nic.Model is null or DeviceModels.VirtioNic;
}
