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
    /// <exception cref="ProblemException">The VM has no disk or no name.</exception>
    public ImportPlan(ForeignVm vm, ImportChoices choices, IReadOnlyList<long> sizes)
    {
        _vm = vm.Disks.Count > 0 ? vm : throw ProblemException.Invalid("the VM has no disk");
        (Changed, Lost) = ([.. vm.Changed], [.. vm.Lost]);
        Request = new CreateVmRequest
        {
            Name = choices.Name ?? Name(),
            Cpu = vm.Cpus,
            MemoryBytes = Memory(),
            Os = vm.Os,
            Firmware = Firmware(),
            Hardware = Identity() with { Disks = Disks(sizes) },
            StorageSizeBytes = Math.Max(sizes[0], ByteSize.MiB),
            Disks = [.. sizes.Select((bytes, i) => new VmDiskRequest { Name = DiskName(i), SizeBytes = Math.Max(bytes, ByteSize.MiB) }).Skip(1)],
            Nics = Nics(choices),
            Labels = Labels(),
            Hypervisor = "qemu",

            // The original may still run, with the same MAC.
            DesiredState = "stopped",
        };
    }

    public CreateVmRequest Request { get; }

    public List<string> Kept { get; } = [];

    public List<string> Changed { get; }

    public List<string> Lost { get; }

    /// <summary>Returns the name in Kcore of one of <see cref="ForeignVm.Disks"/>.</summary>
    public static string DiskName(int index) => $"disk{index}";

    private static string Part(string before, string? value) => value is null ? "" : before + value;

    private void Note(bool isKept, string kept, string changed) => (isKept ? Kept : Changed).Add(isKept ? kept : changed);

    private string Name()
    {
        string plain = string.Concat((_vm.Name ?? "").Select(c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-' ? c : ' '));
        string name = string.Join('-', plain.Split(' ', StringSplitOptions.RemoveEmptyEntries)).TrimStart('-');
        Note(name == _vm.Name, $"name: {name}", $"name: {name} replaces '{_vm.Name}'");
        return name.Length > 0 ? name : throw ProblemException.Invalid("the VM has no name that Kcore can use; --as gives it one", "kctl help import vm");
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
            Note(_vm.Variables is not null, $"{_vm.Variables?.Key}: the UEFI variables", "the UEFI variables are new, so the boot entries are missing");
        }

        if (_vm.Hardware.Tpm is not null)
        {
            Note(_vm.TpmState is not null, $"{_vm.TpmState?.Key}: the TPM with its state", "the TPM is new, so an encrypted disk needs its recovery key");
        }

        return firmware;
    }

    private VmHardware Identity()
    {
        VmHardware hardware = _vm.Hardware;
        Note(hardware.Uuid is not null, $"UUID: {hardware.Uuid}", "the UUID is new, because the description has none");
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

    private ImmutableArray<DiskHardware> Disks(IReadOnlyList<long> sizes)
    {
        string?[] taken =
        [
            .. _vm.Disks.Select(d => d.Hardware.PciAddress),
            .. _vm.Nics.Select(n => n.Nic.PciAddress),
            .. (_vm.Hardware.Bridges ?? []).Select(b => b.PciAddress),
        ];
        string[] free = [.. Enumerable.Range(FirstSlot, Slots).Select(slot => $"{slot:x2}").Except(taken.Select(a => a?[..2] ?? ""), StringComparer.Ordinal)];
        List<string> unplaced = [.. _vm.Disks.Select(d => d.Unplaced).OfType<string>().Distinct(StringComparer.Ordinal)];
        if (unplaced.Count > free.Length)
        {
            throw ProblemException.Invalid($"the VM has {unplaced.Count} controllers without a PCI address, and {free.Length} addresses are free");
        }

        List<DiskHardware> disks = [];
        foreach ((ForeignFile file, DiskHardware was, string? controller) in _vm.Disks)
        {
            string name = DiskName(disks.Count), ids = Part(" at ", was.PciAddress) + Part(", serial ", was.Serial) + Part(", WWN ", was.Wwn);
            Kept.Add($"{file.Key}: {ByteSize.Text(sizes[disks.Count])} as {name}, on {was.Controller}{ids}");
            disks.Add(was with { Name = name, PciAddress = controller is null ? was.PciAddress : $"{free[unplaced.IndexOf(controller)]}.0" });
        }

        Changed.AddRange(_vm.Disks.Where(d => d.Unplaced is not null).Select(d => $"{d.File.Key}: its controller gets a new PCI address"));
        return [.. disks];
    }

    private ImmutableArray<VmNicRequest> Nics(ImportChoices choices)
    {
        List<VmNicRequest> nics = [];
        foreach (ForeignNic was in _vm.Nics)
        {
            VmNicRequest nic = was.Nic with { Network = choices.NetworkOf(was) };
            Kept.Add($"{was.Key}: {nic.Model}{Part(" at ", nic.PciAddress)}{Part(", MAC ", nic.MacAddress)}, from {was.Nic.Network} to network {nic.Network}");
            nics.Add(nic.Vlans is null ? nic : Trunk(was.Key, nic, choices));
        }

        Changed.AddRange(_vm.Nics.Where(n => n.Nic.MacAddress is null).Select(n => $"{n.Key}: it gets a new MAC, because the description has none"));
        Changed.AddRange(_vm.Nics.Where(n => n.Nic.PciAddress is null).Select(n => $"{n.Key}: it gets a new PCI address, so the guest may rename it"));
        if (nics.Count == 0)
        {
            nics.Add(new VmNicRequest { Network = choices.Networks.GetValueOrDefault(ImportChoices.Others, "default") });
            Changed.Add($"the VM gets a NIC on network {nics[0].Network}, because every VM has one");
        }

        return choices.Addresses.Length <= nics.Count
            ? [.. nics.Select((nic, i) => nic with { Ip = choices.Addresses.ElementAtOrDefault(i) is { Length: > 0 } ip ? ip : null })]
            : throw ProblemException.Invalid($"--ip is given {choices.Addresses.Length} times, which is more than the VM has NICs", "kctl help import vm");
    }

    private VmNicRequest Trunk(string key, VmNicRequest nic, ImportChoices choices)
    {
        if (choices.TrunkNetworks.Contains(nic.Network!))
        {
            Kept.Add($"{key}: the trunk with the VLANs {nic.Vlans}");
            return nic;
        }

        Lost.Add($"{key}: the trunk with the VLANs {nic.Vlans}, because it needs a bridge network on all nodes that is in no VLAN");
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
