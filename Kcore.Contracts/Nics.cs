using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Request of <c>kctl attach nic</c>. The serving node attaches the NIC.</summary>
public sealed record AttachNicRequest
{
    /// <summary>
    /// The beginning of the name of a container whose own name, and so its groups, are not known yet. It accepts no connections if the cluster has a group with rules.
    /// </summary>
    public const string UnnamedPrefix = "docker-unnamed-";

    public required string Name { get; init; }

    public required string Network { get; init; }

    /// <summary>
    /// Network namespace of the guest: a name below /run/netns, an absolute path, or a process id. If null, the node creates a TAP device for a hypervisor.
    /// </summary>
    public string? Netns { get; init; }

    /// <summary>Interface name inside the namespace. Null means <c>eth0</c>.</summary>
    public string? Ifname { get; init; }

    /// <summary>The requested address from the network's subnet. Null allocates the next free address.</summary>
    public string? Ip { get; init; }

    /// <summary>Null derives the MAC address from the name.</summary>
    public string? Mac { get; init; }

    /// <summary>If true, the guest may send with addresses other than its own. By default such packets are dropped at its port.</summary>
    public bool? AllowSpoofing { get; init; }

    /// <summary>On a <c>bridge</c> network of all nodes: the VLANs whose tagged frames pass, such as <c>10,20-29</c>. Null means none.</summary>
    public string? Vlans { get; init; }

    /// <summary>
    /// For containers and other short-lived guests: number of seconds after the end of the guest until another one can get its address. The NIC is detached by
    /// itself when its namespace is gone. Null for guests that keep their address until they are detached.
    /// </summary>
    public int? ReuseAfterSeconds { get; init; }

    /// <summary><c>--owner</c>: the user of the host who may open the TAP device, as a name or an id. Null means root.</summary>
    public string? TapOwner { get; init; }

    /// <summary>A label by which the caller finds the NIC again.</summary>
    public string? Owner { get; init; }

    /// <summary>
    /// For a program that creates the devices of its guests itself, such as Docker: a port of the network's bridge, for example the host's end of a
    /// veth pair. The NIC ends with this device, so <see cref="ReuseAfterSeconds"/> is required. A repeated request can give the NIC another name.
    /// Without <see cref="Ip"/>, the NIC gets the address of a guest of the same program that has just ended.
    /// </summary>
    public string? Device { get; init; }

    /// <summary>Further names of the guest in the DNS. Several guests can have the same alias. The name of another guest has priority.</summary>
    public ImmutableArray<string>? Aliases { get; init; }
}

/// <summary>Request of <c>kctl set nic</c>. Any node can serve it. Null means no change.</summary>
public sealed record SetNicRequest
{
    /// <summary>Replaces <see cref="AttachNicRequest.Vlans"/>. <c>none</c> removes all.</summary>
    public string? Vlans { get; init; }

    /// <summary>Replaces <see cref="AttachNicRequest.TapOwner"/>. A device that is open gets its new owner when it is closed.</summary>
    public string? TapOwner { get; init; }
}

/// <summary>Request of <c>kctl reserve nic</c>. Any node can serve it.</summary>
public sealed record ReserveNicRequest
{
    public required string Name { get; init; }

    /// <summary>A <c>vxlan</c> network.</summary>
    public required string Network { get; init; }

    /// <summary>The requested address from the network's subnet. Null allocates the next free address.</summary>
    public string? Ip { get; init; }

    /// <summary>Null derives the MAC address from the name.</summary>
    public string? Mac { get; init; }
}

/// <summary>An address that is reserved for a NIC.</summary>
/// <param name="Address">Address in CIDR notation.</param>
public sealed record NicReservation(string Name, string Network, string Address, string Mac);

