using System.Diagnostics;
using Kcore.Daemon.Tests.Vms.Backups;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Replication;
using Kcore.TestKit;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

// A replica that fails, and daemons that end.
public sealed partial class DiskMirrorTests
{
    [Theory]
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

    [Fact]
    public async Task A_question_to_a_QEMU_that_waits_for_its_copy_is_cancelled_when_the_copy_is_silent()
    {
        WrittenDisk disk = await DiskAsync(1);
        await SynchronizeAsync(disk);
        _copy.Hang();
        Task writing = disk.WriteAsync(3), question = Task.CompletedTask;

        // This command waits for the write, as the beginning of a snapshot does. Its own timeout would be an IOException.
        await Task.Delay(TimeSpan.FromSeconds(1));
        await _mirror.UntilSilentAsync(token => question = _monitor.PauseAsync(token), CancellationToken.None);

        Assert.True(question.IsCanceled);
        await _mirror.ReleaseAsync(CancellationToken.None);
        await writing;
    }

    [Fact]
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

    [Fact]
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

    [Fact]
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
        Assert.Equal(
            (MirrorState.InSync, GuestState.Running), (await _mirror.LookAsync(default), (await _monitor.ReportAsync(default)).State));
        await disk.WriteAsync(10);
        AssertEqual(disk, "with the quorum");
        Assert.Equal(0, await FailedRequestsAsync());
    }
}
