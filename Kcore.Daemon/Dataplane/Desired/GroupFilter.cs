using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Routing;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Connections that a guest accepts, or that it may open.</summary>
/// <param name="Source">The number of a set of groups (<see cref="GroupIntent.Sources"/>) at the other end. 0 if <paramref name="Network"/> is given, and for addresses in no group.</param>
/// <param name="Network">The addresses at the other end. Null if it is a set of groups.</param>
internal sealed record Admission(int Source, IPNetwork? Network, PortRange Ports)
{
    /// <summary>The <see cref="Source"/> of the hosts. It is larger than the number of any set of groups.</summary>
    public const int Hosts = 1 << 24;

    /// <summary>The protocols and ports, as two parts of an element.</summary>
    public IEnumerable<string> PortElements => Ports.Split().Select(part =>
        $"{Range(part.FirstProtocol, part.LastProtocol, Protocol)} . {Range(part.FirstPort, part.LastPort, Number)}");

    /// <param name="device">The first part of the elements, which identifies the guest.</param>
    /// <param name="sets">The sets for groups, for IPv4 and for IPv6.</param>
    public IEnumerable<(string Set, string Element)> Elements(string device, (string Groups, string V4, string V6) sets) =>
        from ports in PortElements
        select Network is not { } network ? (sets.Groups, $"{device} . {Number(Source)} . {ports}")
            : (network.BaseAddress.AddressFamily == AddressFamily.InterNetworkV6 ? sets.V6 : sets.V4, $"{device} . {ports} . {Subnets.Element(network)}");

    /// <summary>Writes a protocol as nft lists it.</summary>
    public static string Protocol(int number) => number switch
    {
        6 => "tcp",
        17 => "udp",
        _ => Number(number),
    };

    private static string Range(int first, int last, Func<int, string> text) => first == last ? text(first) : $"{Number(first)}-{Number(last)}";

    private static string Number(int number) => number.ToString(CultureInfo.InvariantCulture);
}

/// <summary>The connections that a guest with rules accepts and opens. Two filters with the same content are equal.</summary>
/// <param name="Admitted">Null if the guest accepts all connections.</param>
/// <param name="Outgoing">Null if the guest may connect to everything.</param>
internal sealed record NicFilter(ImmutableArray<Admission>? Admitted, ImmutableArray<Admission>? Outgoing = null)
{
    /// <summary>What the explicit outgoing rules cover (<see cref="GroupRule.IsExplicit"/>).</summary>
    public ValueList<Admission> Exemptions { get; init; } = [];

    public static (string Groups, string V4, string V6) AdmittedSets => (GroupFilter.Admitted, GroupFilter.Admitted4, GroupFilter.Admitted6);

    public static (string Groups, string V4, string V6) OutgoingSets => (OutgoingFilter.Reachable, OutgoingFilter.Reachable4, OutgoingFilter.Reachable6);

    public IEnumerable<(string Set, string Element)> Elements(string device) =>
        Elements(device, Admitted, GroupFilter.Filtered, AdmittedSets).Concat(Elements(device, Outgoing, OutgoingFilter.Limited, OutgoingSets));

    private static IEnumerable<(string Set, string Element)> Elements(string device, ImmutableArray<Admission>? list, string closed, (string, string, string) sets) =>
        list is { } known ? known.SelectMany(a => a.Elements(device, sets)).Prepend((closed, device)) : [];

    public bool Equals(NicFilter? other) =>
        other is not null && Same(Admitted, other.Admitted) && Same(Outgoing, other.Outgoing) && Exemptions.Equals(other.Exemptions);

    public override int GetHashCode() => HashCode.Combine(Admitted?.Length, Outgoing?.Length);

    private static bool Same(ImmutableArray<Admission>? a, ImmutableArray<Admission>? b) => a is { } one && b is { } other ? one.SequenceEqual(other) : a is null && b is null;
}

/// <summary>
/// The firewall rules that apply the rules of groups. They check frames where these leave the bridge towards a guest, so one chain serves neighbours, tunnels,
/// routed packets and published ports. The source address can be trusted, because every host checks it at the sender (<see cref="GuestGuard"/>).
/// </summary>
/// <remarks>
/// The rules need no connection tracking, which would end the connections of a guest that moves. Of a TCP connection they check only the first packet. For UDP,
/// a set remembers whom a guest asked.
/// </remarks>
internal static class GroupFilter
{
    /// <summary>Ports of guests that accept only what the other sets allow.</summary>
    public const string Filtered = "bridge filtered";

    /// <summary>Maps the addresses of guests to the number of their set of groups (<see cref="GroupIntent.Sources"/>).</summary>
    public const string Sources4 = "bridge sources4";

    /// <inheritdoc cref="Sources4"/>
    public const string Sources6 = "bridge sources6";

    /// <summary>The ports that are open for a set of groups.</summary>
    public const string Admitted = "bridge admitted";

    /// <summary>The ports that are open for a range of addresses.</summary>
    public const string Admitted4 = "bridge admitted4";

