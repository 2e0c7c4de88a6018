using System.Numerics;

namespace Kcore.Transfers.Formats;

/// <summary>A set of blocks of a disk. It needs memory only for regions that have a member: at most about 10 MB for each TiB.</summary>
internal sealed class BlockSet
{
    private readonly Dictionary<long, ulong> _words = [];

    public void Add(long block) => _words[block >> 6] = _words.GetValueOrDefault(block >> 6) | (1UL << (int)(block & 63));

    /// <summary>Adds all blocks that a range of bytes touches.</summary>
    public void Add(long at, long length)
    {
        for (long block = at / BlockSum.BlockBytes; block * BlockSum.BlockBytes < at + length; block++)
        {
            Add(block);
        }
    }

    public bool Contains(long block) => (_words.GetValueOrDefault(block >> 6) & (1UL << (int)(block & 63))) != 0;

    /// <summary>Returns the numbers of the blocks in ascending order.</summary>
    public IEnumerable<long> Blocks()
    {
        foreach (long index in _words.Keys.Order())
        {
            for (ulong word = _words[index]; word != 0; word &= word - 1)
            {
                yield return (index << 6) + BitOperations.TrailingZeroCount(word);
            }
        }
    }

    /// <summary>Returns the ranges of neighbouring blocks, in bytes and in ascending order.</summary>
    /// <param name="size">No range exceeds this position.</param>
    public IEnumerable<(long At, long Length)> Ranges(long size)
    {
        (long from, long to) = (0, 0);
        foreach (long at in Blocks().Select(block => block * BlockSum.BlockBytes).TakeWhile(at => at < size))
        {
            if (at != to && to > from)
            {
                yield return (from, to - from);
            }

            (from, to) = (at == to ? from : at, Math.Min(at + BlockSum.BlockBytes, size));
        }

        if (to > from)
        {
            yield return (from, to - from);
        }
    }
}
