using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.Ctl.Backups;
using Kcore.Fuzz.Mutators;

namespace Kcore.Fuzz.Targets;

/// <summary>The checksums of a backup, and those that a node sends.</summary>
internal static class BackupTargets
{
    public static readonly Func<FuzzTarget>[] All = [Stored, Sent];

    /// <summary>The input lacks the SHA-256 at its end, because no changed file would get past it.</summary>
    private static FuzzTarget Stored()
    {
        using var file = new MemoryStream();
        SumsFile.Write(file, 1L << 30, key: 7, [new(0, 1), new(1, 3), new(9000, 5)]);
        return new FuzzTarget("backup-sums", new ByteMutator(isBigEndian: true), [file.ToArray()[..^SHA256.HashSizeInBytes]], bytes =>
        {
            using var sums = new SumsFile("f", new MemoryStream([.. bytes, .. SHA256.HashData(bytes)]));
            long[] blocks = [.. sums.Blocks().Select(b => b.Block)];
            return blocks.SequenceEqual(blocks.Distinct().Order()) && blocks.All(b => b * BlockSum.BlockBytes < sums.Size)
                ? blocks
                : throw new FuzzFailureException("Blocks are out of order or outside the disk.", bytes);
        })
        {
            IsRefusal = exception => exception is InvalidDataException,
        };
    }

    private static FuzzTarget Sent() => new(
        "backup-sum-stream",
        new ByteMutator(isBigEndian: true),
        [SentSums()],
        bytes =>
        {
            long[] blocks = [.. SumStream.Read(new MemoryStream(bytes)).Select(b => b.Block)];
            return blocks.SequenceEqual(blocks.Distinct().Order()) ? blocks : throw new FuzzFailureException("Blocks are out of order.", bytes);
        })
    {
        IsRefusal = exception => exception is InvalidDataException or EndOfStreamException,
    };

    private static byte[] SentSums()
    {
        using var sum = new BlockSum(7);
        return [.. SumStream.Greeting, .. SumStream.FrameOf(sum, 0, new byte[70_000]), .. SumStream.FrameOf(sum, 1 << 20, [1]), SumStream.End];
    }
}
