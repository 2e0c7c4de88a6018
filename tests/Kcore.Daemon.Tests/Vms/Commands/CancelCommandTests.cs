using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Commands;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>Cancels real downloads, snapshots and roll backs.</summary>
public sealed class CancelCommandTests
{
    [Fact]
    public async Task A_cancelled_download_ends_its_command()
    {
        await using VmBench bench = await VmBench.StartAsync();
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        Task<KctlResult> pull = bench.TryAsync($"pull image https://{silent.LocalEndpoint}/disk.raw --sha256 {new string('a', 64)}");
        using TcpClient connection = await silent.AcceptTcpClientAsync().WaitAsync(Until.Timeout);

        await bench.RunAsync($"cancel task {(await LastTaskAsync(bench)).Id}");

        Assert.Contains("the task 'download image disk.raw' was cancelled", (await pull).Stderr, StringComparison.Ordinal);
        Assert.Equal("cancelled", (await LastTaskAsync(bench)).State);
        await Until.SeenAsync("the download has ended", async () =>
            (await bench.RunAsync("get images")).Stdout is var images && images.Contains("disk.raw", StringComparison.Ordinal) ? images : null);
    }

    [Fact]
    public async Task A_snapshot_that_is_cancelled_during_its_copy_leaves_no_file_and_can_be_repeated()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 8M --name data");
        await bench.RunAsync("start vm db");
        int[] hypervisor = bench.Processes();
        using var cancelled = new CancellationTokenSource();

        // kctl would race with the copy, so the first report of progress cancels it.
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => bench.Services.GetRequiredService<VmSnapshots>()
            .CreateAsync("db", new SnapshotRequest { Name = "one" }, _ => cancelled.Cancel(), cancelled.Token));

        Assert.Empty(Directory.GetFiles(bench.Directories.Data, "*snapshot-one*", SearchOption.AllDirectories));
        await bench.RunAsync("snapshot vm db --name one");
        Assert.Equal(hypervisor, bench.Processes());
    }

    [Fact]
    public async Task A_roll_back_is_a_task_that_cannot_be_cancelled_once_it_shuts_the_guest_down()
    {
        await using VmBench bench = await VmBench.StartAsync();

        // This guest ignores its power button, which holds the roll back.
        await bench.RunAsync($"{VmBench.CreateWords("db", BootSector.WriteImage(bench.PathOf("deaf.raw"), BootSector.WaitsForKey))} --disk 16M");
        await bench.RunAsync("snapshot vm db --name one");
        Task<KctlResult> rollback = bench.RunAsync("rollback vm db/one --force");
        await bench.IsAsync("db", "Stopping");

        KctlResult refused = await bench.TryAsync($"cancel task {(await LastTaskAsync(bench)).Id}");

        Assert.Contains("the disks of VM 'db' are already being replaced", refused.Stderr, StringComparison.Ordinal);
        using var hypervisor = Process.GetProcessById(Assert.Single(bench.Processes()));
        hypervisor.Kill();
        await rollback;
        TaskInfo task = await LastTaskAsync(bench);
        Assert.Equal(("rollback", "roll VM db back to snapshot one", "done"), (task.Kind, task.Text, task.State));
    }

    private static async Task<TaskInfo> LastTaskAsync(VmBench bench) => (await bench.RunAsync("get tasks -o json")).Read(ApiJson.Default.TaskReport).Tasks[^1];
}
