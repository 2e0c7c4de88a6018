using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Firewalls;
using Kcore.Daemon.Dataplane.Floating;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// The complete input of the data plane of this node: the relevant facts from the catalog, the leases and the membership at one time. The planner uses only
/// this object and the state of the kernel.
/// </summary>
/// <param name="Self">This node.</param>
/// <param name="Overlays">The overlays in which this node takes part, in any order. Names, VNIs and devices are unique.</param>
/// <param name="VtepMembers">
/// The tunnel addresses of all cluster members. Only these may send to UDP port 4789 of this node. This node's own address may be missing.
/// </param>
internal sealed record DataplaneIntent(
    NodeIntent Self,
    ImmutableArray<OverlayIntent> Overlays,
    ImmutableArray<IPAddress> VtepMembers)
{
    /// <summary>The networks that exist only on this node, in any order. Their names and devices are unique among all networks.</summary>
    public ImmutableArray<LocalNetworkIntent> Locals { get; init; } = [];

    /// <summary>The networks in which each node has a subnet for its containers.</summary>
    public ImmutableArray<RoutedIntent> Routed { get; init; } = [];

    /// <summary>Null if no overlay is encrypted, or while this node has no address in the mesh.</summary>
    public MeshIntent? Mesh { get; init; }

    /// <inheritdoc cref="Desired.NodeAddresses"/>
    public ValueList<IPAddress> NodeAddresses { get; init; } = [];

    /// <summary>True if any node has a network with tunnels.</summary>
    public bool ClusterHasTunnels { get; init; }

    /// <summary>The groups of guests.</summary>
    public GroupIntent Groups { get; init; } = GroupIntent.None;

    /// <summary>Null if no network is routed, or while this node has no address in the transit network.</summary>
    public TransitIntent? Transit { get; init; }

    public ImmutableArray<ClusterPortIntent> ClusterPorts { get; init; } = [];

    /// <summary>The MACs of the NICs in a LAN that were handed over to this node, and that their former node has not let go yet.</summary>
    public ImmutableArray<PhysicalAddress> StillAtSource { get; init; } = [];

    /// <summary>All ports that this node forwards.</summary>
    public IEnumerable<PublishedPort> Published =>
        [.. Overlays.SelectMany(o => o.Published), .. Locals.SelectMany(l => l.Nat?.Ports ?? []), .. ClusterPorts.Select(p => p.Port)];

    /// <summary>The NICs on this node, with the names of their networks.</summary>
    public IEnumerable<(string Network, LocalNicIntent Nic)> NicsHere =>
        Overlays.SelectMany(o => o.LocalNics.Select(n => (o.Name, n))).Concat(Locals.SelectMany(l => l.LocalNics.Select(n => (l.Name, n))));
}

/// <summary>The properties of this node that the data plane needs.</summary>
internal sealed record NodeIntent
{
    public required string Name { get; init; }

    /// <summary>The MACs of the tunnel devices are derived from this id. It is not the machine id, because cloned images share that.</summary>
    public required NodeId Uid { get; init; }

    /// <summary>The advertised address, which is the local end of every tunnel. IPv4 or IPv6.</summary>
    public required IPAddress Vtep { get; init; }

    /// <summary>The device of the advertised address, which receives the packets of other nodes. Null if it is not known.</summary>
    public string? UnderlayInterface { get; init; }

    /// <inheritdoc cref="Underlay.Mesh"/>
    public MeshUse? Mesh { get; init; }

    /// <inheritdoc cref="NodeFact.AddressBesideMesh"/>
    public IPAddress? AddressBesideMesh { get; init; }

    /// <inheritdoc cref="NodeFact.HostAddress"/>
    public IPAddress HostAddress => AddressBesideMesh ?? Vtep;

    /// <summary>The device of <see cref="HostAddress"/>. Null if it is not known.</summary>
    public string? HostInterface { get => field ?? UnderlayInterface; init; }

    /// <summary>The further networks between hosts, in the order of preference.</summary>
    public ValueList<LinkEnd> Links { get; init; } = [];

    /// <summary>All devices that can receive the packets of other nodes, with <see cref="UnderlayInterface"/> first.</summary>
    public IEnumerable<string?> PeerDevices => Links.Select(end => end.Device).Prepend(UnderlayInterface).Distinct(StringComparer.Ordinal);

    /// <inheritdoc cref="HostCards.BesideAdvertised"/>
    public ValueList<string> BesideUnderlay { get; init; } = [];

    /// <summary>The NICs at which strangers can send to this host.</summary>
    public ValueList<string> PublicNics { get; init; } = [];

    /// <inheritdoc cref="Underlay.InnerDevices"/>
    public ValueList<string> InnerDevices { get; init; } = [];

    /// <inheritdoc cref="Underlay.Subnet"/>
    public IPNetwork? HostSubnet { get; init; }

    public FirewallOpenings Openings { get; init; } = FirewallOpenings.None;

    /// <summary>The device through which guests reach the outside. At most 15 bytes.</summary>
    public required string EgressInterface { get; init; }

