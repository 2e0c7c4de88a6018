using Kcore.Client;
using Kcore.TestKit.Imports;
using Kcore.Transfers.Imports;

namespace Kcore.Ctl.Tests.Imports;

public sealed class VmaReaderTests
{
    [Fact]
    public void Disks_of_any_size_return_whatever_the_order_of_their_clusters_and_holes()
    {
        for (int seed = 0; seed < 30; seed++)
        {
            var random = new Random(seed);
            byte[][] disks = [.. Enumerable.Range(0, random.Next(1, 4)).Select(_ => Disk(random))];

            byte[][] read = Read(VmaWriter.Of("", seed, [.. disks.Select((disk, i) => ($"drive-{i}", disk))]));

            Assert.True(read.Length == disks.Length && disks.Zip(read).All(pair => pair.First.AsSpan().SequenceEqual(pair.Second)), $"seed {seed}");
        }
    }

    [Fact]
    public void An_archive_that_ends_anywhere_early_is_refused_also_between_two_extents()
    {
        byte[] whole = VmaWriter.Of("", 1, ("drive-scsi0", [1, .. new byte[4 << 20]]));
        for (int length = 0; length < whole.Length; length += 256)
        {
            Assert.Contains($"incomplete: it ends after {length} bytes", Refusal(whole[..length]), StringComparison.Ordinal);
        }
    }

    [Fact]
    public void A_changed_bit_in_any_header_is_refused()
    {
        var random = new Random(1);
        for (int round = 0; round < 300; round++)
        {
            byte[] archive = VmaWriter.Of(Descriptions.Proxmox, round, ("drive-scsi0", new byte[512]));
            archive[random.Next(archive.Length)] ^= (byte)(1 << random.Next(8));
            Assert.StartsWith("the backup is ", Refusal(archive), StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData(0, 0, "comes twice")]
    [InlineData(0, 2, "outside of the disk")]
    [InlineData(1, 1, "unknown device")]
    public void A_wrong_cluster_does_not_replace_a_missing_one(int device, int number, string cause)
    {
        using var archive = new MemoryStream();
        VmaWriter.Write(archive, "", [("drive-scsi0", 2 * VmaWriter.ClusterBytes)], [(0, 0, [1]), (device, number, [1])]);

        Assert.Contains(cause, Refusal(archive.ToArray()), StringComparison.Ordinal);
    }

    [Trait("Category", "long")]
    [Theory]
    [InlineData("gzip")]
    [InlineData("zstd")]
    [InlineData("lzop")]
    [InlineData("xz")]
    public void A_compressed_archive_is_read_and_refused_without_its_last_byte(string program)
    {
        Assert.SkipUnless(File.Exists($"/usr/bin/{program}"), $"needs {program}");
        byte[] disk = [.. Enumerable.Repeat((byte)7, 300_000)];
        using var packed = new MemoryStream();
        Assert.Equal(0, ProgramCall.Start(new ProgramCall(program, ["-c"], new MemoryStream(VmaWriter.Of("", 1, ("d", disk)))) { Output = packed }));

        Assert.Equal(disk, Read(packed.ToArray())[0]);
        Assert.StartsWith("the compressed file is damaged", Refusal(packed.ToArray()[..^1]), StringComparison.Ordinal);
    }

    private static byte[] Disk(Random random)
    {
        byte[] disk = new byte[512 * random.Next(1, 4000)];
        for (int at = random.Next(20_000); at < disk.Length; at += random.Next(1, 10_000))
        {
            disk[at] = (byte)random.Next();
        }

        return disk;
    }

    private static string Refusal(byte[] archive) => Assert.Throws<ProblemException>(() => Read(archive)).Message;

    private static byte[][] Read(byte[] archive)
    {
        using ImportInput input = new ImportInput(new MemoryStream(archive)).Unpacked();
        var reader = new VmaReader(input);
        byte[][] disks = [.. reader.Devices.Select(d => new byte[d.Bytes])];
        foreach ((VmaDevice device, long at, ReadOnlyMemory<byte> data) in reader.Pieces())
        {
            data.CopyTo(disks[reader.Devices.IndexOf(device)].AsMemory((int)at));
        }

        return disks;
    }
}
