using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Request of <c>kctl create network</c>. Strings contain what the user typed. The daemon validates them.</summary>
public sealed record CreateNetworkRequest
{
    public required string Name { get; init; }

    /// <summary>
    /// <c>nat</c>, <c>bridge</c>, <c>vxlan</c> or <c>routed</c>. <c>overlay</c> is another word for <c>vxlan</c>. Null means <c>nat</c>.
    /// </summary>
    public string? Type { get; init; }

    /// <summary>
    /// <c>--all-nodes</c>: the network is on every server, also on those that join later. Without <see cref="Uplink"/>, each one uses the NIC of its own
    /// address in the LAN. Only for <c>bridge</c>.
    /// </summary>
    public bool? AllNodes { get; init; }

    public string? ExternalIp { get; init; }

    /// <summary>With <see cref="AllNodes"/>, null keeps the present gateway. A new network takes the one that the serving node has in this LAN.</summary>
    public string? GatewayIp { get; init; }

    /// <summary>Null means 255.255.255.0.</summary>
    public string? InternalNetmask { get; init; }

    public int VlanId { get; init; }

    /// <summary>
    /// The router in the VLAN, through which guests reach the outside. It must be in the subnet of <see cref="ExternalIp"/>. With null or <c>none</c>, guests
    /// use the default route of the host. Only for <c>nat</c> with <see cref="VlanId"/>.
    /// </summary>
    public string? VlanRouter { get; init; }

    /// <summary><c>--enable-outbound-nat</c>.</summary>
    public bool EnableOutboundNat { get; init; }

    /// <summary><c>--no-outbound-nat</c>. Combining it with <c>--enable-outbound-nat</c> is an error.</summary>
    public bool NoOutboundNat { get; init; }

    /// <summary>The node of a <c>nat</c> or <c>bridge</c> network. Null means the serving node.</summary>
    public string? TargetNode { get; init; }

    /// <summary>
    /// The device that connects a <c>bridge</c> network to the LAN, or that carries the VLAN. Null means the node's gateway interface. A bridge of the host is used
    /// as it is. <c>none</c> connects the guests of a <c>bridge</c> network only with each other and, with outbound NAT, with the outside.
    /// </summary>
    public string? Uplink { get; init; }

    /// <summary>The uplinks of single nodes, by the name of the node. Null keeps the present ones. Only with <see cref="AllNodes"/>.</summary>
    public ImmutableSortedDictionary<string, string>? NodeUplinks { get; init; }

    /// <summary>
    /// <c>--move-host-ip</c>: makes the network card of the host's address a port of a new bridge, which gets the address. It moves back after
    /// <see cref="ChangeReceipt.ConfirmWithinSeconds"/> unless <c>kctl confirm</c> is run. Only for <c>bridge</c> on the serving node.
    /// </summary>
    public bool? MoveHostIp { get; init; }

    /// <summary>
    /// Port forwards in the form <c>PORT:NIC:PORT[/udp]</c>: traffic to a port of the external address goes to that NIC. Only for <c>nat</c>.
    /// </summary>
    public ImmutableArray<string>? Publish { get; init; }

    /// <summary>
    /// Addresses that are never allocated, written as <c>A</c> or <c>A-B</c>. They must be IPv4 addresses of the subnet, at most 4,096 in total. Only for
    /// <c>vxlan</c>.
    /// </summary>
    public ImmutableArray<string>? Exclude { get; init; }

    /// <summary>
    /// <c>none</c> or <c>wireguard</c> for <c>vxlan</c>, and <c>none</c> for <c>routed</c>. Null means the value of
    /// <see cref="ClusterReport.DefaultEncryption"/>. Only an explicit <c>none</c> allows clear text between public addresses.
    /// </summary>
    public string? Encryption { get; init; }

