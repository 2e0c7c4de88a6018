using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>Checks whether a network can exist on a single node. The checks use only the catalog, so every node gets the same result.</summary>
internal static class LocalNetworkChecks
{
    /// <exception cref="RefusedException">FailedPrecondition or AlreadyExists; the message names the conflict.</exception>
    public static void Check(string name, NetworkSpec spec, NodeId home, CatalogSnapshot now)
    {
        CheckUplinkFree(name, spec, home, now);

        // The subnet of a bridge network belongs to an external network, so overlaps with it are allowed.
        if (!spec.IsTranslated)
        {
            return;
        }

        bool overlays = !(now.View.Nodes.TryGetValue(home, out NodeFact? host) && host.VxlanDisabled);
        Network? overlapping = now.View.AllNetworks.FirstOrDefault(n =>
            (n.Spec.Type == NetworkType.Vxlan || n.Spec.IsTranslated)
            && (n.Home is null ? overlays : n.Home == home)
            && n.Name != name
            && HostSubnets.Overlap(n.Spec.Subnet, spec.Subnet));
        if (overlapping is not null)
        {
            throw Overlaps(spec.Subnet, $"network '{overlapping.Name}'", overlapping.Spec.Subnet);
        }

        CheckTunnels(spec.Subnet, now);
        PortChecks.Check(name, spec, home, now);
    }

    /// <exception cref="RefusedException">FailedPrecondition: the subnet contains an address at which a node is reached.</exception>
    public static void CheckTunnels(IPNetwork subnet, CatalogSnapshot now)
    {
        if (now.View.TransitRange is { } range && HostSubnets.Overlap(subnet, range))
        {
            throw Overlaps(subnet, "the addresses of the nodes for routing between hosts", range);
        }

        if (ClusterLinks.Of(now.View).Where(link => HostSubnets.Overlap(subnet, link)).ToArray() is [var taken, ..])
        {
            throw Overlaps(subnet, "a link between hosts", taken);
        }

        IPNetwork? ofMesh = MeshRanges.Overlapping(subnet, now);
        if (ofMesh is not null)
        {
            throw Overlaps(subnet, "the addresses of the nodes in the mesh", ofMesh.Value);
        }

        foreach (NodeFact node in now.View.Nodes.Values.OrderBy(n => n.Name, StringComparer.Ordinal))
        {
            if (subnet.Contains(node.HostAddress))
            {
                throw Overlaps(subnet, $"the tunnel address of node {node.Name}", new IPNetwork(node.HostAddress, 32));
            }
        }
    }

    public static NetworkConflictException Overlaps(IPNetwork wanted, string other, IPNetwork taken) => new(
        ErrorCode.FailedPrecondition,
        $"subnet {wanted} overlaps {taken} of {other}",
        [],
        OtherSubnets.Changes(wanted.PrefixLength));

    /// <summary>The address of published ports: the configured one, otherwise the address of the node.</summary>
    public static IPAddress? ExternalOf(NetworkSpec spec, NodeId home, CatalogView view) =>
        spec.HasExternalIp ? spec.ExternalIp
        : view.Nodes.TryGetValue(home, out NodeFact? host) ? host.HostAddress
        : null;

    /// <summary>A device can be a port of only one bridge, and each VLAN id can exist only once on a device.</summary>
    /// <exception cref="RefusedException">FailedPrecondition: another network has the device on this node.</exception>
    public static void CheckUplinkFree(string name, NetworkSpec spec, NodeId node, CatalogSnapshot now)
    {
        // Without an uplink, a network on all nodes finds the device by its subnet.
        bool IsSame(NetworkSpec with) => spec.VlanId == with.VlanId && spec.UplinkOf(node) == with.UplinkOf(node)
            && (spec.UplinkOf(node) is not null || spec.VlanId != 0 || (spec.AllNodes == with.AllNodes && (!spec.AllNodes || spec.Subnet == with.Subnet)));
        IEnumerable<Network> here = now.View.AllNetworks.Where(n => n.Name != name && (n.Home == node || n.Spec.AllNodes));
        if (Leads(spec) && here.FirstOrDefault(n => Leads(n.Spec) && IsSame(n.Spec)) is { } other)
        {
            string device = spec.UplinkOf(node) ?? (spec.AllNodes ? "the NIC of the host's LAN" : "the gateway interface");
            throw Errors.Precondition(
                spec.VlanId == 0 ? $"{device} is the uplink of network '{other.Name}'" : $"VLAN {spec.VlanId} of {device} belongs to network '{other.Name}'",
                Remedy.ShowNetwork(other.Name), "another --uplink or --vlan-id is possible");
        }
    }

    private static bool Leads(NetworkSpec spec) => spec.VlanId != 0 || (spec.Type == NetworkType.Bridge && spec.Uplink != NetworkSpec.NoUplink);
}
