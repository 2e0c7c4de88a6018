using Kcore.Daemon.Platform;
using Kcore.Daemon.Tests.Vms.Backups;
using Kcore.Daemon.Tests.Vms.Monitors;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>Copies the disk of a real QEMU, as a snapshot does on a file system that shares no blocks.</summary>
[Trait("Category", "long")]
public sealed class SnapshotCopyTests : IDisposable
{
    private const int MiB = 1 << 20, DiskBytes = (64 * MiB) + 4608, DataAt = 8 * MiB;

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-copy-").FullName;
    private readonly CancellationTokenSource _ended = new();

    private VmFiles Files => new(_directory, _directory);

    private string Target => Path.Combine(_directory, "copy.raw");

    public void Dispose()
    {
        _ended.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData(4)]
    [InlineData(32)]
    public async Task A_copy_has_the_disk_of_its_moment_and_needs_one_request_for_each_MiB_of_data(int mebibytes)
    {
        List<int> requests = [];

        byte[] expected = await CopyAsync(mebibytes, requests.Add);

        byte[] copy = await File.ReadAllBytesAsync(Target);
        Assert.True(expected.AsSpan().SequenceEqual(copy));

        // The boot sector and the end of the disk need one more each.
        Assert.InRange(requests.Count, mebibytes, mebibytes + 2);
        Assert.InRange(Host.Files.UsedBytes(Target), 0, (mebibytes * MiB) + (32 << 10));
    }

    [Fact]
    public Task A_copy_whose_moment_ends_is_cancelled() =>
        Assert.ThrowsAsync<OperationCanceledException>(() => CopyAsync(32, _ => _ended.Cancel()));

    [Fact]
    public async Task A_copy_fails_if_the_file_of_the_disk_loses_its_end()
    {
        IOException failure = await Assert.ThrowsAsync<IOException>(() => CopyAsync(4, _ => SetLength(DiskBytes / 2)));

        Assert.Contains("is too short", failure.Message, StringComparison.Ordinal);
    }

    private void SetLength(long bytes)
    {
        using FileStream file = File.OpenWrite(Files.Disk);
        file.SetLength(bytes);
    }

    /// <returns>The content of the disk at the moment of the copy. The guest overwrites parts of it afterwards.</returns>
    private async Task<byte[]> CopyAsync(int mebibytes, Action<int> copied)
    {
        await using QemuGuest guest = await QemuGuest.StartAsync(_directory, BootSector.ObeysPowerButton, launch =>
        {
            File.Move(launch.Disk, Files.Disk);
            SetLength(512);
            SetLength(DiskBytes);
            return launch with { Disk = Files.Disk };
        });
        await using var monitor = (QmpMonitor)await guest.ConnectAsync();
        var written = new WrittenDisk(monitor, await File.ReadAllBytesAsync(Files.Disk), new Random(1));
        await written.WriteAsync(DataAt, mebibytes * MiB, 1);
        await written.WriteAsync(DiskBytes - 512, 512, 2);
        byte[] expected = [.. written.Content];

        var disk = new Disk(new VmDisk(VmDisk.Boot, DiskBytes, 0), Files.Disk);
        await new DiskPoint(monitor, Files, new GuestAgent(TimeProvider.System), new DiskSet([disk])).BeginAsync(null, default);
        await written.WriteAsync(DataAt + 512, 100 << 10, 3);
        await written.WriteAsync(DataAt + MiB, MiB / 2, 0);

        await using Stream server = await Host.Current.ConnectAsync(Files.Reading, default);
        using var target = new SparseFile(Target);
        await new DiskConnection(server, file: null, _ended.Token).CopyAsync(disk, target, bytes => copied((int)bytes), pace: null);
        return expected;
    }
}
