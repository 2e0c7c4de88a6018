using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Probes.Tunnels;
using Kcore.Daemon.Dataplane.Routing;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// The constant part of the nftables tables of Kcore. The comment of every rule contains a hash of its text. So a rule in a listing can be identified without
/// comparing expressions, whose printed form differs between versions of nft.
/// </summary>
internal static partial class NftSkeleton
{
    public const string TableName = "kcore";
    public const string Inet = "inet";
    public const string Bridge = "bridge";
    public const string Arp = "arp";

    /// <summary>The name that a listing shows for a type without a name. Versions of nft differ in how they show a combination with such a type.</summary>
    public const string Integer = "integer";

    /// <summary>Contains the tunnel devices. Empty if this node has no tunnel.</summary>
    public const string Tunnels = "bridge tunnels";

    /// <summary>
    /// The VXLAN identifiers that Kcore uses on this node. Other programs (Docker Swarm, Proxmox, manually created tunnels) use UDP port 4789 as well, and no
    /// rule of Kcore may match their packets.
    /// </summary>
    public const string Vnis = "inet vnis";

    /// <summary>The VXLAN identifiers of encrypted networks, whose tunnel packets may only travel through the encrypted mesh.</summary>
    public const string SecretVnis = "inet secret_vnis";

    /// <summary>
    /// Subnets whose guests keep their own source address on the way to other hosts. All other packets between hosts get the address of a node.
    /// </summary>
    public const string Routed = "inet routed4";

    /// <summary>Subnets of encrypted networks.</summary>
    public const string SecretSubnets = "inet secret4";

    /// <inheritdoc cref="Routed"/>
    public const string Routed6 = "inet routed6";

    /// <inheritdoc cref="SecretSubnets"/>
    public const string SecretSubnets6 = "inet secret6";

    /// <summary>The bridges of isolated networks, and the devices through which their guests reach the outside.</summary>
    public const string Isolated = "inet isolated";
    public const string WaysOut = "inet ways_out";

    /// <summary>The bridges of nat networks.</summary>
    public const string NatBridges = "inet nat_bridges";

    /// <summary>The subnets of networks with outbound NAT.</summary>
    public const string Nat4 = "inet nat4";

    /// <inheritdoc cref="Nat4"/>
    public const string Nat6 = "inet nat6";

    /// <summary>
    /// Only answers, published ports and the guests of this host enter a nat network. Otherwise every machine with a route by the host would reach all ports.
    /// The rule matches devices, because a machine of the LAN can choose its source address.
    /// </summary>
    private static readonly ImmutableArray<string> _unpublished =
    [
        // Such packets have no status, so the next rule would not match them.
        $"ct state invalid,untracked {IntoNat} drop",
        $"ct state new {IntoNat} ct status & dnat == 0 reject with icmpx type admin-prohibited",
    ];

    private const string IntoNat = $"oifname @nat_bridges iifname != @bridges iifname != \"{ContainerBridge.Prefix}*\"";

    /// <summary>The middle rule is needed on hosts where br_netfilter passes bridged frames to the forward hook.</summary>
    private static readonly ImmutableArray<string> _forwarded =
    [
        "iifname @bridges oifname @egress accept",
        "iifname . oifname @within accept",
        "iifname @egress oifname @bridges accept",
    ];

    /// <summary>Matches every device that does not lead to guests of Kcore, also one that the host gets later.</summary>
    public static string Outwards =>
        $"oifname != @bridges oifname != \"{TransitIntent.Device}\" oifname != \"{TransitIntent.SecretDevice}\" "
        + $"oifname != \"{ContainerBridge.Prefix}*\"";

    /// <summary>The kernel does not translate packets that fit no connection, such as a late FIN. They would leave with the address of the guest.</summary>
    private static readonly ImmutableArray<string> _untranslated =
    [
        $"ct state invalid ip saddr @nat4 {Outwards} drop",
        $"ct state invalid ip6 saddr @nat6 {Outwards} drop",
    ];

    /// <summary>
    /// Closes networks with outbound NAT while the NAT chains are missing. The port of the last guest is deleted after the chains, and
    /// another program can add a port before them.
    /// </summary>
    private static readonly ImmutableArray<string> _withoutTranslation =
    [
        // With br_netfilter, all frames between guests pass this chain.
        "iifname @bridges oifname @bridges accept",
        $"ip saddr @nat4 {Outwards} drop",
        $"ip6 saddr @nat6 {Outwards} drop",
        $"{IntoNat} reject with icmpx type admin-prohibited",
    ];

