using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>Rules for the VLANs of the NICs of a VM. Pure.</summary>
internal static class VmTrunks
{
    /// <summary>Returns the NIC that a request changes, with its new VLANs. Empty if the request names no VLANs.</summary>
    /// <exception cref="RefusedException">The list is not valid, or the request does not select one NIC.</exception>
    public static ImmutableArray<VmNic> Requested(VmRecord vm, SetVmRequest request, CatalogView view)
    {
        if (request.Vlans is null)
        {
            return [];
        }

        VlanList vlans = TrunkRules.Read(request.Vlans);
        VmNic[] named = NicChoice.WithKey(vm, request.Network?.Trim());

        // If no network carries trunks, Check refuses the first NIC with the cause.
        VmNic[] able = [.. named.Where(n => view.AllNetworks.Any(lan => lan.Name == n.Network && TrunkRules.CarriesTrunks(lan.Spec)))];
        return vlans.IsEmpty ? [.. named.Select(n => n with { Vlans = vlans })]
            : able.Length <= 1 ? [(able.FirstOrDefault() ?? named[0]) with { Vlans = vlans }]
            : throw Errors.Invalid(
                $"several NICs of VM '{vm.Name}' can have VLANs: those on {string.Join(" and ", able.Select(n => NicChoice.LabelOf(vm, n)))}",
                Remedy.Run($"kctl set vm {vm.Name} --vlans {vlans.Text} --network {NicChoice.LabelOf(vm, able[0])}"),
                "--network selects one");
    }

    /// <summary>Returns the record with the VLANs of these NICs. Other NICs keep theirs.</summary>
    public static VmRecord With(VmRecord vm, ImmutableArray<VmNic> wanted)
    {
        ImmutableArray<VmNic> nics = [.. vm.Nics.Select(n => wanted.FirstOrDefault(w => w.Key == n.Key) is { } w ? n with { Vlans = w.Vlans } : n)];
        return nics.SequenceEqual(vm.Nics) ? vm : vm with { Nics = nics };
    }

    /// <summary>Checks the VLANs that differ from the present ones. Skips networks that do not exist, because a dry run may only plan them.</summary>
    /// <inheritdoc cref="TrunkRules.Check" path="/exception"/>
    public static void Check(string vm, IEnumerable<VmNic> wanted, IEnumerable<VmNic> present, NodeId self, CatalogSnapshot now)
    {
        foreach (VmNic nic in wanted.Where(w => !w.Vlans.IsEmpty && !present.Any(n => n.Key == w.Key && n.Vlans == w.Vlans)))
        {
            if (now.View.AllNetworks.FirstOrDefault(n => n.Name == nic.Network && (n.Home is null || n.Home == self)) is { } network)
            {
                TrunkRules.Check(vm, nic.Vlans, network, now);
            }
        }
    }
}
