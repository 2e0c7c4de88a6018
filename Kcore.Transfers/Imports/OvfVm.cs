using System.Globalization;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>Translates an OVF descriptor (DMTF DSP0243), with the additions of VMware and VirtualBox. Pure.</summary>
internal sealed class OvfVm(Setting envelope)
{
    // Values of ResourceType in CIM_ResourceAllocationSettingData.
    private const int Processor = 3, Memory = 4, Ide = 5, Scsi = 6, Nic = 10, Cd = 15, Dvd = 16, Disk = 17, OtherStorage = 20, LogicalDisk = 31;
    private const int ItemsMax = 256, SataPorts = 6, SasTargets = 8;

    private static readonly string[] ItemNames = ["Item", "StorageItem", "EthernetPortItem"];

    private readonly ForeignVm _vm = new() { IsAppliance = true };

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
        ReadFirmware(system, hardware);
        Setting[] items = ItemsOf(hardware);
        Queue<string?> macs = new(system.All("Machine/Hardware/Network/Adapter").Where(a => a["@enabled"] == "true").Select(a => a["@MACAddress"]));
        foreach (Setting item in items.OrderBy(i => TypeOf(i) is Disk or LogicalDisk ? PlaceOf(i, items) : default))
        {
            ReadItem(item, items, macs);
        }

        _vm.Replace("of the settings of VirtualBox, only the UUID, the firmware and the MACs are kept", system, "Machine");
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
                _vm.Lose(item, "it belongs to another size of the appliance");
                continue;
            }

            items.Add(items.Count < ItemsMax ? item : throw ProblemException.Invalid($"the OVF has more than {ItemsMax} devices"));
        }

        return [.. items];
    }

    private void ReadFirmware(Setting system, Setting hardware)
    {
        bool isUefi = system["Machine/Hardware/Firmware/@type"]?.StartsWith("EFI", StringComparison.Ordinal) == true, isSecure = false;
        string? uuid = system["Machine/@uuid"]?.Trim('{', '}');
        foreach (Setting config in hardware.All("Config").Concat(hardware.All("ExtraConfig")))
        {
            config.SkipAll();
            switch (config["@key"])
            {
                case "firmware":
                    isUefi = config["@value"] == "efi";
                    break;
                case "bootOptions.efiSecureBootEnabled" or "uefi.secureBoot.enabled":
                    isSecure = BooleanText.Parse(config["@value"] ?? "") == true;
                    break;
                case "uuid":
                    uuid = config["@value"];
                    break;
                case var other:
                    _vm.Lost.Add(other ?? config.Title);
                    break;
            }
        }

        // i440fx is nearest to the chipsets of VMware and VirtualBox, but Secure Boot needs q35.
        _vm.Firmware = !isUefi ? ForeignVm.Bios : isSecure ? ForeignVm.SecureBoot : ForeignVm.Uefi;
        _vm.Hardware = new VmHardware { Machine = isUefi ? "q35" : "i440fx", Uuid = uuid };
        _vm.Changed.Add($"machine: QEMU's {_vm.Hardware.Machine} replaces the chipset, and the disks get other ids");
    }

    private void ReadItem(Setting item, Setting[] items, Queue<string?> macs)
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
            case Ide or Scsi or OtherStorage:
                break;
            case Disk or LogicalDisk:
                AddDisk(FileOf(item), ControllerOf(item, items), item.Count("AddressOnParent") ?? 0);
                break;
            case Nic:
                string? mac = macs.TryDequeue(out string? digits) && digits is not null ? string.Join(':', digits.Chunk(2).Select(c => new string(c))) : null;
                _vm.AddNic($"net{_vm.Nics.Count}", new VmNicRequest
                {
                    Network = item["Connection"] ?? "default",
                    Model = kind switch { "pcnet32" => "pcnet", "virtio-net" => "virtio", _ => kind },
                    MacAddress = item["Address"] ?? mac,
                });
                break;
            case var _ when kind == "vmware.vtpm":
                _vm.Hardware = _vm.Hardware with { Tpm = "crb" };
                break;
            case var type:
                item.SkipAll();
                _vm.Lost.Add(type is Cd or Dvd ? $"{item.Title}: {ForeignVm.EmptyDrives}" : item.Title);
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

        string name = envelope.All("References/File").FirstOrDefault(f => f["@id"] == reference)?["@href"] is { } link
            ? Uri.UnescapeDataString(link.StartsWith("./", StringComparison.Ordinal) ? link[2..] : link)
            : throw ProblemException.Invalid($"the OVF has no file for {key}");
        return name.AsSpan().ContainsAny('/', '\0') ? throw ProblemException.Invalid($"the OVF names '{name}', which is not a file beside it")
            : disk?["@parentRef"] is not null ? throw ProblemException.Invalid($"{name} has only the changes to another disk")
            : new ForeignFile(key, name) { Bytes = bytes };
    }

    private void AddDisk(ForeignFile file, Setting? controller, int place)
    {
        string? kind = controller?["ResourceSubType"]?.ToLowerInvariant();

        // Not every build of OVMF can boot from the SCSI controllers of VMware.
        bool isBios = _vm.Firmware == ForeignVm.Bios;
        DiskHardware? disk = (TypeOf(controller), kind) switch
        {
            (Ide, _) when isBios => new(file.Key, "ide") { Target = controller!.Count("Address"), Unit = place },
            (_, "ahci" or "vmware.sata.ahci") when place < SataPorts => new(file.Key, "ahci") { Target = place },
            (_, "virtualscsi") when isBios => new(file.Key, "pvscsi") { Target = place },
            (_, "lsilogicsas") when isBios && place < SasTargets => new(file.Key, "mptsas") { Target = place },
            (_, "virtioscsi" or "virtio-scsi") => new(file.Key, "virtio-scsi") { Target = place },
            _ => null,
        };
        if (disk is null)
        {
            _vm.AddOnSata(file, kind ?? controller?.Title);
            return;
        }

        _vm.Disks.Add(new ForeignDisk(file, disk, disk.Controller == "ide" ? null : controller!["InstanceID"]));
    }
}
