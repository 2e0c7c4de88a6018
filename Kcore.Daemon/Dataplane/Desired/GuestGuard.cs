using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Netlink.Packet;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Why a frame of a guest was dropped at its port.</summary>
internal enum DropReason
{
    /// <summary>The source MAC is not that of the NIC.</summary>
    Mac,

    /// <summary>The IPv4 source address is not that of the NIC.</summary>
    Address,

    /// <summary>An ARP packet contains a sender MAC or address that is not that of the NIC.</summary>
    Arp,

    /// <summary>An answer of a DHCP server (IPv4 or IPv6).</summary>
    Dhcp,

    /// <summary>An IPv6 router advertisement or redirect.</summary>
    Router,

    /// <summary>The IPv6 source address is not that of the NIC.</summary>
    Address6,

    /// <summary>An IPv6 neighbour advertisement for an address that is not that of the NIC.</summary>
    Neighbour,

    /// <summary>A guest in a LAN sends with the address of a node.</summary>
    Node,
}

/// <summary>
/// The firewall rules that keep guests from using foreign source addresses and from acting as DHCP server or IPv6 router. There is one set of ports for each
/// reason. A frame that matches a port in such a set is dropped, so the sets count the dropped frames by port and reason.
/// </summary>
internal static class GuestGuard
{
    private static readonly ImmutableArray<(DropReason Reason, string Set)> _sets =
    [
        (DropReason.Mac, "not_mac"),
        (DropReason.Address, "not_ip"),
        (DropReason.Arp, "not_arp"),
        (DropReason.Dhcp, "not_dhcp"),
        (DropReason.Router, "not_router"),
        (DropReason.Address6, "not_ip6"),
        (DropReason.Neighbour, "not_nd"),
    ];

    /// <summary>The target of a neighbour advertisement (RFC 4861, section 4.4). nft 1.0.6 has no name for this field.</summary>
    private const string Target = "@th,64,128";

    /// <summary>Accepts TCP over IPv6 before the checks for other frames.</summary>
    private const string Usual6 = "tcp flags & syn == 0 iifname . ether saddr . ip6 saddr @guest_pairs6 accept";

    private const string Targets6 = "bridge targets6";

    /// <summary>Ports whose IPv6 source address is checked.</summary>
    public const string Checked6 = "bridge not_ip6";

    /// <summary>The MAC and the IPv6 address that a guest's port may use as source, for guests that are known to use the address. One lookup checks both.</summary>
    public const string GuestPairs6 = "bridge guest_pairs6";

    /// <summary>
    /// Ports whose guests may use an IPv6 address but are not known to do so. A port counts the packets that show it: those from the address, and the question of a
    /// guest whether the address is free (RFC 4862, section 5.4), which comes first.
    /// </summary>
    public const string Quiet6 = "bridge quiet6";

    public static IEnumerable<NftSkeleton.SetDefinition> Sets =>
    [
        .. _sets.Select(s => new NftSkeleton.SetDefinition(NftSkeleton.Bridge, s.Set, "ifname", Counts: true, For: IsOfIpv6(s.Reason) ? NftSkeleton.Uses.Ipv6 : NftSkeleton.Uses.None)),
        new(NftSkeleton.Bridge, "guest_pairs6", "ifname . ether_addr . ipv6_addr", For: NftSkeleton.Uses.Ipv6),
        new(NftSkeleton.Bridge, "quiet6", "ifname", Counts: true, For: NftSkeleton.Uses.Ipv6),
        new(NftSkeleton.Bridge, "targets6", $"ifname . {NftSkeleton.Integer}", Expression: $"iifname . {Target}", For: NftSkeleton.Uses.Ipv6),
    ];

    /// <summary>
    /// These rules accept nearly all frames, so they come first. Frames from other nodes were checked there, and TCP needs no further checks. The name
    /// prefix is safe, because no guest's port can have such a name (DesiredStateBuilder). Comparing it is much faster than a set lookup. The first
    /// packets of a TCP connection go on to <see cref="SegmentLimit"/>.
    /// </summary>
    private static readonly ImmutableArray<string> _usual =
    [
        $"iifname \"{DerivedNames.TunnelNames}*\" {NftSkeleton.NoGateway} accept",
        "tcp flags & syn == 0 iifname . ether saddr . ip saddr @guest_pairs accept",
    ];

    /// <summary>
    /// The rules for frames from guests, evaluated before the bridge forwards a frame. Frames from a port that is in no set are accepted. Frames to a DHCP
    /// client port are always from a server, whatever their source port is. A guest without an address uses 0.0.0.0 to request one. It also uses 0.0.0.0 as ARP
    /// sender to check whether its address is free (RFC 5227).
    /// </summary>
    private static readonly ImmutableArray<string> _checks =
    [
        "iifname @tunnels ether saddr @gateway_macs drop",
        "iifname . arp saddr ip @gateways4 drop",
        "iifname . arp daddr ip @gateways4 drop",
        "iifname @tunnels accept",
        "iifname . ether saddr != @guest_macs iifname @not_mac drop",
        "meta protocol ip udp dport 68 iifname @not_dhcp drop",
        "meta protocol ip6 udp dport 546 iifname @not_dhcp drop",
        "icmpv6 type nd-router-advert iifname @not_router drop",
        "icmpv6 type nd-redirect iifname @not_router drop",
        "iifname . ip saddr @guest_ips accept",
        "ip saddr 0.0.0.0 udp dport 67 accept",
        "meta protocol ip iifname @not_ip drop",
        "iifname . arp saddr ether . arp saddr ip @guest_pairs accept",
        "arp saddr ip 0.0.0.0 accept",

        // The guest only answers the two questions by which Kcore searches for its address (AddressFrames.Questions), so this is no claim.
        $"arp daddr ip {AddressFrames.Asker} drop",
        "arp daddr ip 0.0.0.0 iifname . arp daddr ether @guest_macs drop",
        "meta protocol arp iifname @not_arp drop",
    ];

