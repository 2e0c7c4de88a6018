using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Routing;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// Lets only forwarded ports and replies pass from outside to closed networks. Otherwise every neighbour with a route by this host would
/// reach all guests. Each device counts as outside unless a set names it, so a new NIC is closed before the daemon has seen it.
/// The rules match the addresses of networks, because guests of other hosts are behind one device for all networks.
/// </summary>
internal static class EntranceFilter
{
    public const string PublicNics = "inet public_nics";

    /// <summary>The bridges of the pods of routed networks.</summary>
    public const string PodBridges = "inet pod_bridges";

    /// <summary>The subnets of all networks, and those of the closed ones.</summary>
    public const string Guests4 = "inet guests4", Guests6 = "inet guests6", Closed4 = "inet closed4", Closed6 = "inet closed6";

    /// <inheritdoc cref="NodeIntent.InnerDevices"/>
    private const string Inner = "inet inner";

    private const string FromPublic = "iifname @public_nics";

    private static readonly string _transit = $"\"{TransitIntent.Device}\", \"{TransitIntent.SecretDevice}\"";

    private static readonly string _fromOutside =
        $"iifname != @bridges iifname != @pod_bridges iifname != @inner iifname != {{ \"lo\", {_transit} }}";

    /// <summary>
    /// The port of the tunnels, while any node of the cluster has some. This node may lack the network that a guest aims at.
    /// </summary>
    private const string TunnelPort = "inet tunnel_port";

    private static readonly string _tunnel = $"udp dport @tunnel_port {NftSkeleton.AnyVni}";

    /// <summary>NAT would give the tunnel packets of others the address of this host, which all nodes trust.</summary>
    private static readonly ImmutableArray<string> _tunnels =
    [
        $"{_tunnel} iifname @bridges {NftSkeleton.Outwards} drop",
        $"{_tunnel} iifname @pod_bridges {NftSkeleton.Outwards} drop",

        // The host can be the router between two other nodes.
        $"{_tunnel} ip daddr @nodes4 ip saddr != @nodes4 drop",
        $"{_tunnel} ip daddr @nodes4 {FromPublic} drop",
    ];

    private static readonly ImmutableArray<string> _insiders =
        ["iifname @bridges accept", $"iifname {{ {_transit} }} accept", "iifname @pod_bridges accept"];

    /// <summary>This host would give its own address to packets from outside that have the address of a guest.</summary>
    private static readonly ImmutableArray<string> _translated =
    [
        // With br_netfilter, the answers of an open network to a guest of the LAN pass this chain on the bridge of that LAN.
        $"iifname != @public_nics {NftSkeleton.Outwards} ct direction reply ct status & (snat | dnat) == 0 accept",
        "ip saddr @nat4 drop",
        "ip6 saddr @nat6 drop",
    ];

    private static readonly ImmutableArray<string> _sources =
    [
        $"{NftSkeleton.Outwards} accept",

        // Such a packet would have the permissions of that guest in firewall groups, or pass as a part of one of its connections.
        "ip saddr @guests4 drop",
        "ip6 saddr @guests6 drop",
        "iifname @inner accept",
    ];

    /// <summary>
    /// Without NAT, a LAN can answer only if it has a route to the guests, and such a network is open. Its answers must not depend on
    /// whether this host tracks connections at the moment.
    /// </summary>
    private static readonly ImmutableArray<string> _tracked =
    [
        "ct status snat,dnat accept",
        $"{FromPublic} ct direction reply accept",
        $"{FromPublic} ct state related accept",
    ];

    private static readonly ImmutableArray<string> _closed =
    [
        $"iifname != @public_nics ip daddr @closed4 {Barriers.Note(BarrierKind.ClosedNetwork, isIpv6: false)}",
        $"iifname != @public_nics ip6 daddr @closed6 {Barriers.Note(BarrierKind.ClosedNetwork, isIpv6: true)}",
        "ip daddr @closed4 drop",
        "ip6 daddr @closed6 drop",
    ];

