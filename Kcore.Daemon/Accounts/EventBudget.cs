namespace Kcore.Daemon.Accounts;

/// <summary>A token bucket for events that strangers can cause, so that these displace no others. Pure, and not thread-safe.</summary>
internal sealed class EventBudget
{
    public const int Burst = 20;

    private static readonly TimeSpan Refill = TimeSpan.FromHours(1);

    private TimeSpan _fullAt;
    private long _skipped;

    /// <param name="now">A monotonic time.</param>
    /// <returns>The message with a note about skipped events, or null if this one is skipped.</returns>
    public string? Take(string message, TimeSpan now)
    {
        if (IsEmpty(now))
        {
            _skipped++;
            return null;
        }

        string earlier = _skipped > 0 ? $", after {_skipped} more of this kind" : "";
        (_fullAt, _skipped) = ((_fullAt > now ? _fullAt : now) + Refill, 0);
        return message + earlier + (IsEmpty(now) ? ". For up to an hour, further ones are only in the journal" : "");
    }

    private bool IsEmpty(TimeSpan now) => _fullAt - now > (Burst - 1) * Refill;
}
