using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>The addresses that Kcore knows in the LANs of the hosts. Their users count also while they are off. Pure.</summary>
internal static class LanAddresses
{
    /// <summary>Returns the node or the NIC in a LAN that has an address, or null.</summary>
    public static string? UserOf(IPAddress address, CatalogView view) => NodeWith(address, view) ?? view.LanNetworks
        .SelectMany(network => view.NicsOf(network.Uid).Where(n => address.Equals(n.Fact.Address)), (network, nic) => (network.Name, Nic: nic.Fact.Name))
        .Select(user => $"NIC '{user.Nic}' of network '{user.Name}'")
        .FirstOrDefault();

    /// <exception cref="RefusedException">AlreadyExists: a guest in the LAN would cut off a host, or the address of the cluster.</exception>
    public static void CheckGuest(IPAddress address, Network network, CatalogView view)
    {
        if (network.Spec.AllNodes && HostWith(address, view) is { } user)
        {
            throw Errors.Exists(
                $"ip {address} is the address of {user}",
                Remedy.ShowNetwork(network.Name), "without --ip, the guest asks the DHCP server of the LAN");
        }
    }

    /// <summary>Returns the node that has an address, "the cluster", or null.</summary>
    public static string? HostWith(IPAddress address, CatalogView view) =>
        address.Equals(ClusterAddress.Of(view)) ? "the cluster" : NodeWith(address, view);

    private static string? NodeWith(IPAddress address, CatalogView view) =>
        view.Nodes.Values.FirstOrDefault(n => n.HostAddress.Equals(address) || n.CardAddresses.All.Contains(address)) is { } node
            ? $"node {node.Name}"
            : null;
}
