using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Groups;

/// <summary>A network in which the IPv6 address of each guest follows from its IPv4 address (<see cref="Ipv6.AddressOf"/>).</summary>
/// <param name="IsRouted">Containers of a routed network get their two addresses independently, from the two subnets of their host.</param>
internal sealed record DualStack(IPNetwork Subnet, IPNetwork Prefix, bool IsRouted)
{
    /// <summary>The number of bits in an IPv6 address before the IPv4 address.</summary>
    private const int Offset = 96;

    /// <summary>Returns the networks whose guests reach the guests of a node under their own addresses.</summary>
    public static ImmutableArray<DualStack> On(NodeId node, CatalogView view) =>
    [
        .. from network in view.AllNetworks
           where (network.Home is null || network.Home == node) && network.Spec.Prefix6 is not null
           orderby network.Name
           select new DualStack(network.Spec.Subnet, network.Prefix6!.Value, network.Spec.IsRouted),
    ];

    /// <summary>Returns the IPv6 addresses of exactly those guests whose IPv4 addresses are in a range. Null if there is no such range.</summary>
    public IPNetwork? CounterpartOf(IPNetwork range) =>
        range.BaseAddress.AddressFamily != Subnet.BaseAddress.AddressFamily ? null
        : range.PrefixLength <= Subnet.PrefixLength ? (range.Contains(Subnet.BaseAddress) ? InPrefix(Subnet) : null)
        : !IsRouted && Subnet.Contains(range.BaseAddress) ? InPrefix(range)
        : null;

    private IPNetwork InPrefix(IPNetwork range) => new(Ipv6.AddressOf(Prefix, range.BaseAddress), Offset + range.PrefixLength);
}
