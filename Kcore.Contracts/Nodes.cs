using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>One row of <c>kctl get nodes</c>.</summary>
/// <param name="Status"><c>alive</c>, <c>suspect</c>, <c>dead</c> or <c>left</c>.</param>
/// <param name="Drained">True if the node accepts no new NICs and votes only if no other node can, as set by <c>kctl node drain</c>.</param>
/// <param name="FeatureLevel">
/// Feature level that the node's version supports. The cluster uses the lowest level of all its nodes. 0 for versions that do not report a level.
/// </param>
public sealed record NodeSummary(
    string Id,
    string Name,
    string Address,
    string Status,
    string Role,
    bool VxlanDisabled,
    int Networks,
    string Version,
    bool Drained = false,
    int FeatureLevel = 0)
{
    /// <summary>True if the node only votes and takes no guests, otherwise null.</summary>
    public bool? Witness { get; init; }

    /// <summary>The deadline of the node's return, while it is down for a reboot on request. Otherwise null.</summary>
    public DateTimeOffset? RebootingUntil { get; init; }

    /// <summary>The name of the node's site, by default its subnet. Null for nodes that do not know sites.</summary>
    public string? Site { get; init; }

    /// <summary>Its networks to other hosts, in the order of preference. Null if it has only the advertised one.</summary>
    public ImmutableArray<NodeLink>? Links { get; init; }

    /// <summary>The IPv4 address of the host, while <see cref="Address"/> is one in the mesh. Otherwise null.</summary>
    public string? HostAddress { get; init; }

    /// <summary>The path through the mesh from the serving node. Null without the mesh, and for the serving node.</summary>
    public MeshPath? MeshPath { get; init; }
}

/// <summary>Details of a node, as shown by <c>kctl describe node</c>.</summary>
public sealed record NodeDetail
{
    public required NodeSummary Summary { get; init; }

    /// <summary>The reason why the node chose the address of its host. Null for all nodes except the serving node.</summary>
    public string? AddressReason { get; init; }

    public string? UnderlayInterface { get; init; }

    public int? UnderlayMtu { get; init; }

    /// <summary>The NICs of the node that have public addresses and are not trusted. Null if there are none.</summary>
    public ImmutableArray<string>? PublicInterfaces { get; init; }

    /// <summary>
    /// Whether the node's host answers the ICMP echo requests of the serving node. This distinguishes a host that is down from a kcored that is down.
    /// <c>answers</c>: the host is up. <c>silent</c>: neither kcored nor the host answers, so the node's forwarding entries are removed.
    /// <c>mute</c>: the host does not answer although its kcored is alive, so missing answers prove nothing.
    /// <c>unknown</c>: the host has not answered since the serving node started. Null for the serving node.
    /// </summary>
    public string? Host { get; init; }

    /// <summary>
    /// Whether tunnel packets (UDP port 4789) travel from the serving node to this node and back, and up to which size. Null for the serving node, and for
    /// nodes that share no ready overlay network with it.
    /// </summary>
    public NodePath? Path { get; init; }

    public required uint Epoch { get; init; }

    public required uint Incarnation { get; init; }

    public required int GossipPort { get; init; }

    public required int RaftPort { get; init; }

    /// <summary>The node's public WireGuard key in base64. Null until an encrypted network needs one.</summary>
    public string? WireguardKey { get; init; }

    /// <summary>The node's tunnel address for encrypted networks. It is never the address that the node advertises.</summary>
    public string? MeshAddress { get; init; }

    /// <summary>The endpoints at which other nodes try to reach the WireGuard port of the node. Null without the mesh.</summary>
    public ImmutableArray<string>? Candidates { get; init; }

    /// <summary>Time of the last WireGuard handshake with the serving node. Null if there was none, and for the serving node itself.</summary>
    public DateTimeOffset? LastHandshake { get; init; }

    public required ImmutableArray<NodeNetwork> Networks { get; init; }

    /// <summary>Problems that an operator should look at, each with a remedy.</summary>
    public required ImmutableArray<string> Warnings { get; init; }

    /// <summary>The command that helps if the node is dead. Null for other nodes, and while its host answers.</summary>
    public string? Next { get; init; }
}

/// <param name="State"><c>works</c>, <c>too-small</c> (large packets are lost), <c>broken</c> (all packets are lost) or <c>unknown</c> (no result yet).</param>
/// <param name="Bytes">Size of the largest IPv4 packet that overlay networks of the serving node send to this node.</param>
/// <param name="Passes">Size of the largest packet that was answered. Set only if the state is <c>too-small</c>.</param>
public sealed record NodePath(string State, int Bytes, int? Passes = null);

public sealed record NodeNetwork(string Network, string State, string? Reason);
