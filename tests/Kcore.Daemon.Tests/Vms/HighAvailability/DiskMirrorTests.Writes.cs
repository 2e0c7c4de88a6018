using Kcore.Daemon.Tests.Vms.Backups;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

// Each write that the guest saw completed is on both nodes.
public sealed partial class DiskMirrorTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Each_completed_write_is_on_both_nodes_whatever_happens_between(int seed)
    {
        var random = new Random(seed);
        WrittenDisk disk = await DiskAsync(seed);
        for (int round = 0; round < 9; round++)
        {
            Task writing = disk.WriteAsync(random.Next(60));
            await SynchronizeAsync(disk);
            await writing;
            AssertEqual(disk, $"round {round}, synchronized");
            _copy.IsSound = true;
            byte[] flushed = await File.ReadAllBytesAsync(_copy.Path);
            for (int i = random.Next(4); i > 0 && _copy.IsSound; i--)
            {
                int what = random.Next(6);
                writing = disk.WriteAsync(random.Next(30));
                switch (what)
                {
                    case 0:
                        flushed = await File.ReadAllBytesAsync(_copy.Path);
                        await _mirror.CheckpointAsync(CancellationToken.None);
                        break;
                    case 1:
                        await _copy.EndAsync();
                        break;
                    case 2:
                        // The write waits for the next daemon.
                        await writing;
                        await _mirror.DisposeAsync();
                        await disk.BeginWriteAsync(0, 4096, (byte)(round + 4));
                        _mirror = New();
                        break;
                    case 3:
                        await BackUpAsync(disk, writing, () => disk.WriteAsync(20));
                        break;
                    case 4:
                        await writing;
                        await _copy.LosePowerAsync(flushed, random);
                        continue;
                }

                // A new object connects the mirror again.
                Assert.Equal(MirrorState.InSync, await _mirror.LookAsync(CancellationToken.None));
                await writing;
                await disk.SettleAsync();
                AssertEqual(disk, $"round {round}, after {what}");
            }

            writing = disk.WriteAsync(random.Next(10));
            await _mirror.ReleaseAsync(CancellationToken.None);
            await writing;
            Assert.Equal(MirrorState.None, await _mirror.LookAsync(CancellationToken.None));
            await disk.WriteAsync(random.Next(10));
            if (round == 5)
            {
                await disk.GrowAsync(_files.Disk, _monitor);
                using FileStream copy = File.OpenWrite(_copy.Path);
                copy.SetLength(disk.Content.Length);
            }
        }
    }

    [Fact]
    public async Task A_mirror_can_begin_and_end_while_the_disk_is_backed_up()
    {
        WrittenDisk disk = await DiskAsync(1);
        for (int round = 0; round < 4; round++)
        {
            await BackUpAsync(disk, disk.WriteAsync(30), async () =>
            {
                Task writing = disk.WriteAsync(20);
                await SynchronizeAsync(disk);
                await writing;
                await disk.WriteAsync(10);
                AssertEqual(disk, "during the backup");
                await (round % 2 == 0 ? _mirror.ReleaseAsync(CancellationToken.None) : Task.CompletedTask);
            });
            await disk.WriteAsync(10);
            await SynchronizeAsync(disk);
            AssertEqual(disk, "after the backup");
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Each_completed_write_to_any_disk_is_on_both_nodes_and_an_attached_disk_is_added_to_the_others(int seed)
    {
        var random = new Random(seed);
        WrittenDisk boot = await DiskAsync(seed), data = new(_writer, await File.ReadAllBytesAsync(DataPath), new Random(seed), _data.Id);
        await using var second = new ServedCopy(Path.Combine(_directory, "second"), DiskBytes);
        ServedCopy[] copies = [_copy, second];

        // The VM has had one disk until now.
        await SynchronizeAsync(boot);
        await _mirror.DisposeAsync();
        _mirror = New(second);
        Assert.Equal(MirrorState.None, await _mirror.LookAsync(CancellationToken.None));
        long before = _copy.Received;
        for (int round = 0; round < 4; round++)
        {
            Task writing = WriteAsync(round == 0 ? 10 : random.Next(60));
            await SynchronizeAsync(boot, data);
            await writing;
            AssertBothEqual($"round {round}, synchronized");
            Assert.True(round > 0 || _copy.Received - before < DiskBytes / 2, "only changes of the first disk were copied");

            // The writes to one of the disks wait for a moment.
            writing = WriteAsync(20);
            await copies[random.Next(2)].EndAsync();
            await writing;
            if (random.Next(2) == 0)
            {
                await _mirror.DisposeAsync();
                _mirror = New(second);
            }

            // The writes return when both copies are connected again.
            Assert.Equal(MirrorState.InSync, await _mirror.LookAsync(CancellationToken.None));
            await WriteAsync(5);
            await _mirror.CheckpointAsync(CancellationToken.None);
            AssertBothEqual($"round {round}, mirrored");
            await _mirror.ReleaseAsync(CancellationToken.None);
            await WriteAsync(5);
        }

        async Task WriteAsync(int count)
        {
            for (int i = 0; i < count; i++)
            {
                await boot.WriteAsync(1);
                await data.WriteAsync(1);
            }
        }

        void AssertBothEqual(string when)
        {
            AssertEqual(boot, when);
            Assert.True(data.Content.AsSpan().SequenceEqual(File.ReadAllBytes(DataPath)), $"the second disk has what was written: {when}");
            Assert.True(data.Content.AsSpan().SequenceEqual(File.ReadAllBytes(second.Path)), $"the second copy equals its disk: {when}");
        }
    }

    [Fact]
    public async Task A_write_neither_reaches_the_copy_nor_completes_before_the_firmware_files_are_sent()
    {
        WrittenDisk disk = await DiskAsync(1);
        await SynchronizeAsync(disk);
        byte[] before = [.. disk.Content];
        TaskCompletionSource failed = new(), sent = new();
        _sendFirmware = token => failed.TrySetResult() ? throw new IOException("no route to host") : sent.Task.WaitAsync(token);

        Task writing = disk.WriteAsync(3);
        await failed.Task.WaitAsync(Until.Timeout);
        await Task.Delay(TimeSpan.FromSeconds(1));

        Assert.False(writing.IsCompleted);
        byte[] copied = await File.ReadAllBytesAsync(_copy.Path);
        Assert.True(before.AsSpan().SequenceEqual(copied), "the copy is unchanged");
        sent.SetResult();
        await writing;
        AssertEqual(disk, "after the firmware files");
    }

    [Fact]
    public async Task A_flush_of_the_guest_completes_only_after_the_flush_of_the_replica()
    {
        WrittenDisk disk = await DiskAsync(1);
        await SynchronizeAsync(disk);
        using var allowed = new ManualResetEventSlim();
        TaskCompletionSource arrived = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _copy.BeforeFlush = () =>
        {
            arrived.TrySetResult();
            allowed.Wait(Until.Timeout);
        };

        await disk.WriteAsync(5);
        Assert.False(arrived.Task.IsCompleted);
        Task flushing = disk.FlushAsync();
        await arrived.Task.WaitAsync(Until.Timeout);
        await Task.Delay(TimeSpan.FromMilliseconds(300));

        Assert.False(flushing.IsCompleted);
        _copy.BeforeFlush = null;
        allowed.Set();
        await flushing;
        AssertEqual(disk, "flushed");
    }
}
