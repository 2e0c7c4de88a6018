using Kcore.Contracts;
using Kcore.Daemon.Tests.Vms.HighAvailability;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>Holes take no time. If the progress counted them, the estimate of the remaining time would be far too long.</summary>
public sealed class SparseProgressTests : IDisposable
{
    private const int MiB = 1 << 20, Size = 64 * MiB;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-sparse-");
    private readonly Disk _disk;

    /// <summary>The disk has data in its first MiB, and in the one after its middle.</summary>
    public SparseProgressTests()
    {
        _disk = new Disk(VmDisk.ForBoot(Size), Path.Combine(_directory.FullName, "source"));
        byte[] data = new byte[MiB];
        new Random(1).NextBytes(data);
        using FileStream file = File.Create(_disk.Path);
        file.SetLength(Size);
        file.Write(data);
        file.Position = Size / 2;
        file.Write(data);
    }

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task A_replica_counts_only_data()
    {
        await using var copy = new ServedCopy(Path.Combine(_directory.FullName, "copy"), Size);
        await using PeerConnection line = await copy.ConnectAsync(default);
        List<TransferProgress> steps = [];

        await StoppedDisk.CopyAsync(_disk, "stamp", line.Stream, null, steps.Add, TimeProvider.System, default);

        Assert.Equal([new("disk", MiB, 2 * MiB), new("disk", 2 * MiB, 2 * MiB)], steps);
    }

    [Fact]
    public async Task An_image_counts_only_data_on_both_nodes()
    {
        using var wire = new MemoryStream();
        List<(long Done, long Total)> sent = [];
        List<long> received = [];

        await DiskBlocks.SendAsync(_disk.Path, wire, (done, total) => sent.Add((done, total)), default);
        wire.Position = 0;
        await DiskBlocks.ReceiveAsync(wire, Size, Path.Combine(_directory.FullName, "copy"), received.Add, default);

        Assert.Equal((2 * MiB, 2 * MiB), sent[^1]);
        Assert.Equal(2 * MiB, received[^1]);
    }

    [Theory]
    [InlineData(0, Size, 0)]
    [InlineData(MiB / 2, Size, MiB / 2)]
    [InlineData(MiB, Size, MiB)]
    [InlineData(Size / 2, Size, MiB)]
    [InlineData((Size / 2) + 512, Size, MiB + 512)]
    [InlineData(Size - MiB, Size, 2 * MiB)]
    [InlineData(Size, Size, 2 * MiB)]
    [InlineData(Size + (MiB / 2), 2 * Size, MiB / 2)]
    [InlineData(0, 2 * Size, 0)]
    public void A_job_of_QEMU_counts_only_data_also_if_the_guest_writes(long done, long total, long expected) =>
        Assert.Equal((expected, 2 * MiB), new MirrorProgress(_disk).Of(new MirrorJob("copy", "running", done, total, null)));

    [Fact]
    public void A_job_keeps_its_amounts_if_they_have_no_holes_or_the_file_is_gone()
    {
        Assert.Equal((5, 2 * MiB), new MirrorProgress(_disk).Of(new MirrorJob("copy", "running", 5, 2 * MiB, null)));

        File.Delete(_disk.Path);
        Assert.Equal((5, Size), new MirrorProgress(_disk).Of(new MirrorJob("copy", "running", 5, Size, null)));
    }
}
