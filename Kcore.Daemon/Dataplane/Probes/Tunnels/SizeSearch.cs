namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

/// <summary>Binary search for the size of the largest packet that passes.</summary>
/// <param name="low">A size that passes, in bytes.</param>
/// <param name="high">A larger size that does not pass, in bytes.</param>
internal sealed class SizeSearch(int low, int high)
{
    private int _high = high;
    private int _misses;

    /// <summary>The largest size known to pass.</summary>
    public int Low { get; private set; } = low;

    public bool IsOver => _high - Low <= 1;

    /// <summary>True if another packet passed after the search had ended.</summary>
    public bool IsConfirmed { get; private set; }

    public int Next => Low + ((_high - Low) / 2);

    public void Passed(int bytes)
    {
        IsConfirmed = IsOver;
        if (bytes > Low && bytes < _high)
        {
            Low = bytes;
            _misses = 0;
        }
    }

    /// <param name="enough">After this many lost packets of one size in a row, the size counts as too large.</param>
    public void Missed(int bytes, int enough)
    {
        if (bytes == Next && ++_misses >= enough)
        {
            _high = bytes;
            _misses = 0;
        }
    }
}
