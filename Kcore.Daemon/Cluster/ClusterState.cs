using System.Collections.Immutable;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster;

internal enum ClusterPhase
{
    /// <summary>The node looks for a cluster to join and may found one.</summary>
    Founding,

    /// <summary>The node looks for a cluster to join and may not found one.</summary>
    Joining,

    Member,

    /// <summary>The node has left its cluster. It joins no other until it is reset or receives a token.</summary>
    Left,

    /// <summary>The cluster has removed the node.</summary>
    Removed,
}

/// <summary>The state of this node's membership.</summary>
/// <param name="Phase">The phase.</param>
/// <param name="Cluster">The node's cluster. Null if it has none.</param>
/// <param name="Conflicts">Descriptions of other clusters with the same key that cannot be merged with this one.</param>
/// <param name="Obstacle">Why this node cannot join a cluster.</param>
internal sealed record ClusterState(ClusterPhase Phase, ClusterRef? Cluster, ImmutableArray<string> Conflicts, string? Obstacle)
{
    public static ClusterState Initial { get; } = new(ClusterPhase.Founding, null, [], null);

    /// <summary>Whether the cluster may have gone on without this member, which has not greeted the others since its return.</summary>
    public bool MayBeOutdated { get; init; }

    /// <summary>The refusal that <see cref="Obstacle"/> describes, if it is one.</summary>
    public Founding.RefusedJoin? Refused { get; init; }

    /// <summary>Null unless a later epoch of the cluster has told this daemon that it has given up some of its VMs.</summary>
    public LaterEpoch? Later { get; init; }
}

/// <param name="GivenUp">As <see cref="Founding.HelloMessage.GivenUp"/>.</param>
internal sealed record LaterEpoch(uint Epoch, ImmutableArray<UInt128> GivenUp);

/// <summary>The operation needs a cluster, and this node has none at the moment.</summary>
internal sealed class NoClusterException() : ObstacleException("this node is in no cluster yet");
