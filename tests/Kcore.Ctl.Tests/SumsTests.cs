using System.Buffers.Binary;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

/// <summary>The checksums of a backup, and those that a node sends.</summary>
public sealed class SumsTests
{
    private const int Key = 7;

    /// <summary>
    /// Backups store these values. They are from <c>openssl mac -cipher AES-128-GCM -macopt hexkey:KEY -macopt hexiv:000000000000000000000000 GMAC</c>.
    /// </summary>
    [Theory]
    [InlineData("000102030405060708090a0b0c0d0e0f", "78BFC686B42E63EA65B1F852F4B9ECFA")]
    [InlineData("ff0102030405060708090a0b0c0d0e0f", "4E7A340901CAEC868248325CB3661117")]
    public void A_checksum_is_the_GMAC_of_its_block(string key, string expected)
    {
        using var sum = new BlockSum(BinaryPrimitives.ReadUInt128BigEndian(Convert.FromHexString(key)));

        Assert.Equal(expected, Convert.ToHexString(BlockSum.BytesOf(sum.Of("123456789"u8))));
        Assert.Equal(UInt128.Zero, sum.Of(new byte[BlockSum.BlockBytes]));
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 7)]
    [InlineData(3, 5000)]
    public void A_file_returns_its_blocks_and_is_refused_after_any_change(int seed, int count)
    {
        var random = new Random(seed);
        long next = 0;
        SummedBlock[] blocks = [.. Enumerable.Range(0, count).Select(_ => new SummedBlock(next += random.Next(1, 200), (ulong)random.NextInt64()))];
        byte[] bytes = FileOf(blocks);

        using var read = new SumsFile("f", new MemoryStream(bytes));
        Assert.Equal(blocks, read.Blocks());
        Assert.Equal((UInt128)Key, read.Key);
        for (int i = 0; i < 100; i++)
        {
            byte[] flipped = [.. bytes];
            flipped[random.Next(bytes.Length)] ^= (byte)random.Next(1, 256);
            Assert.Throws<InvalidDataException>(() => new SumsFile("f", new MemoryStream(flipped)));
            Assert.Throws<InvalidDataException>(() => new SumsFile("f", new MemoryStream(bytes, 0, random.Next(bytes.Length))));
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void The_comparison_with_a_node_finds_exactly_the_blocks_that_differ(int seed)
    {
        // Each block is a hole, zeros, or one of two contents.
        var random = new Random(seed);
        byte[][] contents = [[], .. Enumerable.Range(0, 3).Select(value => Enumerable.Repeat((byte)value, BlockSum.BlockBytes).ToArray())];
        int[] before = random.GetItems([0, 2, 3], 150), after = random.GetItems([0, 1, 2, 3], 150);
        using var sum = new BlockSum(Key);
        using var sums = new SumsFile(
            "f", new MemoryStream(FileOf(before.Index().Where(b => b.Item > 0).Select(b => new SummedBlock(b.Index, sum.Of(contents[b.Item]))))));
        IEnumerable<byte> frames =
            after.Index().Where(b => b.Item > 0).SelectMany(b => SumStream.FrameOf(sum, b.Index * BlockSum.BlockBytes, contents[b.Item]));
        using var node = new MemoryStream([.. SumStream.Greeting, .. frames, SumStream.End, (byte)'N']);

        BlockSet different = sums.DifferenceFrom(SumStream.Read(node));

        Assert.Equal(Enumerable.Range(0, 150).Where(i => Math.Max(before[i], 1) != Math.Max(after[i], 1)).Select(i => (long)i), different.Blocks());
        Assert.Equal('N', node.ReadByte());
    }

    private static byte[] FileOf(IEnumerable<SummedBlock> blocks)
    {
        using var file = new MemoryStream();
        SumsFile.Write(file, 1L << 40, Key, blocks);
        return file.ToArray();
    }
}
