using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>A disk, the UEFI variables or the state of the TPM, as a description names them.</summary>
/// <param name="Key">The name for the user, such as <c>scsi0</c>, <c>vda</c> or <c>nvram</c>.</param>
/// <param name="Location">A path or the name of a file. Null if the content is not in a file that kctl can read.</param>
/// <param name="Format">The name of the format in QEMU. Null if it must be detected.</param>
internal sealed record ForeignFile(string Key, string? Location, string? Format = null)
{
    /// <summary>The size of the disk by the description. A disk with a size and without a location is empty.</summary>
    public long? Bytes { get; init; }

    /// <summary>Whether an appliance says that the file is compressed.</summary>
    public bool IsCompressed { get; init; }
}

/// <param name="Hardware">Its name is the key of <paramref name="File"/>.</param>
/// <param name="Unplaced">Identifies a controller whose PCI address is not known. Null if it is known, or if the controller is part of the chipset.</param>
internal sealed record ForeignDisk(ForeignFile File, DiskHardware Hardware, string? Unplaced = null)
{
    /// <summary>Whether Kcore cannot provide the controller. <see cref="Hardware"/> then has its name in the description.</summary>
    public bool IsUnsupported { get; init; }

    /// <summary>Whether the old firmware may have booted from this disk, even if it is not the first one.</summary>
    public bool MayBoot { get; init; }

    /// <summary>Whether the old backups left this disk out.</summary>
    public bool IsOmitted { get; init; }

    /// <summary>The old controller, if <see cref="DiskControllers"/> has replaced it.</summary>
    public string? Replaces { get; init; }
}

/// <param name="Nic">Has the name of the network on the old host.</param>
internal sealed record ForeignNic(string Key, VmNicRequest Nic)
{
    /// <summary>Null if the NIC keeps its place, or gets no fixed one.</summary>
    public NicNames? Names { get; init; }
}

/// <summary>The names that udev gives to a NIC before and after the import. The old one is null if the description does not reveal it.</summary>
internal sealed record NicNames(string? Old, string New);

/// <summary>A VM of another hypervisor in Kcore's terms, with everything that cannot stay as it was. The readers of the formats fill it.</summary>
internal sealed class ForeignVm
{
    /// <summary>The largest description in bytes.</summary>
    public const int TextMax = 1 << 20;

    public const string Bios = "bios", Uefi = "uefi", SecureBoot = "secure-boot";

    // Reasons that several formats share.
    public const string OwnProcessor = "the VM gets the CPU features that all nodes share, unless --cpu-type chooses others";
    public const string OwnDevices = "the VM gets Kcore's VNC console, serial console, tablet, balloon and channel for the guest agent";
    public const string OwnTuning = "Kcore chooses caches, queues and threads";
    public const string EmptyDrives = "the CD drives are empty";

    public const string NoNetworkBoot = "booting from the network: the VM boots from its disks";
    public const int SataPorts = 6;

    /// <summary>Settings of Proxmox and libvirt that concern only the old host, or that a guest rarely misses.</summary>
    private static readonly string[] HarmlessNames = ["metadata", "resource", "seclabel", "redirdev", "audio", "rng", "rng0", "vmport", "hotplug", "ssd"];

    public string? Name { get; set; }

    public int Cpus { get; set; } = 1;

    public long MemoryBytes { get; set; }

    /// <inheritdoc cref="CreateVmRequest.Os"/>
    public string Os { get; set; } = "linux";

    /// <summary>The operating system in the words of the description, such as <c>win7</c>.</summary>
    public string OsName { get; set; } = "";

    public string Firmware { get; set; } = Bios;

    /// <summary>Has no disks. They are in <see cref="Disks"/>.</summary>
    public VmHardware Hardware { get; set; } = new();

    /// <summary>The VM boots from the first one.</summary>
    public List<ForeignDisk> Disks { get; } = [];

    /// <summary>Whether the disks are on several controllers, and nothing says which one has the system.</summary>
    public bool IsBootDiskGuessed { get; set; }

    public List<ForeignNic> Nics { get; } = [];

    public List<ForeignDevice> Devices { get; } = [];

    /// <summary>The keys of the OVF properties that a user can set.</summary>
    public List<string> Properties { get; } = [];

    /// <summary>Where the files were found, by their keys.</summary>
    public Dictionary<string, string> Paths { get; } = new(StringComparer.Ordinal);

    public List<string> Tags { get; } = [];

    public ForeignFile? Variables { get; set; }

    public ForeignFile? TpmState { get; set; }

    /// <summary>Whether the description is made for distribution. It then must not lead to any file that is not part of it.</summary>
    public bool IsAppliance { get; init; }

    public List<string> Changed { get; } = [];

    public List<string> Lost { get; } = [];

    /// <summary>Further lost settings, which a guest rarely misses.</summary>
    public List<string> Harmless { get; } = [];

    /// <summary>Consequences that the user should know before the first start, and that no command of Kcore changes.</summary>
    public List<string> Cautions { get; } = [];

    public bool IsQ35 => Hardware.Machine?.Contains("q35", StringComparison.Ordinal) == true;

    public IEnumerable<ForeignFile> Files => Disks.Select(d => d.File).Concat(new[] { Variables, TpmState }.OfType<ForeignFile>());

