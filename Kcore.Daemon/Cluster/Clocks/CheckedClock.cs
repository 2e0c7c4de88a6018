using Kcore.Daemon.Persistence;

namespace Kcore.Daemon.Cluster.Clocks;

/// <summary>
/// The time by which tokens, logins and certificates expire. It is that of the host, unless <see cref="ClockState"/> finds it wrong.
/// All threads may read it, and one loop updates it.
/// </summary>
internal sealed class CheckedClock : TimeProvider
{
    private const string TimeKey = "clock", DoubtedKey = "clock-doubted", FromKey = "clock-skipped-from", ToKey = "clock-skipped-to";
    private const string UnconfirmedKey = "clock-unconfirmed";

    private readonly MetaStore _meta;
    private readonly TimeProvider _host;
    private volatile Reading _last;

    public CheckedClock(StateDatabase database, TimeProvider host)
    {
        (_meta, _host) = (new MetaStore(database), host);
        var stored = new ClockState(Read(TimeKey) ?? host.GetUtcNow())
        {
            Doubted = TimeSpan.FromTicks((long)(_meta.Number(DoubtedKey) ?? 0)),
            Unconfirmed = TimeSpan.FromTicks((long)(_meta.Number(UnconfirmedKey) ?? 0)),
            Skipped = (Read(FromKey) ?? default, Read(ToKey) ?? default),
        };
        _last = new Reading(stored.Next(TimeSpan.Zero, host.GetUtcNow(), [], isSynchronised: false), host.GetTimestamp());

        DateTimeOffset? Read(string key) => _meta.Number(key) is { } ticks ? new DateTimeOffset((long)ticks, TimeSpan.Zero) : null;
    }

    public override long TimestampFrequency => _host.TimestampFrequency;

    /// <summary>By how many days the clock of the host may be ahead, because it has leapt or is outvoted.</summary>
    public int DaysAhead => (int)Math.Max(0, Math.Round((_last.State.Unconfirmed + (_host.GetUtcNow() - GetUtcNow())).TotalDays));

    /// <summary>Follows the monotonic clock between two updates, so that a jump counts only after it was checked.</summary>
    public override DateTimeOffset GetUtcNow()
    {
        Reading last = _last;
        return last.State.Time + _host.GetElapsedTime(last.Timestamp);
    }

    public override long GetTimestamp() => _host.GetTimestamp();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        _host.CreateTimer(callback, state, dueTime, period);

    /// <summary>Returns what <see cref="Update"/> would decide.</summary>
    public ClockState Judge(IEnumerable<DateTimeOffset> peers, bool isSynchronised) =>
        _last.State.Next(_host.GetElapsedTime(_last.Timestamp), _host.GetUtcNow(), peers, isSynchronised);

    public ClockState Update(IEnumerable<DateTimeOffset> peers, bool isSynchronised)
    {
        _last = new Reading(Judge(peers, isSynchronised), _host.GetTimestamp());
        return _last.State;
    }

    /// <summary>Stores the time, so that the next start notices a clock that is earlier.</summary>
    public void Store()
    {
        ClockState state = _last.State;
        try
        {
            _meta.Set(
                (TimeKey, (ulong)GetUtcNow().UtcTicks),
                (DoubtedKey, (ulong)state.Doubted.Ticks),
                (UnconfirmedKey, (ulong)state.Unconfirmed.Ticks),
                (FromKey, (ulong)state.Skipped.From.UtcTicks),
                (ToKey, (ulong)state.Skipped.To.UtcTicks));
        }
        catch (StorageException)
        {
            // A full disk has a finding of its own.
        }
    }

    private sealed record Reading(ClockState State, long Timestamp);
}