    /// <summary>The VXLAN identifier (RFC 7348 §5): 24 bits, after the UDP header and 4 bytes of the VXLAN header. nft has no name for this field.</summary>
    internal const string Vni = "@th,96,24";

    /// <summary>Tunnel packets of Kcore's networks and path probes.</summary>
    internal const string OurTunnels = $"udp dport 4789 {Vni} @vnis";

    /// <summary>
    /// Tunnel packets with any identifier that Kcore can use for networks or for the routing between hosts. Unlike <see cref="OurTunnels"/>, this also matches
    /// while a network is being removed. At that time its identifier is no longer in the set, but its device still exists.
    /// </summary>
    private static readonly string _anyTunnel = $"udp dport 4789 {AnyVni}";

    /// <inheritdoc cref="_anyTunnel"/>
    public static string AnyVni => $"{Vni} {DerivedNames.FirstVni}-{TransitIntent.SecretVni}";

    /// <summary>Packets to guests of other hosts.</summary>
    public static string ToOtherHosts => $"oifname {{ \"{TransitIntent.Device}\", \"{TransitIntent.SecretDevice}\" }}";

    /// <summary>Drops packets from or to guests of encrypted networks that would be routed unencrypted because of wrong routes or rules.</summary>
    private static readonly ImmutableArray<string> _secretRoutes =
    [
        $"oifname \"{TransitIntent.Device}\" ip saddr @secret4 drop",
        $"oifname \"{TransitIntent.Device}\" ip daddr @secret4 drop",
    ];

    /// <inheritdoc cref="_secretRoutes"/>
    private static readonly ImmutableArray<string> _secretRoutes6 =
    [
        $"oifname \"{TransitIntent.Device}\" ip6 saddr @secret6 drop",
        $"oifname \"{TransitIntent.Device}\" ip6 daddr @secret6 drop",
    ];

    /// <summary>Nodes send the packets of encrypted networks only through the mesh. A forged source would make the host answer to that guest.</summary>
    private static readonly ImmutableArray<string> _forgedSecrets =
    [
        $"iifname \"{TransitIntent.Device}\" ip saddr @secret4 drop",
        $"iifname \"{TransitIntent.Device}\" ip daddr @secret4 drop",
    ];

    /// <inheritdoc cref="_forgedSecrets"/>
    private static readonly ImmutableArray<string> _forgedSecrets6 =
    [
        $"iifname \"{TransitIntent.Device}\" ip6 saddr @secret6 drop",
        $"iifname \"{TransitIntent.Device}\" ip6 daddr @secret6 drop",
    ];

    /// <summary>The MACs, the IPv4 addresses and the combinations of both that a guest's port may use as source.</summary>
    public const string GuestMacs = "bridge guest_macs";
    public const string GuestIps = "bridge guest_ips";
    public const string GuestPairs = "bridge guest_pairs";

    /// <summary>Maps an address and port of the host to those of a guest.</summary>
    public const string Published = "inet published4";

    /// <summary>The addresses and ports of guests to which published ports lead. Other programs, such as kube-proxy, translate destinations as well.</summary>
    public const string Opened = "inet opened4";

    /// <summary>The address of this host on the devices to other hosts.</summary>
    public const string Router = "inet router4";

    /// <inheritdoc cref="Published"/>
    public const string Published6 = "inet published6";

    /// <inheritdoc cref="Opened"/>
    public const string Opened6 = "inet opened6";

    /// <inheritdoc cref="Router"/>
    public const string Router6 = "inet router6";

    /// <summary>Replaces the destination of packets to published ports by the guest's address and port from the map.</summary>
    private const string ToGuests = "dnat ip to ip daddr . meta l4proto . th dport map @published4";

    private const string ToOpened = "ip daddr . meta l4proto . th dport";

    /// <inheritdoc cref="ToGuests"/>
    private const string ToGuests6 = "dnat ip6 to ip6 daddr . meta l4proto . th dport map @published6";

