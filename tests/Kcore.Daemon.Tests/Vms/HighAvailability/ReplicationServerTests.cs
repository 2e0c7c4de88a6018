using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.TestKit.Processes;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

public sealed class ReplicationServerTests : IAsyncLifetime
{
    private const int Size = 3 << 20;

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-copy-").FullName;
    private readonly ServedCopy _copy;

    public ReplicationServerTests() => _copy = new ServedCopy(Path.Combine(_directory, "disk"), Size);

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _copy.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task The_copy_has_everything_that_was_written_in_the_order_of_the_requests(int seed)
    {
        var random = new Random(seed);
        byte[] expected = new byte[Size];
        for (int connections = 0; connections < 3; connections++)
        {
            await using PeerConnection line = await _copy.ConnectAsync(CancellationToken.None);
            ReplicationClient client = await ReplicationClient.ConnectAsync(line.Stream, CancellationToken.None);
            Assert.Equal(Size, client.Bytes);
            for (int i = 0; i < 200; i++)
            {
                int length = random.Next(1, random.Next(2, 600_000)), at = random.Next(0, Size - length + 1);
                byte[] data = new byte[length];
                switch (random.Next(8))
                {
                    case 0:
                        await client.CheckpointAsync("first", CancellationToken.None);
                        continue;
                    case < 3:
                        await client.WriteZeroesAsync(at, length, CancellationToken.None);
                        break;
                    default:
                        random.NextBytes(data);
                        await client.WriteAsync(at, data, CancellationToken.None);
                        break;
                }

                data.CopyTo(expected, at);
            }

            await client.SettleAsync(CancellationToken.None);
            byte[] found = await File.ReadAllBytesAsync(_copy.Path);
            Assert.True(expected.AsSpan().SequenceEqual(found));
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task A_stopped_disk_sends_only_the_blocks_that_its_copy_lacks(int seed)
    {
        var random = new Random(seed);
        byte[] disk = new byte[Size];
        random.NextBytes(disk);
        await File.WriteAllBytesAsync(_copy.Path, disk);
        const int Changes = 4;
        for (int i = 0; i < Changes; i++)
        {
            disk[random.Next(Size)] ^= 1;
        }

        // The disk ends with zeros and a hole, where the copy has data.
        int end = random.Next(Size / 2, Size - 300_000);
        Array.Clear(disk, end, Size - end);
        string path = Path.Combine(_directory, "source");
        await using (FileStream file = File.Create(path))
        {
            await file.WriteAsync(disk.AsMemory(0, end + 200_000));
            file.SetLength(Size);
        }

        await using PeerConnection connection = await _copy.ConnectAsync(default);
        await StoppedDisk.CopyAsync(VmSample.DiskAt(VmDisk.Boot, path), "file:1", connection.Stream, null, _ => { }, TimeProvider.System, default);

        byte[] found = await File.ReadAllBytesAsync(_copy.Path);
        Assert.True(disk.AsSpan().SequenceEqual(found));
        Assert.InRange(_copy.Received, 1, (Changes + 2) * BlockSum.BlockBytes);
        Assert.Equal("file:1", _copy.Base);
    }

    [Theory]
    [InlineData(Size, 1)]
    [InlineData(-1, 1)]
    [InlineData(Size - 4, 5)]
    public async Task A_request_beyond_the_disk_ends_the_connection(long at, int length)
    {
        await using PeerConnection line = await _copy.ConnectAsync(CancellationToken.None);
        ReplicationClient client = await ReplicationClient.ConnectAsync(line.Stream, CancellationToken.None);
        await Assert.ThrowsAnyAsync<IOException>(async () =>
        {
            await client.WriteAsync(at, new byte[length], CancellationToken.None);
            await client.SettleAsync(CancellationToken.None);
        });
        await _copy.EndAsync();
        Assert.Equal((Size, null), (new FileInfo(_copy.Path).Length, _copy.Failure));
    }

    [Theory]
    [InlineData(null, 0)]
    [InlineData(0, null)]
    [InlineData(Size - 1, null)]
    public async Task One_changed_byte_makes_the_replica_of_a_stopped_VM_damaged(int? changedAt, int? repaired)
    {
        byte[] content = new byte[Size];
        new Random(1).NextBytes(content);
        string path = Path.Combine(_directory, "source");
        await File.WriteAllBytesAsync(path, content);
        content[changedAt ?? 0] ^= (byte)(changedAt is null ? 0 : 1);
        await File.WriteAllBytesAsync(_copy.Path, content);
        await using ServedCopy sums = _copy.ForChecksums();
        await using PeerConnection line = await sums.ConnectAsync(default);
        ReplicationClient replica = await ReplicationClient.ConnectAsync(line.Stream, default);

        Assert.Equal(repaired, await new ReplicaComparison(VmSample.DiskAt(VmDisk.Boot, path), replica, null, null, TimeProvider.System).RunAsync(default));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_zeros_that_QEMU_reads_from_a_short_disk_do_not_reach_the_replica(bool isHole)
    {
        byte[] content = new byte[Size];
        new Random(1).NextBytes(content);
        await File.WriteAllBytesAsync(_copy.Path, content);
        var disk = new Disk(VmDisk.ForBoot(Size), Path.Combine(_directory, "source"));
        await File.WriteAllBytesAsync(disk.Path, isHole ? [] : content);
        await using PeerConnection line = await _copy.ConnectAsync(default);
        ReplicationClient client = await ReplicationClient.ConnectAsync(line.Stream, default);
        var sender = new DiskSender(disk, ShrinkAsync, client, null, _ => { });

        await Assert.ThrowsAsync<IOException>(() => sender.SendAsync([new DiskPart(0, Size, isHole)], compares: false, default));

        await client.SettleAsync(default);
        byte[] found = await File.ReadAllBytesAsync(_copy.Path);
        Assert.True(content.AsSpan().SequenceEqual(found));

        async ValueTask ShrinkAsync(long at, Memory<byte> data)
        {
            await File.WriteAllBytesAsync(disk.Path, []);
            data.Span.Clear();
        }
    }

    [Fact]
    public async Task No_write_gives_a_short_replica_its_size_back()
    {
        await using PeerConnection line = await _copy.ConnectAsync(default);
        ReplicationClient client = await ReplicationClient.ConnectAsync(line.Stream, default);
        await Command.OutputAsync("truncate", "-s", "0", _copy.Path);

        await Assert.ThrowsAnyAsync<IOException>(async () =>
        {
            await client.WriteAsync(Size - 512, new byte[512], default);
            await client.SettleAsync(default);
        });

        Assert.Equal(0, new FileInfo(_copy.Path).Length);
    }

    [Fact]
    public async Task A_connection_for_checksums_cannot_write()
    {
        await using ServedCopy sums = _copy.ForChecksums();
        await using PeerConnection line = await sums.ConnectAsync(default);
        ReplicationClient client = await ReplicationClient.ConnectAsync(line.Stream, default);
        await client.WriteAsync(0, new byte[] { 1 }, default);

        await Assert.ThrowsAnyAsync<IOException>(() => client.SettleAsync(default));
        Assert.Equal(0, (await File.ReadAllBytesAsync(_copy.Path))[0]);
    }

    [Fact]
    public async Task A_failed_write_is_not_answered_and_reported_to_the_caller()
    {
        _copy.IsBroken = true;
        await using PeerConnection line = await _copy.ConnectAsync(CancellationToken.None);
        ReplicationClient client = await ReplicationClient.ConnectAsync(line.Stream, CancellationToken.None);
        await client.WriteAsync(0, new byte[] { 1 }, CancellationToken.None);
        await Assert.ThrowsAnyAsync<IOException>(() => client.SettleAsync(CancellationToken.None));
        await _copy.EndAsync();
        Assert.IsAssignableFrom<IOException>(_copy.Failure);
    }
}
