using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>The IPv4 addresses under which this host and its neighbours know the nodes.</summary>
internal static class NodeAddresses
{
    /// <summary>A rule can use only the sets of its own table.</summary>
    public static IEnumerable<NftSkeleton.SetDefinition> Sets { get; } =
        [new(NftSkeleton.Inet, "nodes4", "ipv4_addr"), new(NftSkeleton.Bridge, "nodes4", "ipv4_addr")];

    public static ValueList<IPAddress> Of(NodeId self, Underlay underlay, CatalogSnapshot now)
    {
        Sites? sites = underlay.IsInMesh ? new Sites(now) : null;

        // Two offices can have the same subnet. An address of the other office then belongs to another machine here.
        IEnumerable<IPAddress?> others =
            from node in now.View.Nodes
            where node.Key != self && OtherNodes.HasNotLeft(node.Key, now)
            let isElsewhere = sites?.Between(self, node.Key) == SiteDistance.Other
            from address in RuleParties.AddressesOf(node.Value)
            where !isElsewhere || underlay.Subnet?.Contains(address) != true
            select address;
        IPAddress?[] own =
        [
            underlay.Advertised.Address, .. underlay.Cards.Addresses.All, .. underlay.Links.Select(end => end.Address),
            ClusterAddress.Of(now.View),
        ];
        return [.. own.Concat(others).OfType<IPAddress>().Where(IsUsable).Distinct()];
    }

    public static IEnumerable<(string Set, string Element)> Elements(IEnumerable<IPAddress> addresses) =>
        addresses.SelectMany(_ => Sets, (address, set) => (set.Key, address.ToString()));

    private static bool IsUsable(IPAddress address) =>
        address.AddressFamily == AddressFamily.InterNetwork && !IPAddress.IsLoopback(address) && !address.Equals(IPAddress.Any);
}
