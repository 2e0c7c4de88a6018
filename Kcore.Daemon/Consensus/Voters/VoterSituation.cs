using System.Collections.Immutable;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Voters;

/// <summary>The leader's knowledge for a decision about voters.</summary>
/// <param name="Self">The leader.</param>
/// <param name="Configuration">The current configuration.</param>
/// <param name="Nodes">All admitted nodes that have neither left nor been removed, including dead ones.</param>
/// <param name="SinceVoterChange">Time since the last change of voters that this leader knows of.</param>
internal sealed record VoterSituation(
    MemberId Self, Configuration Configuration, ImmutableArray<VoterNode> Nodes, TimeSpan SinceVoterChange)
{
    /// <summary>As measured by <see cref="SiteClock"/>.</summary>
    public TimeSpan SinceSiteChange { get; init; }
}

/// <summary>One node, as the leader sees it.</summary>
/// <param name="Member">The node with the store it was admitted with. After its store was wiped, the node is another member.</param>
/// <param name="IsReady">The node is alive and reports that it can write to this store.</param>
/// <param name="SilentFor">Time since its last healthy answer as a member of the group.</param>
/// <param name="CaughtUpFor">How long it has been caught up without interruption.</param>
/// <param name="Tries">How often this leader has made it a learner.</param>
internal sealed record VoterNode(MemberId Member, bool IsReady, TimeSpan SilentFor, TimeSpan CaughtUpFor, int Tries)
{
    /// <summary>The node is drained for maintenance. It votes and leads only if no other node can.</summary>
    public bool InMaintenance { get; init; }

    public bool IsWitness { get; init; }

    /// <summary>Empty for a node that has not announced itself yet, and for all nodes while sites are not in effect.</summary>
    public string Site { get; init; } = "";
}

/// <summary>A change of the configuration.</summary>
/// <param name="Target">The new configuration.</param>
/// <param name="Reason">Text for the log.</param>
internal sealed record VoterDecision(Configuration Target, string Reason);

/// <summary>A transfer of the leadership.</summary>
/// <param name="IsForSite">The leader is at a remote site. Otherwise it is in maintenance.</param>
internal sealed record Handover(MemberId To, bool IsForSite);