    /// <inheritdoc cref="Admitted4"/>
    public const string Admitted6 = "bridge admitted6";

    /// <summary>Addresses of this host, and those by which other hosts reach guests.</summary>
    public const string Hosts = "bridge hosts4";

    /// <inheritdoc cref="Hosts"/>
    public const string Hosts6 = "bridge hosts6";

    /// <summary>Refused packets, with their number. An element disappears if no packet matches it for <see cref="RefusedFor"/>.</summary>
    public const string Refused4 = "bridge refused4";

    /// <inheritdoc cref="Refused4"/>
    public const string Refused6 = "bridge refused6";

    /// <summary>The devices through which packets reach guests of other hosts. Empty if no group has rules.</summary>
    public const string Relays = "inet relays";

    /// <summary>
    /// What rules for addresses admit at the guests of all hosts, by the address of the guest. A host that passes packets on to another host replaces their
    /// source address, so only the first host can apply these rules.
    /// </summary>
    public const string Relayed4 = "inet relayed4";

    /// <inheritdoc cref="Relayed4"/>
    public const string Relayed6 = "inet relayed6";

    public static readonly TimeSpan RefusedFor = TimeSpan.FromHours(1);

    /// <summary>
    /// The largest time to live of packets that a host passes on to guests of other hosts under its own address. The own packets of a host have a larger one, so
    /// the other host can admit these alone. Packets in <see cref="Relayed4"/> keep their time to live, and are admitted like those of a host.
    /// </summary>
    public const int RelayedTtl = 32;

    /// <summary>The two ends of a UDP conversation.</summary>
    public const string Ends = "ip saddr . ip daddr . udp sport . udp dport";

    public const string Asked = "ipv4_addr . ipv4_addr . inet_service . inet_service";

    /// <summary>Later fragments have no ports. One with this offset could replace the flags of the first one (RFC 3128).</summary>
    public static readonly ImmutableArray<string> Fragments = ["meta l4proto tcp ip frag-off & 0x1fff == 1 drop", "ip frag-off & 0x1fff != 0 accept", "exthdr frag exists frag frag-off != 0 accept"];

    /// <summary>
    /// Where an IPv6 packet names its protocol: in its header, or in the header of a fragment. Keys of sets with intervals cannot use <c>meta l4proto</c>, because nft 1.0.6 makes
    /// the kernel swap the bytes of this single byte, which Linux 7.3 refuses. Packets with other extension headers therefore match only rules for all protocols.
    /// </summary>
    public static readonly ImmutableArray<string> Protocols6 = ["ip6 nexthdr", "frag nexthdr"];

    /// <summary>Accepts UDP packets that answer an earlier one.</summary>
    public static readonly ImmutableArray<string> Answers = [$"{Ends} @asked4 accept", "ip6 saddr . ip6 daddr . udp sport . udp dport @asked6 accept"];

    /// <summary>Remembers that a UDP packet can be answered.</summary>
    public static readonly ImmutableArray<string> Remember = ["update @asked4 { ip daddr . ip saddr . udp dport . udp sport }", "update @asked6 { ip6 daddr . ip6 saddr . udp dport . udp sport }"];

    /// <summary>The sets of ports that must never be open by mistake, not even for a moment.</summary>
    public static readonly ImmutableArray<string> Closed = [Filtered, OutgoingFilter.Limited, TrunkFilter.Ports];

    public static IEnumerable<NftSkeleton.SetDefinition> Sets { get; } =
    [
        Set("filtered", "ifname"),
        Set("hosts4", "ipv4_addr") with { Interval = true },
        Set("sources4", "ipv4_addr") with { Data = "mark" },
        Set("hosts6", "ipv6_addr") with { Interval = true },
        Set("sources6", "ipv6_addr") with { Data = "mark" },
        Set("admitted", "ifname . mark . inet_proto . inet_service") with { Interval = true, Counts = true },
        Set("admitted4", "ifname . inet_proto . inet_service . ipv4_addr") with { Interval = true, Counts = true },
        Set("admitted6", "ifname . inet_proto . inet_service . ipv6_addr") with { Interval = true, Counts = true },
        Set("asked4", Asked) with { Memory = new(TimeSpan.FromMinutes(3), 65_536) },
        Set("asked6", Asked.Replace('4', '6')) with { Memory = new(TimeSpan.FromMinutes(3), 65_536) },
        Set("talks4", Asked) with { Memory = new(TimeSpan.FromMinutes(3), 65_536) },
        Set("refused4", "ifname . ipv4_addr . inet_proto . inet_service") with { Memory = new(RefusedFor, 1024), Counts = true },
        Set("refused6", "ifname . ipv6_addr . inet_proto . inet_service") with { Memory = new(RefusedFor, 1024), Counts = true },
        new(NftSkeleton.Inet, "relays", "ifname", For: NftSkeleton.Uses.Relays),
        new(NftSkeleton.Inet, "relayed4", "ipv4_addr . inet_proto . inet_service . ipv4_addr", Interval: true, For: NftSkeleton.Uses.Relays),
        new(NftSkeleton.Inet, "relayed6", "ipv6_addr . inet_proto . inet_service . ipv6_addr", Interval: true, For: NftSkeleton.Uses.Relays),
    ];