/// <summary>One NIC (attachment). The JSON names are part of the API contract.</summary>
/// <param name="Address">Address in CIDR notation, for example <c>10.250.0.2/24</c>. Null while the state is <c>PendingAddress</c>.</param>
/// <param name="Device">Name of the device on the host.</param>
/// <param name="State">
/// <c>PendingAddress</c>, <c>Pending</c>, <c>Ready</c> or <c>Failed</c>. <c>Prepared</c> on the target node of a move that is not completed yet. In answers about the NICs of
/// a VM, also <c>Waiting</c> if the guest does not have it yet, <c>Detaching</c> if it still has it, and <c>Detached</c>.
/// </param>
/// <param name="Reason">Why the NIC is not ready, or not detached yet.</param>
public sealed record NicInfo(
    string Name,
    string Network,
    string Node,
    string Mac,
    string? Address,
    string Gateway,
    int Mtu,
    string Device,
    string Bridge,
    string AttachmentId,
    string State,
    string? Netns,
    string? Ifname,
    string? Reason)
{
    /// <summary>IPv6 address in CIDR notation. Null if the guest was not configured with one.</summary>
    public string? Ipv6Address { get; init; }

    /// <summary>Null if <see cref="Ipv6Address"/> is null.</summary>
    public string? Ipv6Gateway { get; init; }

    /// <summary>The IPv4 address that a guest in a LAN was last seen to use, without a prefix length. It grants no rights.</summary>
    public string? LearntAddress { get; init; }

    /// <summary>As <see cref="LearntAddress"/>, for IPv6.</summary>
    public string? LearntIpv6Address { get; init; }

    /// <summary>True if the guest has asked a DHCP server for its learnt IPv4 address since its start. Otherwise null.</summary>
    public bool? LearntByDhcp { get; init; }

    /// <summary>Whether the guest may send with addresses other than its own. Null for a NIC on another node, because only that node knows.</summary>
    public bool? AllowSpoofing { get; init; }

    /// <summary>The VLANs of a trunk, such as <c>10,20-29</c>. Null if the NIC has none.</summary>
    public string? Vlans { get; init; }

    /// <summary>The user who was named for the TAP device. Null if nobody was, and for a NIC on another node.</summary>
    public string? TapOwner { get; init; }

    /// <summary>The <see cref="CreateVmRequest.InheritedGroups"/> of its VM. Null if there are none.</summary>
    public ImmutableArray<string>? InheritedGroups { get; init; }

    /// <summary>The label of the request that attached the NIC. Null for a NIC on another node.</summary>
    public string? Owner { get; init; }

    /// <summary>Further names of the guest in the DNS. Null if there are none.</summary>
    public ImmutableArray<string>? Aliases { get; init; }

    /// <summary>What the user should know. Only in the answer to attaching or detaching the NIC of a VM. Else null.</summary>
    public ImmutableArray<string>? Warnings { get; init; }

    /// <summary>Frames from the guest that were dropped at its port, grouped by reason. Empty for a NIC on another node.</summary>
    public ImmutableArray<NicDrop> Dropped { get; init; } = [];
}

/// <param name="Reason">
/// The kind of frame that was dropped. <c>mac</c>, <c>address</c>, <c>arp</c>, <c>address6</c> and <c>neighbour</c>: the frame used an address that the NIC does not
/// own; the last two are for IPv6. <c>dhcp</c>: an answer of a DHCP server. <c>router</c>: a router advertisement or redirect of IPv6.
/// </param>
/// <param name="Packets">Number of dropped packets since the NIC was attached.</param>
public sealed record NicDrop(string Reason, ulong Packets, ulong Bytes);

/// <summary>Request of <c>kctl move nic</c>. Any node can serve it.</summary>
public sealed record MoveNicRequest
{
    /// <summary>
    /// Name or id of the target node. Required to start a move. For a move in progress it is optional and must match the target of that move.
    /// </summary>
    public string? To { get; init; }

    /// <summary>
    /// <c>prepare</c> creates the device on the target node and stops there. <c>complete</c> hands the NIC over. <c>abort</c> undoes the preparation. Null does
    /// both prepare and complete, for a guest that does not run.
    /// </summary>
    public string? Step { get; init; }

    /// <summary>Network namespace on the target node: a name below /run/netns, an absolute path, or a process id. Null creates a TAP device.</summary>
    public string? Netns { get; init; }

    /// <summary>Interface name inside that namespace. Null means <c>eth0</c>.</summary>
    public string? Ifname { get; init; }

    /// <summary>If true, moves the NIC even if its current node does not answer. The caller guarantees that the guest no longer runs there.</summary>
    public bool? Force { get; init; }
}

/// <param name="Verb"><c>prepared</c>, <c>moved</c>, <c>aborted</c>, or <c>unchanged</c> if the NIC is already on the target node.</param>
/// <param name="From">The node that had the NIC before.</param>
/// <param name="To">The target node.</param>
/// <param name="Nic">The NIC as reported by the target node, or, after an abort, by the node that keeps it.</param>
public sealed record MovedNic(string Verb, string From, string To, NicInfo Nic);