    private const string ToOpened6 = "ip6 daddr . meta l4proto . th dport";

    /// <summary>
    /// A client in an encrypted network keeps its address on the way to a forwarded port of an unencrypted one. With the address of its host,
    /// it would get the answers unencrypted.
    /// </summary>
    private const string FromSecretToPlain = "ip saddr @secret4 ip daddr != @secret4 return";

    /// <inheritdoc cref="FromSecretToPlain"/>
    private const string FromSecretToPlain6 = "ip6 saddr @secret6 ip6 daddr != @secret6 return";

    /// <summary>Ends connections whose destination was translated by this host, but not their source.</summary>
    private const string EndTranslated = "ct state established ct direction original ct status & (dnat | snat) == dnat meta l4proto tcp reject with tcp reset";

    /// <summary>Maps the addresses of guests that would ask the name servers of the host to the resolver of this node.</summary>
    public const string Resolvers = "inet resolvers4";

    private const string ToResolver = "meta l4proto { tcp, udp } th dport 53 dnat ip to ip saddr map @resolvers4";

    private const string GatewayMacs = "gateway_macs";

    private const string FromGuests = "iifname @bridges accept";

    /// <summary>
    /// Matches frames that are neither ARP nor concerned by <see cref="GatewayMacs"/>. The first three bytes of their source MAC (offset 6 in the Ethernet
    /// header) differ from those of all gateway MACs (<see cref="KernelFacts.GatewayMac"/>). This comparison needs no set lookup.
    /// </summary>
    internal const string NoGateway = "meta protocol != arp @ll,48,24 != 0x26b00";

    /// <param name="Data">The type of the values if this is a map. Null for a set.</param>
    /// <param name="Expression">The expression that determines the type if nft has no name for it. Otherwise null.</param>
    /// <param name="Counts">True if each element counts the frames that match it.</param>
    /// <param name="For">The set exists only if the tables have all of these uses.</param>
    internal sealed record SetDefinition(
        string Family, string Name, string Type, bool Interval = false, string? Data = null, bool Counts = false, string? Expression = null, Uses For = Uses.None)
    {
        public string Key => $"{Family} {Name}";

        /// <summary>True if the elements contain ranges of ports or of VLANs.</summary>
        public bool HasPorts => Interval && (Type.Contains("inet_service", StringComparison.Ordinal) || Key == TrunkFilter.Allowed);

        /// <summary>Set if rules add the elements, and not Kcore.</summary>
        public SetMemory? Memory { get; init; }
    }

    /// <param name="Timeout">How long an element stays after the last packet that added it.</param>
    /// <param name="Size">The largest number of elements.</param>
    internal sealed record SetMemory(TimeSpan Timeout, int Size);

    /// <param name="For">The chain exists only if the tables have all of these uses.</param>
    /// <param name="NotFor">The chain exists only if the tables have none of these uses.</param>
    internal sealed record ChainDefinition(
        string Family, string Name, string Type, string Hook, int Priority, ImmutableArray<string> Rules, Uses For = Uses.None, Uses NotFor = Uses.None)
    {
        /// <summary>Rules that follow the others if a network has IPv6.</summary>
        public ImmutableArray<string> Rules6 { get; init; } = [];
    }

    public static ImmutableArray<string> Families { get; } = [Inet, Bridge, Arp];

    /// <summary>Returns the kernel's number of a family: NFPROTO_INET, NFPROTO_ARP or NFPROTO_BRIDGE (linux/netfilter.h).</summary>
    public static byte Protocol(string family) => family switch
    {
        Inet => 1,
        Arp => 3,
        _ => 7,
    };

