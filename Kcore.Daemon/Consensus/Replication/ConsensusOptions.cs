using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Replication;

/// <summary>Limits and times of the consensus loop.</summary>
public sealed record ConsensusOptions
{
    /// <summary>The interval between two ticks of the Raft core. Heartbeats and elections are counted in ticks.</summary>
    public TimeSpan TickInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>How many ticks a member without a vote makes at once. It must be smaller than the election timeout.</summary>
    public int TicksWithoutVote { get; init; } = 5;

    /// <summary>Settings of the Raft core.</summary>
    public RaftOptions Raft { get; init; } = new();

    /// <summary>
    /// A proposal without an answer fails after this time. The reason is Unavailable if nothing was written, otherwise UnknownOutcome.
    /// </summary>
    public TimeSpan ProposeTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Minimum number of applied entries between two snapshots.</summary>
    public int SnapshotEveryEntries { get; init; } = 4096;

    /// <summary>
    /// Number of entries that are kept before a snapshot. A member that lags slightly can then receive entries instead of the snapshot.
    /// </summary>
    public int EntriesKeptBehindSnapshot { get; init; } = 1024;

    /// <summary>Number of ticks between two checks whether a full disk has space again.</summary>
    public int SpaceCheckTicks { get; init; } = 10;

    /// <summary>
    /// Maximum number of waiting inputs. Further proposals are refused. Further messages of peers are dropped, because Raft repeats them.
    /// </summary>
    public int InboxCapacity { get; init; } = 4096;
}
