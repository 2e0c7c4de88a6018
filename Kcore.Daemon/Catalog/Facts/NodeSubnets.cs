using System.Net;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>
/// Divides the range of a routed network into one subnet for each node. The lease of a node has the first address of its subnet, so the log assigns each subnet
/// only once. Pure.
/// </summary>
internal static class NodeSubnets
{
    /// <summary>The largest number of subnets in one network, as a power of two. Each node searches them for a free one.</summary>
    private const int MaxBits = 12;

    public static bool IsPossible(int rangePrefix, int nodePrefix) => nodePrefix > rangePrefix && nodePrefix <= 30 && nodePrefix - rangePrefix <= MaxBits;

    public static int Count(NetworkSpec network) => 1 << (network.NodePrefix - network.PrefixLength);

    /// <param name="address">An address of the subnet.</param>
    public static IPNetwork Of(NetworkSpec network, IPAddress address) => Ipv4.Subnet(address, network.NodePrefix);

    /// <summary>Returns the IPv6 subnet that belongs to an IPv4 subnet: the prefix of the network, and the IPv4 subnet at the end.</summary>
    public static IPNetwork Ipv6Of(IPNetwork prefix, IPNetwork subnet) => new(Ipv6.AddressOf(prefix, subnet.BaseAddress), 96 + subnet.PrefixLength);

    /// <summary>Returns the address that represents a subnet in the log. It is also the address of the node in the subnet.</summary>
    /// <param name="index">From 0 to <see cref="Count"/> - 1.</param>
    public static IPAddress AddressOf(NetworkSpec network, int index) =>
        Ipv4.ToAddress(Ipv4.ToNumber(network.Subnet.BaseAddress) + ((uint)index << (32 - network.NodePrefix)) + 1);

    /// <summary>Returns the subnet that a node should request. Null if none is free.</summary>
    /// <param name="taken">The addresses of all subnets in use.</param>
    /// <param name="rank">Number of other nodes that need a subnet and come first. So nodes that start together request different subnets.</param>
    public static IPAddress? Free(NetworkSpec network, IReadOnlySet<IPAddress> taken, int rank)
    {
        IPAddress[] free = [.. Enumerable.Range(0, Count(network)).Select(i => AddressOf(network, i)).Where(a => !taken.Contains(a))];
        return free.Length == 0 ? null : free[rank % free.Length];
    }
}