    public static ImmutableArray<SetDefinition> Sets { get; } =
    [
        new(Inet, "vteps4", "ipv4_addr"),
        new(Inet, "vteps6", "ipv6_addr"),
        new(Inet, "vnis", Integer, Expression: Vni),
        new(Inet, "secret_vnis", Integer, Expression: Vni),
        new(Inet, "bridges", "ifname"),
        new(Inet, "nat_bridges", "ifname"),
        new(Inet, "nat_users", "ifname"),
        new(Inet, "within", "ifname . ifname"),
        new(Inet, "egress", "ifname"),
        new(Inet, "nat4", "ipv4_addr", Interval: true),
        new(Inet, "nat6", "ipv6_addr", Interval: true),
        new(Inet, "inside4", "ipv4_addr . ipv4_addr", Interval: true),
        new(Inet, "inside6", "ipv6_addr . ipv6_addr", Interval: true),
        new(Inet, "routed4", "ipv4_addr", Interval: true),
        new(Inet, "secret4", "ipv4_addr", Interval: true),
        new(Inet, "routed6", "ipv6_addr", Interval: true),
        new(Inet, "secret6", "ipv6_addr", Interval: true, For: Uses.Ipv6),
        new(Inet, "isolated", "ifname"),
        new(Inet, "ways_out", "ifname . ifname"),
        new(Inet, "published4", "ipv4_addr . inet_proto . inet_service", Data: "ipv4_addr . inet_service"),
        new(Inet, "opened4", "ipv4_addr . inet_proto . inet_service", For: Uses.FarPorts),
        new(Inet, "cluster_relays4", "ipv4_addr . inet_proto . inet_service", For: Uses.ClusterRelays),
        new(Inet, "router4", "ifname", Data: "ipv4_addr", For: Uses.FarPorts),
        new(Inet, "published6", "ipv6_addr . inet_proto . inet_service", Data: "ipv6_addr . inet_service", For: Uses.Ipv6),
        new(Inet, "opened6", "ipv6_addr . inet_proto . inet_service", For: Uses.FarPorts | Uses.Ipv6),
        new(Inet, "router6", "ifname", Data: "ipv6_addr", For: Uses.FarPorts | Uses.Ipv6),
        new(Inet, "resolvers4", "ipv4_addr", Data: "ipv4_addr"),
        new(Bridge, "tunnels", "ifname"),
        new(Bridge, GatewayMacs, "ether_addr"),
        new(Bridge, "gateways4", "ifname . ipv4_addr"),
        new(Bridge, "guest_macs", "ifname . ether_addr"),
        new(Bridge, "guest_ips", "ifname . ipv4_addr"),
        new(Bridge, "guest_pairs", "ifname . ether_addr . ipv4_addr"),
        TunnelSourceFilter.Set,
        .. NodeAddresses.Sets,
        .. EntranceFilter.Sets,
        .. ExitFilter.Sets,
        HostFilter.Set,
        .. Exemptions.Sets,
        .. Barriers.Sets,
        .. PortGuard.Sets,
        PortGate.PortSet,
        ArpFilter.Set,
        .. CardFilter.Sets,
        .. GuestGuard.Sets,
        .. SegmentLimit.Sets,
        .. GroupFilter.Sets,
        .. OutgoingFilter.Sets,
        .. TrunkFilter.Sets,
        .. LanGuard.Sets,
        MeshRerouting.Set,
        RelayFilter.Set,
    ];

