using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>Decides which NIC of a VM a request means, because a VM can have several on one network. Pure.</summary>
/// <param name="attached">The attachments in the order of the record, with null for each NIC that is not attached.</param>
internal sealed class NicChoice(VmRecord vm, ImmutableArray<NicInfo?> attached)
{
    /// <summary>Returns the text that selects a NIC in commands.</summary>
    public static string LabelOf(VmRecord vm, VmNic nic) => vm.Nics.Count(n => n.Network == nic.Network) > 1 ? nic.Numbered : nic.Network;

    /// <summary>Numbers the NICs of a new VM.</summary>
    /// <exception cref="RefusedException">InvalidArgument: two NICs on one network have the same address.</exception>
    public static ImmutableArray<VmNic> Numbered(IEnumerable<VmNic> nics) => nics.Aggregate(ImmutableArray<VmNic>.Empty, (earlier, nic) =>
    {
        VmNic[] others = [.. earlier.Where(n => n.Network == nic.Network)];
        string? twice = nic.Mac is { } mac && others.Any(n => mac.Equals(n.Mac)) ? $"MAC {DerivedNames.MacText(mac)}"
            : nic.Address is { } address && others.Any(n => address.Equals(n.Address)) ? $"address {address}"
            : null;
        return twice is null
            ? earlier.Add(nic with { Number = others.Length })
            : throw Errors.Invalid($"{twice} is given twice on network '{nic.Network}'");
    });

    /// <returns>The same record.</returns>
    /// <exception cref="RefusedException">FailedPrecondition: the hypervisor cannot unplug a cable.</exception>
    public static VmRecord CheckLinks(VmRecord vm) => vm.Hypervisor != HypervisorKind.CloudHypervisor || vm.Nics.All(n => n.IsLinkDown != true) ? vm
        : throw Errors.Precondition(
            $"VM '{vm.Name}' can have no link that is down, because it runs with Cloud Hypervisor",
            "a VM that was created with --hypervisor qemu can have one");

    /// <summary>Returns the NICs that a request changes.</summary>
    /// <param name="key">As <see cref="VmNic.Key"/>. Null means all.</param>
    /// <exception cref="RefusedException">NotFound.</exception>
    public static VmNic[] WithKey(VmRecord vm, string? key) =>
        vm.Nics.Where(n => key is null || n.Key == key).ToArray() is var nics && (nics.Length > 0 || key is null)
            ? nics
            : throw Errors.NotFound($"VM '{vm.Name}' has no NIC on network '{key}'", Remedy.ShowVm(vm.Name));

    /// <summary>Returns the NIC whose address a request changes, with this address. Empty if the request has none.</summary>
    /// <exception cref="RefusedException">The text is no address, or the request does not select one NIC.</exception>
    public static ImmutableArray<VmNic> WithAddress(VmRecord vm, SetVmRequest request)
    {
        if (request.Ip is null)
        {
            return [];
        }

        IPAddress address = VmRequest.CheckNic(new VmNicRequest { Ip = request.Ip }, isImported: false).Address
            ?? throw Errors.Invalid("ip must be an address", Remedy.Run("kctl set vm --help"));
        VmNic[] selected = WithKey(vm, request.Network);
        if (selected.Length != 1)
        {
            throw Errors.Invalid(
                $"VM '{vm.Name}' has {selected.Length} NICs, so a new address needs the network of its NIC",
                Remedy.ShowVm(vm.Name), $"--network selects one of these: {string.Join(", ", selected.Select(nic => LabelOf(vm, nic)))}");
        }

        return [selected[0] with { Address = address }];
    }

