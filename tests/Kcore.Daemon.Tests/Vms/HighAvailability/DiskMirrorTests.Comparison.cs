using Kcore.Daemon.Tests.Vms.Backups;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

// The comparison of a replica with its disk.
public sealed partial class DiskMirrorTests
{
    [Theory]
    [InlineData(0, 0)]
    [InlineData(1, 1)]
    [InlineData(ReplicaComparison.RepairsMax, ReplicaComparison.RepairsMax)]
    [InlineData(ReplicaComparison.RepairsMax + 1, null)]
    [InlineData(2 * ReplicaComparison.RepairsMax, null)]
    public async Task A_comparison_keeps_all_changed_blocks_repairs_a_few_and_gives_up_at_more(int changed, int? repaired)
    {
        WrittenDisk disk = await DiskAsync(1);
        await disk.WriteAsync(30);
        await SynchronizeAsync(disk);
        await using (var replica = new FileStream(_copy.Path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
        {
            for (int i = 0; i < changed; i++)
            {
                replica.Position = (3 * i * BlockSum.BlockBytes) + 1000;
                replica.WriteByte(0xEE);
            }
        }

        Assert.Equal(repaired, await CompareAsync());

        Assert.Equal(Enumerable.Range(0, changed).Select(i => 3L * i * BlockSum.BlockBytes), _copy.Kept.Keys);
        Assert.All(_copy.Kept.Values, block => Assert.Equal(0xEE, block[1000]));
        if (repaired is not null)
        {
            AssertEqual(disk, "repaired");
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(300)]
    public async Task A_comparison_does_not_take_writes_on_their_way_to_the_replica_for_damage(int delayMilliseconds)
    {
        WrittenDisk disk = await DiskAsync(1);
        await SynchronizeAsync(disk);
        _sendFirmware = token => Task.Delay(delayMilliseconds, token);

        Task writing = disk.WriteAsync(0, 4096, 255);
        Task<int?> comparing = CompareAsync();
        await writing;
        for (int i = 0; !comparing.IsCompleted; i++)
        {
            await disk.WriteAsync(0, 4096, (byte)(1 + (i % 200)));
        }

        Assert.Equal(0, await comparing);
        AssertEqual(disk, "compared");
    }

    [Fact]
    public async Task A_write_that_begins_during_the_last_look_at_a_block_is_not_taken_for_damage()
    {
        WrittenDisk disk = await DiskAsync(1);
        await SynchronizeAsync(disk);
        using var allowed = new ManualResetEventSlim();
        TaskCompletionSource lastLook = new(TaskCreationOptions.RunContinuationsAsynchronously);
        int looks = 0;

        // For two looks, the replica differs as if a write were on the link.
        await SetFirstByteAsync((byte)~disk.Content[0]);
        Task<int?> comparing = CompareAsync(at =>
        {
            if (at == 0 && ++looks == 3)
            {
                lastLook.SetResult();
                allowed.Wait(Until.Timeout);
            }
        });
        await lastLook.Task.WaitAsync(Until.Timeout);
        await SetFirstByteAsync(disk.Content[0]);
        _sendFirmware = token => Task.Delay(TimeSpan.FromSeconds(1), token);
        await disk.BeginWriteAsync(0, 4096, 9);
        await Until.SeenAsync("the disk has the write", async () => (await File.ReadAllBytesAsync(_files.Disk))[0] == 9 ? null : "not yet");
        allowed.Set();

        Assert.Equal(0, await comparing);
        await disk.SettleAsync();
        AssertEqual(disk, "compared");

        async Task SetFirstByteAsync(byte value)
        {
            await using var replica = new FileStream(_copy.Path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
            replica.WriteByte(value);
        }
    }

    [Fact]
    public async Task A_write_that_only_the_replica_has_is_not_taken_for_damage_while_its_guest_is_paused()
    {
        WrittenDisk disk = await DiskAsync(1);
        await SynchronizeAsync(disk);

        // A full disk leaves this state. QEMU repeats the write when the guest continues.
        await _monitor.ExecuteAsync("stop", null, default);
        await using (var replica = new FileStream(_copy.Path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
        {
            replica.WriteByte(9);
        }

        IOException refusal = await Assert.ThrowsAsync<IOException>(() => CompareAsync());
        Assert.Contains("its guest is paused", refusal.Message, StringComparison.Ordinal);

        await _monitor.ContinueAsync(default);
        await disk.WriteAsync(0, 4096, 9);
        Assert.Equal(0, await CompareAsync());
        Assert.Empty(_copy.Kept);
        AssertEqual(disk, "compared");
    }

    [Fact]
    public async Task The_replica_wins_if_only_it_has_the_checksum_of_the_last_comparison()
    {
        (WrittenDisk disk, DiskErrorMark mark) = await ComparedOnceAsync();
        Spoil(_files.Disk, block: 2);

        await Assert.ThrowsAsync<IOException>(() => CompareWithSumsAsync(mark));

        Assert.Equal("its disk disk0 returns other data than was written, and its replica is right", mark.Error);
        Assert.Equal(disk.Content, await File.ReadAllBytesAsync(_copy.Path));
        Assert.Equal([2L * BlockSum.BlockBytes], _copy.Kept.Keys);
    }

    [Fact]
    public async Task A_replica_that_has_lost_a_write_does_not_win_with_its_old_checksum()
    {
        (WrittenDisk disk, DiskErrorMark mark) = await ComparedOnceAsync();
        byte[] before = await File.ReadAllBytesAsync(_copy.Path);
        await disk.WriteAsync(2 * BlockSum.BlockBytes, 4096, 2);
        await File.WriteAllBytesAsync(_copy.Path, before);

        Assert.Equal(1, await CompareWithSumsAsync(mark));

        Assert.Null(mark.Error);
        AssertEqual(disk, "repaired");
    }

    [Fact]
    public async Task A_replica_does_not_win_if_it_is_damaged_too()
    {
        (_, DiskErrorMark mark) = await ComparedOnceAsync();
        Spoil(_files.Disk, block: 2);
        Spoil(_copy.Path, block: 3);

        Assert.Equal(2, await CompareWithSumsAsync(mark));

        Assert.Null(mark.Error);
        Assert.All(_copy.Kept[2L * BlockSum.BlockBytes], value => Assert.Equal(1, value));
    }

    [Fact]
    public async Task An_update_after_a_crash_saves_the_blocks_that_no_write_of_the_new_guest_explains()
    {
        const int Block = BlockSum.BlockBytes;
        WrittenDisk disk = await DiskAsync(1);
        await disk.WriteAsync(Block, 4 * Block, 1);
        File.Copy(_files.Disk, _copy.Path, overwrite: true);
        await DiskStamp.BeginAsync(_monitor, [Boot], DateTimeOffset.UtcNow, default);
        await disk.WriteAsync(Block + 4096, 4096, 2);
        Spoil(_files.Disk, block: 2);
        await Command.OutputAsync("fallocate", "--punch-hole", "--offset", $"{4 * Block}", "--length", $"{Block}", _files.Disk);

        await _mirror.SynchronizeAsync(Bases, disk.PausedAsync, _ => { }, default, savingOf: _ => BlockSaving.Required);

        Assert.Equal([2L * Block, 4L * Block], _copy.Kept.Keys);
        Assert.All(_copy.Kept.Values.SelectMany(block => block), value => Assert.Equal(1, value));
        Assert.Equal(await File.ReadAllBytesAsync(_files.Disk), await File.ReadAllBytesAsync(_copy.Path));
    }

    private static void Spoil(string path, int block)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        file.Position = (block * BlockSum.BlockBytes) + 1000;
        file.WriteByte(0xEE);
        file.Flush(flushToDisk: true);
    }

    private async Task<(WrittenDisk, DiskErrorMark)> ComparedOnceAsync()
    {
        WrittenDisk disk = await DiskAsync(1);
        await disk.WriteAsync(BlockSum.BlockBytes, 4 * BlockSum.BlockBytes, 1);
        await SynchronizeAsync(disk);
        var mark = new DiskErrorMark(_ => { });
        Assert.Equal(0, await CompareWithSumsAsync(mark));

        // The checksums must outlast the checkpoints of the mirror, which remove bitmaps.
        await _mirror.CheckpointAsync(default);
        return (disk, mark);
    }

    private async Task<int?> CompareWithSumsAsync(DiskErrorMark mark)
    {
        var changes = new DiskChanges(_monitor, _files, _mirror.Copy, Boot, DiskChanges.ForSums);
        using StoredSums stored = await StoredSums.BeginAsync(_files.SumsOf(Boot.Spec), Boot, changes, default);
        return await CompareAsync(mark: mark, stored: stored);
    }

    private async Task<int?> CompareAsync(Action<long>? beforeRead = null, DiskErrorMark? mark = null, StoredSums? stored = null)
    {
        await using ServedCopy sums = _copy.ForChecksums();
        sums.BeforeRead = beforeRead;
        await using PeerConnection connection = await sums.ConnectAsync(default);
        ReplicationClient replica = await ReplicationClient.ConnectAsync(connection.Stream, default);
        (QmpMonitor, MirrorRelay) running = (_monitor, _mirror.RelayOf(VmDisk.Boot)!);
        return await new ReplicaComparison(Boot, replica, running, null, TimeProvider.System) { Mark = mark, Stored = stored }
            .RunAsync(default);
    }
}