    public static ImmutableArray<ChainDefinition> Chains { get; } =
    [
        // Exclude tunnel packets from connection tracking. The flows inside the tunnels would fill its table, and NAT must never change these packets. Raw
        // priority comes before connection tracking.
        new(Inet, "raw_in", "filter", "prerouting", -300, [$"{OurTunnels} notrack"], For: Uses.Tunnels),
        new(Inet, "raw_out", "filter", "output", -300, [$"{OurTunnels} notrack"], For: Uses.Tunnels),
        // These rules come before the general tunnel rules. Packets of encrypted networks are accepted only from the mesh, and the mesh carries nothing else.
        new(Inet, "mesh_in", "filter", "input", -20,
        [
            RelayFilter.AcceptNodes,
            $"iifname \"{MeshIntent.Device}\" meta l4proto icmp accept",
            $"iifname \"{MeshIntent.Device}\" meta l4proto != udp drop",
            $"iifname \"{MeshIntent.Device}\" udp dport != 4789 drop",
            $"iifname \"{MeshIntent.Device}\" {Vni} {PathPacket.Vni} accept",
            $"iifname \"{MeshIntent.Device}\" {Vni} != @secret_vnis drop",
            $"iifname != \"{MeshIntent.Device}\" udp dport 4789 {Vni} @secret_vnis drop",
            $"iifname != \"{MeshIntent.Device}\" {_anyTunnel} ip saddr {MeshPool.Text} drop",
            .. _forgedSecrets,
        ],
        For: Uses.Mesh) { Rules6 = _forgedSecrets6 },
        // Packets of encrypted networks never leave unencrypted, even if the device, routes or addresses are wrong.
        new(Inet, "mesh_out", "filter", "output", -20,
        [
            $"oifname != \"{MeshIntent.Device}\" udp dport 4789 {Vni} @secret_vnis drop",
            $"oifname != \"{MeshIntent.Device}\" {_anyTunnel} ip saddr {MeshPool.Text} drop",
            $"oifname != \"{MeshIntent.Device}\" {_anyTunnel} ip daddr {MeshPool.Text} drop",
            .. _secretRoutes,
            // ICMP errors contain a part of the original packet, which may belong to an encrypted network.
            $"oifname \"{TransitIntent.Device}\" icmp type {{ destination-unreachable, time-exceeded, parameter-problem }} drop",
        ],
        For: Uses.Mesh)
        {
            Rules6 = [.. _secretRoutes6, $"oifname \"{TransitIntent.Device}\" icmpv6 type {{ destination-unreachable, packet-too-big, time-exceeded, parameter-problem }} drop"],
        },
        MeshRerouting.Chain,
        .. RelayFilter.Chains,
        new(Inet, "mesh_forward", "filter", "forward", -20,
        [
            RelayFilter.AcceptRelayed,
            $"iifname \"{MeshIntent.Device}\" drop",
            $"oifname \"{MeshIntent.Device}\" drop",
            .. _secretRoutes,
            .. _forgedSecrets,
        ],
        For: Uses.Mesh) { Rules6 = [.. _secretRoutes6, .. _forgedSecrets6] },
        // Guests use the gateway of their own host. A frame for it from an unencrypted tunnel could be routed into an encrypted network.
        new(Bridge, "mesh_gateway", "filter", "input", -20, ["iifname @tunnels meta pkttype host drop"], For: Uses.Mesh),
        .. EntranceFilter.Chains,
        ExitFilter.Chain,
        .. HostFilter.Chains,
        .. PortGuard.Chains,
        // A drop is final, but an accept ends only this chain. All rules are in one chain, because each further chain costs time for every tunnel packet. The
        // rule that matches most packets comes first. The chain runs after the filters of other programs (priority 0). So a path probe reaches the daemon only
        // if packets of an overlay would pass as well.
        new(Inet, "input", "filter", "input", 300,
        [
            $"udp dport 4789 {TunnelSourceFilter.OnUsualDevice} ip saddr @vteps4 {Vni} != {PathPacket.Vni} accept",
            $"{OurTunnels} {TunnelSourceFilter.OnWrongDevice} drop",
            $"udp dport 4789 ip saddr @vteps4 {Vni} != {PathPacket.Vni} accept",
            ProbeFilter.FromNodes,
            ProbeFilter.FromOthers,
            "udp dport 4789 ip6 saddr @vteps6 accept",
            $"{OurTunnels} drop",
            FromGuests,
            .. EntranceFilter.Names,
        ],
        For: Uses.Tunnels),
        new(Inet, "input", "filter", "input", 300, [FromGuests, .. EntranceFilter.Names], NotFor: Uses.Tunnels),
        new(Inet, "pre", "nat", "prerouting", -100, [ToGuests, ToResolver], For: Uses.Translation) { Rules6 = [ToGuests6] },
        // Translates packets that the host itself sends to a published port.
        new(Inet, "pre_host", "nat", "output", -100, [ToGuests], For: Uses.Translation) { Rules6 = [ToGuests6] },
        new(Inet, "forward", "filter", "forward", -10, [.. _withoutTranslation, .. _forwarded, .. CardFilter.Drops],
            NotFor: Uses.Translation),
        new(Inet, "forward", "filter", "forward", -10,
            [.. _untranslated, .. _unpublished, .. _forwarded, CardFilter.AcceptTranslated, .. CardFilter.Drops], For: Uses.Translation),
        // The MTU of an overlay is smaller than that of the host. A container inside a VM often does not know this, and the ICMP errors that would tell the other side
        // are lost on some ways through the internet. So the largest segment that a guest asks for is limited to what the route to it can carry.
        new(Inet, "segments", "filter", "forward", -150,
            [$"tcp flags & (syn | rst) == syn iifname @bridges {Outwards} tcp option maxseg size set rt mtu"], For: Uses.Tunnels),
        // Reject packets instead of dropping them, so that the sender receives an error.
        new(Inet, "isolation", "filter", "forward", -15,
        [
            "iifname . oifname @within accept",
            "iifname . oifname @ways_out accept",
            "oifname . iifname @ways_out ct state established,related accept",
            "iifname @isolated reject with icmpx type admin-prohibited",
            // Another node can answer through a further link.
            "oifname @isolated ip saddr @vteps4 ct direction reply accept",
            "oifname @isolated reject with icmpx type admin-prohibited",
        ],
        For: Uses.Isolation),
        new(Inet, "post", "nat", "postrouting", 100,
        [
            // If a guest connects to a neighbour through the external address, the answer must come from that address (hairpin NAT). The containers of routed
            // networks are on no bridge of Kcore, so they keep their address if kube-proxy translates the destination. For other hosts, see far_ports.
            "ct status dnat oifname @bridges ip saddr . ip daddr @inside4 masquerade",
            "ct status dnat oifname @bridges ip6 saddr . ip6 daddr @inside6 masquerade",
            "ip saddr . ip daddr @inside4 return",
            "ip6 saddr . ip6 daddr @inside6 return",
            ExitFilter.Unprivileged($"{ToOtherHosts} ip saddr != @routed4 ip saddr @nat4", isIpv6: false),
            $"{ToOtherHosts} ip saddr != @routed4 masquerade",
            ExitFilter.Unprivileged($"ip saddr @nat4 {Outwards}", isIpv6: false),
            $"ip saddr @nat4 {Outwards} masquerade",
            ExitFilter.Unprivileged($"ip6 saddr @nat6 {Outwards}", isIpv6: true),
            $"ip6 saddr @nat6 {Outwards} masquerade",
        ],
        For: Uses.Translation)
        {
            Rules6 =
            [
                ExitFilter.Unprivileged($"{ToOtherHosts} ip6 saddr != @routed6 ip6 saddr @nat6", isIpv6: true),
                $"{ToOtherHosts} ip6 saddr != @routed6 masquerade",
            ],
        },
        // The answers of a guest on another host must return to this host, which translates them back. So all clients of published ports get its address.
        // With masquerade, the kernel would end the connection when the guest moves to this host, because its packets then leave by another device.
        new(Inet, "far_ports", "nat", "postrouting", 99,
            [FromSecretToPlain, $"ct status dnat {ToOpened} @opened4 snat ip to oifname map @router4"], For: Uses.FarPorts)
        {
            Rules6 = [FromSecretToPlain6, $"ct status dnat {ToOpened6} @opened6 snat ip6 to oifname map @router6"],
        },
        new(Inet, "relayed_ports", "nat", "postrouting", 98, [ClusterPortIntent.Masquerade], For: Uses.ClusterRelays),
        // The guest has moved to another host, where the address of the client leads elsewhere. End the connection, so that the client opens another one at once.
        new(Inet, "moved_away", "filter", "forward", -14,
            [FromSecretToPlain, $"{ToOtherHosts} {ToOpened} @opened4 {EndTranslated}"], For: Uses.FarPorts)
        {
            Rules6 = [FromSecretToPlain6, $"{ToOtherHosts} {ToOpened6} @opened6 {EndTranslated}"],
        },
        // The gateway has the same MAC and address on every node, and each node answers only its own guests. So frames from the gateway and ARP requests for it
        // must neither enter nor leave through a tunnel. The bridge does not forward guests' ARP requests for the gateway to ports with neigh_suppress. Frames
        // that a guest sends with the gateway's addresses are dropped here.
        .. GuestGuard.Chains,
        new(Bridge, "leave", "filter", "output", 300,
        [
            $"{NoGateway} accept",
            "oifname @tunnels ether saddr @gateway_macs drop",
            "oifname . arp saddr ip @gateways4 drop",
            "oifname . arp daddr ip @gateways4 drop",
        ],
        For: Uses.Tunnels),
        .. GroupFilter.Chains,
        .. OutgoingFilter.Chains,
        .. TrunkFilter.Chains,
        .. LanGuard.Chains,
        PortGate.Chain,
        ArpFilter.Chain,
    ];
}