    /// <summary>Reads a configuration of Proxmox, a domain of libvirt, or an OVF descriptor.</summary>
    /// <exception cref="ProblemException">The text is none of them, is damaged, or describes a machine that Kcore cannot provide.</exception>
    public static ForeignVm Read(string text)
    {
        Setting root = text.AsSpan().TrimStart().StartsWith('<') ? XmlSettings.Read(text)
            : !IsVmx(text) ? ProxmoxText.Read(text)
            : throw ProblemException.Invalid(
                "this is a .vmx file of VMware, which cannot be imported", null, "export the VM as an OVA file, or convert it: ovftool vm.vmx vm.ova");
        ForeignVm vm = root.Name switch
        {
            "" => new ProxmoxVm(root).Read(),
            "domain" => new LibvirtVm(root).Read(),
            "Envelope" => new OvfVm(root).Read(),
            _ => throw ProblemException.Invalid(
                $"the XML begins with <{root.Name}>, so it is neither a domain of libvirt nor OVF", Remedy.Run("kctl help import vm")),
        };
        foreach (Setting setting in root.Unread())
        {
            bool isHarmless = vm.IsAppliance || setting.Title.Split('/').Any(step => HarmlessNames.Contains(step, StringComparer.Ordinal));
            (isHarmless ? vm.Harmless : vm.Lost).Add(setting.ToString());
        }

        return vm.Files.CountBy(f => f.Key, StringComparer.OrdinalIgnoreCase).FirstOrDefault(count => count.Value > 1).Key is { } twice
            ? throw ProblemException.Invalid($"the VM has two disks with the name {twice}")
            : vm;
    }

    public static string NoDeviceBoot(string key) => $"The old VM tried to boot from {key} first. The new one boots only from its own disks.";

    /// <summary>Records that Kcore has something else in place of the settings at these paths.</summary>
    public void Replace(string reason, Setting parent, params string[] paths)
    {
        if (paths.SelectMany(parent.All).Select(s => s.Title).Distinct(StringComparer.Ordinal).ToArray() is { Length: > 0 } titles)
        {
            parent.Skip(paths);
            Changed.Add($"{string.Join(", ", titles)}: {reason}");
        }
    }

    public void Lose(Setting setting, string? reason = null)
    {
        setting.SkipAll();
        Lost.Add(reason is null ? setting.ToString() : $"{setting}: {reason}");
    }

    /// <summary>Imports the VM without one of its <see cref="Files"/>.</summary>
    public void LeaveOut(ForeignFile file, string reason)
    {
        Disks.RemoveAll(d => d.File == file);
        (Variables, Hardware) = Variables == file ? (null, Hardware with { UefiLayout = null }) : (Variables, Hardware);
        TpmState = TpmState == file ? null : TpmState;
        Lost.Add($"{file.Key}: {reason}");
    }

    /// <summary>Records the loss of a CD drive.</summary>
    /// <param name="medium">The name of its file. Null if it was empty.</param>
    public void LoseDrive(Setting drive, string? medium)
    {
        string name = Path.GetFileName(medium ?? "").ToLowerInvariant().Replace("-", "", StringComparison.Ordinal);
        bool isSeed = name.Contains("cloudinit", StringComparison.Ordinal) || name.Contains("cidata", StringComparison.Ordinal);
        Lose(drive, isSeed ? "the drive of cloud-init" : EmptyDrives);
        if (isSeed)
        {
            Cautions.Add("The guest loses its drive of cloud-init, and may then replace its network settings and SSH host keys. "
                + "The file /etc/cloud/cloud-init.disabled in the guest prevents this.");
        }
    }

    /// <summary>Adds a disk whose controller Kcore cannot provide. <see cref="DiskControllers"/> chooses another one.</summary>
    public void AddUnsupported(ForeignFile file, string? controller, string? serial = null) =>
        Disks.Add(new ForeignDisk(file, new DiskHardware(file.Key, controller ?? "unknown") { Serial = serial }) { IsUnsupported = true });

    /// <summary>Moves a disk to the front.</summary>
    public void BootFrom(ForeignDisk disk)
    {
        Disks.Remove(disk);
        Disks.Insert(0, disk with { MayBoot = true });
        IsBootDiskGuessed = false;
    }

    /// <summary>Adds a NIC. Nearly every guest has a driver for e1000, which replaces a model that Kcore cannot provide.</summary>
    public void AddNic(string key, VmNicRequest nic, NicNames? names = null)
    {
        (VlanList vlans, string? fault) = VlanList.Read(nic.Vlans);
        nic = nic with { Vlans = vlans.Text };
        if (fault is not null)
        {
            Lost.Add($"{key}: its trunk, because {fault}");
        }

        bool isKnown = nic.Model is "virtio" or "e1000" or "e1000e" or "rtl8139" or "vmxnet3" or "pcnet" or "ne2k_pci";
        Nics.Add(new ForeignNic(key, isKnown ? nic : nic with { Model = "e1000" }) { Names = names });
        if (!isKnown)
        {
            Changed.Add($"{key}: e1000 replaces the model '{nic.Model}'");
        }
    }

    /// <summary>Gives an ATA disk without a serial the one that it had from QEMU, which counts two drives for each channel or port (hw/ide/core.c).</summary>
    public DiskHardware WithQemuSerial(DiskHardware disk)
    {
        int before = disk.PciAddress is null ? 0 : IsQ35 ? SataPorts : 2;
        return disk with { Serial = disk.Serial ?? $"QM{(2 * (before + (disk.Target ?? 0))) + (disk.Unit ?? 0) + 1:00000}" };
    }

    private static bool IsVmx(string text) =>
        text.Split('\n').Any(line => line.Split('=', 2) is [var key, _] && key.Trim().ToLowerInvariant() is "config.version" or "virtualhw.version");
}
