using System.Buffers.Binary;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Replication;

/// <summary>Finds and saves the data of an outdated file that a newer copy of its disk does not have.</summary>
/// <param name="newer">A connection for the checksums of that copy.</param>
internal sealed class OlderBlocks(HostFile file, Stream newer, SendingPace? pace, TimeProvider time)
{
    private const int Block = BlockSum.BlockBytes;

    /// <summary>How long the other node may take for the checksums of a piece.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);

    private readonly byte[] _block = new byte[Block];

    /// <summary>Returns at most as many blocks as can be saved. Saves none, so that a repeated attempt leaves no second copy.</summary>
    /// <param name="isWanted">The search ends as soon as this is false.</param>
    /// <exception cref="IOException">The other node does not answer.</exception>
    public async Task<List<DiskRange>> FindAsync(Func<bool> isWanted, CancellationToken token)
    {
        using var limit = new TimeLimit(Timeout, time, token);
        UInt128 key = Uid.NewRandom();
        using var sum = new BlockSum(key);
        List<DiskRange> found = [];
        try
        {
            ReplicationClient copy = await ReplicationClient.ConnectAsync(newer, limit.Token);
            foreach (DiskRange piece in PiecesWithData(Math.Min(file.Length, copy.Bytes)))
            {
                if (!isWanted() || found.Count >= KeptBlocks.OptionalBytesMax / Block)
                {
                    break;
                }

                limit.Restart();
                AskedSums asked = await copy.AskSumsAsync(key, piece.From, (int)piece.Bytes, limit.Token);
                DiskRange[] blocks = [.. Split(piece, Block)];
                UInt128[] own = [.. blocks.Select(block => sum.Of(Read(block)))];
                byte[] sums = await copy.SumsAsync(asked, limit.Token);
                found.AddRange(blocks.Where((_, i) => own[i] != UInt128.Zero && own[i] != SumIn(sums, i)));
                file.NoteCopied((int)piece.Bytes);
                await (pace?.WaitAsync((int)piece.Bytes, token) ?? Task.CompletedTask);
            }
        }
        catch (OperationCanceledException e) when (!token.IsCancellationRequested)
        {
            throw new IOException("the node with the newer replica does not answer", e);
        }

        return found;
    }

    public void Save(List<DiskRange> blocks, IBlockKeeper keeper)
    {
        foreach (DiskRange block in blocks)
        {
            if (!keeper.TryAdd(Read(block), block.From))
            {
                break;
            }
        }

        keeper.Flush();
    }

    private static UInt128 SumIn(byte[] sums, int block) => BinaryPrimitives.ReadUInt128BigEndian(sums.AsSpan(block * BlockSum.Bytes));

    private static IEnumerable<DiskRange> Split(DiskRange range, int bytes)
    {
        for (long at = range.From; at < range.To; at += bytes)
        {
            yield return new DiskRange(at, Math.Min(at + bytes, range.To));
        }
    }

    private IEnumerable<DiskRange> PiecesWithData(long diskBytes)
    {
        long done = 0;
        foreach ((long from, long to) in file.DataRanges().Where(data => data.From < diskBytes))
        {
            DiskRange blocks = new DiskRange(from, to).InWholeBlocks(diskBytes);
            foreach (DiskRange piece in Split(blocks with { From = Math.Max(done, blocks.From) }, NbdClient.PieceMax))
            {
                yield return piece;
            }

            done = blocks.To;
        }
    }

    /// <summary>A block with a bad sector is empty, because it has nothing to save.</summary>
    private Span<byte> Read(DiskRange block)
    {
        try
        {
            return _block.AsSpan(0, file.ReadAt(_block.AsSpan(0, (int)block.Bytes), block.From));
        }
        catch (IOException e) when (DriveErrors.FaultIn(e) is not null)
        {
            return [];
        }
    }
}