    /// <summary>Returns the NIC with this network, MAC address, IP address or device. Null if there is none.</summary>
    /// <exception cref="RefusedException">InvalidArgument: the VM has several NICs on this network.</exception>
    public VmNic? Find(string text) => vm.Nics.Where(n => n.Network == text).ToArray() switch
    {
        [var only] => only,
        [] => vm.Nics.FirstOrDefault(n => n.Numbered == text || (n.Number > 0 && n.NameIn(vm.Name) == text)
            || string.Equals(MacOf(n), text, StringComparison.OrdinalIgnoreCase)
            || (InfoOf(n) is { } info && (info.Device == text || info.Address?.Split('/')[0] == text))),
        var several => throw Errors.Invalid(
            $"VM '{vm.Name}' has {several.Length} NICs on network '{text}'",
            Remedy.ShowVm(vm.Name), $"instead of the network, one of these selects a NIC: {string.Join(", ", several.Select(Selectors))}"),
    };

    /// <summary>
    /// Numbers the NIC of <c>kctl attach nic --vm</c>. Only a new MAC address asks for a further NIC on a network, so that the command is idempotent.
    /// </summary>
    public VmNic ForAttaching(VmNic asked)
    {
        VmNic[] present = [.. vm.Nics.Where(n => n.Network == asked.Network)];
        VmNic? meant = asked.Mac is not null ? Array.Find(present, n => HasMacOf(n, asked))
            : Array.Find(present, n => asked.Address?.Equals(n.Address) == true) ?? present.MinBy(n => n.Stage == VmNicStage.Leaving);
        return meant is null ? asked with { Number = FreeNumber(present) } : AsRecorded(asked, meant);
    }

    /// <summary>
    /// Numbers the NICs of a manifest. An entry means the NIC with its MAC or IP address, or else the next NIC on its network
    /// that no other entry means.
    /// </summary>
    public ImmutableArray<VmNic> ForManifest(ImmutableArray<VmNic> wanted)
    {
        List<VmNic> unused = [.. vm.Nics.OrderBy(n => n.Stage == VmNicStage.Leaving)], taken = [.. vm.Nics];
        VmNic? Take(VmNic asked, Predicate<VmNic> isMeant) =>
            unused.Find(n => n.Network == asked.Network && isMeant(n)) is { } found && unused.Remove(found) ? AsRecorded(asked, found) : null;
        VmNic Add(VmNic asked)
        {
            taken.Add(asked with { Number = FreeNumber(taken.Where(n => n.Network == asked.Network)) });
            return taken[^1];
        }

        VmNic?[] byMac = [.. wanted.Select(asked => Take(asked, n => HasMacOf(n, asked)))];
        VmNic?[] byAddress = [.. wanted.Zip(byMac, (asked, found) => found ?? Take(asked, n => asked.Address?.Equals(n.Address) == true))];
        return [.. wanted.Zip(byAddress, (asked, found) => found ?? Take(asked, _ => true) ?? Add(asked))];
    }

    private static int FreeNumber(IEnumerable<VmNic> onNetwork) => Enumerable.Range(0, int.MaxValue).Except(onNetwork.Select(n => n.Number)).First();

    /// <summary>Leaves out addresses that a NIC has without having requested them. The description of a backup names them, and is no change.</summary>
    private VmNic AsRecorded(VmNic asked, VmNic present) => asked with
    {
        Number = present.Number,
        Mac = HasMacOf(present, asked) ? null : asked.Mac,
        Address = present.Address is null && asked.Address?.ToString() == InfoOf(present)?.Address?.Split('/')[0] ? null : asked.Address,
    };

    private string Selectors(VmNic nic) => MacOf(nic) is { } mac ? $"{nic.Numbered} or {mac}" : nic.Numbered;

    private bool HasMacOf(VmNic present, VmNic asked) => asked.Mac is { } mac && DerivedNames.MacText(mac) == MacOf(present);

    private string? MacOf(VmNic nic) => InfoOf(nic)?.Mac ?? (nic.Mac is null ? null : DerivedNames.MacText(nic.Mac));

    private NicInfo? InfoOf(VmNic nic) => attached[vm.Nics.IndexOf(nic)];
}
