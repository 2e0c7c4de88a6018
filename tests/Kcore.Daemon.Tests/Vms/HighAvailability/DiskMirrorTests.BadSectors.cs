using System.Text.Json.Nodes;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Tests.Vms.Backups;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

// Blocks that the drive of the disk, or that of the replica, cannot read.
public sealed partial class DiskMirrorTests
{
    private const int InputOutputError = 5;

    [Fact]
    public async Task A_read_that_the_disk_fails_waits_in_the_relay()
    {
        TaskCompletionSource reported = new(), released = new();
        _afterFailedRead = token =>
        {
            reported.SetResult();
            return released.Task.WaitAsync(token);
        };
        WrittenDisk disk = await DiskAsync(1);
        await SynchronizeAsync(disk);
        await FailReadsAsync();

        await disk.BeginReadAsync(0, 512);

        await reported.Task.WaitAsync(Until.Timeout);
        Assert.Equal(0, await FailedRequestsAsync());
        Assert.Equal(Daemon.Vms.HighAvailability.MirrorState.InSync, await _mirror.LookAsync(default));
        released.SetResult();
        await Until.SeenAsync("the guest has got its error", async () => await FailedRequestsAsync() == 1 ? null : "no error");
        await disk.WriteAsync(3);
        AssertEqual(disk, "after the error");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task QEMU_drops_a_backup_only_if_it_cannot_read_the_disk(bool isUnreadable)
    {
        await (isUnreadable ? FailReadsAsync() : Task.CompletedTask);
        await new DiskExports(_monitor, _files).AddAsync("backup", Boot.Node, Boot.Export, null, null, default);
        await using Stream server = await Host.Current.ConnectAsync(_files.Reading, default);
        var connection = new DiskConnection(server, file: null, default);
        using var target = new SparseFile(Path.Combine(_directory, "backup.raw"));

        Exception? failure = await Record.ExceptionAsync(() => Task.Run(() => connection.CopyAsync(Boot, target, _ => { }, pace: null)));

        Assert.Equal((isUnreadable, isUnreadable), (failure is IOException, connection.WasDropped));
    }

    [Fact]
    public async Task An_update_overwrites_the_blocks_that_the_replica_cannot_read()
    {
        WrittenDisk disk = await DiskAsync(1);
        await disk.WriteAsync(5);
        _copy.BeforeRead = _ => throw new IOException("a bad sector", InputOutputError);

        await SynchronizeAsync(disk);

        AssertEqual(disk, "after the update");
    }

    /// <summary>Puts a filter directly above the file of the boot disk, which fails all reads.</summary>
    private async Task FailReadsAsync()
    {
        const string Filter = "unreadable";
        string file = (await _monitor.Blocks.NodesAsync(default)).Single(node => node.File == _files.Disk).Name;
        var rule = new JsonObject { ["event"] = "none", ["iotype"] = "read", ["errno"] = InputOutputError };
        var filter = new JsonObject { ["driver"] = "blkdebug", ["node-name"] = Filter, ["image"] = file };
        filter["inject-error"] = new JsonArray(rule);
        await _monitor.ExecuteAsync("blockdev-add", filter, default);
        await _monitor.Graph.UseAsync([(Boot, Filter)], default);
    }
}
