using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>The commands that read all disks of a VM, and that create a VM from them.</summary>
public sealed class BackupCommandTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_latest_backup_returns_all_disks_and_the_identity_of_a_deleted_VM(bool isRunning)
    {
        await using VmBench bench = await VmBench.StartAsync();
        string folder = Directory.CreateDirectory(bench.PathOf("backups")).FullName;
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 8M --name data");
        foreach (string word in (string[])["first", "second"])
        {
            await bench.RunAsync("stop vm db --force");
            await bench.WriteAsync("db", word);
            await (isRunning ? bench.RunAsync("start vm db") : Task.CompletedTask);
            await bench.RunAsync($"backup vm db --to {folder} --new");
        }

        VmDetail before = await bench.DescribeAsync("db");
        await bench.CreateAsync("taken", "--stopped");
        Assert.NotEqual(0, (await bench.TryAsync($"restore vm db --from {folder} --as taken")).ExitCode);
        Assert.Equal([""], await bench.TextsAsync("taken"));
        await bench.RunAsync("delete vm db --force");

        await bench.RunAsync($"restore vm db --from {folder}");

        Assert.Equal(["data second", "disk0 second"], await bench.TextsAsync("db"));
        VmDetail after = await bench.DescribeAsync("db");
        Assert.Equal((before.Uuid, before.Summary.Address), (after.Uuid, after.Summary.Address));
        Assert.NotEqual(before.GenerationId, after.GenerationId);
    }

    [Fact]
    public async Task A_disk_that_a_client_reads_or_writes_is_listed_until_the_connection_ends()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");
        var client = new KcoreClient(new SocketEndpoint(bench.Socket), CancellationToken.None);
        (string, string)[] Listed() => [.. client.ListTransfers().Value.Transfers.Select(t => (t.Vm, t.Direction))];

        client.ReadDisk(new DiskRead("db"), _ => client.UploadDisk(new Upload("new", new string('a', 32), null), 1 << 20, null, null, _ =>
            Assert.Equal([("db", "read"), ("new", "write")], Listed())));

        await Until.SeenAsync("no transfer is listed", () => Task.FromResult(Listed() is [var open, ..] ? $"{open}" : null));
    }

    [Fact]
    public async Task Further_backups_of_a_running_VM_read_only_changes_also_after_a_restart_of_the_daemon()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db");

        // A backup deletes only its own unfinished files.
        string download = Path.Combine(Directory.CreateDirectory(bench.PathOf("backups/db")).FullName, "old.qcow2.part");
        await File.WriteAllTextAsync(download, "of a user");

        Assert.NotEqual(0, await ReadBytesAsync());
        Assert.Equal(0, await ReadBytesAsync());
        await bench.RestartAsync();
        await bench.IsAsync("db", "Running");
        Assert.Equal(0, await ReadBytesAsync());
        Assert.True(File.Exists(download));

        async Task<long> ReadBytesAsync()
        {
            using JsonDocument made = JsonDocument.Parse((await bench.RunAsync($"backup vm db --to {bench.PathOf("backups")} --new -o json")).Stdout);
            return made.RootElement[0].GetProperty("readBytes").GetInt64();
        }
    }

    [Trait("Category", "long")]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Without_a_bitmap_only_the_blocks_with_other_checksums_are_read(bool isRunning)
    {
        await using VmBench bench = await VmBench.StartAsync();
        string folder = Directory.CreateDirectory(bench.PathOf("backups")).FullName;
        await bench.CreateAsync("db", "--stopped");
        await (isRunning ? bench.RunAsync("attach disk db --size 8M --name data") : Task.CompletedTask);
        string disk = (await bench.DisksAsync("db"))[^1].Path;
        byte[] data = new byte[4 << 20];
        new Random(1).NextBytes(data);
        Write(data, 1 << 20);
        await bench.RunAsync($"backup vm db --to {folder} --new");

        // One block changes, one is new, and one becomes zeros.
        Write([1, 2, 3], 2 << 20);
        Write([4], 6 << 20);
        Write(new byte[BlockSum.BlockBytes], 3 << 20);
        await (isRunning ? bench.RunAsync("start vm db") : Task.CompletedTask);
        using JsonDocument made = JsonDocument.Parse((await bench.RunAsync($"backup vm db --to {folder} --limit 1Gbit -o json")).Stdout);

        Assert.Equal(3 * BlockSum.BlockBytes, made.RootElement[0].GetProperty("readBytes").GetInt64());
        await bench.RunAsync($"restore vm db --from {folder} --as copy");
        byte[] original = await File.ReadAllBytesAsync(disk), restored = await File.ReadAllBytesAsync((await bench.DisksAsync("copy"))[^1].Path);
        Assert.True(original.AsSpan().SequenceEqual(restored));

        void Write(byte[] bytes, long at)
        {
            using FileStream file = File.OpenWrite(disk);
            file.Position = at;
            file.Write(bytes);
        }
    }

    [Fact]
    public async Task An_export_has_a_file_for_each_disk()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 8M --name data");
        await bench.WriteAsync("db", "exported");

        await bench.RunAsync($"export vm db {bench.PathOf("copy.raw")}");

        foreach ((DiskInfo disk, string file) in (await bench.DisksAsync("db")).Zip(["copy-data.raw", "copy.raw"]))
        {
            byte[] original = await File.ReadAllBytesAsync(disk.Path), exported = await File.ReadAllBytesAsync(bench.PathOf(file));
            Assert.True(original.AsSpan().SequenceEqual(exported), file);
        }
    }
}
