using System.Diagnostics;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Tests.Vms.Backups;
using Kcore.Daemon.Tests.Vms.Monitors;
using Kcore.Daemon.Vms.Copies;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Protection;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit;
using Kcore.TestKit.Vms;
using Kcore.Transfers.Formats;
using Xunit.Abstractions;

namespace Kcore.Daemon.Tests.Vms.Protection;

/// <summary>Mirrors the disks of a real QEMU while they are written, and compares the files of both nodes byte by byte.</summary>
public sealed class DiskMirrorTests(ITestOutputHelper output) : IAsyncLifetime
{
    private const long DiskBytes = 12 << 20;

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-mirror-").FullName;
    private readonly VmDisk _data = new("data", DiskBytes, 0);
    private VmFiles _files = null!;
    private QemuGuest _guest = null!;
    private QmpMonitor _monitor = null!;
    private QmpMonitor _writer = null!;
    private ServedCopy _copy = null!;
    private ServedCopy? _second;
    private DiskMirror _mirror = null!;
    private Func<CancellationToken, Task> _sendFirmware = _ => Task.CompletedTask;

    /// <summary>What the labels of the copies would say.</summary>
    private Dictionary<string, string> Bases => new[] { (Name: VmDisk.Boot, _copy.Base), (_data.Name, _second?.Base) }
        .Where(b => b.Base is not null).ToDictionary(b => b.Name, b => b.Base!, StringComparer.Ordinal);

    private Disk Boot => VmSample.DiskAt(VmDisk.Boot, _files.Disk);

    private string DataPath => Path.Combine(_directory, "attached-data.raw");

    public async Task InitializeAsync()
    {
        _files = new VmFiles(_directory, _directory);
        _guest = await QemuGuest.StartAsync(_directory, BootSector.ObeysPowerButton, launch =>
        {
            File.Move(launch.Disk, _files.Disk);
            using (FileStream small = File.OpenWrite(_files.Disk))
            {
                small.SetLength(DiskBytes);
            }

            File.Copy(_files.Disk, DataPath);
            return launch with { Disk = _files.Disk, HasPorts = true, PluggedDisks = [GuestDisks.Of(new Disk(_data, DataPath))] };
        });
        _monitor = (QmpMonitor)await _guest.ConnectAsync();
        _writer = (QmpMonitor)await _guest.ConnectAsync(VmSockets.Power);
        _copy = new ServedCopy(Path.Combine(_directory, "copy"), DiskBytes);
        _mirror = New();
    }

    public async Task DisposeAsync()
    {
        // Without QEMU, the test is skipped before anything exists.
        foreach (IAsyncDisposable? used in (IAsyncDisposable?[])[_mirror, _copy, _writer, _monitor, _guest])
        {
            await (used?.DisposeAsync() ?? ValueTask.CompletedTask);
        }

        Directory.Delete(_directory, recursive: true);
    }

    [SkippableTheory]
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
                Assert.Equal(MirrorState.Whole, await _mirror.LookAsync(CancellationToken.None));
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

    [SkippableTheory]
    [InlineData("hangs")]
    [InlineData("ends")]
    [InlineData("fails")]
    [InlineData("loses its power")]
    public async Task A_write_waits_for_a_copy_that_does_not_answer_until_the_mirror_is_released(string what)
    {
        WrittenDisk disk = await DiskAsync(1);
        await SynchronizeAsync(disk);
        switch (what)
        {
            case "hangs":
                _copy.Hang();
                await Assert.ThrowsAsync<IOException>(() => _mirror.CheckpointAsync(CancellationToken.None));
                break;
            case "ends":
                _copy.IsReachable = false;
                await _copy.EndAsync();
                break;
            case "loses its power":
                _copy.IsSound = false;
                await _copy.EndAsync();
                break;
            default:
                _copy.IsBroken = true;
                await _copy.EndAsync();
                break;
        }

        Task writing = disk.WriteAsync(3);
        await Task.Delay(TimeSpan.FromSeconds(7));
        Assert.False(writing.IsCompleted);
        Assert.Equal(MirrorState.Silent, await _mirror.LookAsync(CancellationToken.None));
        long begun = Stopwatch.GetTimestamp();
        await _mirror.ReleaseAsync(CancellationToken.None);
        await writing;
        output.WriteLine($"released after {Stopwatch.GetElapsedTime(begun).TotalMilliseconds:0} ms");
        (_copy.IsReachable, _copy.IsBroken) = (true, false);
        long before = _copy.Received;
        await SynchronizeAsync(disk);
        AssertEqual(disk, "synchronized again");
        Assert.InRange(_copy.Received - before, 1, 3 * 1_000_000);
    }

