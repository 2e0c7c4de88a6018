using System.Globalization;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>Translates an OVF descriptor (DMTF DSP0243), with the additions of VMware and VirtualBox. Pure.</summary>
internal sealed class OvfVm(Setting envelope)
{
    // Values of ResourceType in CIM_ResourceAllocationSettingData.
    private const int Processor = 3, Memory = 4, Ide = 5, Scsi = 6, Nic = 10, Cd = 15, Dvd = 16, Disk = 17, OtherStorage = 20, LogicalDisk = 31;
    private const int Floppy = 14, UsbController = 23, Graphics = 24, Sound = 35;
    private const int ItemsMax = 256, SasTargets = 8;

    private static readonly string[] ItemNames = ["Item", "StorageItem", "EthernetPortItem"];

    /// <summary>The switches of VMware that a guest misses if they were on.</summary>
    private static readonly string[] NoticeableKeys = ["nestedHVEnabled", "flags.vbsEnabled", "flags.vvtdEnabled"];

    private readonly ForeignVm _vm = new() { IsAppliance = true };

    /// <summary>The keys of the disks by the ids of their items.</summary>
    private readonly Dictionary<string, string> _disks = new(StringComparer.Ordinal);

    public ForeignVm Read()
    {
        if (envelope.All("VirtualSystem").Concat(envelope.All("VirtualSystemCollection/VirtualSystem")).ToArray() is not [var system])
        {
            throw ProblemException.Invalid("the OVF does not describe exactly one VM", null, "export each VM by itself");
        }

        Setting hardware = system.Find("VirtualHardwareSection") ?? throw ProblemException.Invalid("the OVF has no VirtualHardwareSection");
        system.Label = hardware.Label = "";
        _vm.Name = system["Name"] ?? system["@id"];
        string os = system["OperatingSystemSection/@osType"] ?? system["OperatingSystemSection/OSType"] ?? system["OperatingSystemSection/Description"] ?? "";
        _vm.Os = os.Split(' ').Any(word => word.StartsWith("win", StringComparison.OrdinalIgnoreCase)) ? "windows" : "linux";
        _vm.OsName = os;
        Setting[] items = ItemsOf(hardware);
        Setting?[] controllers = [.. items.Where(i => TypeOf(i) is Disk or LogicalDisk).Select(disk => ControllerOf(disk, items)).Distinct()];
        bool isVirtualBox = system.Find("Machine") is not null
            || hardware["System/VirtualSystemType"]?.StartsWith("virtualbox", StringComparison.OrdinalIgnoreCase) == true;

        // Only q35 gives the NICs the names that they have in VirtualBox, but it has no IDE.
        ReadFirmware(system, hardware, prefersQ35: isVirtualBox && _vm.Os != "windows" && controllers.All(c => TypeOf(c) != Ide));
        foreach (Setting item in items.OrderBy(i => TypeOf(i) is Disk or LogicalDisk ? PlaceOf(i, items) : default))
        {
            ReadItem(item, items);
        }

        ReadNics(system, items, isVirtualBox);
        _vm.IsBootDiskGuessed = controllers.Length > 1;
        ReadBootOrder(system);
        _vm.Properties.AddRange(
            system.All("ProductSection/Property").Concat(envelope.All("VirtualSystemCollection/ProductSection/Property"))
                .Where(property => property["@userConfigurable"] == "true").Select(property => property["@key"]).OfType<string>());
        _vm.Lost.AddRange(_vm.Properties.Count == 0 ? [] : (string[])["ProductSection: the properties of the appliance"]);
        _vm.Harmless.AddRange(system.Find("ProductSection") is null ? [] : (string[])["ProductSection"]);
        system.Skip("ProductSection");
        envelope.Skip("VirtualSystemCollection/ProductSection");
        _vm.Replace("of the settings of VirtualBox, only the firmware and those of the NICs are kept", system, "Machine");
        envelope.Skip("@version", "@buildId", "References", "DiskSection", "NetworkSection", "DeploymentOptionSection");
        system.Skip("@id", "Info", "OperatingSystemSection");
        hardware.Skip("Info", "System");
        return _vm;
    }

    private static long? TypeOf(Setting? item) => item?.Number("ResourceType", ushort.MaxValue);

    private static Setting? ControllerOf(Setting disk, Setting[] items) => disk["Parent"] is { } id ? items.FirstOrDefault(i => i["InstanceID"] == id) : null;

    /// <summary>The VM boots from the first disk of the first controller.</summary>
    private static (int?, int?) PlaceOf(Setting disk, Setting[] items) => (ControllerOf(disk, items)?.Count("Address"), disk.Count("AddressOnParent"));

