using System.Buffers.Text;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>Translates the configuration of a VM of Proxmox VE. Defaults and the places of devices are those of its package qemu-server. Pure.</summary>
internal sealed class ProxmoxVm(Setting config)
{
    private const int NicsMax = 32, DevicesMax = 16, LsiTargets = 7, SerialInId = 20;

    /// <summary>The buses with their numbers of drives, in the order in which Proxmox looks for a boot disk.</summary>
    private static readonly (string Bus, int Count)[] Buses = [("ide", 4), ("scsi", 31), ("virtio", 16), ("sata", 6)];

    private readonly ForeignVm _vm = new();

    public ForeignVm Read()
    {
        if (config["rootfs"] is not null || config["arch"] is not (null or "x86_64"))
        {
            throw ProblemException.Invalid($"only VMs for x86 can be imported, and this is {(config["rootfs"] is null ? config["arch"] : "a container")}");
        }

        _vm.Name = config["name"];
        _vm.Cpus = config.Count("vcpus") ?? ((config.Count("sockets") ?? 1) * (config.Count("cores") ?? 1));
        _vm.MemoryBytes = (config.List("memory", "current").Number("current", int.MaxValue) ?? 512) * ByteSize.MiB;
        _vm.Os = config["ostype"] switch { ['w', ..] => "windows", ['l', ..] => "linux", _ => "other" };
        _vm.OsName = config["ostype"] ?? "";
        _vm.Tags.AddRange((config["tags"] ?? "").Split([';', ',', ' '], StringSplitOptions.RemoveEmptyEntries));
        ReadIdentity();
        ReadFirmware();
        var pci = new ProxmoxPci(_vm.IsQ35);
        ReadDrives(pci);
        foreach (int index in Enumerable.Range(0, NicsMax).Where(i => config[$"net{i}"] is not null))
        {
            ReadNic(config.List($"net{index}", "model"), pci.Nic(index));
        }

        ReadDevices("usb", ForeignDevice.Usb);
        ReadDevices("hostpci", ForeignDevice.Pci);
        _vm.Hardware = _vm.Hardware with { Bridges = pci.Bridges() };
        _vm.Replace(ForeignVm.OwnProcessor, config, "cpu");
        _vm.Replace(ForeignVm.OwnDevices, config, "vga", "serial0", "tablet", "balloon", "agent");
        _vm.Replace("a VM that runs starts again with its host", config, "onboot");
        _vm.Replace("Kcore arranges the vCPUs", config, config.Count("sockets") > 1 || IsOn(config["numa"]) ? ["sockets", "numa"] : []);
        config.Skip("cores", "scsihw", "meta", "digest", "lock", "parent");
        return _vm;
    }

    private static bool IsOn(string? value) => value == "1" || BooleanText.Parse(value ?? "") == true;

    /// <summary>A volume is a path, or <c>STORAGE:NAME</c>. Its name tells the format.</summary>
    private static ForeignFile FileOf(Setting drive)
    {
        string volume = drive["file"] ?? drive["volume"] ?? throw ProblemException.Invalid($"{drive.Name} names no volume");
        drive.Skip("size", "backup", "replicate");
        string format = drive["format"] ?? Path.GetExtension(volume) switch { ".qcow2" => "qcow2", ".vmdk" => "vmdk", _ => "raw" };
        return new ForeignFile(drive.Name, volume.StartsWith('/') ? volume : volume.Split(':', '/')[^1], format);
    }

    private void ReadIdentity()
    {
        Setting smbios = config.List("smbios1", "uuid");
        bool isEncoded = IsOn(smbios["base64"]);
        string? Text(string name) => smbios[name] is not { } text ? null
            : !isEncoded ? text
            : Base64.IsValid(text) ? Encoding.UTF8.GetString(Convert.FromBase64String(text))
            : throw ProblemException.Invalid($"smbios1/{name} is not in Base64");

        _vm.Hardware = new VmHardware
        {
            Machine = Machine(),
            Uuid = smbios["uuid"],
            GenerationId = config["vmgenid"] is not ("0" or "1") and var id ? id : null,
            Smbios = SmbiosTexts.Read(Text),
            Clock = config["localtime"] is not { } local ? null : IsOn(local) ? "localtime" : "utc",
        };
    }

    private string Machine()
    {
        string type = (config.List("machine", "type")["type"] ?? "pc").Split('+')[0].Replace(".pxe", "", StringComparison.Ordinal);
        if (type is not ("pc" or "q35"))
        {
            return type;
        }

        // Without a version, Windows gets 5.1. Since QEMU 9.1, it gets the version with which the VM was created.
        string family = type == "pc" ? "i440fx" : type;
        return _vm.Os != "windows" ? family
            : Version.TryParse(config.List("meta", "ctime")["creation-qemu"], out Version? created) && created >= new Version(9, 1)
                ? $"pc-{family}-{created.ToString(2)}"
                : $"pc-{family}-5.1";
    }

    private void ReadFirmware()
    {
        if (config["bios"] == "ovmf")
        {
            Setting variables = config.List("efidisk0", "file");
            _vm.Firmware = IsOn(variables["pre-enrolled-keys"]) ? ForeignVm.SecureBoot : ForeignVm.Uefi;
            _vm.Variables = variables.Children.Count == 0 ? null : FileOf(variables);
            _vm.Hardware = _vm.Hardware with { UefiLayout = _vm.Variables is null ? null : variables["efitype"] ?? "2m" };
        }

        if (config.List("tpmstate0", "file") is { Children.Count: > 0 } tpm)
        {
            _vm.TpmState = FileOf(tpm);
            _vm.Hardware = _vm.Hardware with { Tpm = "tis", TpmVersion = tpm["version"]?.TrimStart('v') ?? "1.2" };
        }
    }

