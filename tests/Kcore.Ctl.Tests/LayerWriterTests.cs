using Kcore.TestKit.Processes;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;

namespace Kcore.Ctl.Tests;

/// <summary>qemu-img judges the files.</summary>
public sealed class LayerWriterTests : IDisposable
{
    private const int Block = BlockSum.BlockBytes;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-layer-");

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, 12)];

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [MemberData(nameof(Seeds))]
    public void A_chain_of_random_layers_is_valid_and_reads_as_it_was_written(int seed)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-img"), "needs qemu-img (./dev setup installs it)");
        var random = new Random(seed);

        // Several tables, and a last block that is shorter than the others.
        long blocks = random.Next(3) switch { 0 => random.Next(1, 40), 1 => 8192 + random.Next(1, 9000), _ => 1L << 22 };
        long size = (blocks * Block) - (random.Next(2) * 512 * random.Next(128));
        using FileStream expected = File.Create(PathOf("expected"), bufferSize: 0);
        expected.SetLength(size);
        long[] places = [.. Enumerable.Range(0, 4).Select(_ => random.NextInt64(blocks)), 8150, blocks - 3];
        for (int layer = 0; layer < 3; layer++)
        {
            using (var writer = new LayerWriter(PathOf($"{layer}"), size, layer == 0 ? null : $"{layer - 1}"))
            {
                IEnumerable<long> changed = places.SelectMany(at => Enumerable.Range(0, random.Next(90)).Select(i => at + i));
                foreach (long block in changed.Where(block => block >= 0 && block < blocks).Distinct().Order())
                {
                    byte[] data = DataOf(random, (int)Math.Min(Block, size - (block * Block)));
                    writer.Add(block, data.AsSpan().ContainsAnyExcept((byte)0) ? data : []);
                    RandomAccess.Write(expected.SafeFileHandle, data, block * Block);
                }

                writer.Finish();
            }

            QemuImg("check", "-q", "-f", "qcow2", PathOf($"{layer}"));
            QemuImg("compare", "-U", "-f", "qcow2", "-F", "raw", PathOf($"{layer}"), PathOf("expected"));
            using FileStream file = File.OpenRead(PathOf($"{layer}"));
            Assert.True(DiskLayer.ReadWhole(file.Name, file) is { IsUsual: true, Bytes: var bytes } && bytes == size);
        }
    }

    [Fact]
    public void A_file_with_several_blocks_of_reference_counts_is_valid()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-img"), "needs qemu-img (./dev setup installs it)");

        // One block counts 32,768 clusters. Here, the counts themselves cross this border.
        const int Blocks = 32_761;
        using (var file = new SparseFile(PathOf("large")))
        {
            var writer = new Qcow2Writer(file, (long)Blocks * Block, null);
            byte[] zeros = new byte[Block];
            for (int block = 0; block < Blocks; block++)
            {
                writer.AddPlain(block, zeros);
            }

            writer.Finish();
        }

        QemuImg("check", "-q", "-f", "qcow2", PathOf("large"));
    }

    [Fact]
    public void An_unfinished_file_is_no_disk()
    {
        using (var writer = new LayerWriter(PathOf("unfinished"), 200L * Block, null))
        {
            var random = new Random(1);
            for (int block = 0; block < 200; block++)
            {
                writer.Add(block, DataOf(random, Block));
            }
        }

        Assert.Throws<InvalidDataException>(() => DiskLayer.Read(PathOf("unfinished")));
    }

    /// <summary>Returns zeros, random bytes, or anything between.</summary>
    private static byte[] DataOf(Random random, int length)
    {
        byte[] data = new byte[length];
        random.NextBytes(data.AsSpan(0, random.Next(4) switch { 0 => 0, 1 => length, 2 => 1, _ => random.Next(length) }));
        return data;
    }

    [Trait("Category", "long")]
    [Fact]
    public void A_chain_that_is_too_long_for_one_QEMU_is_read_completely()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-nbd"), "needs qemu-nbd (./dev setup installs it)");
        const int Layers = (4 * LocalDisk.DepthMax) + 1;
        byte[] expected = new byte[(Layers + 1) * Block];
        for (int layer = 0; layer < Layers; layer++)
        {
            // Each layer has a block of its own. Some clear one of a much older layer.
            using var writer = new LayerWriter(PathOf($"{layer}"), expected.Length, layer == 0 ? null : $"{layer - 1}");
            if (layer % 300 == 299)
            {
                writer.Add(layer - 298, []);
                expected.AsSpan((layer - 298) * Block, Block).Clear();
            }

            BitConverter.GetBytes(layer + 1).CopyTo(expected, layer * Block);
            writer.Add(layer, expected.AsSpan(layer * Block, Block));
            writer.Finish();
        }

        byte[] read = new byte[expected.Length];
        using LocalDisk disk = LocalDisk.Read(new JobRecorder().Context(), PathOf($"{Layers - 1}"));
        foreach ((long at, ReadOnlyMemory<byte> data) in disk.ReadBlocks(disk.Nbd.DataBlocks(0, disk.Nbd.Size)))
        {
            data.CopyTo(read.AsMemory((int)at));
        }

        Assert.True(expected.AsSpan().SequenceEqual(read));
    }

    private static void QemuImg(params string[] arguments) => Command.Output("qemu-img", arguments);

    private string PathOf(string name) => Path.Combine(_directory.FullName, name);

    /// <summary>Writes no pieces of zeros.</summary>
    private sealed class SparseFile(string path) : FileStream(path, FileMode.CreateNew)
    {
        public override void Write(byte[] buffer, int offset, int count)
        {
            if (buffer.AsSpan(offset, count).ContainsAnyExcept((byte)0))
            {
                base.Write(buffer, offset, count);
            }
            else
            {
                Position += count;
                SetLength(Position);
            }
        }
    }
}
