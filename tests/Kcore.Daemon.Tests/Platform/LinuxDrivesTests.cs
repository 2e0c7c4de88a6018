using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Platform;

[Trait("Category", "long")]
public sealed class LinuxDrivesTests : IDisposable
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("kcore-drives-");
    private readonly LinuxDrives _drives = new();

    private string Place => Path.Combine(_root.FullName, "place");

    public void Dispose() => _root.Delete(recursive: true);

    [Fact]
    public async Task A_probe_fails_on_a_dead_drive_but_not_on_a_full_or_missing_one()
    {
        Assert.Null(await _drives.ProbeAsync(Place));
        await using SmallDisk disk = await MountAsync();
        Assert.Null(await _drives.ProbeAsync(Place));
        Assert.Empty(Directory.GetFiles(Place));
        DriveReading before = _drives.Read(Place)!;
        Assert.StartsWith("loop", before.Name, StringComparison.Ordinal);

        disk.Fill();
        Assert.Null(await _drives.ProbeAsync(Place));
        await Until.SeenAsync("it has progress", () => Task.FromResult(_drives.Read(Place)!.Progress > before.Progress ? null : "no"));

        disk.Die();
        Assert.NotNull(await _drives.ProbeAsync(Place));

        await disk.RemountAsync();
        Assert.Null(await _drives.ProbeAsync(Place));
    }

    [Fact]
    public async Task A_process_whose_main_thread_waits_for_a_drive_is_frozen_nevertheless()
    {
        await using SmallDisk disk = await MountAsync();
        await disk.FreezeAsync();
        Task<string?> probe = _drives.ProbeAsync(Place);

        // QEMU has a second thread by the time when it creates this file.
        await using var qemu = BackgroundProcess.Start(
            "qemu-img", ["create", "-f", "raw", Path.Combine(Place, "disk"), "1M"], Path.Combine(_root.FullName, "log"));
        try
        {
            await Until.SeenAsync("the main thread waits", () => Task.FromResult(
                ProcessStat.Read(qemu.Pid) is { State: 'D' } && Directory.GetDirectories($"/proc/{qemu.Pid}/task").Length > 1
                    ? null : "no"));
            RunningProcess process = RunningProcess.Find(qemu.Pid, _ => true)!;

            process.Freeze();

            await Until.SeenAsync("the other thread has stopped", () => Task.FromResult(process.IsStopped ? null : "no"));
            Assert.False(probe.IsCompleted);
            process.Continue();
        }
        finally
        {
            await disk.ThawAsync();
        }

        Assert.Null(await probe);
        await qemu.WaitForExitAsync();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    public void Reads_do_not_change_the_progress(int reads)
    {
        File.WriteAllText(Path.Combine(_root.FullName, "stat"), $"  70 0 0 0  100 0 0 0  {reads + 2} 0 0\n");
        File.WriteAllText(Path.Combine(_root.FullName, "inflight"), $"  {reads}  2\n");

        Assert.Equal(98, LinuxDrives.ProgressOf(_root.FullName));
    }

    private Task<SmallDisk> MountAsync()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess && File.Exists("/dev/loop-control"), "needs root and loop devices");
        return SmallDisk.MountAsync(Path.Combine(_root.FullName, "image"), Place, mebibytes: 16);
    }
}