    private static string Questions => $"meta l4proto {{ tcp, udp }} th dport 53 {_fromOutside}";

    /// <summary>
    /// The gateways answer with the names of all guests. Other ports stay open, because the host's firewall decides there.
    /// </summary>
    public static ImmutableArray<string> Names { get; } =
    [
        $"{Questions} ip daddr @closed4 drop",
        $"{Questions} ip6 daddr @closed6 drop",
        $"{Questions} ip daddr @nat4 ip daddr != @routed4 drop",
        $"{Questions} ip6 daddr @nat6 ip6 daddr != @routed6 drop",
    ];

    public static ImmutableArray<NftSkeleton.SetDefinition> Sets { get; } =
    [
        new(NftSkeleton.Inet, "public_nics", "ifname"),
        new(NftSkeleton.Inet, "pod_bridges", "ifname"),
        new(NftSkeleton.Inet, "inner", "ifname"),
        new(NftSkeleton.Inet, "tunnel_port", "inet_service"),
        new(NftSkeleton.Inet, "guests4", "ipv4_addr", Interval: true),
        new(NftSkeleton.Inet, "guests6", "ipv6_addr", Interval: true),
        new(NftSkeleton.Inet, "closed4", "ipv4_addr", Interval: true),
        new(NftSkeleton.Inet, "closed6", "ipv6_addr", Interval: true),
    ];

    public static ImmutableArray<NftSkeleton.ChainDefinition> Chains { get; } =
    [
        Entrance([.. _tunnels, .. _insiders, .. _sources, .. _closed]) with { NotFor = NftSkeleton.Uses.Tracking },
        Entrance([.. _tunnels, .. _insiders, .. _translated, .. _sources, .. _tracked, .. _closed])
            with { For = NftSkeleton.Uses.Tracking },

        // Other programs connect the pods, so only the routes say which addresses they have.
        new(NftSkeleton.Inet, "pod_sources", "filter", "prerouting", -290, ["iifname @pod_bridges fib saddr . iif oif missing drop"],
            For: NftSkeleton.Uses.Pods),
        new(NftSkeleton.Inet, "public_in", "filter", "input", -25,
        [
            "iifname != @public_nics accept",

            // While a VPN is down, the route to a private address is the default route, so that route proves nothing.
            $"{NftSkeleton.OurTunnels} {TunnelSourceFilter.OnOtherDevice} "
                + $"ip saddr {{ {string.Join(", ", AddressScope.PrivateIpv4)} }} drop",

            // The package recommends nfs-common, whose rpcbind answers everybody and so amplifies attacks.
            "meta l4proto { tcp, udp } th dport 111 drop",
        ],
        For: NftSkeleton.Uses.PublicNics),
    ];

    public static IEnumerable<(string Set, string Element)> Elements(DataplaneIntent intent) =>
    [
        .. intent.Self.PublicNics.Select(nic => (PublicNics, nic)),
        .. intent.Self.InnerDevices.Select(device => (Inner, device)),
        .. intent.ClusterHasTunnels ? [(TunnelPort, $"{KernelFacts.VxlanPort}")] : Array.Empty<(string, string)>(),
    ];

    /// <summary>Returns the elements for the subnets of a network.</summary>
    public static IEnumerable<(string Set, string Element)> Elements(bool isClosed, params IPNetwork?[] subnets)
    {
        foreach (IPNetwork subnet in subnets.OfType<IPNetwork>())
        {
            bool isIpv4 = subnet.BaseAddress.AddressFamily == AddressFamily.InterNetwork;
            yield return (isIpv4 ? Guests4 : Guests6, Subnets.Element(subnet));
            if (isClosed)
            {
                yield return (isIpv4 ? Closed4 : Closed6, Subnets.Element(subnet));
            }
        }
    }

    private static NftSkeleton.ChainDefinition Entrance(ImmutableArray<string> rules) =>
        new(NftSkeleton.Inet, "entrance", "filter", "forward", -25, rules);
}
