using System.Buffers;
using System.Buffers.Binary;
using Kcore.Contracts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Vms.Disks;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Replication;

/// <summary>Sends parts of a disk to its copy.</summary>
/// <param name="read">Fills a buffer with the data at a position of the disk.</param>
/// <param name="pace">Counts the bytes that are read, because guests use the same disk. Null is no limit.</param>
internal sealed class DiskSender(Disk disk, Func<long, Memory<byte>, ValueTask> read, ReplicationClient to, SendingPace? pace, Action<TransferProgress> report)
{
    /// <summary>The other node computes the checksums of this many pieces in advance, so that both nodes work at the same time.</summary>
    private const int PiecesAhead = 8;

    private const int PartsBetweenReports = 1024;

    public static TransferProgress ProgressOf(Disk disk, long doneBytes, long totalBytes) =>
        new(disk.IsBoot ? "disk" : $"disk {disk.Name}", doneBytes, totalBytes);

    /// <param name="parts">In ascending order.</param>
    /// <param name="compares">Whether the copy may have some of the data already. Only blocks whose checksums differ are sent then.</param>
    /// <returns>The number of bytes that were read.</returns>
    public Task<long> SendAsync(IEnumerable<DiskPart> parts, bool compares, CancellationToken token) =>
        ScanAsync(Measure(parts, token), compares, (part, data) => WriteAsync(part, data, token), token);

    /// <summary>
    /// Updates a copy by comparing the whole disk. If a block differs without a known write, a drive may have changed it, and nobody
    /// knows on which side. So the other node saves these blocks before the first one is overwritten.
    /// </summary>
    /// <param name="parts">All parts of the disk, in ascending order.</param>
    /// <param name="listWritten">Returns what the guest is known to have written until now.</param>
    /// <inheritdoc cref="SendAsync" path="/returns"/>
    public async Task<long> UpdateAsync(
        IEnumerable<DiskPart> parts, BlockSaving saving, Func<Task<RangeSet>> listWritten, CancellationToken token)
    {
        if (saving == BlockSaving.None)
        {
            return await SendAsync(parts, compares: true, token);
        }

        List<DiskPart> differing = [];
        await ScanAsync(InWholeBlocks(Measure(parts, token)), compares: true, NoteAsync, token);
        var unexplained = new RangeSet(differing.Select(part => new DiskRange(part.At, part.At + part.Length)));
        foreach (DiskRange written in (await listWritten()).All)
        {
            unexplained.Remove(written.InWholeBlocks(to.Bytes));
        }

        await to.KeepAsync([.. unexplained.All], isOptional: saving == BlockSaving.Optional, token);
        return await SendAsync(differing.OrderBy(part => part.At), compares: false, token);

        Task NoteAsync(DiskPart part, ReadOnlyMemory<byte> data)
        {
            differing.Add(part);
            return Task.CompletedTask;
        }
    }

    /// <summary>Reads the parts, and passes on what the copy may lack: all zeros, and the data that has no equal checksum.</summary>
    /// <returns>The number of bytes that were read.</returns>
    private async Task<long> ScanAsync(
        List<DiskPart> parts, bool compares, Func<DiskPart, ReadOnlyMemory<byte>, Task> lacks, CancellationToken token)
    {
        long total = parts.Where(part => !part.IsZero).Sum(part => part.Length);
        Queue<(DiskPart Piece, AskedSums? Sums)> ahead = [];
        byte[] buffer = ArrayPool<byte>.Shared.Rent(NbdClient.PieceMax);
        UInt128 key = Uid.NewRandom();
        using var sum = new BlockSum(key);
        long bytes = 0;
        foreach (DiskPart part in parts)
        {
            ShortDisk.ThrowIfAny(disk);
            await (part.IsZero ? lacks(part, default) : Task.CompletedTask);
            for (long at = part.At; !part.IsZero && at < part.At + part.Length; at += NbdClient.PieceMax)
            {
                int length = (int)Math.Min(NbdClient.PieceMax, part.At + part.Length - at);
                ahead.Enqueue((new DiskPart(at, length, IsZero: false), compares ? await to.AskSumsAsync(key, at, length, token) : null));
                await ScanAllButAsync(PiecesAhead);
            }
        }

        await ScanAllButAsync(0);
        ArrayPool<byte>.Shared.Return(buffer);
        return bytes;

        async Task ScanAllButAsync(int pieces)
        {
            while (ahead.Count > pieces)
            {
                (DiskPart piece, AskedSums? asked) = ahead.Dequeue();
                Memory<byte> data = buffer.AsMemory(0, (int)piece.Length);
                await read(piece.At, data);
                ShortDisk.ThrowIfAny(disk);
                foreach (DiskPart run in LackedIn(data, sum, asked is null ? null : await to.SumsAsync(asked, token)))
                {
                    await lacks(run with { At = piece.At + run.At }, data.Slice((int)run.At, (int)run.Length));
                }

                bytes += data.Length;
                report(ProgressOf(disk, bytes, total));
                await (pace?.WaitAsync(data.Length, token) ?? Task.CompletedTask);
            }
        }
    }

    /// <summary>Lists the parts. This is slow on a fragmented disk, so reports prevent a timeout.</summary>
    private List<DiskPart> Measure(IEnumerable<DiskPart> parts, CancellationToken token)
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

        return listed;
    }

    /// <summary>Extends the parts with data to whole blocks, at the expense of the zeros between them.</summary>
    private List<DiskPart> InWholeBlocks(List<DiskPart> parts)
    {
        List<DiskPart> whole = [];
        long at = 0;
        foreach (DiskPart part in parts.Where(part => part is { IsZero: false, Length: > 0 }))
        {
            DiskRange blocks = new DiskRange(part.At, part.At + part.Length).InWholeBlocks(to.Bytes);
            long from = Math.Max(at, blocks.From);
            whole.AddRange(new DiskPart(at, from - at, IsZero: true), new DiskPart(from, blocks.To - from, IsZero: false));
            at = blocks.To;
        }

        whole.Add(new DiskPart(at, to.Bytes - at, IsZero: true));
        return whole.FindAll(part => part.Length > 0);
    }

    private Task WriteAsync(DiskPart part, ReadOnlyMemory<byte> data, CancellationToken token) =>
        part.IsZero ? to.WriteZeroesAsync(part.At, part.Length, token) : to.WriteAsync(part.At, data, token);

    /// <summary>Returns the blocks of a piece that the copy lacks, by their offsets. Neighbours of the same kind are one part.</summary>
    /// <param name="sums">Those of the copy. Null if they are unknown.</param>
    private static IEnumerable<DiskPart> LackedIn(ReadOnlyMemory<byte> data, BlockSum sum, byte[]? sums)
    {
        (int from, Need kind) = (0, Need.Nothing);
        for (int offset = 0; offset < data.Length; offset += BlockSum.BlockBytes)
        {
            UInt128? present = sums is null ? null : BinaryPrimitives.ReadUInt128BigEndian(sums.AsSpan(ReplicationServer.SumBytesOf(offset)));
            Need next = NeedOf(data.Span[offset..Math.Min(offset + BlockSum.BlockBytes, data.Length)], sum, present);
            if (next == kind)
            {
                continue;
            }

            if (kind != Need.Nothing)
            {
                yield return new DiskPart(from, offset - from, kind == Need.Zeros);
            }

            (from, kind) = (offset, next);
        }

        if (kind != Need.Nothing)
        {
            yield return new DiskPart(from, data.Length - from, kind == Need.Zeros);
        }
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