    [SkippableFact]
    public async Task A_QEMU_that_waits_for_the_relay_of_an_earlier_daemon_answers_again_when_a_relay_discards_its_writes()
    {
        WrittenDisk disk = await DiskAsync(1);
        await SynchronizeAsync(disk);
        await _mirror.DisposeAsync();
        Task writing = disk.WriteAsync(3);
        await Task.Delay(TimeSpan.FromSeconds(1));
        await Assert.ThrowsAnyAsync<IOException>(() => _monitor.ExecuteAsync("stop", null, CancellationToken.None));
        await _monitor.DisposeAsync();

        var discarding = MirrorRelay.StartReleased(_files.MirrorOf(Boot.Spec), DiskBytes, new TaskCompletionSource().Task, TimeProvider.System);
        await Until.SeenAsync(TimeSpan.FromMinutes(2), "QEMU answers", async () =>
        {
            try
            {
                _monitor = await QmpMonitor.ConnectAsync(_files.Control, TimeProvider.System, CancellationToken.None);
                return null;
            }
            catch (IOException e)
            {
                return e.Message;
            }
        });
        await writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        await discarding.DisposeAsync();

        _mirror = New();
        await _mirror.ReleaseAsync(CancellationToken.None);
        Assert.Equal(GuestState.Running, (await _monitor.ReportAsync(CancellationToken.None)).State);
        Assert.Equal(MirrorState.None, await _mirror.LookAsync(CancellationToken.None));
    }

    [SkippableFact]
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

