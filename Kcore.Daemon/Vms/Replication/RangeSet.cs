using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Replication;

/// <summary>The bytes of a disk from <paramref name="From"/> up to, but without, <paramref name="To"/>.</summary>
internal readonly record struct DiskRange(long From, long To)
{
    public long Bytes => To - From;

    /// <summary>Returns the blocks of <see cref="BlockSum"/> that have a byte of this range.</summary>
    /// <param name="diskBytes">The last block of a disk may be shorter.</param>
    public DiskRange InWholeBlocks(long diskBytes)
    {
        const int Block = BlockSum.BlockBytes;
        return new DiskRange(From / Block * Block, Math.Min((To + Block - 1) / Block * Block, diskBytes));
    }
}

/// <summary>Ranges of a disk from which parts can be removed. Not thread-safe.</summary>
/// <param name="ranges">In ascending order, and without overlaps.</param>
internal sealed class RangeSet(IEnumerable<DiskRange> ranges)
{
    private static readonly Comparer<DiskRange> ByPosition = Comparer<DiskRange>.Create((a, b) => a.To <= b.From ? -1 : b.To <= a.From ? 1 : 0);

    /// <summary>Ranges that overlap compare as equal, so a search finds any range that has a byte of the given one.</summary>
    private readonly SortedSet<DiskRange> _ranges = new(ranges.Where(r => r.Bytes > 0), ByPosition);

    /// <summary>In ascending order.</summary>
    public IReadOnlyCollection<DiskRange> All => _ranges;

    /// <summary>Returns the number of bytes in all ranges.</summary>
    public long CountBytes() => _ranges.Sum(range => range.Bytes);

    /// <summary>Returns the beginning of the first range. Null if the set is empty.</summary>
    public DiskRange? First(int maxBytes) => _ranges is { Count: > 0, Min: var first } ? first with { To = Math.Min(first.To, first.From + maxBytes) } : null;

    /// <summary>Whether one range of the set has all these bytes.</summary>
    public bool Contains(DiskRange range) => _ranges.TryGetValue(range, out DiskRange found) && found.From <= range.From && found.To >= range.To;

    public bool Overlaps(DiskRange range) => _ranges.Contains(range);

    /// <summary>Removes all bytes of a range.</summary>
    /// <returns>The parts of the range that were in the set.</returns>
    public IReadOnlyList<DiskRange> Remove(DiskRange range)
    {
        List<DiskRange>? removed = null;
        while (range.Bytes > 0 && _ranges.TryGetValue(range, out DiskRange found))
        {
            _ranges.Remove(found);
            _ranges.UnionWith(new[] { found with { To = range.From }, found with { From = range.To } }.Where(rest => rest.Bytes > 0));
            (removed ??= []).Add(new DiskRange(Math.Max(found.From, range.From), Math.Min(found.To, range.To)));
        }

        return removed ?? (IReadOnlyList<DiskRange>)[];
    }
}