    /// <summary>
    /// The rules for IPv6, after the others. Guests choose their link-local addresses themselves, so only that of the gateway is checked. A guest without an
    /// address checks whether its address is free, asks for routers and announces its multicast groups.
    /// </summary>
    public static ImmutableArray<string> Rules6 { get; } =
    [
        $"icmpv6 type nd-neighbor-advert iifname . {Target} != @targets6 @th,64,16 & 0xffc0 != 0xfe80 iifname @not_nd drop",
        $"icmpv6 type nd-neighbor-advert {Target} {Number(Ipv6.Router)} iifname @not_nd drop",
        "iifname . ether saddr . ip6 saddr @guest_pairs6 accept",

        // The field is the source address (RFC 8200, section 3). It is compared as a number, because the set contains numbers.
        "meta protocol ip6 iifname . @nh,64,128 @targets6 iifname @quiet6 accept",
        $"ip6 saddr {Ipv6.Router} iifname @not_ip6 drop",
        "ip6 saddr fe80::/10 accept",
        $"ip6 saddr :: icmpv6 type nd-neighbor-solicit iifname . {Target} @targets6 iifname @quiet6 accept",
        "ip6 saddr :: icmpv6 type { nd-neighbor-solicit, nd-router-solicit, mld-listener-report, mld-listener-done, mld2-listener-report } accept",
        "meta protocol ip6 iifname @not_ip6 drop",
    ];

    public static IEnumerable<NftSkeleton.ChainDefinition> Chains =>
    [
        Chain([.. _usual, SegmentLimit.Place, .. _checks]) with { NotFor = NftSkeleton.Uses.Ipv6 },
        Chain([.. _usual, Usual6, SegmentLimit.Place, .. _checks, .. Rules6]) with { For = NftSkeleton.Uses.Ipv6 },
    ];

    private static NftSkeleton.ChainDefinition Chain(ImmutableArray<string> rules) => new(NftSkeleton.Bridge, "guests", "filter", "prerouting", -250, rules);

    private static bool IsOfIpv6(DropReason reason) => reason is DropReason.Address6 or DropReason.Neighbour;

    private static string Number(IPAddress address) => $"0x{Convert.ToHexStringLower(address.GetAddressBytes())}";

    /// <summary>
    /// Returns the elements that guard one NIC. The checks of a family apply only if Kcore assigned an address of it to the NIC. On a host that cannot have the IPv6
    /// of the network, guests must not take the addresses of guests on other hosts either.
    /// </summary>
    public static IEnumerable<(string Set, string Element)> Elements(LocalNicIntent nic)
    {
        bool bound = nic.Address is { AddressFamily: AddressFamily.InterNetwork };
        string mac = DerivedNames.MacText(nic.Mac);
        foreach ((DropReason reason, string set) in _sets)
        {
            if (IsOfIpv6(reason) ? nic.Address6 is not null || nic.LacksIpv6 : bound || reason is not (DropReason.Address or DropReason.Arp))
            {
                yield return ($"{NftSkeleton.Bridge} {set}", nic.Device);
            }
        }

        yield return (NftSkeleton.GuestMacs, $"{nic.Device} . {mac}");
        if (bound)
        {
            yield return (NftSkeleton.GuestIps, $"{nic.Device} . {nic.Address}");
            yield return (NftSkeleton.GuestPairs, $"{nic.Device} . {mac} . {nic.Address}");
        }

        if (nic.Address6 is { } second)
        {
            yield return nic.UsesIpv6 ? (GuestPairs6, $"{nic.Device} . {mac} . {second}") : (Quiet6, nic.Device);
            yield return (Targets6, $"{nic.Device} . {Number(second)}");
        }
    }

    /// <summary>Returns the elements that only show whether a guest uses its IPv6 address, for guests that may use all addresses.</summary>
    public static IEnumerable<(string Set, string Element)> Watched(LocalNicIntent nic) =>
        nic is { UsesIpv6: false, Address6: { } second } ? [(Quiet6, nic.Device), (Targets6, $"{nic.Device} . {Number(second)}")] : [];

    /// <inheritdoc cref="ReconcileStatus.Heard6"/>
    public static string Heard6(NftTables? tables) => string.Join(
        ' ', (tables?.Counts ?? []).Where(c => c.Key.Set == Quiet6 && c.Value.Packets > 0).Select(c => c.Key.Element).Order(StringComparer.Ordinal));

    /// <summary>Returns the frames dropped at the ports of guests, as counted in the tables.</summary>
    public static IEnumerable<(string Device, DropReason Reason, FrameCount Count)> Drops(NftTables? tables) =>
        from set in _sets.Select(s => (s.Reason, Key: $"{NftSkeleton.Bridge} {s.Set}"))
            .Append((Reason: DropReason.Arp, Key: LanGuard.Ports))
            .Append((Reason: DropReason.Node, Key: LanGuard.Guests))
        from count in tables?.Counts ?? []
        where count.Value.Packets > 0 && count.Key.Set == set.Key
        orderby count.Key.Element, set.Reason
        select (count.Key.Element, set.Reason, count.Value);
}
