using System.Net;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>Where other nodes can reach the WireGuard port of a node. Published only while the cluster uses the mesh.</summary>
/// <param name="Candidates">The addresses of its host, followed by those under which other nodes see it.</param>
internal sealed record MeshEndsFact(ValueList<IPEndPoint> Candidates)
{
    public const int RelaysMax = 16;

    /// <summary>The nodes that relay for this one at present.</summary>
    public ValueList<NodeId> Relays { get; init; } = [];

    /// <summary>The voters that this node reaches through a relay at present.</summary>
    public ValueList<NodeId> RelayedVoters { get; init; } = [];
}

/// <summary>Whether a node reaches the others at the addresses to which the cluster is about to change.</summary>
/// <param name="Step">The counter in the stamp of the setting for which the node has made the test.</param>
/// <param name="Obstacle">Null if the test has passed.</param>
internal sealed record MeshTestFact(ulong Step, string? Obstacle)
{
    /// <summary>True if the obstacle is another user of the range, so that waiting does not help.</summary>
    public bool IsRangeInUse { get; init; }
}
