using System.Collections.Immutable;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Replication;

/// <summary>The state of the log as one member sees it.</summary>
/// <param name="Status">The status of the member.</param>
/// <param name="Configuration">Its voters and learners.</param>
/// <param name="Peers">On the leader, all members including itself. Empty on other members.</param>
public sealed record LogReport(LogStatus Status, Configuration Configuration, ImmutableArray<PeerReport> Peers);

/// <summary>What the leader knows about one member.</summary>
/// <param name="Member">The member.</param>
/// <param name="Match">The member has stored all entries up to this index durably.</param>
/// <param name="Heard">Time since its last answer.</param>
/// <param name="Healthy">Time since its last answer that showed a working disk.</param>
/// <param name="IsInstalling">The leader is sending a snapshot to it.</param>
public readonly record struct PeerReport(MemberId Member, ulong Match, TimeSpan Heard, TimeSpan Healthy, bool IsInstalling);
