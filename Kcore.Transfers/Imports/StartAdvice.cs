using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>The part "Before you start it": the consequences that can keep a guest from booting, from its network, or from a login. Pure.</summary>
internal sealed class StartAdvice(ForeignVm vm, CreateVmRequest request)
{
    private const int PropertiesShown = 8;

    private readonly string _name = ShellWord.Of(request.Name);

    /// <param name="disks">The result of <see cref="DiskControllers.Choose"/>.</param>
    public IEnumerable<ImportAdvice> OnBoot(List<ForeignDisk> disks)
    {
        if (vm.IsBootDiskGuessed && disks.Count > 1)
        {
            int other = Math.Max(1, disks.FindIndex(d => (d.Unplaced, d.Replaces) != (disks[0].Unplaced, disks[0].Replaces)));
            yield return new(
                "The description names no boot disk, so the VM tries disk0 first. If the system is on another disk, choose it:",
                [$"kctl set vm {_name} --boot-disk {ImportPlan.DiskName(other)}"]);
        }

        if (disks[0].Replaces is { } controller)
        {
            yield return new(
                $"The boot disk is on {DiskControllers.NameOf(disks[0])} instead of '{controller}'. If the guest does not find it, "
                + "enable that driver in the original and import it again, or try a controller that it knows:",
                [$"kctl set vm {_name} --controller virtio-scsi"]);
        }

        // Windows also installs its loader at the fallback path.
        if (vm is { Firmware: not ForeignVm.Bios, Variables: null, Os: not "windows" })
        {
            yield return new(
                "The UEFI boot entries are missing. If the VM stops in the firmware's shell, type exit, open Boot Maintenance Manager and Boot From File, "
                + "and choose the loader, such as EFI/debian/shimx64.efi. Then run grub-install in the guest.",
                Console());
        }

        if (vm is { Hardware.Tpm: not null, TpmState: null })
        {
            yield return new("The TPM is new, so an encrypted disk asks for its recovery key.", Console());
        }

        if (vm.Properties.Count > 0)
        {
            string more = vm.Properties.Count > PropertiesShown ? $" and {vm.Properties.Count - PropertiesShown} more" : "";
            yield return new(
                $"The appliance expects the OVF properties {string.Join(", ", vm.Properties.Take(PropertiesShown))}{more}, which Kcore does not provide. "
                + "If it then has no login or no address, set them in the rescue mode of its boot loader.",
                Console());
        }
    }

    public IEnumerable<ImportAdvice> OnNetwork()
    {
        if (vm.Nics.FindAll(n => n.Names is not null || n.Nic.PciAddress is null) is [_, ..] moved)
        {
            yield return new(
                vm.Os == "windows"
                    ? $"Windows may take {string.Join(", ", moved.Select(n => n.Key))} for new hardware. A static address must then be set again."
                    : $"Linux renames {string.Join(", ", moved.Select(RenamingOf))}. Correct the network settings of the guest if they have the old name.",
                Console());
        }

        foreach ((int index, VmNicRequest nic) in request.Nics!.Value.Index().Where(pair => pair.Item.Link == "down"))
        {
            yield return new(
                index < vm.Nics.Count ? $"The link of {vm.Nics[index].Key} is down, as before. To connect it:" : "The NIC is disconnected. To connect it:",
                [$"kctl set vm {_name} --link up --network {ShellWord.Of(nic.MacAddress ?? nic.Network!)}"]);
        }

        if (vm.Nics.Count > 0)
        {
            yield return new(
                "Kcore drops frames with other MACs and addresses. If the guest routes, bridges, or uses macvlan or CARP:",
                [$"kctl set vm {_name} --allow-spoofing"]);
        }
    }

    private static string RenamingOf(ForeignNic nic) =>
        nic.Names is not { } names ? nic.Key : names.Old is null ? $"{nic.Key} to {names.New}" : $"{nic.Key} from {names.Old} to {names.New}";

    private ImmutableArray<string> Console() => [$"kctl console vm {_name} --graphical"];
}
