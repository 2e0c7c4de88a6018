using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;

namespace Kcore.Netlink.Route;

/// <summary>IFF_* (linux/if.h).</summary>
[Flags]
public enum LinkFlags : uint
{
    None = 0,
    Up = 0x1,
    Broadcast = 0x2,
    Loopback = 0x8,
    PointToPoint = 0x10,
    Running = 0x40,
    NoArp = 0x80,
    Promiscuous = 0x100,
    Multicast = 0x1000,
    LowerUp = 0x10000,
}

/// <summary>State of a network device, as reported by the kernel.</summary>
/// <remarks>Do not compare whole records, because two records with alternative names are never equal. Compare the relevant fields.</remarks>
public sealed record LinkInfo
{
    public required int Index { get; init; }

    public required string Name { get; init; }

    public required LinkFlags Flags { get; init; }

    /// <summary>ARPHRD_* (linux/if_arp.h): 1 Ethernet, 772 loopback, 0xFFFE none.</summary>
    public ushort HardwareType { get; init; }

    /// <summary>IFLA_INFO_KIND, such as "bridge", "vxlan", "veth" or "tun". Null for hardware devices and loopback.</summary>
    public string? Kind { get; init; }

    /// <summary>Whether the link is a TAP or TUN device with several queues (IFLA_TUN_MULTI_QUEUE).</summary>
    public bool IsMultiQueue { get; init; }

    /// <summary>The user who may open a TAP or TUN device (IFLA_TUN_OWNER). Null if it has no owner.</summary>
    public uint? TapOwner { get; init; }

    /// <summary>
    /// Whether a program has a TAP or TUN device open. For a device with one queue, the kernel tells this only by the carrier, and so only
    /// while the device is up.
    /// </summary>
    public bool IsTapOpen { get; init; }

    public PhysicalAddress? Mac { get; init; }

    /// <summary>In bytes.</summary>
    public int Mtu { get; init; }

    /// <summary>Index of the bridge or other master device that the link is a port of.</summary>
    public int? Master { get; init; }

    public uint Group { get; init; }

    public string? Alias { get; init; }

    public ImmutableArray<string> AltNames { get; init; } = [];

    /// <summary>RFC 2863 operational state; 6 is up.</summary>
    public byte OperationalState { get; init; }

    /// <summary>
    /// Index of the related link, such as the veth peer or the underlay device. If <see cref="LinkNamespaceId"/> is set, the index belongs to that namespace.
    /// </summary>
    public int? LinkedIndex { get; init; }

    /// <summary>Id of the namespace that contains the link <see cref="LinkedIndex"/>. The id is valid only in the namespace of this link.</summary>
    public int? LinkNamespaceId { get; init; }

    public BridgeInfo? Bridge { get; init; }

    public VxlanInfo? Vxlan { get; init; }

    public VlanInfo? Vlan { get; init; }

    /// <summary>Bridge port flags of this link. Null if its master is not a bridge.</summary>
    public BridgePortInfo? Port { get; init; }

    /// <summary>Settings that are also available as files below <c>/proc/sys/net</c>.</summary>
    public LinkSettings Settings { get; init; }

    public bool IsUp => Flags.HasFlag(LinkFlags.Up);
}

/// <summary>
/// Settings of a link from <c>/proc/sys/net/ipv4/conf</c> and <c>ipv6/conf</c>. A value is null if the kernel has no such setting for the link.
/// </summary>
public readonly record struct LinkSettings(int? ReversePathFilter, int? ArpIgnore, int? AcceptRouterAdvertisements, int? DisableIpv6)
{
    /// <summary>How the kernel generates the IPv6 link-local address: 0 from the MAC, 1 not at all.</summary>
    public int? AddressGeneration { get; init; }
}

/// <summary>The bridge settings that Kcore manages.</summary>
/// <param name="ForwardDelay">In hundredths of a second, as in the kernel.</param>
/// <param name="Ageing">In hundredths of a second, as in the kernel.</param>
public sealed record BridgeInfo(bool Stp, uint ForwardDelay, bool MulticastSnooping, uint Ageing)
{
    /// <summary>True if the bridge passes the frames of a VLAN only to its members. This includes the bridge device itself.</summary>
    public bool FiltersVlans { get; init; }
}

/// <summary>Settings of a VLAN device. Its parent device is <see cref="LinkInfo.LinkedIndex"/>.</summary>
/// <param name="Protocol">0x8100 for 802.1Q, 0x88a8 for 802.1ad.</param>
public sealed record VlanInfo(ushort Id, ushort Protocol);

/// <summary>Settings of a VXLAN device.</summary>
public sealed record VxlanInfo
{
    public uint Vni { get; init; }

    public IPAddress? Local { get; init; }

    /// <summary>Default remote address or multicast group. Null on the devices that Kcore creates.</summary>
    public IPAddress? Remote { get; init; }

    /// <summary>UDP destination port.</summary>
    public ushort Port { get; init; }

    public bool Learning { get; init; }

    public byte Ttl { get; init; }

    /// <summary>Index of the device through which tunnel packets are sent. If null, the routing table decides.</summary>
    public int? Underlay { get; init; }

    public bool Proxy { get; init; }

    /// <summary>True if the device takes VNI and destination from packet metadata ("external"). False on the devices that Kcore creates.</summary>
    public bool CollectMetadata { get; init; }
}

/// <summary>Flags of a bridge port.</summary>
public sealed record BridgePortInfo
{
    public bool Learning { get; init; }

    public bool UnicastFlood { get; init; }

    public bool MulticastFlood { get; init; }

    public bool BroadcastFlood { get; init; }

    public bool NeighbourSuppress { get; init; }

    public bool Isolated { get; init; }

    public bool Locked { get; init; }

    public bool Hairpin { get; init; }

    public bool BpduGuard { get; init; }
}
