using System.Net.Sockets;
using Kcore.Daemon.Tests.Vms.HighAvailability;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.Transfers.Formats;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>A file that is missing or shorter than its disk is a lost disk.</summary>
[Trait("Category", "long")]
public sealed class ShortDiskTests
{
    private const string Short = "is too short";

    [Theory]
    [InlineData("disk0")]
    [InlineData("data")]
    public async Task A_short_disk_neither_starts_nor_replaces_a_backup_and_the_backup_repairs_it(string disk)
    {
        await using VmBench bench = await VmBench.StartAsync();
        string restore = await CreateWithBackupAsync(bench), backup = $"backup vm db --to {bench.PathOf("backups")} --keep-last 1";

        await ResizeFileAsync(bench, disk, "1M");

        string[] refused =
            [backup, "snapshot vm db", "create vm twin --from db", "set vm db --disk 32M", "set disk db data --size 8M", "start vm db"];
        foreach (string command in refused)
        {
            Assert.Contains(Short, (await bench.TryAsync(command)).Stderr, StringComparison.Ordinal);
        }

        await bench.RunAsync(restore);
        await bench.IsAsync("db", "Running");
        Assert.Equal(["data books", "disk0 books"], await bench.TextsAsync("db"));
    }

    [Theory]
    [InlineData("disk0", "data")]
    [InlineData("data", "disk0")]
    public async Task A_backup_replaces_a_missing_disk_and_the_other_disk_is_kept(string lost, string other)
    {
        await using VmBench bench = await VmBench.StartAsync();
        string restore = await CreateWithBackupAsync(bench);
        await bench.WriteAsync("db", "later");
        string path = (await bench.DisksAsync("db")).Single(d => d.Name == lost).Path;

        File.Delete(path);

        Assert.Contains($"{path} is missing", (await bench.TryAsync("start vm db")).Stderr, StringComparison.Ordinal);
        await StatusSaysAsync(bench, $"{path} is missing; a backup");
        await bench.RunAsync(restore);
        await bench.IsAsync("db", "Running");
        Assert.Equal(["data books", "disk0 books"], await bench.TextsAsync("db"));
        await bench.RunAsync("stop vm db --force");
        await bench.RunAsync($"rollback vm db/{Assert.Single(SnapshotFiles.Of(bench.Directories.Of("db"))).Name}");
        Assert.Contains($"{other} later", await bench.TextsAsync("db"), StringComparer.Ordinal);
    }

    [Fact]
    public async Task Nothing_is_restored_below_a_mount_point_until_the_user_gives_the_file_system_up()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string restore = await CreateWithBackupAsync(bench);
        VmFiles files = bench.Directories.Of("db");
        string advice = $"mkdir -p {files.Directory} && touch {files.Disk}";

        Directory.Move(bench.Directories.OfVms, bench.PathOf("unmounted"));

        await StatusSaysAsync(bench, advice);
        Assert.Contains("probably not mounted", (await bench.TryAsync(restore)).Stderr, StringComparison.Ordinal);
        Assert.False(Directory.Exists(bench.Directories.OfVms));
        await Command.OutputAsync("sh", "-c", advice);
        await bench.RunAsync(restore);
        await bench.RunAsync("start vm db");
        Assert.Equal(["data books", "disk0 books"], await bench.TextsAsync("db"));
    }

    [Fact]
    public async Task A_backup_is_restored_onto_a_drive_that_has_nothing_of_the_VM()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string restore = await CreateWithBackupAsync(bench);
        await bench.CreateAsync("web", "--stopped");

        Directory.Move(bench.Directories.Of("db").Directory, bench.PathOf("lost"));

        await bench.RunAsync(restore);
        await bench.RunAsync("start vm db");
        Assert.Equal(["data books", "disk0 books"], await bench.TextsAsync("db"));
    }

    [Fact]
    public async Task A_guest_whose_disk_shrinks_is_paused_and_the_status_names_the_way_forward()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db");

        await ResizeFileAsync(bench, "disk0", "1M");
        await bench.RestartAsync();

        await bench.IsAsync("db", "Paused");
        string advice = $"truncate -s '>{VmBench.DiskBytes}' {bench.Directories.Of("db").Disk}";
        await StatusSaysAsync(bench, advice);
        await Command.OutputAsync("sh", "-c", advice);
        await Until.SeenAsync("the guest waits for its restart", async () => (await bench.DescribeAsync("db")).Summary is var now
            && now is { State: "Paused", Reason: { } why }
            && why.Contains("restart vm db --force", StringComparison.Ordinal) ? null : $"{now}");
        await bench.RunAsync("restart vm db --force");
        await bench.IsAsync("db", "Running");
    }

    [Fact]
    public async Task A_backup_fails_if_the_disk_shrinks_while_it_is_read()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db");
        VmRecord vm = bench.Services.GetRequiredService<LocalVms>().Find("db");
        (Socket one, Socket other) = await SocketPair.OpenAsync(bench.PathOf(""), CancellationToken.None);
        Stream near = new NetworkStream(one, ownsSocket: true), far = new NetworkStream(other, ownsSocket: true);
        Task serving = bench.Services.GetRequiredService<DiskReader>()
            .ServeAsync(vm, null, new DiskQuery(null, null, null, []), () => Task.FromResult(far), CancellationToken.None);
        await using (near)
        {
            NbdClient client = await Task.Run(() => new NbdClient(near, DiskPoint.Export));
            client.Read(2 << 20, new byte[4096]);

            await ResizeFileAsync(bench, "disk0", "1M");

            Assert.ThrowsAny<IOException>(() => client.Read(3 << 20, new byte[4096]));
        }

        await serving;
    }

    [Fact]
    public async Task An_interrupted_resize_and_a_roll_back_to_a_smaller_disk_are_no_damage()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db");
        await bench.RunAsync("attach disk db --size 8M --name data");
        await bench.RunAsync("snapshot vm db --name small");
        await bench.RunAsync("set disk db data --size 12M");
        await ResizeFileAsync(bench, "disk0", "32M");
        await bench.RestartAsync();
        await bench.RunAsync("restart vm db --force");
        await bench.RunAsync("stop vm db --force");

        await bench.RunAsync("rollback vm db/small");
        await bench.RunAsync("start vm db");

        await bench.IsAsync("db", "Running");
        Assert.DoesNotContain(Short, (await bench.RunAsync("get events")).Stdout, StringComparison.Ordinal);
    }

    /// <returns>The command that restores the backup.</returns>
    private static async Task<string> CreateWithBackupAsync(VmBench bench)
    {
        string folder = Directory.CreateDirectory(bench.PathOf("backups")).FullName;
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 8M --name data");
        await bench.WriteAsync("db", "books");
        await bench.RunAsync($"backup vm db --to {folder} --new");
        return $"restore vm db --from {folder} --replace";
    }

    private static async Task StatusSaysAsync(VmBench bench, string text) => await Until.SeenAsync($"the status says '{text}'", async () =>
        (await bench.TryAsync("status")).Stdout is var status && status.Contains(text, StringComparison.Ordinal) ? null : status);

    private static async Task ResizeFileAsync(VmBench bench, string disk, string size) =>
        await Command.OutputAsync("truncate", "-s", size, (await bench.DisksAsync("db")).Single(d => d.Name == disk).Path);
}
