namespace Kcore.Raft;

/// <summary>Timeouts and limits of the consensus core. Times are counted in ticks, see <see cref="RaftNode.Tick"/>.</summary>
public sealed record RaftOptions
{
    /// <summary>
    /// Ticks between two heartbeats of a leader. Three intervals fit into the shortest election timeout. Followers learn of commits after one tick at most.
    /// Election timeouts count from the last message of the leader.
    /// </summary>
    public int HeartbeatTicks { get; init; } = 3;

    /// <summary>
    /// The minimum number of ticks without a leader before an election. Each timeout is chosen at random between this value and twice the value.
    /// A leader steps down if it has lacked a quorum for this time. Members ignore other candidates for this time after a message of the leader.
    /// It limits the transfer of leadership and the wait for a forwarded read as well.
    /// </summary>
    public int ElectionTicks { get; init; } = 10;

    /// <summary>
    /// The ticks that are added to <see cref="ElectionTicks"/> for a voter whose messages have lately come late. They are few, because
    /// leases that need the log must outlast an election.
    /// </summary>
    public int SlowPathTicks { get; init; } = 10;

    /// <summary>The number of ticks that a write of this member may take. After that, it steps down as leader and starts no elections.</summary>
    public int StallTicks { get; init; } = 10;

    /// <summary>The number of append messages in flight to one follower. A larger window increases the latency, but not the throughput.</summary>
    public int WindowMessages { get; init; } = 2;

    /// <summary>The maximum size of the entries in one append message or in one delivery to the state machine, in bytes.</summary>
    public int BatchBytesMax { get; init; } = 256 * 1024;

    /// <summary>The maximum number of entries in one append message or in one delivery to the state machine.</summary>
    public int BatchEntriesMax { get; init; } = 1024;

    /// <summary>The maximum size of all proposed entries that are not committed yet, in bytes. Further proposals are refused.</summary>
    public int UncommittedBytesMax { get; init; } = 4 * 1024 * 1024;

    /// <summary>The size of one part of a snapshot in bytes, at most <see cref="RaftMessageCodec.ChunkBytesMax"/>.</summary>
    public int SnapshotChunkBytes { get; init; } = 256 * 1024;

    /// <summary>The maximum number of reads that can wait for confirmation on one member.</summary>
    public int ReadsMax { get; init; } = 1024;
}