    /// <summary>
    /// <c>never</c> or <c>quarantine</c>: whether released addresses are allocated again. With <c>quarantine</c>, an address is reused after all other
    /// addresses were used and at least ten minutes have passed. Null means <c>never</c>. Only for <c>vxlan</c>.
    /// </summary>
    public string? AddressReuse { get; init; }

    /// <summary>
    /// Number of addresses reserved for each node in advance, so that it can attach NICs without a quorum. They come from the top of the subnet. From 0 to 64,
    /// and at most half of the addresses that guests can get. Null means 0. Only for <c>vxlan</c>.
    /// </summary>
    public int? EmergencyReserve { get; init; }

    /// <summary>
    /// <c>--isolated</c>: separates the network's guests from other networks and other nodes. The guests still reach each other, their own host and, with
    /// outbound NAT, the outside. Only for <c>vxlan</c>.
    /// </summary>
    public bool? Isolated { get; init; }

    /// <summary>
    /// <c>--public-access</c>: hosts route new connections from their private and public NICs to the guests. Otherwise only forwarded
    /// ports and replies pass. Null means false. Only for <c>vxlan</c> and <c>routed</c>.
    /// </summary>
    public bool? PublicAccess { get; init; }

    /// <summary>
    /// <c>--dhcp</c>: every node runs a DHCP server for its own guests, which gives them the addresses that the cluster assigned. Only for <c>vxlan</c>.
    /// A <c>nat</c> network and a <c>bridge</c> network with outbound NAT always have a DHCP server, and refuse false.
    /// </summary>
    public bool? Dhcp { get; init; }

    /// <summary>
    /// Which devices that other programs add to the network's bridge become NICs: <c>any</c>, <c>reserved</c> or <c>off</c>. Null means <c>any</c>. Only for
    /// <c>vxlan</c>.
    /// </summary>
    public string? Adopt { get; init; }

    /// <summary>
    /// <c>--ipv6</c>: guests have an IPv6 address in addition. It consists of the prefix of the network and their IPv4 address. Only for <c>vxlan</c> and
    /// <c>nat</c>.
    /// </summary>
    public bool? Ipv6 { get; init; }

    /// <summary>The IPv6 prefix, such as <c>2001:db8:5:1::/64</c>. Null chooses one that is only used within the cluster, if <see cref="Ipv6"/> is true.</summary>
    public string? Ipv6Prefix { get; init; }

    /// <summary>The range of which each node gets a subnet for its containers, such as <c>10.244.0.0/16</c>. Required for <c>routed</c>, and only for it.</summary>
    public string? PodCidr { get; init; }

    /// <summary>Prefix length of the subnet of a node. Null means 24. Only for <c>routed</c>.</summary>
    public int? NodePrefix { get; init; }

    /// <summary>TCP ports that are forwarded to the network's only NIC under the same port number. Only for <c>nat</c>.</summary>
    public ImmutableArray<int>? AllowedTcpPorts { get; init; }

    /// <inheritdoc cref="AllowedTcpPorts"/>
    public ImmutableArray<int>? AllowedUdpPorts { get; init; }
}

/// <summary>
/// Request of <c>kctl set network</c>, <c>kctl publish</c> and <c>kctl unpublish</c>. It names only what changes, so that others can change the same network at the
/// same time. Null leaves a setting as it is. The settings mean the same as in <see cref="CreateNetworkRequest"/>.
/// </summary>
public sealed record ChangeNetworkRequest
{
    /// <summary>Port rules to add, such as <c>443:web-01:443</c>. Those that the network has already stay.</summary>
    public ImmutableArray<string>? Publish { get; init; }

    /// <summary>Port rules to remove, as <c>GET /v1/networks?specs=true</c> shows them. Those that the network does not have are ignored.</summary>
    public ImmutableArray<string>? Unpublish { get; init; }

    public string? ExternalIp { get; init; }

    /// <summary>
    /// The new uplink. <c>auto</c> lets Kcore choose it. In a network on all nodes, the parameter <c>targetNode</c> restricts the change to one node.
    /// </summary>
    public string? Uplink { get; init; }

