using System.Net;
using System.Net.Sockets;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Addressing;

/// <summary>This node's part in the mesh, while the mesh is up.</summary>
/// <param name="IsAdvertised">False while the cluster tests the mesh or leaves it. Other nodes then use the address of the host.</param>
internal sealed record MeshUse(IPAddress Address, bool IsAdvertised)
{
    /// <summary>The public address of the NAT router in front of this host, as last seen. Null without one.</summary>
    public IPAddress? RouterAddress { get; init; }

    /// <summary>The second range of the device, while the range of the mesh changes.</summary>
    public IPNetwork? OtherRange { get; init; }
}

/// <summary>
/// The addresses of a cluster whose nodes reach each other through the mesh. All of them follow from the number that the Raft log has
/// given to a node (docs/decisions/mesh.md). The lower half of the range is for members, and the upper half for nodes that join.
/// </summary>
internal static class MeshAddresses
{
    public const string Device = "kwg0";

    public const int PrefixLength = 17;

    /// <summary>Reserved (RFC 1112). Each node has a /18 here, through which others reach the nodes that it relays for.</summary>
    public const string RelayRangeText = "240.0.0.0/4";

    private const int NumberBits = 14;
    private const uint NumberMask = (1u << NumberBits) - 1;

    /// <summary>
    /// In the range for benchmarks (RFC 2544). Probes and paths name a node by its address here, whatever range the cluster uses. So a
    /// change of the range disturbs no path.
    /// </summary>
    public static IPNetwork DefaultRange { get; } = IPNetwork.Parse("198.18.0.0/17");

    public static IPNetwork RelayRange { get; } = IPNetwork.Parse(RelayRangeText);

    public static IPNetwork RangeOf(IPAddress node) => Ipv4.Subnet(node, PrefixLength);

    /// <summary>Returns whether an address is in the range of a node. False if the node has no address in the mesh.</summary>
    public static bool IsInRangeOf(IPAddress? node, IPAddress address) => IsIpv4(node) && RangeOf(node!).Contains(address);

    public static bool IsRelayed(IPAddress address) => RelayRange.Contains(address);

    public static bool IsTemporary(IPAddress node) => IsIpv4(node) && Offset(node) > NumberMask;

    /// <summary>Returns the address with which a node joins. It follows from the id, so it is not always unique.</summary>
    public static IPAddress TemporaryOf(NodeId node) =>
        Ipv4.ToAddress(Ipv4.ToNumber(DefaultRange.BaseAddress) + NumberMask + 1 + (uint)(node.Value % NumberMask));

    /// <summary>Returns the address of a node in another range of the mesh. A temporary address stays temporary.</summary>
    public static IPAddress Moved(IPAddress node, IPNetwork range) => Ipv4.ToAddress(Ipv4.ToNumber(range.BaseAddress) + Offset(node));

    /// <summary>Returns the address of a node in a range, given its address in any other range of the nodes.</summary>
    public static IPAddress In(IPNetwork range, IPAddress node) => Ipv4.ToAddress(Ipv4.ToNumber(range.BaseAddress) + NumberOf(node));

    public static IPNetwork RangeOfRelay(IPAddress relay) =>
        new(Ipv4.ToAddress(Ipv4.ToNumber(RelayRange.BaseAddress) + (NumberOf(relay) << NumberBits)), 32 - NumberBits);

    /// <summary>Returns the address at which a relay forwards packets to a node.</summary>
    public static IPAddress Via(IPAddress relay, IPAddress node) => In(RangeOfRelay(relay), node);

    /// <summary>The reverse of <see cref="Via"/>. Returns null for an address that belongs to no relay.</summary>
    public static IPAddress? RelayOf(IPAddress via) =>
        IsRelayed(via) ? In(DefaultRange, Ipv4.ToAddress(Ipv4.ToNumber(via) >> NumberBits)) : null;

    private static uint NumberOf(IPAddress node) => Ipv4.ToNumber(node) & NumberMask;

    private static uint Offset(IPAddress node) => Ipv4.ToNumber(node) & ~Ipv4.Mask(PrefixLength);

    private static bool IsIpv4(IPAddress? address) => address?.AddressFamily == AddressFamily.InterNetwork;
}
