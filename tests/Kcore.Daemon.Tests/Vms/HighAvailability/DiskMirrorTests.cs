using System.Diagnostics;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Tests.Vms.Backups;
using Kcore.Daemon.Tests.Vms.Monitors;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit.Vms;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>Mirrors the disks of a real QEMU while they are written, and compares the files of both nodes byte by byte.</summary>
[Trait("Category", "long")]
public sealed partial class DiskMirrorTests(ITestOutputHelper output) : IAsyncLifetime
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
    private Func<CancellationToken, Task> _afterFailedRead = _ => Task.CompletedTask;

    /// <summary>What the labels of the copies would say.</summary>
    private Dictionary<string, string> Bases => new[] { (Name: VmDisk.Boot, _copy.Base), (_data.Name, _second?.Base) }
        .Where(b => b.Base is not null).ToDictionary(b => b.Name, b => b.Base!, StringComparer.Ordinal);

    private Disk Boot => VmSample.DiskAt(VmDisk.Boot, _files.Disk);

    private string DataPath => Path.Combine(_directory, "attached-data.raw");

    public async ValueTask InitializeAsync()
    {
        _files = new VmFiles(_directory, _directory);

        // A BIOS would turn the write cache of the disks off at some moment of the test. This firmware only halts the vCPU.
        const byte Halt = 0xf4;
        string firmware = Path.Combine(_directory, "halt.rom");
        await File.WriteAllBytesAsync(firmware, [.. Enumerable.Repeat(Halt, 64 << 10)]);
        _guest = await QemuGuest.StartAsync(_directory, BootSector.ObeysPowerButton, launch =>
        {
            File.Move(launch.Disk, _files.Disk);
            using (FileStream small = File.OpenWrite(_files.Disk))
            {
                small.SetLength(DiskBytes);
            }

            File.Copy(_files.Disk, DataPath);
            return launch with { Disk = _files.Disk, HasPorts = true, PluggedDisks = [GuestDisks.Of(new Disk(_data, DataPath))] };
        }, "-bios", firmware);
        _monitor = (QmpMonitor)await _guest.ConnectAsync();
        _writer = (QmpMonitor)await _guest.ConnectAsync(VmSockets.Power);
        _copy = new ServedCopy(Path.Combine(_directory, "copy"), DiskBytes);
        _mirror = New();
    }

    public async ValueTask DisposeAsync()
    {
        // Without QEMU, the test is skipped before anything exists.
        foreach (IAsyncDisposable? used in (IAsyncDisposable?[])[_mirror, _copy, _writer, _monitor, _guest])
        {
            await (used?.DisposeAsync() ?? ValueTask.CompletedTask);
        }

        Directory.Delete(_directory, recursive: true);
    }

    /// <param name="second">The copy of the second disk. Null if the VM has only one.</param>
    private DiskMirror New(ServedCopy? second = null)
    {
        _second = second;
        MirroredDisk[] data = second is null ? [] : [Mirrored(VmSample.DiskAt(_data.Name, DataPath), second)];
        return new DiskMirror(_monitor, 7, [Mirrored(Boot, _copy), .. data], TimeProvider.System);

        MirroredDisk Mirrored(Disk disk, ServedCopy copy) =>
            new(_monitor, _files, 7, disk, copy.ConnectAsync, t => _sendFirmware(t), TimeProvider.System)
            {
                AfterFailedRead = t => _afterFailedRead(t),
            };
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

    /// <summary>Returns how many reads, writes and flushes of the guest have failed.</summary>
    private async Task<long> FailedRequestsAsync() => (await _monitor.ExecuteAsync("query-blockstats", null, default)).EnumerateArray()
        .SelectMany(drive => drive.GetProperty("stats").EnumerateObject())
        .Where(counter => counter.Name.StartsWith("failed_", StringComparison.Ordinal)).Sum(counter => counter.Value.GetInt64());

    private void AssertEqual(WrittenDisk disk, string when)
    {
        Assert.True(disk.Content.AsSpan().SequenceEqual(File.ReadAllBytes(_files.Disk)), $"the disk has what was written: {when}");
        Assert.True(disk.Content.AsSpan().SequenceEqual(File.ReadAllBytes(_copy.Path)), $"the copy equals the disk: {when}");
    }
}