    /// <summary>
    /// The device of the advertised address, if the default route uses another device. Guests also reach that LAN with the host's address. Null if it is the
    /// same device, or if the operator chose <see cref="EgressInterface"/>.
    /// </summary>
    public string? LanInterface { get; init; }

    /// <summary>
    /// The device that the operator chose as <see cref="EgressInterface"/> but that does not exist on the host. Guests then use the device of the default
    /// route. Networks that need the chosen device are not connected to another one instead.
    /// </summary>
    public string? MissingGateway { get; init; }

    /// <inheritdoc cref="HostCards.Names"/>
    public ValueList<string> Cards { get; init; } = [];

    /// <summary>True if the host may forward between its cards.</summary>
    public bool IsRouter { get; init; }

    /// <summary>The cards to which the host must not forward from other NICs because of Kcore.</summary>
    public ValueList<string> SeparateCards => IsRouter ? [] : Cards;

    /// <summary>The device of the host's present or last default route. Null if it never had one.</summary>
    public string? DefaultRouteDevice { get; init; }

    /// <summary>The size of the largest tunnel packet in bytes. Overlays have 50 bytes less, or 70 with IPv6.</summary>
    public required int UnderlayMtu { get; init; }

    public int GuestMtu(bool isEncrypted) =>
        KernelFacts.GuestMtu(UnderlayMtu, Vtep, isEncrypted, isInMesh: Mesh is { IsAdvertised: true });

    /// <summary>True if <see cref="UnderlayMtu"/> comes from the setting of the cluster, and not from the card of this host.</summary>
    public bool HasPathMtu { get; init; }

    /// <summary>The UDP port on which this node receives packets of the encrypted mesh.</summary>
    public ushort WireguardPort { get; init; } = MeshIntent.Port;

    /// <summary>The ports on which this node receives gossip (UDP and TCP) and the streams of the log (TCP). Null if they are not needed.</summary>
    public (ushort Gossip, ushort Log)? ClusterPorts { get; init; }

    /// <summary>True if the operator disabled overlays on this node. Overlays in the intent are then ignored, and their devices are removed.</summary>
    public bool VxlanDisabled { get; init; }

    /// <summary>
    /// Why deletions are held back, for display (for example "the catalog has not been reconciled with a peer since the start"). Null if deletions are allowed.
    /// Additions and repairs are always made.
    /// </summary>
    public string? DeletionsHeldBack { get; init; }
}

/// <summary>An overlay in which this node takes part.</summary>
internal sealed record OverlayIntent
{
    public required string Name { get; init; }

    public required NetworkUid Uid { get; init; }

    /// <summary>The VXLAN network identifier (24 bits).</summary>
    public required uint Vni { get; init; }

    /// <summary>The device names are derived by the catalog and have at most 15 bytes.</summary>
    public required string Bridge { get; init; }

    public required string VxlanDevice { get; init; }

    public required IPAddress Gateway { get; init; }

    /// <summary>The prefix length of the overlay's subnet. The subnet contains the gateway address.</summary>
    public required int PrefixLength { get; init; }

    public required bool OutboundNat { get; init; }

    /// <summary>True if the tunnel packets use the addresses of the encrypted mesh and only its device.</summary>
    public bool Encrypted { get; init; }

    /// <inheritdoc cref="Catalog.View.Network.Overlap"/>
    public string? Overlap { get; init; }

    /// <summary>True if guests can reach the outside but no other network.</summary>
    public bool Isolated { get; init; }

    /// <summary>True if only forwarded ports and replies reach the guests from outside (<see cref="EntranceFilter"/>).</summary>
    public bool IsClosed { get; init; }

    /// <summary>True if this node runs a DHCP server for its guests.</summary>
    public bool Dhcp { get; init; }

    /// <summary>The IPv6 prefix. Null without IPv6.</summary>
    public IPNetwork? Prefix6 { get; init; }

    /// <summary>Why the network has IPv6, but not on this node. Null if there is no obstacle.</summary>
    public string? Obstacle6 { get; init; }

    /// <summary>
    /// The names of nodes that take part but cannot be reached in the encrypted mesh yet. No packets are sent to them, not even unencrypted ones.
    /// </summary>
    public ImmutableArray<string> WithoutKey { get; init; } = [];

    /// <summary>The other nodes that take part.</summary>
    public ImmutableArray<PeerIntent> Peers { get; init; } = [];

    /// <summary>The floating addresses of guests on this node, and on nodes that can be reached.</summary>
    public ImmutableArray<FloatingIntent> Floating { get; init; } = [];

    /// <summary>The NICs on other nodes.</summary>
    public RemoteNicTable RemoteNics { get; init; } = [];

    /// <summary>The NICs on this node.</summary>
    public ImmutableArray<LocalNicIntent> LocalNics { get; init; } = [];

    /// <summary>Ports of this host that are forwarded to guests, on whatever node these run.</summary>
    public ImmutableArray<PublishedPort> Published { get; init; } = [];
}

