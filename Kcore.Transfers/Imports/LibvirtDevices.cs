using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>Translates the controllers, disks, NICs and devices of the host in a domain of libvirt. Pure.</summary>
internal sealed class LibvirtDevices(Setting devices, ForeignVm vm)
{
    private const int SlotMax = 31, FunctionMax = 7, BusMax = 255;

    /// <summary>The beginning of the addresses on each PCI bus, by the index of its controller.</summary>
    private readonly Dictionary<long, string> _buses = new() { [0] = "" };
    private readonly Dictionary<(string? Type, int Index), Setting> _controllers = [];

    public void Read()
    {
        // The index of a bridge is higher than that of its bus.
        foreach (Setting controller in devices.All("controller").OrderBy(c => c.Count("@index")))
        {
            ReadController(controller);
        }

        foreach (Setting disk in devices.All("disk").OrderBy(d => d.Count("boot/@order") ?? int.MaxValue))
        {
            ReadDisk(disk);
        }

        foreach ((int index, Setting nic) in devices.All("interface").Index())
        {
            ReadNic(nic, $"net{index}");
        }

        foreach ((int index, Setting device) in devices.All("hostdev").Index())
        {
            ReadHostDevice(device, $"hostdev{index}", device["@type"]);
        }
    }

    /// <summary>Returns the place of a disk without an address, which follows from a name such as <c>sdb</c>.</summary>
    private static (int Controller, int Bus, int Target, int Unit) DefaultPlace(string name, string bus)
    {
        int index = Math.Max(0, name.Skip(2).TakeWhile(char.IsAsciiLetterLower).Take(3).Aggregate(0, (sum, c) => (sum * 26) + c - 'a' + 1) - 1);
        return bus switch
        {
            "ide" => (0, index / 2, 0, index % 2),
            "sata" => (index / 6, 0, 0, index % 6),
            _ => (index / 7, 0, 0, index % 7),
        };
    }

    private static string? ScsiModel(string? model) => model switch
    {
        "virtio-scsi" or "virtio-transitional" or "virtio-non-transitional" => "virtio-scsi",
        null or "auto" or "lsilogic" => "lsi",
        "lsisas1068" => "mptsas",
        "lsisas1078" => "megasas",
        "vmpvscsi" => "pvscsi",
        _ => null,
    };

    private static string? LocationOf(Setting disk) =>
        (disk.Find("encryption") ?? disk.Find("source/encryption") ?? disk.Find("source/slices")) is not null ? null
        : disk["source/@pool"] == "default" ? $"/var/lib/libvirt/images/{disk["source/@volume"]}"
        : disk["source/@file"] ?? disk["source/@dev"] ?? disk["source/@volume"];

    private void ReadController(Setting controller)
    {
        (string? type, string? model) = (controller["@type"], controller["@model"]);
        _controllers[(type, controller.Count("@index") ?? 0)] = controller;
        controller.Skip("address", "alias", "model", "target", "master", "@ports");
        if (model is "pci-bridge" or "pcie-root-port" or "pcie-to-pci-bridge" or "dmi-to-pci-bridge")
        {
            if (AddressOf(controller) is { } address && controller.Number("@index", BusMax) is { } bus && _buses.TryAdd(bus, address + "/"))
            {
                vm.Hardware = vm.Hardware with { Bridges = [.. vm.Hardware.Bridges ?? [], new PciBridge(model, address)] };
            }
        }
        else if (type is not ("ide" or "sata" or "scsi" or "usb" or "virtio-serial") && model is not ("pci-root" or "pcie-root"))
        {
            vm.Lose(controller);
        }
    }

    /// <returns>Null if the device has no address, or is behind a bridge that Kcore cannot provide.</returns>
    private string? AddressOf(Setting? device) =>
        device?.Find("address") is { } address && address["@type"] == "pci" && address.Number("@slot", SlotMax) is { } slot
        && _buses.TryGetValue(address.Number("@bus", BusMax) ?? 0, out string? bus)
            ? $"{bus}{slot:x2}.{address.Number("@function", FunctionMax) ?? 0}"
            : null;

    private void ReadDisk(Setting disk)
    {
        string name = disk.Label = disk["target/@dev"] is { Length: <= 20 } given
            ? given
            : throw ProblemException.Invalid("a <disk> has no valid <target dev>");
        switch (disk["@device"])
        {
            case "cdrom":
                vm.LoseDrive(disk, LocationOf(disk));
                return;
            case "floppy":
                vm.Lose(disk);
                return;
        }

        var file = new ForeignFile(name, LocationOf(disk), disk["driver/@type"] ?? "raw");
        string bus = disk["target/@bus"] ?? name[0] switch { 'v' => "virtio", 'h' => "ide", _ => "scsi" };
        AddDisk(disk, file, bus);
        vm.Replace(ForeignVm.OwnTuning, disk, "driver/@cache", "driver/@io", "driver/@discard", "driver/@iothread", "driver/@queues");
        disk.Skip("@type", "driver/@name", "source", "backingStore", "address", "alias");
    }

