using Kcore.Daemon.Tests.Vms.Backups;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

// What is sent before a mirror begins.
public sealed partial class DiskMirrorTests
{
    [Fact]
    public async Task After_a_failed_synchronization_the_guest_runs_and_the_next_one_copies_the_rest()
    {
        WrittenDisk disk = await DiskAsync(1);
        await disk.WriteAsync(50);
        _copy.IsReachable = false;
        await Assert.ThrowsAsync<IOException>(() => SynchronizeAsync(disk));
        (_copy.IsReachable, _copy.IsBroken) = (true, true);
        await Assert.ThrowsAnyAsync<IOException>(() => SynchronizeAsync(disk));
        _copy.IsBroken = false;
        await Assert.ThrowsAsync<IOException>(() => _mirror.SynchronizeAsync(
            Bases, _ => throw new IOException("the daemon stops"), _ => { }, CancellationToken.None));
        await Assert.ThrowsAsync<IOException>(() => _mirror.SynchronizeAsync(
            Bases,
            async step =>
            {
                _copy.Hang();
                await step();
            },
            _ => { },
            CancellationToken.None));
        Assert.Equal(GuestState.Running, (await _monitor.ReportAsync(CancellationToken.None)).State);
        Assert.Equal(MirrorState.None, await _mirror.LookAsync(CancellationToken.None));
        await disk.WriteAsync(10);
        await SynchronizeAsync(disk);
        AssertEqual(disk, "synchronized");
    }

    [Theory]
    [InlineData("is empty")]
    [InlineData("has gone back in time")]
    public async Task The_whole_disk_is_sent_although_QEMU_has_records_if_the_copy(string what)
    {
        WrittenDisk disk = await DiskAsync(1);
        await disk.WriteAsync(20);
        await SynchronizeAsync(disk);
        (byte[] Content, string? Base) old = what == "is empty" ? (new byte[DiskBytes], null) : (await File.ReadAllBytesAsync(_copy.Path), _copy.Base);
        await disk.WriteAsync(20);
        await _mirror.CheckpointAsync(CancellationToken.None);
        await _mirror.CheckpointAsync(CancellationToken.None);
        await _mirror.ReleaseAsync(CancellationToken.None);
        await _copy.EndAsync();

        await File.WriteAllBytesAsync(_copy.Path, old.Content);
        _copy.Base = old.Base;
        await SynchronizeAsync(disk);

        AssertEqual(disk, "synchronized again");
        Assert.Equal(0, await FailedRequestsAsync());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task After_a_start_only_the_differences_are_sent_also_if_the_copy_was_not_exact(bool isExact)
    {
        WrittenDisk disk = await DiskAsync(1);
        await disk.WriteAsync(100);
        File.Copy(_files.Disk, _copy.Path, overwrite: true);
        _copy.Base = DiskStamp.Of(_files.Disk, isExact);
        if (!isExact)
        {
            // A write that a killed hypervisor had completed on the other node only.
            await using FileStream copy = File.OpenWrite(_copy.Path);
            await copy.WriteAsync("unfinished"u8.ToArray());
        }

        await DiskStamp.BeginAsync(
            _monitor, [VmSample.DiskAt(VmDisk.Boot, _files.Disk), VmSample.DiskAt("unplugged", DataPath)], DateTimeOffset.UnixEpoch, default);
        Assert.False(DiskStamp.IsSameFile(_copy.Base, DiskStamp.Of(_files.Disk)));
        await disk.WriteAsync(2);
        await SynchronizeAsync(disk);

        AssertEqual(disk, "synchronized");
        Assert.InRange(_copy.Received, 1, disk.Content.Count(b => b != 0) / 2);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task What_a_busy_guest_has_written_is_sent_beside_its_next_writes_and_not_while_it_is_paused(int seed)
    {
        WrittenDisk disk = await DiskAsync(seed);
        Task writing = Task.CompletedTask;
        long atPause = 0, atContinuation = 0;

        await _mirror.SynchronizeAsync(
            Bases,
            async step =>
            {
                await disk.WriteAsync(0, (int)DiskBytes, 7);
                atPause = _copy.Received;
                await disk.PausedAsync(step);
                atContinuation = _copy.Received;
                writing = disk.WriteAsync(60);
            },
            _ => { },
            default);
        await writing;

        Assert.InRange(atContinuation - atPause, 0, 511);
        AssertEqual(disk, "filled");
    }

    [Fact]
    public async Task The_first_replica_completes_although_the_guest_rewrites_its_whole_disk_in_every_round()
    {
        WrittenDisk disk = await DiskAsync(1);
        int rewrites = 0;
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(3));

        // Each round ends with a flush of the replica. It waits for a whole rewrite, so no round is smaller than the one before.
        _copy.BeforeFlush = () =>
        {
            int seen = Volatile.Read(ref rewrites);
            SpinWait.SpinUntil(() => Volatile.Read(ref rewrites) > seen + 1 || _mirror.IsConnected || limit.IsCancellationRequested);
        };
        Task synchronizing = Task.Run(() => _mirror.SynchronizeAsync(Bases, disk.PausedAsync, _ => { }, limit.Token));
        while (!synchronizing.IsCompleted)
        {
            await disk.WriteAsync(0, (int)DiskBytes, (byte)(1 + (rewrites % byte.MaxValue)));
            Interlocked.Increment(ref rewrites);
        }

        await synchronizing;
        output.WriteLine($"the guest rewrote its disk {rewrites} times");
        Assert.Equal(MirrorState.InSync, await _mirror.LookAsync(CancellationToken.None));
        AssertEqual(disk, "synchronized");
    }
}
