using System.Collections.Immutable;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Replication;

/// <summary>Why the loop no longer takes part in the log.</summary>
public enum ConsensusFault
{
    /// <summary>There is no fault.</summary>
    None,

    /// <summary>A write or sync failed. The content of the disk is unknown until the store is reopened.</summary>
    DiskFailed,

    /// <summary>A committed entry or snapshot could not be applied.</summary>
    StateFailed,

    /// <summary>
    /// An entry or snapshot was written by a newer version, and this version cannot execute it. After an upgrade the member continues.
    /// </summary>
    TooOld,

    /// <summary>The leader has proof that this store lost data that it had acknowledged.</summary>
    StoreCorrupt,
}

/// <summary>The status of the consensus loop, as an immutable snapshot.</summary>
public sealed record LogStatus
{
    public required MemberId Self { get; init; }

    public required UInt128 ClusterId { get; init; }

    public required uint Epoch { get; init; }

    public required ulong Term { get; init; }

    public required RaftRole Role { get; init; }

    /// <summary><see cref="MemberId.None"/> if no leader is known.</summary>
    public required MemberId Leader { get; init; }

    public required ulong CommitIndex { get; init; }

    public required ulong AppliedIndex { get; init; }

    public required ulong LastIndex { get; init; }

    public required ImmutableArray<MemberId> Voters { get; init; }

    /// <summary>Members that receive the log but do not vote.</summary>
    public required ImmutableArray<MemberId> Learners { get; init; }

    /// <summary>Whether this node is a voter or a learner, according to its own log.</summary>
    public bool IsMember => Voters.Contains(Self) || Learners.Contains(Self);

    /// <summary>The voters are being changed. Until that is complete, decisions need a majority of both the old and the new voters.</summary>
    public required bool IsJoint { get; init; }

    /// <summary>When this member last lost its leader. Null while a leader is known.</summary>
    public required DateTimeOffset? LeaderlessSince { get; init; }

    /// <summary>The oldest pending write hangs. This member neither leads nor starts elections.</summary>
    public required bool IsStorageStalled { get; init; }

    /// <summary>The disk is nearly full. As a leader, this member accepts no new entries.</summary>
    public required bool IsSpaceLow { get; init; }

    /// <summary>On the leader: the voters that answered within the last election timeout, including itself. Empty on other members.</summary>
    public required ImmutableArray<MemberId> VotersSeen { get; init; }

    /// <summary>Duration of the last write including its sync. Zero before the first write.</summary>
    public required TimeSpan LastSync { get; init; }

    public required ConsensusFault Fault { get; init; }

    /// <summary>Description of the cause of <see cref="Fault"/>, or null.</summary>
    public string? FaultText { get; init; }
}
