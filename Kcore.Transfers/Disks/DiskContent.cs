using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Disks;

/// <summary>The content of a disk, which can be written to an empty disk of a node.</summary>
internal interface IDiskContent
{
    /// <summary>The size of the disk in bytes.</summary>
    long Size { get; }

    /// <summary>Returns how many bytes are not holes.</summary>
    long DataBytes();

    /// <summary>Writes and flushes the content.</summary>
    /// <param name="what">The disk, for the progress.</param>
    /// <param name="pace">Null is no limit.</param>
    /// <exception cref="InvalidDataException">The content is damaged, or the node reports an error.</exception>
    void CopyTo(TransferContext context, string what, NbdClient empty, SendingPace? pace = null);
}

/// <summary>A disk that an NBD server has.</summary>
internal sealed class ServedContent(NbdClient disk) : IDiskContent
{
    public long Size => disk.Size;

    public long DataBytes() => disk.Parts(0, disk.Size).Where(p => !p.IsZero).Sum(p => p.Length);

    public void CopyTo(TransferContext context, string what, NbdClient empty, SendingPace? pace = null)
    {
        IEnumerable<long> blocks = disk.DataBlocks(0, Size);
        DiskPieces.WriteTo(empty, disk.ReadBlocks(blocks).Watched(context, what, blocks, Size, pace));
    }
}

/// <summary>Works with the pieces of <see cref="NbdClient.ReadBlocks"/>.</summary>
internal static class DiskPieces
{
    /// <summary>Counting the blocks of a fragmented disk is slow, and the daemon ends a worker that reports nothing.</summary>
    private const long CountedBetweenReports = ByteSize.GiB;

    /// <param name="limit">Bytes per second. Null is no limit.</param>
    public static SendingPace? PaceOf(this TransferContext context, long? limit) => limit is { } rate ? new SendingPace(rate, context.Time) : null;

    public static int BlockCount(ReadOnlyMemory<byte> piece) => (piece.Length + BlockSum.BlockBytes - 1) / BlockSum.BlockBytes;

    /// <summary>Returns blocks of a piece. The last block of a disk may be shorter.</summary>
    public static ReadOnlySpan<byte> Blocks(ReadOnlyMemory<byte> piece, int first, int count = 1) =>
        piece.Span[(first * BlockSum.BlockBytes)..Math.Min((first + count) * BlockSum.BlockBytes, piece.Length)];

    /// <summary>Returns the runs of neighbouring blocks of a piece that are wanted, so that each run needs one request.</summary>
    public static IEnumerable<(int First, int Count)> Runs(ReadOnlyMemory<byte> piece, Func<int, bool> isWanted)
    {
        for (int first = 0, count = BlockCount(piece), end; first < count; first = end + 1)
        {
            end = first;
            while (end < count && isWanted(end))
            {
                end++;
            }

            if (end > first)
            {
                yield return (first, end - first);
            }
        }
    }

    /// <summary>Reports the progress, keeps the pace, and ends if the job is cancelled.</summary>
    /// <param name="what">The disk, for the progress.</param>
    /// <param name="blocks">Those of the pieces. The progress counts only them, because holes and unchanged blocks take no time.</param>
    /// <param name="size">The size of the disk.</param>
    /// <exception cref="OperationCanceledException">The job was cancelled.</exception>
    public static IEnumerable<(long At, ReadOnlyMemory<byte> Data)> Watched(
        this IEnumerable<(long At, ReadOnlyMemory<byte> Data)> pieces,
        TransferContext context,
        string what,
        IEnumerable<long> blocks,
        long size,
        SendingPace? pace)
    {
        long? total = CountBytes(context, what, blocks, size);
        long done = 0;
        foreach ((long at, ReadOnlyMemory<byte> data) in pieces)
        {
            context.Token.ThrowIfCancellationRequested();
            yield return (at, data);
            pace?.WaitAsync(data.Length, context.Token).GetAwaiter().GetResult();
            done += data.Length;
            context.Report.Progress(TransferProgress.Expecting(what, done, total));
        }
    }

    /// <summary>Writes pieces to an empty disk, and flushes it. Blocks of zeros stay holes.</summary>
    public static void WriteTo(NbdClient empty, IEnumerable<(long At, ReadOnlyMemory<byte> Data)> pieces)
    {
        foreach ((long at, ReadOnlyMemory<byte> data) in pieces)
        {
            foreach ((int first, int count) in Runs(data, i => Blocks(data, i).ContainsAnyExcept((byte)0)))
            {
                empty.WriteAhead(at + (first * BlockSum.BlockBytes), Blocks(data, first, count));
            }
        }

        empty.Flush();
    }

    /// <returns>Null if the disk is damaged. Reading it then reports the damage.</returns>
    private static long? CountBytes(TransferContext context, string what, IEnumerable<long> blocks, long size)
    {
        long bytes = 0;
        try
        {
            foreach (long block in blocks)
            {
                context.Token.ThrowIfCancellationRequested();
                bytes += Math.Min(BlockSum.BlockBytes, size - (block * BlockSum.BlockBytes));
                if (bytes % CountedBetweenReports == 0)
                {
                    context.Report.Progress(new TransferProgress(what, 0, bytes));
                }
            }

            return bytes;
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }
}
