namespace Kcore.Daemon.Reconciliation;

/// <summary>Adds up recent outages, so that many short ones count like a long one. Pure: the caller passes the time.</summary>
internal sealed class RecentOutages
{
    /// <summary>Older outages are forgotten.</summary>
    public static readonly TimeSpan Window = TimeSpan.FromMinutes(5);

    /// <summary>The ports of a switch return seconds apart, so a shorter time proves no fault of a single host.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    private readonly List<(TimeSpan From, TimeSpan To)> _ended = [];
    private TimeSpan? _downSince;

    /// <summary>Records the state, which holds until the next call.</summary>
    /// <param name="now">Monotonic time.</param>
    /// <returns>Whether it is down now, and has been for <see cref="Limit"/> of the <see cref="Window"/>.</returns>
    public bool Note(bool isDown, TimeSpan now)
    {
        TimeSpan start = now - Window;
        _ended.RemoveAll(outage => outage.To <= start);
        if (!isDown)
        {
            if (_downSince is not null)
            {
                _ended.Add((_downSince.Value, now));
            }

            _downSince = null;
            return false;
        }

        _downSince ??= now;
        TimeSpan total = now - _downSince.Value;
        foreach ((TimeSpan from, TimeSpan to) in _ended)
        {
            total += to - (from > start ? from : start);
        }

        return total >= Limit;
    }
}
