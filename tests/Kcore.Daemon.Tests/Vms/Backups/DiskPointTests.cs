using System.Globalization;
using System.Text.Json.Nodes;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Tests.Vms.Monitors;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit.Vms;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Tests.Vms.Backups;

/// <summary>Backs up the disk of a real QEMU while it is written, and compares each backup with the exact content of the disk at its moment.</summary>
[Trait("Category", "long")]
public sealed class DiskPointTests : IDisposable
{
    private const long DiskBytes = 12 << 20;

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-point-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 0)]
    [InlineData(2, 4608)]
    public async Task Each_backup_of_changes_equals_the_disk_also_after_interrupted_ones_and_with_two_series(int seed, int tail)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-nbd"), "needs qemu-nbd (./dev setup installs it)");
        var files = new VmFiles(_directory, _directory);
        await using QemuGuest guest = await QemuGuest.StartAsync(_directory, BootSector.ObeysPowerButton, launch =>
        {
            File.Move(launch.Disk, files.Disk);
            using (FileStream small = File.OpenWrite(files.Disk))
            {
                small.SetLength(DiskBytes + tail);
            }

            return launch with { Disk = files.Disk };
        });
        await using var monitor = (QmpMonitor)await guest.ConnectAsync();
        await using var writer = (QmpMonitor)await guest.ConnectAsync(VmSockets.Power);
        var disk = new WrittenDisk(writer, await File.ReadAllBytesAsync(files.Disk), new Random(seed));
        Series[] all = [new Series(Path.Combine(_directory, "one")), new Series(Path.Combine(_directory, "two"))];
        var random = new Random(seed);
        int incremental = 0;
        for (int round = 0; round < 24; round++)
        {
            if (round == 12)
            {
                await disk.GrowAsync(files.Disk, monitor);
            }

            await disk.WriteAsync(random.Next(1, 12));
            Series series = all[random.Next(all.Length)];
            (bool isBusy, bool isInterrupted) = (random.Next(2) == 0, random.Next(3) == 0);
            string id = $"{series.Id}.{Guid.NewGuid():n}";
            var point = new DiskPoint(monitor, files, new GuestAgent(TimeProvider.System), VmSample.DisksAt(files.Disk));
            await point.EndAsync(CancellationToken.None);

            // Writes around the moment may be in the backup or not. If one were lost, a later backup would differ.
            Task writing = isBusy ? disk.WriteAsync(30) : Task.CompletedTask;
            await point.BeginAsync(new PointName(id, series.Last), CancellationToken.None);
            byte[] expected = [.. disk.Content];
            writing = isBusy ? writing : disk.WriteAsync(30);
            using (Stream stream = await Host.Current.ConnectAsync(files.Reading, CancellationToken.None))
            {
                incremental += await Task.Run(() => series.BackUp(new NbdClient(stream, DiskPoint.Export, series.Last), id, isInterrupted)) ? 1 : 0;
            }

            await writing;
            if (random.Next(2) == 0)
            {
                await point.EndAsync(CancellationToken.None);
            }

            Assert.True(isBusy || isInterrupted || IsEqual(expected, series.Disk), $"round {round}");
        }

        Assert.InRange(incremental, 8, 22);
        foreach (Series series in all)
        {
            string id = $"{series.Id}.{Guid.NewGuid():n}";
            var point = new DiskPoint(monitor, files, new GuestAgent(TimeProvider.System), VmSample.DisksAt(files.Disk));
            await point.EndAsync(CancellationToken.None);
            await point.BeginAsync(new PointName(id, series.Last), CancellationToken.None);
            using (Stream stream = await Host.Current.ConnectAsync(files.Reading, CancellationToken.None))
            {
                Assert.True(series.BackUp(new NbdClient(stream, DiskPoint.Export, series.Last), id, isInterrupted: false));
            }

            await point.EndAsync(CancellationToken.None);
            Assert.True(IsEqual(disk.Content, series.Disk), "the last backup equals the disk");
        }

        Assert.False(File.Exists(files.Overwritten));
        Assert.True(IsEqual(disk.Content, files.Disk), "the disk has what was written");
    }

    [Fact]
    public async Task QEMU_survives_a_resize_while_it_exports_changes_and_accepts_it_when_the_exports_are_removed()
    {
        await using QemuGuest guest = await QemuGuest.StartAsync(_directory, BootSector.ObeysPowerButton);
        await using var monitor = (QmpMonitor)await guest.ConnectAsync();
        var exports = new DiskExports(monitor, new VmFiles(_directory, _directory));
        await new DirtyBitmaps(monitor).AddAsync("changes", 65536, isRecording: false, CancellationToken.None);
        await exports.AddAsync("left", QemuCommand.DiskNode, "left", null, "changes", CancellationToken.None);

        await Assert.ThrowsAsync<MonitorRefusedException>(() => monitor.ResizeDiskAsync(VmDisk.Boot, 2 * QemuGuest.DiskBytes, CancellationToken.None));

        await exports.RemoveAllAsync(CancellationToken.None);
        await monitor.ResizeDiskAsync(VmDisk.Boot, 2 * QemuGuest.DiskBytes, CancellationToken.None);
        Assert.Equal(2 * QemuGuest.DiskBytes, new FileInfo(guest.Launch.Disk).Length);
    }

    [Fact]
    public async Task Two_disks_are_read_as_they_are_at_the_same_moment()
    {
        var files = new VmFiles(_directory, _directory);
        Disk boot = VmSample.DiskAt(VmDisk.Boot, files.Disk), data = VmSample.DiskAt("data", Path.Combine(_directory, "attached-data.raw"));
        using (FileStream file = File.Create(data.Path))
        {
            file.SetLength(DiskBytes);
        }

        await using QemuGuest guest = await QemuGuest.StartAsync(_directory, BootSector.ObeysPowerButton, launch =>
        {
            File.Move(launch.Disk, files.Disk);
            return launch with { Disk = files.Disk, HasPorts = true, PluggedDisks = [GuestDisks.Of(data)] };
        });
        await using var monitor = (QmpMonitor)await guest.ConnectAsync();
        await using var writer = (QmpMonitor)await guest.ConnectAsync(VmSockets.Power);

        // A guest would write each number to the second disk when the first one has it.
        int last = 0;
        using var ended = new CancellationTokenSource();
        async Task WriteAsync()
        {
            while (!ended.IsCancellationRequested)
            {
                last = (last % 255) + 1;
                foreach (Disk disk in (Disk[])[boot, data])
                {
                    string command = string.Create(CultureInfo.InvariantCulture, $"qemu-io -d /machine/peripheral/{disk.Node}/virtio-backend \"write -q -P {last} 65536 512\"");
                    Assert.Equal("", (await writer.ExecuteAsync("human-monitor-command", new JsonObject { ["command-line"] = command }, CancellationToken.None)).ToString());
                }
            }
        }

        Task writing = WriteAsync();
        string series = Guid.NewGuid().ToString("n");
        string? since = null;
        for (int round = 0; round < 10; round++)
        {
            var point = new DiskPoint(monitor, files, new GuestAgent(TimeProvider.System), new DiskSet(boot, data, VmSample.DiskAt("unplugged", data.Path)));
            string id = $"{series}.{Guid.NewGuid():n}";
            Assert.Equal([boot, data], (await point.BeginAsync(new PointName(id, since), CancellationToken.None)).ToArray());
            byte[] read = new byte[2];
            foreach ((Disk disk, int i) in new[] { boot, data }.Select((d, i) => (d, i)))
            {
                using Stream stream = await Host.Current.ConnectAsync(files.Reading, CancellationToken.None);
                await Task.Run(() =>
                {
                    var client = new NbdClient(stream, disk.Export, since);
                    Assert.Equal(since is not null, client.HasChanges);
                    byte[] sector = new byte[512];
                    client.Read(65536, sector);
                    read[i] = sector[0];
                });
            }

            await point.EndAsync(CancellationToken.None);
            Assert.True(read[0] == read[1] || read[0] == (read[1] % 255) + 1, $"round {round}: {read[0]} and {read[1]}");
            since = id;
        }

        await ended.CancelAsync();
        await writing;
        Assert.Empty(Directory.GetFiles(_directory, "overwritten*"));
    }

    private static bool IsEqual(byte[] content, string path) => content.AsSpan().SequenceEqual(File.ReadAllBytes(path));

    /// <summary>A directory of backups, of which only the last one is kept.</summary>
    private sealed class Series(string path)
    {
        public string Id { get; } = Guid.NewGuid().ToString("n");

        public string Disk => path;

        public string? Last { get; private set; }

        /// <returns>Whether only changes were read.</returns>
        public bool BackUp(NbdClient disk, string id, bool isInterrupted)
        {
            string unfinished = path + ".part";
            File.Delete(unfinished);
            if (Last is not null)
            {
                File.Copy(path, unfinished);
            }

            using (FileStream file = File.OpenWrite(unfinished))
            {
                file.SetLength(disk.Size);
                foreach ((long at, long length) in disk.Changes())
                {
                    RandomAccess.Write(file.SafeFileHandle, new byte[length], at);
                }

                foreach ((long at, ReadOnlyMemory<byte> data) in disk.ReadBlocks(disk.Changes().SelectMany(c => disk.DataBlocks(c.At, c.Length))))
                {
                    RandomAccess.Write(file.SafeFileHandle, data.Span, at);
                }
            }

            if (!isInterrupted)
            {
                File.Move(unfinished, path, overwrite: true);
                Last = id;
            }

            return disk.HasChanges;
        }
    }
}
