using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>
/// This node's view of the cluster, as shown by <c>kctl status</c>. The node answers from its own replica, so the answer does not depend on other nodes.
/// </summary>
public sealed record StatusReport
{
    public required string Node { get; init; }

    public required string NodeId { get; init; }

    public required string Version { get; init; }

    /// <summary><c>founding</c>, <c>joining</c>, <c>member</c>, <c>conflict</c>, <c>left</c>, <c>removed</c>.</summary>
    public required string Phase { get; init; }

    public string? ClusterId { get; init; }

    public uint ClusterEpoch { get; init; }

    /// <summary>
    /// Digest of the catalog, which is the replicated data about nodes, networks and NICs. 16 hex digits, equal on all nodes with the same catalog.
    /// </summary>
    public required string Digest { get; init; }

    /// <summary>Members whose last reported digest differs from this node's digest, and for how long.</summary>
    public required ImmutableArray<string> DigestDiffers { get; init; }

    public required ImmutableArray<MemberLine> Members { get; init; }

    public required ConsensusStatus Consensus { get; init; }

    public required DataplaneStatus Dataplane { get; init; }

    /// <summary>Every known failure of any node. If the list is not empty, <c>kctl status</c> exits with code 9.</summary>
    public required ImmutableArray<string> Degraded { get; init; }

    /// <summary>The problems of <see cref="Degraded"/> and warnings, with details.</summary>
    public ImmutableArray<FindingInfo>? Findings { get; init; }

    /// <summary>The same for people, with the worst cause first.</summary>
    public ImmutableArray<FindingSummary>? Summary { get; init; }

    /// <summary>The command for the most urgent failure. Null if there is none.</summary>
    public string? Next { get; init; }

    /// <summary>The number of VMs of the cluster in each state that occurs.</summary>
    public ImmutableArray<VmCount>? Vms { get; init; }

    /// <summary>The backup schedules. Null if there are none.</summary>
    public ImmutableArray<ScheduleStatus>? Schedules { get; init; }

    /// <summary>Why the latest attempt to join has failed. Null for a member.</summary>
    public JoinRefusalInfo? JoinRefusal { get; init; }

    /// <inheritdoc cref="ClusterReport.Mesh"/>
    public MeshInfo? Mesh { get; init; }
}

public sealed record VmCount(string State, int Count);

public sealed record MemberLine(string Name, string Id, string Address, string Status)
{
    /// <summary>True if the node is drained, otherwise null.</summary>
    public bool? Drained { get; init; }

    /// <summary>True if the node only votes and takes no guests, otherwise null.</summary>
    public bool? Witness { get; init; }

    /// <summary>The deadline of the node's return, while it is down for a reboot on request. Otherwise null.</summary>
    public DateTimeOffset? RebootingUntil { get; init; }
}

/// <param name="Role">
/// <c>leader</c>, <c>follower</c>, <c>candidate</c>, <c>learner</c> (receives the log but does not vote) or <c>observer</c> (does not receive the log).
/// </param>
/// <param name="Leader">Name of the leader. Null if no leader is known.</param>
/// <param name="Missing">Voters that this node does not consider alive.</param>
/// <param name="Margin">How many more voters may fail before addresses can no longer be allocated. 0 if there is no quorum.</param>
/// <param name="Since">The time at which the quorum was lost, RFC 3339. Null while there is a quorum.</param>
public sealed record ConsensusStatus(
    string Role,
    string? Leader,
    ulong Term,
    ulong Commit,
    ulong Applied,
    ImmutableArray<string> Voters,
    bool Quorum,
    ImmutableArray<string> Missing,
    int Margin,
    DateTimeOffset? Since);

/// <param name="LastPass">Time of the last pass over the kernel state, RFC 3339. Null before the first pass.</param>
/// <param name="Repairs">Number of kernel objects that the daemon restored since its start because another program had changed them.</param>
public sealed record DataplaneStatus(
    int Networks,
    int Nics,
    DateTimeOffset? LastPass,
    double LastPassMilliseconds,
    long Repairs,
    bool DeletionsHeld,
    ImmutableArray<string> Refusals);

public sealed record VersionInfo(string Version, string Node)
{
    /// <summary>The runtime that is compiled into the daemon, for example <c>.NET 11.0.0</c>.</summary>
    public string? Runtime { get; init; }
}
