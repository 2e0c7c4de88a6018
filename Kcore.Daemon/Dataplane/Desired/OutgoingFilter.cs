namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// The firewall rules that limit what guests may connect to. They check frames where these enter the bridge from a guest, so one chain serves neighbours, tunnels and the
/// outside. As in <see cref="GroupFilter"/>, they check only the first packet of a TCP connection, and a set remembers who asked the guest by UDP.
/// </summary>
internal static class OutgoingFilter
{
    /// <summary>Ports of guests that may connect only to what the other sets contain.</summary>
    public const string Limited = "bridge limited";

    /// <summary>The ports of a set of groups (<see cref="GroupIntent.Sources"/>) to which a guest may connect.</summary>
    public const string Reachable = "bridge reachable";

    /// <summary>The ports of a range of addresses to which a guest may connect.</summary>
    public const string Reachable4 = "bridge reachable4";

    /// <inheritdoc cref="Reachable4"/>
    public const string Reachable6 = "bridge reachable6";

    /// <summary>Packets that were not allowed to leave, with their number. See <see cref="GroupFilter.Refused4"/>.</summary>
    public const string Stopped4 = "bridge stopped4";

    /// <inheritdoc cref="Stopped4"/>
    public const string Stopped6 = "bridge stopped6";

    public static IEnumerable<NftSkeleton.SetDefinition> Sets { get; } =
    [
        Set("limited", "ifname"),
        Set("reachable", "ifname . mark . inet_proto . inet_service") with { Interval = true, Counts = true },
        Set("reachable4", "ifname . inet_proto . inet_service . ipv4_addr") with { Interval = true, Counts = true },
        Set("reachable6", "ifname . inet_proto . inet_service . ipv6_addr") with { Interval = true, Counts = true },
        Set("told4", GroupFilter.Asked) with { Memory = new(TimeSpan.FromMinutes(3), 65_536) },
        Set("stopped4", "ifname . ipv4_addr . inet_proto . inet_service") with { Memory = new(GroupFilter.RefusedFor, 1024), Counts = true },
        Set("stopped6", "ifname . ipv6_addr . inet_proto . inet_service") with { Memory = new(GroupFilter.RefusedFor, 1024), Counts = true },
    ];

    public static IEnumerable<NftSkeleton.ChainDefinition> Chains { get; } =
    [
        // After the check of source addresses (priority -250).
        new(NftSkeleton.Bridge, "outgoing", "filter", "prerouting", -230,
        [
            "tcp flags & (syn | ack) != syn accept",
            "iifname != @limited accept",
            $"{GroupFilter.Ends} @told4 accept",
            "meta protocol arp accept",
            .. GroupFilter.Fragments,
            "meta l4proto { icmp, igmp, ipv6-icmp } accept",
            "udp sport . udp dport { 68 . 67, 546 . 547 } accept",
            .. GroupFilter.Answers,
            "meta mark set 0",
            "meta mark set ip daddr map @sources4",
            "meta mark set ip6 daddr map @sources6",
            // The mark must not stay, because rules of the host can use marks for routing.
            $"meta l4proto udp iifname . meta mark . ip protocol . th dport @reachable add @told4 {{ {GroupFilter.Ends} }} meta mark set 0 accept",
            .. ByMark,
            "meta mark set 0",
            .. ((string[])["ip daddr @hosts4", "ip daddr @nodes4", "ip6 daddr @hosts6"])
                .Select(host => $"{host} meta mark set {Admission.Hosts}"),
            .. ByMark.Select(rule => $"meta mark {Admission.Hosts} {rule}"),
            "meta mark set 0",
            "iifname . ip protocol . th dport . ip daddr @reachable4 accept",
            .. GroupFilter.Protocols6.Select(protocol => $"iifname . {protocol} . th dport . ip6 daddr @reachable6 accept"),
            // Do not count broadcasts and multicasts. Most guests send them all the time, for example to find printers.
            "ether daddr & 01:00:00:00:00:00 == 01:00:00:00:00:00 drop",
            "update @stopped4 { iifname . ip daddr . meta l4proto . th dport }",
            "update @stopped6 { iifname . ip6 daddr . meta l4proto . th dport }",
            "drop",
        ],
        For: NftSkeleton.Uses.Outgoing),
        // After the chain that refuses packets to guests (priority 0), so that nobody can make a guest answer who may not ask it.
        new(NftSkeleton.Bridge, "questions", "filter", "postrouting", 10, ["meta l4proto != udp accept", "oifname != @limited accept", .. GroupFilter.Remember], For: NftSkeleton.Uses.Outgoing),
    ];

    private static IEnumerable<string> ByMark => GroupFilter.Protocols6.Prepend("ip protocol")
        .Select(protocol => $"iifname . meta mark . {protocol} . th dport @reachable meta mark set 0 accept");

    private static NftSkeleton.SetDefinition Set(string name, string type) => new(NftSkeleton.Bridge, name, type, For: NftSkeleton.Uses.Outgoing);
}
