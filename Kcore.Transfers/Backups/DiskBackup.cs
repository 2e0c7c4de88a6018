using System.Buffers.Binary;
using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Backups;

/// <summary>Writes one disk of a new backup and its checksums. The files have their names only after <see cref="Complete"/>.</summary>
/// <param name="file">As from <see cref="BackupFolder.DiskOf"/>.</param>
/// <param name="basis">The file on which the new one is based. Null for a complete one.</param>
/// <param name="what">The disk, for the progress.</param>
internal sealed class DiskBackup(TransferContext context, string file, string? basis, string what) : IDisposable
{
    private readonly UInt128 _newKey = BinaryPrimitives.ReadUInt128BigEndian(RandomNumberGenerator.GetBytes(BlockSum.Bytes));
    private readonly string _disk = Path.ChangeExtension(file, BackupFolder.Unfinished);

    /// <summary>The checksums of the base.</summary>
    private SumsFile? _earlier;

    /// <summary>The blocks that may differ from the base. Null if all may.</summary>
    private BlockSet? _changed;

    /// <summary>The key of the checksums. Valid after <see cref="Prepare"/>.</summary>
    public UInt128 Key => _earlier?.Key ?? _newKey;

    private string Sums => _disk + "-sums";

    private string SumsOfBase => _disk + "-base";

    /// <summary>Reads the checksums of the base. If an older version has written it, computes them from its data.</summary>
    public void Prepare()
    {
        if (basis is null || (_earlier = SumsFile.OfDisk(basis)) is not null)
        {
            return;
        }

        using (var sum = new BlockSum(Key))
        using (LocalDisk old = LocalDisk.Read(context, basis))
        using (FileStream sums = PrivateFiles.Create(SumsOfBase))
        {
            IEnumerable<long> wanted = old.Nbd.DataBlocks(0, old.Nbd.Size);
            IEnumerable<SummedBlock> blocks = old.ReadBlocks(wanted)
                .Watched(context, $"earlier {what}", wanted, old.Nbd.Size, pace: null)
                .SelectMany(piece => SumsOf(sum, piece.At, piece.Data));
            SumsFile.Write(sums, old.Nbd.Size, Key, blocks.Where(b => b.Sum != UInt128.Zero));
        }

        _earlier = new SumsFile(SumsOfBase, File.OpenRead(SumsOfBase));
    }

    /// <summary>Finds the changes by the <see cref="SumStream"/> of the node.</summary>
    public void Compare(Stream node)
    {
        SumsFile earlier = _earlier ?? throw new InvalidDataException("the node sent checksums that were not requested");

        // The node does not say how much data it has. Most disks have about as much as in their last backup.
        long expected = earlier.Count * BlockSum.BlockBytes;
        _changed = earlier.DifferenceFrom(SumStream.Read(node).Select((block, index) =>
        {
            context.Token.ThrowIfCancellationRequested();
            context.Report.Progress(TransferProgress.Expecting($"comparing {what}", (index + 1L) * BlockSum.BlockBytes, expected));
            return block;
        }));
    }

    /// <summary>Reads what may have changed, and stores what differs from the base.</summary>
    /// <param name="pace">Null is no limit.</param>
    public void Write(NbdClient source, SendingPace? pace)
    {
        if (_earlier is not null && source.HasChanges)
        {
            _changed = new BlockSet();
            foreach ((long at, long length) in source.Changes())
            {
                _changed.Add(at, length);
            }
        }

        if (_earlier is not null && _earlier.Size != source.Size)
        {
            // The last block of the smaller disk has another length now.
            _changed?.Add((Math.Min(_earlier.Size, source.Size) - 1) / BlockSum.BlockBytes);
        }

        using var target = new LayerWriter(_disk, source.Size, Path.GetFileName(basis));
        using FileStream sums = PrivateFiles.Create(Sums);
        SumsFile.Write(sums, source.Size, Key, Store(source, target, pace));
        target.Finish();
        FileSync.Flush(sums);
        BackupDamage.NoteWhole(_disk, Sums);
    }

    /// <summary>Gives the files their names. The disk is last, so it never lacks its checksums.</summary>
    public void Complete(BackupFiles files)
    {
        // A command that was killed may have left checksums without a disk.
        files.Delete(BackupFolder.SumsOf(file));
        files.Rename(Sums, BackupFolder.SumsOf(file));
        files.Rename(_disk, file);
    }

    public void Dispose() => _earlier?.Dispose();

    private static SummedBlock[] SumsOf(BlockSum sum, long at, ReadOnlyMemory<byte> piece) =>
    [
        .. Enumerable.Range(0, DiskPieces.BlockCount(piece)).Select(i => new SummedBlock((at / BlockSum.BlockBytes) + i, sum.Of(DiskPieces.Blocks(piece, i)))),
    ];

    /// <summary>Writes the blocks that differ from the base.</summary>
    /// <returns>The checksums of all blocks of the disk that have data.</returns>
    private IEnumerable<SummedBlock> Store(NbdClient source, LayerWriter target, SendingPace? pace)
    {
        // Reading a short range costs no more than asking for its holes, which waits for all reads in flight.
        IEnumerable<long> wanted = _changed is null ? source.DataBlocks(0, source.Size) : _changed.Ranges(source.Size).SelectMany(range =>
            range.Length > NbdClient.PieceMax
                ? source.DataBlocks(range.At, range.Length)
                : Enumerable.Range(0, (int)(LocalDisk.WholeBlocks(range.Length) / BlockSum.BlockBytes)).Select(i => (range.At / BlockSum.BlockBytes) + i));
        using IEnumerator<SummedBlock> old = (_earlier?.Blocks() ?? []).TakeWhile(b => b.At < source.Size).GetEnumerator();
        bool hasOld = old.MoveNext();
        using var sum = new BlockSum(Key);
        IEnumerable<(long At, ReadOnlyMemory<byte> Data)> pieces =
            source.ReadBlocks(wanted).Watched(context, what, wanted, source.Size, pace);

        // The empty piece at the end passes the remaining blocks of the base.
        foreach ((long at, ReadOnlyMemory<byte> data) in pieces.Append((long.MaxValue, default)))
        {
            for (; hasOld && old.Current.At < at; hasOld = old.MoveNext())
            {
                // A block that may have changed, and was not read, is a hole now.
                if (_changed?.Contains(old.Current.Block) == false)
                {
                    yield return old.Current;
                }
                else
                {
                    target.Add(old.Current.Block, []);
                }
            }

            foreach ((int i, SummedBlock block) in SumsOf(sum, at, data).Index())
            {
                bool isKnown = hasOld && old.Current.Block == block.Block;
                if (block.Sum != (isKnown ? old.Current.Sum : UInt128.Zero))
                {
                    target.Add(block.Block, block.Sum == UInt128.Zero ? [] : DiskPieces.Blocks(data, i));
                }

                if (block.Sum != UInt128.Zero)
                {
                    yield return block;
                }

                hasOld = isKnown ? old.MoveNext() : hasOld;
            }
        }
    }
}
