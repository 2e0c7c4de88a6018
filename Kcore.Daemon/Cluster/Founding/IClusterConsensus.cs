using System.Collections.Immutable;
using System.Net;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>The cluster's replicated log, as the code needs it that founds, joins and leaves clusters.</summary>
internal interface IClusterConsensus
{
    /// <summary>False as soon as this node knows of a committed address pool. The log makes the final decision.</summary>
    bool HasNeverAllocated { get; }

    /// <summary>Whether the cluster has allocated an address, or has something that a user made.</summary>
    bool IsInUse { get; }

    /// <summary>False while <see cref="IsInUse"/> may be false only because this node lacks the catalog.</summary>
    bool KnowsUse { get; }

    /// <summary>Whether the cluster has admitted other nodes, which need not run.</summary>
    bool HasOtherNodes { get; }

    /// <summary>At least 1.</summary>
    int VoterCount { get; }

    /// <summary>The cluster for which this one dissolved, according to this node's copy of the log. Null if it has not dissolved.</summary>
    UInt128? DissolvedInto { get; }

    /// <summary>Returns whether the cluster has removed the node, as far as this node knows.</summary>
    bool IsRemoved(NodeId node);

    /// <summary>
    /// Whether the cluster can allocate addresses, as far as this node knows. A node with a copy of the log checks that the log has a leader. Other
    /// nodes check that most voters are alive.
    /// </summary>
    bool Decides { get; }

    /// <summary>Whether this node is the only voter, and therefore has a quorum whatever has happened while it was away.</summary>
    bool VotesAlone { get; }

    /// <summary>Returns the ids of the VMs of a node that the cluster has abandoned, or runs elsewhere.</summary>
    ImmutableArray<UInt128> GivenUpOn(NodeId node);

    /// <summary>The id of the store that this node will create when it joins. The cluster admits the node together with this store.</summary>
    UInt128 NextStore { get; }

    /// <summary>Creates and opens the log of a new cluster with this node as its only voter.</summary>
    Task FoundAsync(ClusterRef cluster, string nodeName, CancellationToken token);

    /// <summary>Opens this node's copy of the log. If there is none, creates an empty one that the leader can fill.</summary>
    Task OpenAsync(ClusterRef cluster, CancellationToken token);

    /// <summary>
    /// Closes the log. With <paramref name="discard"/>, also deletes its directory, because this node is no longer a member of the cluster.
    /// </summary>
    Task CloseAsync(bool discard);

    /// <summary>Asks the leader to admit a node. Returns null if it was admitted, otherwise the reason.</summary>
    Task<JoinRefusal?> AdmitAsync(NodeId node, JoinRequest request, CancellationToken token);

    /// <summary>Returns the address in the mesh of an admitted node. Null if the log has not assigned one in time.</summary>
    Task<IPAddress?> AssignMeshAddressAsync(NodeId node, CancellationToken token);

    /// <summary>Asks the leader to dissolve this cluster for the target. The log refuses if the cluster has allocated anything.</summary>
    Task DissolveAsync(UInt128 target, CancellationToken token);
}
