using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>Another node, as the catalog describes it.</summary>
/// <param name="Wireguard">Null until the node has published a key.</param>
internal sealed record MeshMember(NodeId Node, IPAddress Address, WireguardEndpoint? Wireguard, ValueList<IPEndPoint> Candidates);

/// <summary>What a <see cref="PathFinder"/> knows before it probes.</summary>
/// <param name="Own">The addresses of this host, with its WireGuard port.</param>
internal sealed record MeshSituation(MeshCard Self, ValueList<IPEndPoint> Own)
{
    public ValueList<MeshMember> Members { get; init; } = [];

    /// <summary>The members whose paths count as in use, whatever they carry.</summary>
    public ValueList<NodeId> Partners { get; init; } = [];

    /// <inheritdoc cref="Catalog.Networks.MeshSetting.OtherRange"/>
    public IPNetwork? OtherRange { get; init; }

    /// <summary>True if packets to the addresses of peers may take a further link instead of the tunnel.</summary>
    public bool HasLinks { get; init; }

    /// <summary>The nodes that the cluster has removed. They get an answer that says so, and no path.</summary>
    public ValueList<NodeId> Removed { get; init; } = [];

    /// <summary>Endpoints at which an unknown node may answer: those of <c>--join</c> and of the token.</summary>
    public ValueList<IPEndPoint> Seeds { get; init; } = [];

    /// <summary>Endpoints of hosts that are about to join, and that may not reach this one.</summary>
    public ValueList<IPEndPoint> Invited { get; init; } = [];
}

/// <summary>The path to a peer, for people.</summary>
/// <param name="Endpoint">For a relayed path, an address inside the mesh. Null if no path is known.</param>
/// <param name="Relay">Null unless the path is relayed.</param>
/// <param name="Answers">False if the daemon of the peer does not answer on this path. Other packets may still pass.</param>
internal sealed record MeshSight(NodeId Node, IPEndPoint? Endpoint, NodeId? Relay, TimeSpan? RoundTrip, bool Answers);

/// <summary>A member that has answered this node at one endpoint.</summary>
/// <param name="Seen">The endpoint from which the member has received the question.</param>
/// <param name="Since">The time of the first answer.</param>
/// <param name="At">The time of the latest answer.</param>
internal sealed record Greeting(MeshCard From, IPEndPoint Endpoint, IPEndPoint? Seen, TimeSpan Since, TimeSpan At);