    /// <param name="unit">Such as <c>byte * 2^20</c> or <c>MegaBytes</c>.</param>
    private static long? Bytes(Setting setting, string path, string unit)
    {
        int power = unit.Replace(" ", "", StringComparison.Ordinal).ToLowerInvariant().Split("*2^") switch
        {
            ["byte" or "bytes"] => 0,
            ["kilobytes" or "kb"] => 10,
            ["megabytes" or "mb"] => 20,
            ["gigabytes" or "gb"] => 30,
            ["byte", var text] when int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int number) && number <= 40 => number,
            _ => throw ProblemException.Invalid($"{setting.Title} has the unknown unit '{unit}'"),
        };
        return setting.Number(path, long.MaxValue >> power) << power;
    }

    /// <summary>An appliance may offer several sizes, and limits for them. Returns the items of the default size.</summary>
    private Setting[] ItemsOf(Setting hardware)
    {
        string? size = envelope.All("DeploymentOptionSection/Configuration").OrderBy(c => c["@default"] != "true").FirstOrDefault()?["@id"];
        List<Setting> items = [];
        foreach (Setting item in ItemNames.SelectMany(hardware.All))
        {
            item.Skip("@required", "ElementName", "Caption", "Description", "InstanceID", "AutomaticAllocation");
            item.Label = (item["ElementName"] ?? item["Caption"]) is { Length: <= 100 } name ? name : null;
            if (item["@bound"] is "min" or "max" || item["@configuration"]?.Split(' ').Contains(size, StringComparer.Ordinal) == false)
            {
                item.SkipAll();
                _vm.Harmless.Add($"{item}: it belongs to another size of the appliance");
                continue;
            }

            items.Add(items.Count < ItemsMax ? item : throw ProblemException.Invalid($"the OVF has more than {ItemsMax} devices"));
        }

        return [.. items];
    }

    /// <summary>Returns the values of VMware's settings with these keys. The others are lost.</summary>
    private Dictionary<string, string> ConfigOf(Setting parent, params string[] keys)
    {
        Dictionary<string, string> values = new(StringComparer.Ordinal);
        foreach (Setting config in parent.All("Config").Concat(parent.All("ExtraConfig")))
        {
            config.SkipAll();
            (string key, string value) = (config["@key"] ?? config.Title, config["@value"] ?? "");
            if (keys.Contains(key, StringComparer.Ordinal))
            {
                values[key] = value;
            }
            else
            {
                (NoticeableKeys.Contains(key, StringComparer.Ordinal) && value == "true" ? _vm.Lost : _vm.Harmless).Add(key);
            }
        }

        return values;
    }

    private void ReadFirmware(Setting system, Setting hardware, bool prefersQ35)
    {
        Dictionary<string, string> config = ConfigOf(hardware, "firmware", "bootOptions.efiSecureBootEnabled", "uefi.secureBoot.enabled");
        bool isUefi = config.Remove("firmware", out string? firmware)
            ? firmware == "efi"
            : system["Machine/Hardware/Firmware/@type"]?.StartsWith("EFI", StringComparison.Ordinal) == true;
        bool isSecure = config.Values.Any(value => BooleanText.Parse(value) == true);

        // i440fx is nearest to the chipsets of VMware and VirtualBox, but Secure Boot needs q35.
        _vm.Firmware = !isUefi ? ForeignVm.Bios : isSecure ? ForeignVm.SecureBoot : ForeignVm.Uefi;
        _vm.Hardware = new VmHardware { Machine = isUefi || prefersQ35 ? "q35" : "i440fx" };
        _vm.Changed.Add($"machine: QEMU's {_vm.Hardware.Machine} replaces the chipset, and the disks get other ids");
    }

    /// <summary>VMware writes one section for each device in the order. The disks keep the keys that they have without it.</summary>
    private void ReadBootOrder(Setting system)
    {
        Setting[] order = [.. system.All("BootOrderSection")];
        if (order.TakeWhile(entry => entry["@type"] != "disk").Any(entry => entry["@type"] is "net" or "ethernet"))
        {
            _vm.Lost.Add(ForeignVm.NoNetworkBoot);
        }

        foreach (string key in order.Select(entry => entry["@instanceId"] is { } id ? _disks.GetValueOrDefault(id) : null).OfType<string>().Reverse())
        {
            _vm.BootFrom(_vm.Disks.First(disk => disk.File.Key == key));
        }

        system.Skip("BootOrderSection");
    }

    private void ReadNics(Setting system, Setting[] items, bool isVirtualBox)
    {
        const string Slot = "slotInfo.pciSlotNumber", Connected = "connectable.startConnected";
        var slots = new OvfNicSlots(_vm.IsQ35, isVirtualBox);
        Setting[] adapters = [.. system.All("Machine/Hardware/Network/Adapter").Where(a => a["@enabled"] == "true")];
        foreach ((int index, Setting item) in items.Where(i => TypeOf(i) == Nic).Index())
        {
            Setting? adapter = adapters.ElementAtOrDefault(index);
            Dictionary<string, string> config = ConfigOf(item, Slot, Connected);
            int? number = isVirtualBox ? adapter?.Count("@slot") ?? index
                : int.TryParse(config.GetValueOrDefault(Slot), NumberStyles.None, CultureInfo.InvariantCulture, out int slot) ? slot
                : null;
            (string? address, NicNames? names) = slots.Place(number);
            string? kind = item["ResourceSubType"]?.ToLowerInvariant();
            string? mac = adapter?["@MACAddress"] is { } digits ? string.Join(':', digits.Chunk(2).Select(c => new string(c))) : null;
            bool isDown = item["AutomaticAllocation"] == "false" || config.GetValueOrDefault(Connected) == "false" || adapter?["@cable"] == "false";
            var nic = new VmNicRequest
            {
                Network = item["Connection"] ?? "default",
                Model = kind switch { "pcnet32" => "pcnet", "virtio-net" => "virtio", _ => kind },
                MacAddress = item["Address"] ?? mac,
                PciAddress = address,
                Link = isDown ? "down" : null,
            };
            _vm.AddNic($"net{index}", nic, names);
        }
    }

    private void ReadItem(Setting item, Setting[] items)
    {
        string? kind = item["ResourceSubType"]?.ToLowerInvariant();
        switch (TypeOf(item))
        {
            case Processor:
                _vm.Cpus = item.Count("VirtualQuantity") ?? 1;
                break;
            case Memory:
                _vm.MemoryBytes = Bytes(item, "VirtualQuantity", item["AllocationUnits"] ?? "MB") ?? 0;
                break;
            case Ide or Scsi or OtherStorage or Nic:
                break;
            case Disk or LogicalDisk:
                AddDisk(FileOf(item), ControllerOf(item, items), item.Count("AddressOnParent") ?? 0);
                _disks[item["InstanceID"] ?? ""] = _vm.Disks[^1].File.Key;
                break;
            case var _ when kind == "vmware.vtpm":
                _vm.Hardware = _vm.Hardware with { Tpm = "crb" };
                break;
            case var type:
                item.SkipAll();
                bool isHarmless = type is Cd or Dvd or Floppy or UsbController or Graphics or Sound || kind is "vmware.vmci" or "vmware.soundcard.hdaudio";
                (isHarmless ? _vm.Harmless : _vm.Lost).Add(type is Cd or Dvd ? $"{item.Title}: {ForeignVm.EmptyDrives}" : item.Title);
                break;
        }

        item.Skip("AllocationUnits", "Address", "AddressOnParent");
    }

    private ForeignFile FileOf(Setting item)
    {
        string key = $"disk{_vm.Disks.Count}";
        string? id = item["HostResource"]?.Split('/')[^1];
        Setting? disk = envelope.All("DiskSection/Disk").FirstOrDefault(d => d["@diskId"] == id);
        long? bytes = disk is null ? null : Bytes(disk, "@capacity", disk["@capacityAllocationUnits"] ?? "byte");
        if ((disk is null ? id : disk["@fileRef"]) is not { } reference)
        {
            return new ForeignFile(key, null) { Bytes = bytes };
        }

        Setting? file = envelope.All("References/File").FirstOrDefault(f => f["@id"] == reference);
        string name = file?["@href"] is { } link
            ? Uri.UnescapeDataString(link.StartsWith("./", StringComparison.Ordinal) ? link[2..] : link)
            : throw ProblemException.Invalid($"the OVF has no file for {key}");
        return name.AsSpan().ContainsAny('/', '\0') ? throw ProblemException.Invalid($"the OVF names '{name}', which is not a file beside it")
            : disk?["@parentRef"] is not null ? throw ProblemException.Invalid($"{name} has only the changes to another disk")
            : new ForeignFile(key, name) { Bytes = bytes, IsCompressed = file["@compression"] is not (null or "identity") };
    }

    private void AddDisk(ForeignFile file, Setting? controller, int place)
    {
        string? kind = controller?["ResourceSubType"]?.ToLowerInvariant();
        DiskHardware? disk = (TypeOf(controller), kind) switch
        {
            (Ide, _) when !_vm.IsQ35 => new(file.Key, "ide") { Target = controller!.Count("Address"), Unit = place },
            (_, "ahci" or "vmware.sata.ahci") when place < ForeignVm.SataPorts => new(file.Key, "ahci") { Target = place },
            (_, "virtualscsi") => new(file.Key, "pvscsi") { Target = place },
            (_, "lsilogicsas") when place < SasTargets => new(file.Key, "mptsas") { Target = place },
            (_, "virtioscsi" or "virtio-scsi") => new(file.Key, "virtio-scsi") { Target = place },
            _ => null,
        };
        if (disk is null)
        {
            _vm.AddUnsupported(file, kind ?? controller?.Title);
            return;
        }

        _vm.Disks.Add(new ForeignDisk(file, disk, disk.Controller == "ide" ? null : controller!["InstanceID"]) { MayBoot = true });
    }
}
