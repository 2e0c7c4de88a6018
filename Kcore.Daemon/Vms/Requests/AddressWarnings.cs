using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>Finds the NICs of a VM that get no address by themselves. Pure.</summary>
internal static class AddressWarnings
{
    /// <summary>
    /// Returns a warning for each overlay without DHCP, on which only cloud-init tells a guest its address. An imported VM has no seed for cloud-init, and
    /// Windows and installers do not read theirs.
    /// </summary>
    public static ImmutableArray<string> Of(VmRecord vm, IEnumerable<VmNic> nics, CatalogView view) =>
    [
        .. from nic in nics.DistinctBy(n => n.Network)
           where vm.Os is not null || vm.Hardware is not null
           where view.Networks.GetValueOrDefault(nic.Network)?.Spec is { Type: NetworkType.Vxlan, Dhcp: false }
           select $"VM '{vm.Name}' gets no address on network '{nic.Network}' unless you configure it in the guest, because the network has no DHCP server; "
               + $"to turn one on: kctl set network {nic.Network} --dhcp",
    ];
}
