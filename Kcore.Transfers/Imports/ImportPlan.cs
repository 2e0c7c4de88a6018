using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>The request that creates a foreign VM, and what it keeps, changes and loses. Pure.</summary>
internal sealed class ImportPlan
{
    /// <summary>The least memory that a node accepts.</summary>
    private const long MemoryMin = 160 * ByteSize.MiB;

    // The slots of the root bus that neither chipset uses.
    private const int FirstSlot = 5, Slots = 24;

    private readonly ForeignVm _vm;

    /// <param name="sizes">The bytes of each disk.</param>
    /// <param name="devices">The devices of the node that gets the VM. Null maps none.</param>
    /// <exception cref="ProblemException">The VM has no disk or no name, or cannot get a device that the user has chosen.</exception>
    public ImportPlan(ForeignVm vm, ImportChoices choices, IReadOnlyList<long> sizes, IReadOnlyList<DeviceInfo>? devices = null)
    {
        _vm = vm.Disks.Count > 0 ? vm : throw ProblemException.Invalid(
            "the VM has no disk", null, [.. vm.Devices.Select(d => $"it has {d.Title}, but a VM cannot boot from a device of the host")]);
        (Changed, Lost) = ([.. vm.Changed], [.. vm.Lost]);
        List<ForeignDisk> disks = DiskControllers.Choose(vm);
        string name = choices.Name ?? Name();
        var mapping = new DeviceMapping(name, vm.Devices, choices.Devices, devices);
        Request = new CreateVmRequest
        {
            Name = name,
            Cpu = vm.Cpus,
            CpuType = choices.CpuType,
            StorageName = choices.StorageName,
            MemoryBytes = Memory(),
            Os = OldWindows.FailsWithHyperV(vm) ? "other" : vm.Os,
            Firmware = Firmware(),
            Hardware = Identity() with { Disks = Disks(disks, sizes) },
            StorageSizeBytes = Math.Max(sizes[0], ByteSize.MiB),
            Disks = [.. sizes.Select((bytes, i) => RequestFor(disks[i], DiskName(i), bytes)).Skip(1)],
            Nics = Nics(choices),
            Devices = mapping.Requests,
            Labels = Labels(),
            Hypervisor = "qemu",

            // The original may still run, with the same MAC.
            DesiredState = "stopped",
        };
        Kept.AddRange(mapping.Kept);
        Lost = [.. Lost.Concat(mapping.Lost).Distinct(StringComparer.Ordinal)];
        string[] harmless = [.. vm.Harmless.Except(Lost, StringComparer.Ordinal)];
        Lost.AddRange(harmless);
        HarmlessLosses = harmless.Length;
        var advice = new StartAdvice(vm, Request);
        IEnumerable<ImportAdvice> cautions = vm.Cautions.Distinct(StringComparer.Ordinal).Select(text => new ImportAdvice(text, []));
        BeforeStart = [.. advice.OnBoot(disks), .. mapping.Advice, .. cautions, .. advice.OnNetwork()];
    }

    public CreateVmRequest Request { get; }

    public List<string> Kept { get; } = [];

    public List<string> Changed { get; }

    public List<string> Lost { get; }

    /// <inheritdoc cref="ImportSummary.HarmlessLosses"/>
    public int HarmlessLosses { get; }

    public ImmutableArray<ImportAdvice> BeforeStart { get; }

    /// <summary>Returns the name in Kcore of one of <see cref="ForeignVm.Disks"/>.</summary>
    public static string DiskName(int index) => $"disk{index}";

    private static string Part(string before, string? value) => value is null ? "" : before + value;

    private void Note(bool isKept, string kept, string changed) => (isKept ? Kept : Changed).Add(isKept ? kept : changed);

    private string PathOf(ForeignFile? file) => Part(", from ", file is null ? null : _vm.Paths.GetValueOrDefault(file.Key));

