using System.Collections.Immutable;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>Publishes facts of this node to its cluster.</summary>
internal interface IOwnFacts
{
    /// <inheritdoc cref="ClusterLoop.State"/>
    Published<ClusterState> State { get; }

    /// <inheritdoc cref="ClusterLoop.PutAsync"/>
    Task PutAsync(ImmutableArray<LocalWrite> writes, CancellationToken token);
}