    /// <summary><c>none</c> removes the router.</summary>
    public string? VlanRouter { get; init; }

    public bool? EnableOutboundNat { get; init; }

    public bool? Isolated { get; init; }

    public bool? PublicAccess { get; init; }

    /// <summary>Interrupts the traffic between the nodes briefly, and changes the MTU of guests at their next start.</summary>
    public string? Encryption { get; init; }

    public bool? Dhcp { get; init; }

    public string? Adopt { get; init; }

    /// <summary>False also removes <see cref="Ipv6Prefix"/>.</summary>
    public bool? Ipv6 { get; init; }

    public string? Ipv6Prefix { get; init; }
}

/// <summary>Asks what several requests of <c>kctl apply</c> would do one after the other.</summary>
public sealed record NetworkPlanRequest
{
    public required ImmutableArray<CreateNetworkRequest> Networks { get; init; }
}

/// <summary>Request of <c>kctl network release-orphans</c>.</summary>
public sealed record ReleaseOrphansRequest
{
    /// <summary>The address to release. Null releases all orphaned addresses of the network.</summary>
    public string? Address { get; init; }
}

/// <summary>Result of releasing the orphaned addresses of a network.</summary>
/// <param name="Released">The released addresses, in ascending order.</param>
public sealed record ReleasedOrphans(string Network, ImmutableArray<string> Released);

/// <summary>Result of a change, as seen by the serving node.</summary>
/// <param name="Verb">
/// What was done, for example <c>created</c>, <c>unchanged</c>, <c>deleted</c>, <c>drained</c>, <c>left</c>, <c>removed</c> or <c>reset</c>.
/// </param>
public sealed record ChangeReceipt(string Verb, string Kind, string Name, string Node)
{
    /// <summary>The change is undone after this time unless <c>kctl confirm</c> is run on the same host. Null if no confirmation is needed.</summary>
    public int? ConfirmWithinSeconds { get; init; }

    /// <summary>The changed fields of a network that was updated. Null otherwise.</summary>
    public ImmutableArray<string>? Changes { get; init; }

    /// <summary>After a drain, the VMs that are still on the node. Null if there are none.</summary>
    public ImmutableArray<string>? Vms { get; init; }

    /// <summary>The members of a group, or the guests of published ports, that match no guest at present. Null if there are none.</summary>
    public ImmutableArray<string>? Unmatched { get; init; }

    /// <summary>The <see cref="TaskInfo.Id"/> of the work that goes on after this answer. Null if there is none.</summary>
    public string? Task { get; init; }

    /// <summary>What the user may not expect after this change. Null if there is nothing to say.</summary>
    public ImmutableArray<string>? Warnings { get; init; }
}

/// <summary>One row of <c>kctl get networks</c>.</summary>
/// <param name="Vlan">VLAN id. 0 if the network has no VLAN.</param>
/// <param name="Nodes">Number of member nodes that take part in the network. Unhealthy nodes count as well, so that the number does not fluctuate.</param>
/// <param name="Conflict">Why this network is not set up, if a conflicting network took precedence. Null otherwise.</param>
public sealed record NetworkSummary(
    string Name,
    string Type,
    string GatewayIp,
    string InternalNetmask,
    int Vlan,
    bool Overlay,
    string Bridge,
    int Nodes,
    string? Conflict)
{
    /// <summary>True for a <c>bridge</c> network on all nodes, otherwise null.</summary>
    public bool? AllNodes { get; init; }

    /// <summary>The request that creates this network. Null unless the list was requested with <c>specs=true</c>.</summary>
    public CreateNetworkRequest? Spec { get; init; }

    /// <summary>The only node of the network. Null if it is on all nodes, or if the row stands for the networks of several.</summary>
    public string? Node { get; init; }

    /// <summary>The number of live nodes on which it is ready.</summary>
    public int? ReadyNodes { get; init; }

    /// <summary>The number of NICs in the network.</summary>
    public int? Nics { get; init; }

    public bool? CanForwardPorts { get; init; }

    /// <summary>Whether the nodes give guests their addresses by DHCP. Only for a <c>vxlan</c> network.</summary>
    public bool? Dhcp { get; init; }
}