    [SkippableTheory]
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
        Assert.Equal(0, await _mirror.FailedRequestsAsync(CancellationToken.None));
    }

    [SkippableTheory]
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

    [SkippableFact]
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

    [SkippableTheory]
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
            Assert.Equal(MirrorState.Whole, await _mirror.LookAsync(CancellationToken.None));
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

    [SkippableFact]
    public async Task If_one_copy_fails_the_writes_to_its_disk_wait_until_all_mirrors_are_released()
    {
        WrittenDisk boot = await DiskAsync(1), data = new(_writer, await File.ReadAllBytesAsync(DataPath), new Random(1), _data.Id);
        await using var second = new ServedCopy(Path.Combine(_directory, "second"), DiskBytes);
        _mirror = New(second);
        second.IsBroken = true;
        await Assert.ThrowsAnyAsync<IOException>(() => SynchronizeAsync(boot, data));
        second.IsBroken = false;
        await SynchronizeAsync(boot, data);
        second.IsBroken = true;
        await second.EndAsync();
        Task writing = data.WriteAsync(3);
        await Task.Delay(TimeSpan.FromSeconds(7));
        Assert.False(writing.IsCompleted);
        Assert.Equal(MirrorState.Silent, await _mirror.LookAsync(CancellationToken.None));
        await _mirror.ReleaseAsync(CancellationToken.None);
        await writing;
        await boot.WriteAsync(3);
        Assert.Equal(MirrorState.None, await _mirror.LookAsync(CancellationToken.None));
        second.IsBroken = false;
        await SynchronizeAsync(boot, data);
        AssertEqual(boot, "synchronized again");
        byte[] copied = await File.ReadAllBytesAsync(second.Path);
        Assert.True(data.Content.AsSpan().SequenceEqual(copied), "the second copy equals its disk");
    }

    [SkippableFact]
    public async Task A_write_neither_reaches_the_copy_nor_completes_before_the_firmware_files_are_sent()
    {
        WrittenDisk disk = await DiskAsync(1);
        await SynchronizeAsync(disk);
        byte[] before = [.. disk.Content];
        TaskCompletionSource failed = new(), sent = new();
        _sendFirmware = token => failed.TrySetResult() ? throw new IOException("no route to host") : sent.Task.WaitAsync(token);

        Task writing = disk.WriteAsync(3);
        await failed.Task.WaitAsync(Until.Patience);
        await Task.Delay(TimeSpan.FromSeconds(1));

        Assert.False(writing.IsCompleted);
        byte[] copied = await File.ReadAllBytesAsync(_copy.Path);
        Assert.True(before.AsSpan().SequenceEqual(copied), "the copy is unchanged");
        sent.SetResult();
        await writing;
        AssertEqual(disk, "after the firmware files");
    }

    [SkippableFact]
    public async Task A_flush_of_the_guest_completes_only_after_the_flush_of_the_replica()
    {
        WrittenDisk disk = await DiskAsync(1);
        await SynchronizeAsync(disk);
        using var allowed = new ManualResetEventSlim();
        TaskCompletionSource arrived = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _copy.BeforeFlush = () =>
        {
            arrived.TrySetResult();
            allowed.Wait(Until.Patience);
        };

        // As soon as the firmware has opened the disk without a write cache, QEMU flushes after each write.
        Task flushing = Task.Run(async () =>
        {
            await disk.WriteAsync(5);
            await disk.FlushAsync();
        });
        await arrived.Task.WaitAsync(Until.Patience);
        await Task.Delay(TimeSpan.FromMilliseconds(300));

        Assert.False(flushing.IsCompleted);
        _copy.BeforeFlush = null;
        allowed.Set();
        await flushing;
        AssertEqual(disk, "flushed");
    }

    [SkippableFact]
    public async Task The_mirror_job_of_an_older_daemon_is_replaced_while_the_guest_runs()
    {
        WrittenDisk disk = await DiskAsync(1);
        await SynchronizeAsync(disk);
        await _mirror.ReleaseAsync(default);
        string socket = _files.MirrorOf(Boot.Spec);
        await using (MirrorRelay.Start(socket, DiskBytes, new RelayTarget(null, _copy.ConnectAsync), _monitor.Ended, TimeProvider.System))
        {
            await _monitor.Mirrors.ConnectAsync("mirror", socket, CopyProtocol.Continued, reconnectSeconds: 4_000_000, default);
            await _monitor.Mirrors.BeginAsync(DiskChanges.NameOf(7), Boot, "mirror", copiesAll: false, bytesPerSecond: 0, default);
            await _monitor.Mirrors.UntilAsync(jobs => jobs is [{ IsReady: true }], default);
            await disk.WriteAsync(10);
            AssertEqual(disk, "with the job");
        }

        // This write waits for the daemon that has ended.
        await disk.BeginWriteAsync(0, 4096, 9);
        _mirror = New();
        Assert.Equal((MirrorState.None, true), (await _mirror.LookAsync(default), _mirror.HasRemains));
        await SynchronizeAsync(disk);

        Assert.Empty(await _monitor.Mirrors.ListAsync(default));
        Assert.DoesNotContain(await _monitor.Blocks.NodesAsync(default), node => node.Name == "mirror");
        Assert.Equal((MirrorState.Whole, GuestState.Running), (await _mirror.LookAsync(default), (await _monitor.ReportAsync(default)).State));
        await disk.WriteAsync(10);
        AssertEqual(disk, "with the quorum");
        Assert.Equal(0, await _mirror.FailedRequestsAsync(default));
    }

    [SkippableTheory]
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

    [SkippableTheory]
    [InlineData(0, 0)]
    [InlineData(1, 1)]
    [InlineData(ReplicaComparison.RepairsMax, ReplicaComparison.RepairsMax)]
    [InlineData(ReplicaComparison.RepairsMax + 1, null)]
    public async Task A_comparison_repairs_a_few_changed_blocks_and_gives_up_at_more(int changed, int? repaired)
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

        if (repaired is not null)
        {
            AssertEqual(disk, "repaired");
        }
    }

    [SkippableTheory]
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

    [SkippableFact]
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
                allowed.Wait(Until.Patience);
            }
        });
        await lastLook.Task.WaitAsync(Until.Patience);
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

    private async Task<int?> CompareAsync(Action<long>? beforeRead = null)
    {
        await using ServedCopy sums = _copy.ForChecksums();
        sums.BeforeRead = beforeRead;
        await using PeerConnection connection = await sums.ConnectAsync(default);
        CopyClient replica = await CopyClient.ConnectAsync(connection.Stream, default);
        return await new ReplicaComparison(Boot, replica, (_monitor.Graph, _mirror.RelayOf(VmDisk.Boot)!), null, TimeProvider.System).RunAsync(default);
    }

    /// <param name="second">The copy of the second disk. Null if the VM has only one.</param>
    private DiskMirror New(ServedCopy? second = null)
    {
        _second = second;
        MirroredDisk[] data = second is null ? [] : [Mirrored(VmSample.DiskAt(_data.Name, DataPath), second)];
        return new DiskMirror(_monitor, 7, [Mirrored(Boot, _copy), .. data], TimeProvider.System);

        MirroredDisk Mirrored(Disk disk, ServedCopy copy) => new(_monitor, _files, 7, disk, copy.ConnectAsync, t => _sendFirmware(t), TimeProvider.System);
    }

    private async Task<WrittenDisk> DiskAsync(int seed) => new(_writer, await File.ReadAllBytesAsync(_files.Disk), new Random(seed));

    /// <param name="further">A second disk that is copied.</param>
    private async Task SynchronizeAsync(WrittenDisk disk, WrittenDisk? further = null)
    {
        long paused = 0;
        await _mirror.SynchronizeAsync(
            Bases,
            step => disk.PausedAsync(async () =>
            {
                long begun = Stopwatch.GetTimestamp();
                await (further?.PausedAsync(step) ?? step());
                paused = Stopwatch.GetTimestamp() - begun;
            }),
            _ => { },
            CancellationToken.None);
        output.WriteLine($"the guest stood still for {Stopwatch.GetElapsedTime(0, paused).TotalMilliseconds:0} ms");
    }

    /// <summary>Reads the disk as it is when the writes have ended, while something else happens.</summary>
    private async Task BackUpAsync(WrittenDisk disk, Task writing, Func<Task> meanwhile)
    {
        await writing;
        var point = new DiskPoint(_monitor, _files, new GuestAgent(TimeProvider.System), VmSample.DisksAt(_files.Disk));
        await point.BeginAsync(null, CancellationToken.None);
        byte[] expected = [.. disk.Content], found = new byte[expected.Length];
        Task other = meanwhile();
        using (Stream stream = await Host.Current.ConnectAsync(_files.Reading, CancellationToken.None))
        {
            await Task.Run(() =>
            {
                var client = new NbdClient(stream, DiskPoint.Export);
                for (int at = 0; at < found.Length; at += NbdClient.PieceMax)
                {
                    client.Read(at, found.AsSpan(at, Math.Min(NbdClient.PieceMax, found.Length - at)));
                }
            });
            await other;
        }

        await point.EndAsync(CancellationToken.None);
        Assert.True(expected.AsSpan().SequenceEqual(found), "the backup equals the disk at its moment");
    }

    private void AssertEqual(WrittenDisk disk, string when)
    {
        Assert.True(disk.Content.AsSpan().SequenceEqual(File.ReadAllBytes(_files.Disk)), $"the disk has what was written: {when}");
        Assert.True(disk.Content.AsSpan().SequenceEqual(File.ReadAllBytes(_copy.Path)), $"the copy equals the disk: {when}");
    }
}