    public static IEnumerable<NftSkeleton.ChainDefinition> Chains { get; } =
    [
        // After the check of source addresses (priority -250), so that nobody can pretend that a guest has asked.
        new(NftSkeleton.Bridge, "asked", "filter", "prerouting", -240,
        [
            "meta l4proto != udp accept",
            "iifname != @filtered accept",
            .. Remember,
        ],
        For: NftSkeleton.Uses.Groups),
        new(NftSkeleton.Bridge, "groups", "filter", "postrouting", 0,
        [
            // This rule accepts nearly all packets, so it comes first. Without a first packet they open no connection.
            "tcp flags & (syn | ack) != syn accept",
            "oifname != @filtered accept",
            // All packets of a UDP conversation pass this chain. The other sets take several times as long, so they are asked again only after some minutes.
            $"{Ends} @talks4 accept",
            "meta protocol arp accept",
            $"meta mark {PortGuard.Mark} accept",
            $"ip saddr @hosts4 ip ttl > {RelayedTtl} accept",
            $"ip6 saddr @hosts6 ip6 hoplimit > {RelayedTtl} accept",
            .. Fragments,
            "meta l4proto { icmp, igmp, ipv6-icmp } accept",
            "udp sport . udp dport { 67 . 68, 547 . 546 } accept",
            .. Answers,
            "meta mark set 0",
            "meta mark set ip saddr map @sources4",
            "meta mark set ip6 saddr map @sources6",
            $"meta l4proto udp oifname . meta mark . ip protocol . th dport @admitted add @talks4 {{ {Ends} }} accept",
            // Other protocols, and UDP if the set is full.
            .. Protocols6.Prepend("ip protocol").Select(protocol => $"oifname . meta mark . {protocol} . th dport @admitted accept"),
            "oifname . ip protocol . th dport . ip saddr @admitted4 accept",
            .. Protocols6.Select(protocol => $"oifname . {protocol} . th dport . ip6 saddr @admitted6 accept"),
            // Do not count broadcasts and multicasts, such as the requests of DHCP clients. All neighbours receive them, so they are no attempt to connect.
            "ether daddr & 01:00:00:00:00:00 == 01:00:00:00:00:00 drop",
            "update @refused4 { oifname . ip saddr . meta l4proto . th dport }",
            "update @refused6 { oifname . ip6 saddr . meta l4proto . th dport }",
            "drop",
        ],
        For: NftSkeleton.Uses.Groups),
        // These packets get the address of this host after this chain, so the other host could not distinguish them from its own.
        new(NftSkeleton.Inet, "relayed", "filter", "forward", -5,
        [
            $"{PortGuard.IsVouched4} iifname @relays meta mark set {PortGuard.Mark}",
            $"{PortGuard.IsVouched6} iifname @relays meta mark set {PortGuard.Mark}",
            "oifname != @relays accept",
            "ip saddr @routed4 accept",
            // Guests of nat networks on different hosts can have the same address. A rule for it means the guest on the host of the member.
            "ip saddr . ip saddr != @inside4 ip daddr . ip protocol . th dport . ip saddr @relayed4 accept",
            $"ip ttl > {RelayedTtl + 1} ip ttl set {RelayedTtl + 1}",
        ],
        For: NftSkeleton.Uses.Relays)
        {
            Rules6 =
            [
                "ip6 saddr @routed6 accept",
                .. Protocols6.Select(protocol => $"ip6 saddr . ip6 saddr != @inside6 ip6 daddr . {protocol} . th dport . ip6 saddr @relayed6 accept"),
                $"ip6 hoplimit > {RelayedTtl + 1} ip6 hoplimit set {RelayedTtl + 1}",
            ],
        },
    ];

    public static IEnumerable<(string Set, string Element)> RelayElements { get; } = [(Relays, TransitIntent.Device), (Relays, TransitIntent.SecretDevice)];

    /// <summary>Returns only the rules of groups and of VLANs for the guests of a network. Null if there are none.</summary>
    public static NftContribution? RulesOf(NftContribution network) =>
        network.Elements.Where(e => e.Set is Filtered or Admitted or Admitted4 or Admitted6 or TrunkFilter.Ports or TrunkFilter.Allowed
            or PortGate.Ports
            or OutgoingFilter.Limited or OutgoingFilter.Reachable or OutgoingFilter.Reachable4 or OutgoingFilter.Reachable6).ToImmutableArray() is { IsEmpty: false } rules ? network with { Elements = rules } : null;

    private static NftSkeleton.SetDefinition Set(string name, string type) => new(NftSkeleton.Bridge, name, type, For: NftSkeleton.Uses.Groups);
}