    private void ReadDrives(ProxmoxPci pci)
    {
        Setting boot = config.List("boot", "legacy");
        boot.Skip("legacy");
        List<string?> order = [.. (boot["order"] ?? "").Split(';', StringSplitOptions.TrimEntries), config["bootdisk"]];
        foreach ((string bus, int index) in
            from kind in Buses
            from index in Enumerable.Range(0, kind.Count)
            let key = $"{kind.Bus}{index}"
            where config[key] is not null
            orderby order.Contains(key) ? order.IndexOf(key) : order.Count
            select (kind.Bus, index))
        {
            Setting drive = config.List($"{bus}{index}", "file");
            if (drive["file"] == "none")
            {
                drive.SkipAll();
            }
            else if (drive["media"] == "cdrom")
            {
                _vm.LoseDrive(drive, drive["file"]);
            }
            else
            {
                _vm.Disks.Add(new ForeignDisk(FileOf(drive), Place(drive, bus, index, pci))
                {
                    MayBoot = order.Contains(drive.Name),
                    IsOmitted = !IsOn(drive["backup"] ?? "1"),
                });
                _vm.Replace(ForeignVm.OwnTuning, drive, "cache", "aio", "iothread", "discard", "queues", "detect_zeroes");
            }
        }

        foreach (string first in order.OfType<string>().TakeWhile(key => !_vm.Disks.Exists(d => d.File.Key == key)))
        {
            if (first.StartsWith("net", StringComparison.Ordinal))
            {
                _vm.Lost.Add(ForeignVm.NoNetworkBoot);
            }
            else if (first.StartsWith("hostpci", StringComparison.Ordinal) || first.StartsWith("usb", StringComparison.Ordinal))
            {
                _vm.Cautions.Add(ForeignVm.NoDeviceBoot(first));
            }
        }
    }

    /// <summary>A mapping is defined outside of the configuration, and a mediated device is only a part of its card.</summary>
    private void ReadDevices(string prefix, Func<string, string, ForeignDevice> read)
    {
        foreach (string key in Enumerable.Range(0, DevicesMax).Select(index => $"{prefix}{index}").Where(name => config[name] is not null))
        {
            Setting device = config.List(key, "host");
            string? address = device["mapping"] is { } mapping ? $"of the mapping '{mapping}'" : device["host"];
            if (address is null or "spice")
            {
                _vm.Lose(device);
                continue;
            }

            _vm.Devices.Add(read(key, device["mdev"] is { } part ? $"{part} of {address}" : address));
            device.Skip("usb3", "pcie");
        }
    }

    private DiskHardware Place(Setting drive, string bus, int index, ProxmoxPci pci)
    {
        var disk = new DiskHardware(drive.Name, "ahci") { Serial = drive["serial"] is { } serial ? Uri.UnescapeDataString(serial) : null, Wwn = drive["wwn"] };
        return bus switch
        {
            "virtio" => disk with { Controller = "virtio-blk", PciAddress = pci.VirtioDisk(index) },
            "sata" => _vm.WithQemuSerial(disk with { PciAddress = pci.Sata(), Target = index }),
            "ide" when _vm.IsQ35 => _vm.WithQemuSerial(disk with { Target = (index / 2) + (2 * (index % 2)) }),
            "ide" => _vm.WithQemuSerial(disk with { Controller = "ide", Target = index / 2, Unit = index % 2 }),

            // QEMU identifies a disk by the beginning of its serial, or else by the name of its drive.
            _ => PlaceScsi(disk with { DeviceId = disk.Serial?[..Math.Min(disk.Serial.Length, SerialInId)] ?? $"drive-{drive.Name}" }, index, pci),
        };
    }

    private DiskHardware PlaceScsi(DiskHardware disk, int index, ProxmoxPci pci) => (config["scsihw"] ?? "lsi") switch
    {
        "virtio-scsi-single" => disk with { Controller = "virtio-scsi", PciAddress = pci.SingleScsi(index), Unit = index },
        "virtio-scsi-pci" => disk with { Controller = "virtio-scsi", PciAddress = pci.Scsi(0), Unit = index },
        "megasas" => disk with { Controller = "megasas", PciAddress = pci.Scsi(0), Unit = index },
        "pvscsi" => disk with { Controller = "pvscsi", PciAddress = pci.Scsi(0), Target = index },
        ("lsi" or "lsi53c810") and var lsi => disk with { Controller = lsi, PciAddress = pci.Scsi(index / LsiTargets), Target = index % LsiTargets },
        var other => throw ProblemException.Invalid($"scsihw names the unknown controller '{other}'"),
    };

    private void ReadNic(Setting nic, string address)
    {
        // The usual form is MODEL=MAC.
        string model = nic["model"] ?? nic.Children.FirstOrDefault(part => part.Value.Count(c => c == ':') == 5)?.Name
            ?? throw ProblemException.Invalid($"{nic.Name} names no model");
        string bridge = nic["bridge"] ?? "default";
        _vm.AddNic(nic.Name, new VmNicRequest
        {
            Network = nic["tag"] is { } vlan ? $"{bridge}.{vlan}" : bridge,
            Model = model,
            MacAddress = nic["macaddr"] ?? nic[model],
            PciAddress = address,
            Vlans = nic["trunks"],
            Link = IsOn(nic["link_down"]) ? "down" : null,
        });
        _vm.Replace(ForeignVm.OwnTuning, nic, "queues");
        if (IsOn(nic["firewall"]))
        {
            _vm.Lost.Add($"{nic.Name}: the firewall of Proxmox; a firewall group can replace its rules (kctl create group)");
        }
    }
}
