using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Store;

/// <summary>A disk of a backup. It returns only data that matches its checksums. Backups of older versions have none, and are returned as they are.</summary>
internal sealed class StoredDisk : IDisposable
{
    private readonly string _file;
    private readonly LocalDisk _disk;

    /// <exception cref="InvalidDataException">The checksums are damaged, or belong to another disk.</exception>
    /// <exception cref="IOException">A file cannot be opened.</exception>
    /// <param name="layer">A single file that is read instead of the disk and its bases. Only its own blocks can be read then.</param>
    /// <param name="withBases">Whether the bases of that single file are read too.</param>
    public StoredDisk(TransferContext context, string file, string? layer = null, bool withBases = false)
    {
        _file = file;
        Sums = BackupDamage.CheckedSums(file);
        try
        {
            _disk = LocalDisk.Read(context, layer ?? file, hasBases: layer is null || withBases);
        }
        catch
        {
            Sums?.Dispose();
            throw;
        }
    }

    public SumsFile? Sums { get; }

    public long Size => _disk.Nbd.Size;

    /// <summary>The block at which <see cref="Read"/> has found damage. The damage is in this block or in one of the next 15.</summary>
    public long? DamagedBlock { get; private set; }

    public long DataBytes() => Sums is null ? new ServedContent(_disk.Nbd).DataBytes() : Math.Min(Sums.Count * BlockSum.BlockBytes, Size);

    /// <summary>Returns the numbers of the blocks that <see cref="Read"/> reads.</summary>
    public IEnumerable<long> Blocks(BlockSet? only) => DataBlocks(only).Select(b => b.Block);

    /// <summary>Reads the blocks with data. The checksums say which these are, so a damaged table of the file cannot hide one.</summary>
    /// <param name="only">Null for all blocks.</param>
    /// <exception cref="InvalidDataException">A block is damaged.</exception>
    public IEnumerable<(long At, ReadOnlyMemory<byte> Data)> Read(BlockSet? only = null) => Checked(DataBlocks(only));

    /// <summary>Reads as <see cref="Read"/> does, and reports the progress.</summary>
    /// <inheritdoc cref="Read" path="/exception"/>
    public IEnumerable<(long At, ReadOnlyMemory<byte> Data)> ReadWatched(
        TransferContext context, string what, BlockSet? only, SendingPace? pace = null) =>
        Read(only).Watched(context, what, Blocks(only), Size, pace);

    /// <summary>Reads any range inside the disk.</summary>
    /// <inheritdoc cref="Read" path="/exception"/>
    public void ReadAt(long at, Span<byte> into)
    {
        List<SummedBlock> blocks = [];
        for (long block = at / BlockSum.BlockBytes; block * BlockSum.BlockBytes < at + into.Length; block++)
        {
            UInt128? sum = Sums is null ? UInt128.Zero : Sums.SumOf(block);
            if (sum is not null)
            {
                blocks.Add(new SummedBlock(block, sum.Value));
            }
        }

        into.Clear();
        foreach ((long start, ReadOnlyMemory<byte> data) in Checked(blocks))
        {
            long from = Math.Max(start, at), to = Math.Min(start + data.Length, at + into.Length);
            data.Span[(int)(from - start)..(int)(to - start)].CopyTo(into[(int)(from - at)..]);
        }
    }

    private IEnumerable<SummedBlock> DataBlocks(BlockSet? only)
    {
        IEnumerable<SummedBlock> all = Sums?.Blocks() ?? _disk.Nbd.DataBlocks(0, Size).Select(block => new SummedBlock(block, 0));
        return all.Where(b => only?.Contains(b.Block) != false);
    }

    private IEnumerable<(long At, ReadOnlyMemory<byte> Data)> Checked(IEnumerable<SummedBlock> blocks)
    {
        using BlockSum? sum = Sums is null ? null : new BlockSum(Sums.Key);

        // Reads are sent in advance, so several pieces are expected at a time.
        Queue<SummedBlock> expected = [];
        using IEnumerator<(long At, ReadOnlyMemory<byte> Data)> pieces = _disk.ReadBlocks(blocks.Select(b =>
        {
            expected.Enqueue(b);
            return b.Block;
        })).GetEnumerator();
        while (MoveNext())
        {
            for (int i = 0; i < DiskPieces.BlockCount(pieces.Current.Data); i++)
            {
                SummedBlock block = expected.Dequeue();
                if (sum is not null && sum.Of(DiskPieces.Blocks(pieces.Current.Data, i)) != block.Sum)
                {
                    throw Damaged(block, "does not match its checksum");
                }
            }

            yield return pieces.Current;
        }

        bool MoveNext()
        {
            try
            {
                return pieces.MoveNext();
            }
            catch (InvalidDataException)
            {
                // QEMU reports an error if it cannot decompress a block.
                throw Damaged(expected.FirstOrDefault(), "cannot be read");
            }
        }
    }

    public void Dispose()
    {
        Sums?.Dispose();
        _disk.Dispose();
    }

    private InvalidDataException Damaged(SummedBlock block, string reason)
    {
        DamagedBlock = block.Block;
        return new InvalidDataException($"{_file} or a file on which it is based is damaged: the data at byte {block.At} of the disk {reason}");
    }
}