    private string Name()
    {
        string plain = string.Concat((_vm.Name ?? "").Select(c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-' ? c : ' '));
        string name = string.Join('-', plain.Split(' ', StringSplitOptions.RemoveEmptyEntries)).TrimStart('-');
        Note(name == _vm.Name, $"name: {name}", $"name: {name} replaces '{_vm.Name}'");
        return name.Length > 0
            ? name
            : throw ProblemException.Invalid(
                "the VM has no name that Kcore can use; --as gives it one", Remedy.Run("kctl help import vm"));
    }

    private long Memory()
    {
        long bytes = Math.Max(MemoryMin, _vm.MemoryBytes / ByteSize.MiB * ByteSize.MiB);
        Kept.Add($"vCPUs: {_vm.Cpus}");
        Note(bytes == _vm.MemoryBytes, $"memory: {ByteSize.Text(bytes)}", $"memory: {bytes >> 10} KiB replace {_vm.MemoryBytes >> 10} KiB");
        return bytes;
    }

    private string Firmware()
    {
        string firmware = _vm is { Firmware: ForeignVm.SecureBoot, IsQ35: false } ? ForeignVm.Uefi : _vm.Firmware;
        Note(firmware == _vm.Firmware, $"firmware: {firmware}", "firmware: Secure Boot is off, because it needs the machine type q35");
        if (firmware != ForeignVm.Bios)
        {
            string kept = $"{_vm.Variables?.Key}: the UEFI variables{PathOf(_vm.Variables)}";
            Note(_vm.Variables is not null, kept, "the UEFI variables are new, so the boot entries are missing");
        }

        if (_vm.Hardware.Tpm is not null)
        {
            Note(_vm.TpmState is not null, $"{_vm.TpmState?.Key}: the TPM with its state{PathOf(_vm.TpmState)}", "the TPM is new");
        }

        return firmware;
    }

    private VmHardware Identity()
    {
        VmHardware hardware = _vm.Hardware;
        if (OldWindows.FailsWithHyperV(_vm))
        {
            hardware = hardware with { Clock = hardware.Clock ?? "localtime" };
            Changed.Add("os: other, because this Windows may not boot with UEFI and the interfaces of Hyper-V");
        }

        string cause = _vm.IsAppliance ? "an appliance can be imported several times" : "the description has none";
        Note(hardware.Uuid is not null, $"UUID: {hardware.Uuid}", $"the UUID is new, because {cause}");
        string[] others =
        [
            Part("generation id: ", hardware.GenerationId),
            Part("machine: ", _vm.IsAppliance ? null : hardware.Machine),
            Part("clock: ", hardware.Clock),
            hardware.Smbios is null ? "" : "the SMBIOS texts of the system",
        ];
        Kept.AddRange(others.Where(text => text.Length > 0));
        return hardware;
    }

    private static VmDiskRequest RequestFor(ForeignDisk disk, string name, long bytes) =>
        new() { Name = name, SizeBytes = Math.Max(bytes, ByteSize.MiB), Backup = disk.IsOmitted ? false : null };

    private ImmutableArray<DiskHardware> Disks(List<ForeignDisk> chosen, IReadOnlyList<long> sizes)
    {
        string?[] taken =
        [
            .. chosen.Select(d => d.Hardware.PciAddress),
            .. _vm.Nics.Select(n => n.Nic.PciAddress),
            .. (_vm.Hardware.Bridges ?? []).Select(b => b.PciAddress),
        ];
        string[] free = [.. Enumerable.Range(FirstSlot, Slots).Select(slot => $"{slot:x2}").Except(taken.Select(a => a?[..2] ?? ""), StringComparer.Ordinal)];
        List<string> unplaced = [.. chosen.Select(d => d.Unplaced).OfType<string>().Distinct(StringComparer.Ordinal)];
        if (unplaced.Count > free.Length)
        {
            throw ProblemException.Invalid($"the VM has {unplaced.Count} controllers without a PCI address, and {free.Length} addresses are free");
        }

        List<DiskHardware> disks = [];
        foreach ((ForeignFile file, DiskHardware was, string? controller) in chosen)
        {
            string name = DiskName(disks.Count), ids = Part(" at ", was.PciAddress) + Part(", serial ", was.Serial) + Part(", WWN ", was.Wwn);
            Kept.Add($"{file.Key}: {ByteSize.Text(sizes[disks.Count])} as {name}, on {was.Controller}{ids}{PathOf(file)}");
            disks.Add(was with { Name = name, PciAddress = controller is null ? was.PciAddress : $"{free[unplaced.IndexOf(controller)]}.0" });
        }

        Changed.AddRange(chosen.Where(d => (d.Replaces ?? d.Unplaced) is not null).Select(d => d.Replaces is null
            ? $"{d.File.Key}: its controller gets a new PCI address"
            : $"{d.File.Key}: {DiskControllers.NameOf(d)} replaces the controller '{d.Replaces}'"));
        return [.. disks];
    }

    private ImmutableArray<VmNicRequest> Nics(ImportChoices choices)
    {
        List<VmNicRequest> nics = [];
        foreach (ForeignNic was in _vm.Nics)
        {
            VmNicRequest nic = was.Nic with { Network = choices.NetworkOf(was), MacAddress = MacOf(was, choices.Macs.ElementAtOrDefault(nics.Count)) };
            Kept.Add($"{was.Key}: {nic.Model}{Part(" at ", nic.PciAddress)}{Part(", MAC ", nic.MacAddress)}, from {was.Nic.Network} to network {nic.Network}");
            nics.Add(nic.Vlans is null ? nic : Trunk(was.Key, nic, choices));
        }

        Changed.AddRange(_vm.Nics.Where(n => n.Nic.PciAddress is null || n.Names is not null).Select(n => $"{n.Key}: it gets a new PCI address"));
        if (choices.Macs.Length > nics.Count)
        {
            throw ProblemException.Invalid(
                $"--mac is given {choices.Macs.Length} times, which is more than the VM has NICs", Remedy.Run("kctl help import vm"));
        }

        if (nics.Count == 0)
        {
            // A user who leaves out all NICs wants a guest without a connection.
            string? named = choices.Networks.GetValueOrDefault(ImportChoices.Others) is not ImportChoices.None and var other ? other : null;
            bool isCutOff = named is null && choices.Networks.ContainsValue(ImportChoices.None);
            nics.Add(new VmNicRequest { Network = named ?? "default", Link = isCutOff ? "down" : null });
            Changed.Add($"the VM gets a {(isCutOff ? "disconnected " : "")}NIC on network {nics[0].Network}, because every VM has one");
        }

        return choices.Addresses.Length <= nics.Count
            ? [.. nics.Select((nic, i) => nic with { Ip = choices.Addresses.ElementAtOrDefault(i) is { Length: > 0 } ip ? ip : null })]
            : throw ProblemException.Invalid(
                $"--ip is given {choices.Addresses.Length} times, which is more than the VM has NICs", Remedy.Run("kctl help import vm"));
    }

    private string? MacOf(ForeignNic nic, string? chosen)
    {
        if (string.IsNullOrEmpty(chosen) && nic.Nic.MacAddress is { } same)
        {
            return same;
        }

        Changed.Add($"{nic.Key}: it gets a new MAC, because {(string.IsNullOrEmpty(chosen) ? "the description has none" : "of --mac")}");
        return chosen is "" or ImportChoices.NewMac ? null : chosen;
    }

    private VmNicRequest Trunk(string key, VmNicRequest nic, ImportChoices choices)
    {
        if (choices.TrunkNetworks.Contains(nic.Network!))
        {
            Kept.Add($"{key}: the trunk with the VLANs {nic.Vlans}");
            return nic;
        }

        Lost.Add($"{key}: the trunk with the VLANs {nic.Vlans}, because it needs a bridge network in the LAN that is in no VLAN");
        return nic with { Vlans = null };
    }

    private ImmutableSortedDictionary<string, string>? Labels()
    {
        ImmutableSortedDictionary<string, string> labels = LabelText.None;
        foreach (string tag in _vm.Tags)
        {
            string? fault = LabelText.FaultOf(labels.SetItem(tag, ""));
            (fault is null ? Kept : Lost).Add($"tag {tag}: {fault ?? "as a label"}");
            labels = fault is null ? labels.SetItem(tag, "") : labels;
        }

        return labels.IsEmpty ? null : labels;
    }
}
