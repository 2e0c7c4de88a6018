using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Files;

/// <summary>Where a file had data at one moment. It converts a position to a progress in which holes do not count.</summary>
internal sealed class DataMap
{
    /// <summary>For each range, its end and the data up to there.</summary>
    private readonly long[] _ends, _sums;

    public DataMap(HostFile file)
    {
        (Length, Ranges) = (file.Length, file.DataRanges());
        (_ends, _sums) = (new long[Ranges.Count], new long[Ranges.Count]);
        foreach ((int i, (long from, long to)) in Ranges.Index())
        {
            Bytes += to - from;
            (_ends[i], _sums[i]) = (to, Bytes);
        }
    }

    public IReadOnlyList<(long From, long To)> Ranges { get; }

    /// <summary>The length of the file.</summary>
    public long Length { get; }

    /// <summary>The number of bytes that are not holes.</summary>
    public long Bytes { get; }

    /// <summary>Returns the number of bytes before a position that are not holes.</summary>
    public long BytesBefore(long position)
    {
        int found = Array.BinarySearch(_ends, position);
        int next = found < 0 ? ~found : found;
        return next == _ends.Length ? Bytes : _sums[next] - (_ends[next] - Math.Max(position, Ranges[next].From));
    }
}