/// <summary>Details of a network, as shown by <c>kctl describe network</c>.</summary>
public sealed record NetworkDetail
{
    public required string Name { get; init; }

    public required string Uid { get; init; }

    public required string Type { get; init; }

    /// <summary>True for networks of type <c>vxlan</c>, which can have guests on all nodes.</summary>
    public required bool Overlay { get; init; }

    /// <inheritdoc cref="NetworkSummary.AllNodes"/>
    public bool? AllNodes { get; init; }

    public required string Bridge { get; init; }

    public required string GatewayIp { get; init; }

    public required string InternalNetmask { get; init; }

    public required string NetworkCidr { get; init; }

    public required int Vlan { get; init; }

    public required bool OutboundNat { get; init; }

    public required ImmutableArray<int> AllowedTcpPorts { get; init; }

    public required ImmutableArray<int> AllowedUdpPorts { get; init; }

    public string? ExternalIp { get; init; }

    /// <summary>The device that is a port of the bridge or carries the VLAN. Only for <c>bridge</c> and for networks with a VLAN.</summary>
    public string? Uplink { get; init; }

    /// <summary>Name of the VLAN device on the node.</summary>
    public string? VlanDevice { get; init; }

    /// <summary>
    /// The router in the VLAN, through which guests of a <c>nat</c> network reach the outside. Null if they use the default route of the host.
    /// </summary>
    public string? VlanRouter { get; init; }

    /// <summary>Port forwards in the form <c>ADDRESS:PORT/PROTOCOL -> NIC:PORT</c>, sorted.</summary>
    public ImmutableArray<string> Published { get; init; } = [];

    /// <summary>Where clients reach each of <see cref="Published"/>. Null without published ports.</summary>
    public ImmutableArray<PublishedUrls>? PublishedUrls { get; init; }

    /// <summary>The addresses that guests move between them, such as the virtual addresses of VRRP.</summary>
    public ImmutableArray<FloatingAddressInfo> FloatingAddresses { get; init; } = [];

    /// <summary>First and last address that a <c>nat</c> network allocates to guests.</summary>
    public string? DhcpRange { get; init; }

    /// <summary>VXLAN network identifier. Only for <c>vxlan</c>.</summary>
    public int? Vni { get; init; }

    public string? VxlanDevice { get; init; }

    /// <summary><c>none</c> or <c>wireguard</c>. Only for <c>vxlan</c>.</summary>
    public string? Encryption { get; init; }

    /// <summary>MTU of the bridge and the guests on the serving node, in bytes.</summary>
    public int? Mtu { get; init; }

    /// <summary><c>never</c> or <c>quarantine</c>: whether released addresses are allocated again. Only for <c>vxlan</c>.</summary>
    public string? AddressReuse { get; init; }

    /// <summary>Number of addresses reserved for each node in advance, so that it can attach NICs without a quorum. Only for <c>vxlan</c>.</summary>
    public int? EmergencyReserve { get; init; }

    /// <summary>True if the network's guests are separated from other networks and other nodes. Only for <c>vxlan</c>.</summary>
    public bool? Isolated { get; init; }

    /// <summary>
    /// True if hosts route new connections from their private and public NICs to the guests. Only for <c>vxlan</c> and <c>routed</c>.
    /// </summary>
    public bool? PublicAccess { get; init; }

    /// <summary>True if every node runs a DHCP server for its own guests. Only for <c>vxlan</c>.</summary>
    public bool? Dhcp { get; init; }

    /// <summary>Which devices of other programs become NICs: <c>any</c>, <c>reserved</c> or <c>off</c>. Only for <c>vxlan</c>.</summary>
    public string? Adopt { get; init; }

