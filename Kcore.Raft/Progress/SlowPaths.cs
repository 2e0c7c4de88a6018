namespace Kcore.Raft;

/// <summary>
/// Remembers the voters whose regular messages have lately come late, for example through the queue of a full uplink. Only these get
/// more time, so the crash of any other voter is known as fast as usual.
/// </summary>
internal sealed class SlowPaths(RaftOptions options)
{
    private readonly Dictionary<MemberId, Path> _paths = [];
    private long _now;

    private sealed record Path(ulong Term, long HeardAt)
    {
        public long? LateAt { get; init; }

        public bool IsSlow { get; init; }
    }

    private int Memory => 30 * options.ElectionTicks;

    public void Tick() => _now++;

    /// <summary>Returns how many ticks longer than usual the voter may be silent.</summary>
    public int ExtraTicksOf(MemberId voter)
    {
        Path? path = _paths.GetValueOrDefault(voter);
        return path?.IsSlow == true && _now - path.LateAt < Memory ? options.SlowPathTicks : 0;
    }

    /// <summary>Notes a heartbeat or its answer. One late message can be a pause of the sender, so only a second one counts.</summary>
    public void NoteMessage(MemberId voter, ulong term)
    {
        Path last = _paths.GetValueOrDefault(voter) ?? new Path(term, _now);
        Path next = last with { Term = term, HeardAt = _now };
        long gap = _now - last.HeardAt;

        // A longer gap was an outage.
        if (term == last.Term && gap > 2 * options.HeartbeatTicks && gap <= options.ElectionTicks + (2 * options.SlowPathTicks))
        {
            next = next with { LateAt = _now, IsSlow = _now - last.LateAt < Memory };
        }

        _paths[voter] = next;
    }
}
