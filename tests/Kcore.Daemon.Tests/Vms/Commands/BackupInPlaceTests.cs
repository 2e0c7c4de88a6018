using Kcore.Contracts;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary><c>kctl restore disk --read-only</c>.</summary>
public sealed class BackupInPlaceTests
{
    [Fact]
    public async Task The_guest_gets_the_disk_without_a_copy_also_after_restarts_and_nothing_remains()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string share = await BackUpAsync(bench);
        await bench.RunAsync("start vm db");

        await bench.RunAsync($"restore disk db --from {share} --disk data --read-only");

        DiskInfo attached = (await bench.DisksAsync("db"))[^1];
        Assert.Equal(("restored", "Attached", 0, 8 << 20), (attached.Name, attached.State, attached.UsedBytes, attached.SizeBytes));
        Assert.NotEmpty(Locks(share));
        await bench.RunAsync("snapshot vm db --name beside");
        await bench.RunAsync("clone vm db twin --stopped");
        Assert.Equal(["data", "disk0"], (await bench.DisksAsync("twin")).Select(disk => disk.Name));
        await bench.RestartAsync();
        await bench.IsAsync("db", "Running");
        await bench.RunAsync("restart vm db --force");
        await Until.SeenAsync("the guest has the disk again", async () =>
            (await bench.DisksAsync("db"))[^1] is { State: not "Attached" } disk ? disk.Reason : null);

        await bench.RunAsync("stop vm db --force");
        Assert.Equal("data first", DiskText.In(await ReadAsync(bench)));
        Assert.Contains("read in a backup", (await bench.RunAsync("detach disk db restored")).Stdout, StringComparison.Ordinal);
        Assert.Empty(await bench.DisksAsync(null));
        Assert.Empty(Directory.GetFiles(bench.Directories.Of("db").Directory, "*restored*"));
        await Until.SeenAsync("the lock has ended", () => Task.FromResult(Locks(share).FirstOrDefault()));
    }

    [Fact]
    public async Task Damaged_data_is_an_error_for_the_reader_and_a_deleted_VM_leaves_no_placeholder()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string share = await BackUpAsync(bench);
        string file = Directory.GetFiles($"{share}/db/disk-data", "*.qcow2").Single();
        await Command.OutputAsync("qemu-io", "-c", "write -P 7 2M 512", file);

        await bench.RunAsync($"restore disk db --from {share} --disk data --read-only");

        InvalidOperationException failure = await Assert.ThrowsAsync<InvalidOperationException>(() => ReadAsync(bench));
        Assert.Contains("Input/output error", failure.Message, StringComparison.Ordinal);
        await bench.RunAsync("delete vm db");
        Assert.Equal(["db-data"], (await bench.DisksAsync(null)).Select(disk => disk.Name));
    }

    private static string[] Locks(string share) => Directory.GetFiles($"{share}/db", "*.kcore-lock");

    private static async Task<string> BackUpAsync(VmBench bench)
    {
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 8M --name data");
        await bench.WriteAsync("db", "first");
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.RunAsync($"backup vm db --to {share} --new");
        await bench.WriteAsync("db", "later");
        return share;
    }

    /// <summary>Copies the disk from the socket of the hypervisor, which must be off.</summary>
    private static async Task<string> ReadAsync(VmBench bench)
    {
        VmDisk disk = bench.Services.GetRequiredService<LocalVms>().Find("db").Disks[^1];
        string socket = bench.Directories.Of("db").BackupOf(disk), copy = bench.PathOf("copy.raw");
        await Until.SeenAsync("the disk is served", () => Task.FromResult(File.Exists(socket) ? null : "no socket"));
        CommandResult result = await Command.RunAsync("qemu-img", ["convert", "-f", "raw", $"nbd+unix:///?socket={socket}", copy]);
        return result.ExitCode == 0 ? copy : throw new InvalidOperationException(result.Stderr);
    }
}