    /// <summary>The IPv6 prefix, such as <c>2001:db8:5:1::/64</c>. Null for a network without IPv6.</summary>
    public string? Ipv6Cidr { get; init; }

    public string? Ipv6Gateway { get; init; }

    /// <summary>The subnet of the serving node. Null until it has one. Only for <c>routed</c>.</summary>
    public string? NodeSubnet { get; init; }

    /// <summary>The IPv6 subnet of the serving node. Null if the network or the node has no IPv6. Only for <c>routed</c>.</summary>
    public string? NodeIpv6Subnet { get; init; }

    /// <summary>The device through which containers of this node use its subnet. Null if there are no containers.</summary>
    public string? NodeSubnetUser { get; init; }

    /// <summary>The domain of the guests' names, for example <c>private.kcore.internal</c>. Null for a <c>bridge</c> network.</summary>
    public string? Domain { get; init; }

    /// <summary>The domains that guests on the serving node search after <see cref="Domain"/>. Null if its host has no search domains.</summary>
    public ImmutableArray<string>? SearchDomains { get; init; }

    /// <summary>
    /// Usage of the address pool. Null for a <c>bridge</c> network, and for a <c>vxlan</c> network until the cluster's log has committed its pool.
    /// </summary>
    public PoolUsage? Addresses { get; init; }

    public required ImmutableArray<NetworkNode> Nodes { get; init; }

    /// <summary>The only node of the described network. Null if it is on all nodes.</summary>
    public string? Node { get; init; }

    /// <summary>
    /// <c>Ready</c> on all nodes, <c>Failed</c> on a live one, <c>Degraded</c> if only dead ones lack it, or <c>Pending</c>.
    /// </summary>
    public string? State { get; init; }

    /// <inheritdoc cref="NetworkSummary.ReadyNodes"/>
    public int? ReadyNodes { get; init; }

    /// <summary>The members of <see cref="ChangeNetworkRequest"/> that a network of this type takes.</summary>
    public ImmutableArray<string>? Changeable { get; init; }

    /// <summary>The networks that conflict with this one and lost, or the network that took precedence over this one.</summary>
    public required ImmutableArray<string> Conflicts { get; init; }
}

/// <param name="Next">The address that the next NIC gets. Null if no address is free.</param>
/// <param name="Resting">Number of released addresses that are still in quarantine. They become available again later.</param>
/// <param name="Parked">Number of addresses in the emergency reserves of the nodes.</param>
public sealed record PoolUsage(long Size, long Used, long Free, string? Next, long Resting = 0, long Parked = 0)
{
    /// <summary>Number of released addresses that are not assigned again, unless an operator reclaims them.</summary>
    public long Released => Math.Max(0, Size - Used - Free - Resting - Parked);
}

/// <param name="State"><c>Ready</c>, <c>Pending</c> or <c>Failed</c>, as reported by the node itself.</param>
/// <param name="Health">State of the node according to cluster membership: <c>alive</c>, <c>suspect</c>, <c>dead</c>, <c>left</c> or <c>unknown</c>.</param>
/// <param name="External">The source address that traffic of the <c>nat</c> network's guests has when it leaves this node.</param>
/// <param name="Warning">
/// For another node: what is wrong with the path of tunnel packets from the serving node to it. For the serving node: which firewall rules of other programs
/// drop traffic that the network needs.
/// </param>
public sealed record NetworkNode(string Node, string NodeId, string? Vtep, string State, string? Reason, string Health, string? External = null, string? Warning = null)
{
    /// <summary>As <see cref="State"/>, but <c>Unknown</c> if the node is dead.</summary>
    public string? PresentState { get; init; }

    /// <summary>The subnet that the node has for its containers. Only for <c>routed</c>.</summary>
    public string? Subnet { get; init; }

    /// <summary>The NIC or bridge that the node uses, or that carries its VLAN. Only for a <c>bridge</c> network on all nodes.</summary>
    public string? Uplink { get; init; }
}