/// <summary>A node that takes part in the overlay and receives its broadcasts.</summary>
internal sealed record PeerIntent(IPAddress Vtep, string NodeName, NodeId NodeUid);

/// <summary>A NIC on another node, reached through that node's tunnel address.</summary>
internal sealed record RemoteNicIntent(
    string Name, PhysicalAddress Mac, IPAddress Address, IPAddress Vtep, string NodeName)
{
    /// <summary>Null if the guest has no IPv6 address.</summary>
    public IPAddress? Address6 { get; init; }

    /// <inheritdoc cref="NicFact.NeverUsedIpv6"/>
    public bool NeverUsedIpv6 { get; init; }

    /// <summary>The IPv6 address to which names and published ports can lead. Null if the guest is not known to use one.</summary>
    public IPAddress? Used6 => NeverUsedIpv6 ? null : Address6;

    /// <summary>Further names of the guest in the DNS, separated by spaces.</summary>
    public string? Aliases { get; init; }
}

/// <summary>A NIC on this node.</summary>
internal sealed record LocalNicIntent
{
    public required string Name { get; init; }

    /// <summary>An opaque id that distinguishes successive attachments with the same name.</summary>
    public required string AttachmentId { get; init; }

    public required PhysicalAddress Mac { get; init; }

    /// <summary>Null on a bridge network, where Kcore does not assign addresses.</summary>
    public required IPAddress? Address { get; init; }

    public required int PrefixLength { get; init; }

    /// <summary>The guest's default gateway.</summary>
    public required IPAddress Gateway { get; init; }

    /// <summary>The IPv6 address that the guest may use. Null without IPv6, as is <see cref="Gateway6"/>.</summary>
    public IPAddress? Address6 { get; init; }

    public IPAddress? Gateway6 { get; init; }

    /// <summary>True if the network has IPv6 but this host cannot have it. The guest then may not use any IPv6 address of the network.</summary>
    public bool LacksIpv6 { get; init; }

    /// <summary>True if the guest is known to use <see cref="Address6"/>.</summary>
    public bool UsesIpv6 { get; init; }

    /// <inheritdoc cref="RemoteNicIntent.Used6"/>
    public IPAddress? Used6 => UsesIpv6 ? Address6 : null;

    /// <summary>The name of the device on the host: the TAP device, or the host's end of the veth pair. At most 15 bytes.</summary>
    public required string Device { get; init; }

    public required NicAttachment Attachment { get; init; }

    /// <summary>True if the guest may use foreign source addresses, because it is a router or has guests of its own.</summary>
    public bool AllowSpoofing { get; init; }

    /// <inheritdoc cref="NicFact.InheritedGroups"/>
    public ValueList<string> InheritedGroups { get; init; } = [];

    public GroupedNic Grouped => new(Name) { Inherited = InheritedGroups };

    /// <summary>The VLANs whose tagged frames pass the port (<see cref="TrunkFilter"/>). Null on networks whose tags are not filtered.</summary>
    public VlanList? Vlans { get; init; }

    /// <summary>Further names of the guest in the DNS, separated by spaces.</summary>
    public string? Aliases { get; init; }

    /// <summary>
    /// True if the guest sends its DNS queries to the name servers of the host, as containers of Docker do. The resolver of this node answers them
    /// instead, because those servers do not know the names of guests.
    /// </summary>
    public bool AsksHostServers { get; init; }

    /// <summary>The connections that the guest accepts. Null if it accepts all.</summary>
    public NicFilter? Filter { get; init; }

    /// <summary>True if the guest must stay closed while the rules are missing (<see cref="Entries.PortGate"/>).</summary>
    public bool HasGate { get; init; }

    /// <summary>True if the NIC still belongs to another node and is being moved to this one. Its device already exists here but carries no traffic.</summary>
    public bool Arriving => Move is not null;

    /// <summary>The move that brings the NIC to this node. Null after the hand-over.</summary>
    public MoveId? Move { get; init; }
}

/// <summary>How a NIC is connected to its guest.</summary>
internal abstract record NicAttachment
{
    private NicAttachment()
    {
    }

    /// <summary>A persistent TAP device that a hypervisor opens by name.</summary>
    public sealed record Tap(bool IsMultiQueue = false, uint? Owner = null) : NicAttachment;

    /// <summary>A device that another program made and added to the bridge.</summary>
    /// <param name="Identity">See <see cref="Attachments.GuestPort.IdentityOf"/>.</param>
    public sealed record Adopted(string Identity) : NicAttachment;

    /// <summary>A configured interface in a network namespace (of a container or created by `ip netns`).</summary>
    /// <param name="Path">The absolute path of the namespace file, for example /run/netns/web.</param>
    /// <param name="InterfaceName">The interface name in the guest, for example eth0. At most 15 bytes.</param>
    /// <param name="Identity">See <see cref="Attachments.GuestNamespace"/>.</param>
    public sealed record Netns(string Path, string InterfaceName, string? Identity = null) : NicAttachment;
}