    private void AddDisk(Setting disk, ForeignFile file, string bus)
    {
        (int index, int channel, int target, int unit) = disk.Find("address") is { } place && place["@type"] == "drive"
            ? (place.Count("@controller") ?? 0, place.Count("@bus") ?? 0, place.Count("@target") ?? 0, place.Count("@unit") ?? 0)
            : DefaultPlace(file.Key, bus);
        Setting? controller = bus == "virtio" ? disk : _controllers.GetValueOrDefault((bus, index));
        bool isInChipset = bus == (vm.IsQ35 ? "sata" : "ide") && index == 0;
        var known = new DiskHardware(file.Key, bus) { PciAddress = isInChipset ? null : AddressOf(controller), Serial = disk["serial"], Wwn = disk["wwn"] };

        // libvirt identifies a SCSI disk by its serial, or else by its alias.
        string Id(string usual) => known.Serial ?? $"drive-{disk["alias/@name"] ?? usual}";
        DiskHardware? hardware = (bus, ScsiModel(controller?["@model"])) switch
        {
            ("virtio", _) => known with { Controller = "virtio-blk" },
            ("ide", _) when isInChipset => vm.WithQemuSerial(known with { Target = channel, Unit = unit }),
            ("sata", _) => vm.WithQemuSerial(known with { Controller = "ahci", Target = unit }),
            ("scsi", "lsi") => known with { Controller = "lsi", Target = unit, DeviceId = Id($"scsi{index}-{channel}-{unit}") },
            ("scsi", { } model) => known with { Controller = model, Target = target, Unit = unit, DeviceId = Id($"scsi{index}-{channel}-{target}-{unit}") },
            _ => null,
        };
        if (hardware is null)
        {
            vm.AddUnsupported(file, controller?["@model"] ?? bus, known.Serial);
            return;
        }

        string? unplaced = isInChipset || known.PciAddress is not null ? null : bus == "virtio" ? file.Key : $"{bus} {index}";
        vm.Disks.Add(new ForeignDisk(file, hardware, unplaced) { MayBoot = disk.Find("boot") is not null });
    }

    private void ReadHostDevice(Setting device, string key, string? type)
    {
        device.Label = key;
        Setting? at = device.Find("source/address");
        long Part(string name) => at?.Number(name, int.MaxValue) ?? 0;
        if (type == "usb")
        {
            (long? vendor, long? product) = (device.Number("source/vendor/@id", ushort.MaxValue), device.Number("source/product/@id", ushort.MaxValue));
            vm.Devices.Add(ForeignDevice.Usb(key, vendor is null ? $"{Part("@device")} on bus {Part("@bus")}" : $"{vendor:x4}:{product:x4}"));
        }
        else if (type == "pci" && at is not null)
        {
            vm.Devices.Add(ForeignDevice.Pci(key, $"{Part("@domain"):x4}:{Part("@bus"):x2}:{Part("@slot"):x2}.{Part("@function")}"));
        }
        else
        {
            vm.Lose(device);
            return;
        }

        if (device.Count("boot/@order") == 1)
        {
            vm.Cautions.Add(ForeignVm.NoDeviceBoot(key));
        }

        device.Skip("@mode", "@managed", "driver", "source", "address", "alias", "boot");
    }

    /// <summary>Several tags make a trunk too. The guest sees its native VLAN without a tag only in the mode <c>untagged</c>.</summary>
    private static (string? Untagged, string? Tagged) VlansOf(Setting nic)
    {
        Setting[] tags = [.. nic.All("vlan/tag")];
        bool isTrunk = nic["vlan/@trunk"] == "yes" || tags.Length > 1;
        ILookup<bool, string?> byTagging = tags.ToLookup(tag => tag["@nativeMode"] != "untagged" && isTrunk, tag => tag["@id"]);
        return (byTagging[false].FirstOrDefault(), isTrunk ? string.Join(',', byTagging[true]) : null);
    }

    private void ReadNic(Setting nic, string key)
    {
        nic.Label = key;
        if (nic["@type"] == "hostdev")
        {
            ReadHostDevice(nic, key, nic["source/address/@type"]);
            return;
        }

        if (nic["@type"] is not ("network" or "bridge" or "direct" or "ethernet" or "user"))
        {
            vm.Lose(nic);
            return;
        }

        string network = nic["source/@network"] ?? nic["source/@bridge"] ?? nic["source/@dev"] ?? "default";
        string model = nic["model/@type"]?.ToLowerInvariant() ?? "rtl8139";
        (string? untagged, string? tagged) = VlansOf(nic);
        vm.AddNic(key, new VmNicRequest
        {
            Network = untagged is null ? network : $"{network}.{untagged}",
            Vlans = tagged,
            Model = model.StartsWith("virtio", StringComparison.Ordinal) ? "virtio" : model,
            MacAddress = nic["mac/@address"],
            PciAddress = AddressOf(nic),
            Link = nic["link/@state"] == "down" ? "down" : null,
        });
        if (nic["source/@portgroup"] is { } group)
        {
            vm.Lost.Add($"{key}: the port group {group}");
            vm.Cautions.Add($"{key} was in the port group '{group}'. If that stands for a VLAN, the new network must be in this VLAN.");
        }

        if (nic.Count("boot/@order") == 1)
        {
            vm.Lost.Add(ForeignVm.NoNetworkBoot);
        }

        vm.Replace(ForeignVm.OwnTuning, nic, "driver");
        nic.Skip("source", "target", "address", "alias");
    }
}
