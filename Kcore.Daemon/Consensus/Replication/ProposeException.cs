using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Replication;

/// <summary>Why a proposal has no result.</summary>
public enum ProposeFailure
{
    /// <summary>Nothing was written. Another node leads, or no leader is known: see <see cref="ProposeException.LeaderHint"/>.</summary>
    NotLeader,

    /// <summary>Nothing was written. Too many proposals wait for a quorum, or no leader is known.</summary>
    Unavailable,

    /// <summary>
    /// The command was written, but leadership was lost or the time limit was reached before the answer. It may have been executed. Repeating the
    /// same command (with the same attachment id) is safe and returns the outcome.
    /// </summary>
    UnknownOutcome,

    /// <summary>Nothing was written. The loop has been stopped, or its disk failed.</summary>
    Stopped,
}

/// <summary>A proposal failed, or its outcome is unknown.</summary>
public sealed class ProposeException(ProposeFailure failure, string message, MemberId leaderHint = default)
    : Exception(message)
{
    public ProposeFailure Failure { get; } = failure;

    /// <summary>The leader that this node knows, or <see cref="MemberId.None"/>.</summary>
    public MemberId LeaderHint { get; } = leaderHint;
}
