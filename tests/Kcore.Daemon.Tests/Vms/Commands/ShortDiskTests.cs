using System.Net.Sockets;
using Kcore.Daemon.Tests.Vms.Protection;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.Transfers.Formats;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>A file that is shorter than its disk is a lost disk.</summary>
[Trait("Category", "long")]
public sealed class ShortDiskTests
{
    private const string Short = "is too short";

    [SkippableTheory]
    [InlineData("disk0")]
    [InlineData("data")]
    public async Task A_short_disk_neither_starts_nor_replaces_a_backup_and_the_backup_repairs_it(string disk)
    {
        await using VmBench bench = await VmBench.StartAsync();
        string folder = bench.PathOf("backups"), backup = $"backup vm db --to {folder} --new --keep-last 1";
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 8M --name data");
        await bench.WriteAsync("db", "books");
        Directory.CreateDirectory(folder);
        await bench.RunAsync(backup);

        await ResizeFileAsync(bench, disk, "1M");

        string[] refused =
            [backup, "snapshot vm db", "create vm twin --from db", "set vm db --disk 32M", "set disk db data --size 8M", "start vm db"];
        foreach (string command in refused)
        {
            Assert.Contains(Short, (await bench.TryAsync(command)).Stderr, StringComparison.Ordinal);
        }

        await bench.RunAsync($"restore vm db --from {folder} --replace");
        await bench.IsAsync("db", "Running");
        Assert.Equal(["data books", "disk0 books"], await bench.TextsAsync("db"));
    }

    [SkippableFact]
    public async Task A_guest_whose_disk_shrinks_is_paused_and_the_status_names_the_way_forward()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db");

        await ResizeFileAsync(bench, "disk0", "1M");
        await bench.RestartAsync();

        await bench.IsAsync("db", "Paused");
        string advice = $"truncate -s '>{VmBench.DiskBytes}' {bench.Directories.Of("db").Disk}";
        await Until.SeenAsync("the status has the advice", async () =>
            (await bench.TryAsync("status")).Stdout is var status && status.Contains(advice, StringComparison.Ordinal) ? null : status);
        await Command.OutputAsync("sh", "-c", advice);
        await Until.SeenAsync("the guest waits for its restart", async () => (await bench.DescribeAsync("db")).Summary is var now
            && now is { State: "Paused", Reason: { } why }
            && why.Contains("restart vm db --force", StringComparison.Ordinal) ? null : $"{now}");
        await bench.RunAsync("restart vm db --force");
        await bench.IsAsync("db", "Running");
    }

    [SkippableFact]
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

    [SkippableFact]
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

    private static async Task ResizeFileAsync(VmBench bench, string disk, string size) =>
        await Command.OutputAsync("truncate", "-s", size, (await bench.DisksAsync("db")).Single(d => d.Name == disk).Path);
}
