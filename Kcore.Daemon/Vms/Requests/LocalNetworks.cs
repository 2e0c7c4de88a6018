using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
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
        return local is null ? null
            : $"VM '{vm.Name}' can neither move nor be protected while it is on network '{local.Name}', which exists only on node {now.NameOf(self)}; "
                + (LanAdvice.Concerns(local)
                    ? $"{LanAdvice.Hint}; next: {LanAdvice.NextFor(local, vm.Name, vm.Nics.Select(n => n.Network), now)}"
                    : $"to use a vxlan network instead: {now.View.OverlayFor(local.Name, vm.Name, vm.Nics.Select(n => n.Network))}");

        bool IsElsewhere(Network bridge) => now.View.LocalNetworks.Any(n => n.Name == bridge.Name && n.Home != self && n.Spec.Type == NetworkType.Bridge);
    }
}
