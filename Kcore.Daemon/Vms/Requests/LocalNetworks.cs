using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>Finds the networks that tie a VM to its node. Pure.</summary>
internal static class LocalNetworks
{
    /// <summary>Returns a warning with the way out if a network of the VM exists only on its node. Otherwise null.</summary>
    public static string? WarningOf(VmRecord vm, NodeId self, CatalogSnapshot now)
    {
        Network? local = vm.Nics.Select(nic => now.View.LocalNetworks.FirstOrDefault(n => n.Name == nic.Network && n.Home == self))
            .FirstOrDefault(n => n is not null && (n.Spec.Type == NetworkType.Nat || !IsElsewhere(n)));
        if (local is null)
        {
            return null;
        }

        string[] overlays = [.. now.View.Networks.Values.Where(n => n.Spec.Type == NetworkType.Vxlan).Select(n => n.Name)];
        string detach = $"kctl detach nic --vm {vm.Name} --network {local.Name}";
        string way = overlays.Length == 0 ? $"VMs on a vxlan network can: {now.View.OverlayInstead(local.Name)}"
            : vm.Nics.Any(nic => overlays.Contains(nic.Network)) ? $"it can without this NIC: {detach}"
            : $"it can on network '{overlays[0]}': kctl attach nic --vm {vm.Name} --network {overlays[0]} && {detach}";
        return $"VM '{vm.Name}' can neither move nor be protected, because its network '{local.Name}' exists only on node {now.NameOf(self)}; {way}";

        bool IsElsewhere(Network bridge) => now.View.LocalNetworks.Any(n => n.Name == bridge.Name && n.Home != self && n.Spec.Type == NetworkType.Bridge);
    }
}
