using System.Buffers;
using System.Buffers.Binary;
using Kcore.Contracts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Vms.Disks;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Copies;

/// <summary>Sends parts of a disk to its copy.</summary>
/// <param name="read">Fills a buffer with the data at a position of the disk.</param>
/// <param name="pace">Counts the bytes that are read, because guests use the same disk. Null is no limit.</param>
internal sealed class DiskSender(Disk disk, Func<long, Memory<byte>, ValueTask> read, CopyClient to, SendingPace? pace, Action<TransferProgress> report)
{
    /// <summary>The other node computes the checksums of this many pieces in advance, so that both nodes work at the same time.</summary>
    private const int PiecesAhead = 8;

    private const int PartsBetweenReports = 1024;

    public static TransferProgress ProgressOf(Disk disk, long doneBytes, long totalBytes) =>
        new(disk.IsBoot ? "disk" : $"disk {disk.Name}", doneBytes, totalBytes);

    /// <param name="parts">In ascending order.</param>
    /// <param name="compares">Whether the copy may have some of the data already. Only blocks whose checksums differ are sent then.</param>
    /// <returns>The number of bytes that were read.</returns>
    public async Task<long> SendAsync(IEnumerable<DiskPart> parts, bool compares, CancellationToken token)
    {
        (List<DiskPart> listed, long total) = Measure(parts, token);
        Queue<(DiskPart Piece, AskedSums? Sums)> ahead = [];
        byte[] buffer = ArrayPool<byte>.Shared.Rent(NbdClient.PieceMax);
        UInt128 key = Uid.NewRandom();
        using var sum = new BlockSum(key);
        long bytes = 0;
        foreach (DiskPart part in listed)
        {
            ShortDisk.ThrowIfAny(disk);
            await to.WriteZeroesAsync(part.At, part.IsZero ? part.Length : 0, token);
            for (long at = part.At; !part.IsZero && at < part.At + part.Length; at += NbdClient.PieceMax)
            {
                int length = (int)Math.Min(NbdClient.PieceMax, part.At + part.Length - at);
                ahead.Enqueue((new DiskPart(at, length, IsZero: false), compares && to.HasSums ? await to.AskSumsAsync(key, at, length, token) : null));
                await SendAllButAsync(PiecesAhead);
            }
        }

        await SendAllButAsync(0);
        ArrayPool<byte>.Shared.Return(buffer);
        return bytes;

        async Task SendAllButAsync(int pieces)
        {
            while (ahead.Count > pieces)
            {
                (DiskPart piece, AskedSums? asked) = ahead.Dequeue();
                Memory<byte> data = buffer.AsMemory(0, (int)piece.Length);
                await read(piece.At, data);
                ShortDisk.ThrowIfAny(disk);
                await WriteAsync(piece.At, data, sum, asked is null ? null : await to.SumsAsync(asked, token), token);
                bytes += data.Length;
                report(ProgressOf(disk, bytes, total));
                await (pace?.WaitAsync(data.Length, token) ?? Task.CompletedTask);
            }
        }
    }

    /// <summary>Lists the parts, and counts their data. This is slow on a fragmented disk, so reports prevent a timeout.</summary>
    private (List<DiskPart> Parts, long DataBytes) Measure(IEnumerable<DiskPart> parts, CancellationToken token)
    {
        List<DiskPart> listed = [];
        long bytes = 0;
        foreach (DiskPart part in parts)
        {
            token.ThrowIfCancellationRequested();

            // The lost end of a truncated file looks like a hole, and the file may be long again when the part is sent.
            ShortDisk.ThrowIfAny(disk);
            listed.Add(part);
            bytes += part.IsZero ? 0 : part.Length;
            if (listed.Count % PartsBetweenReports == 0)
            {
                report(ProgressOf(disk, 0, bytes));
            }
        }

        return (listed, bytes);
    }

    /// <summary>Sends the blocks of a piece that the copy lacks. Neighbours of the same kind share a request.</summary>
    /// <param name="sums">Those of the copy. Null if they are unknown.</param>
    private async Task WriteAsync(long at, ReadOnlyMemory<byte> data, BlockSum sum, byte[]? sums, CancellationToken token)
    {
        (int from, Need kind) = (0, Need.Nothing);
        for (int offset = 0; offset < data.Length; offset += BlockSum.BlockBytes)
        {
            UInt128? present = sums is null ? null : BinaryPrimitives.ReadUInt128BigEndian(sums.AsSpan(CopyServer.SumBytesOf(offset)));
            if (NeedOf(data.Span[offset..Math.Min(offset + BlockSum.BlockBytes, data.Length)], sum, present) is var next && next != kind)
            {
                await WriteUntilAsync(offset);
                (from, kind) = (offset, next);
            }
        }

        await WriteUntilAsync(data.Length);

        Task WriteUntilAsync(int end) => kind switch
        {
            Need.Data => to.WriteAsync(at + from, data[from..end], token),
            Need.Zeros => to.WriteZeroesAsync(at + from, end - from, token),
            _ => Task.CompletedTask,
        };
    }

    /// <summary>A block of zeros is always cleared, because this also frees its space. A new copy costs no checksums.</summary>
    private static Need NeedOf(ReadOnlySpan<byte> block, BlockSum sum, UInt128? present) =>
        !block.ContainsAnyExcept((byte)0) ? Need.Zeros : present > UInt128.Zero && present == sum.Of(block) ? Need.Nothing : Need.Data;

    private enum Need
    {
        Nothing,
        Zeros,
        Data,
    }
}
