using Kcore.Contracts;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Vms.Commands;

public sealed class DiskMoveTests
{
    [Theory]
    [InlineData("")]
    [InlineData("--stopped")]
    public async Task A_disk_moves_there_and_back_and_keeps_its_snapshots_and_its_chain_of_backups(string state)
    {
        await using VmBench bench = await VmBench.StartAsync(storage: "fast");
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName, backup = $"backup vm db --to {share}";
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 64M --name data");
        await bench.WriteAsync("db", "first");
        await bench.RunAsync("snapshot vm db --name one");
        await bench.WriteAsync("db", "second");
        await (state == "" ? bench.RunAsync("start vm db") : Task.CompletedTask);
        await bench.RunAsync($"{backup} --new");
        int[] hypervisors = bench.Processes();

        foreach (string storage in (string[])["fast", "default", "FAST", "fast"])
        {
            await bench.RunAsync($"move disk db data --storage {storage}");
            DiskInfo moved = (await bench.DisksAsync("db"))[0];
            Assert.Equal(storage == "default" ? null : "fast", moved.StorageName);
            Assert.Equal([moved.Path], FilesOfData(bench));
            Assert.Equal(("data second", "Attached"), (DiskText.In(moved.Path), moved.State));
            Assert.InRange(moved.UsedBytes, 1, ByteSize.MiB);
        }

        await bench.IsAsync("db", state == "" ? "Running" : "Stopped");
        Assert.Equal(hypervisors, bench.Processes());
        if (state == "")
        {
            await bench.InGuestAsync("db", "data", "write -P 65 2M 64");
        }

        Assert.Contains("based on", (await bench.RunAsync(backup)).Stdout, StringComparison.Ordinal);
        await bench.RunAsync($"restore vm db --from {share} --as new --stopped");
        Assert.Equal(state == "" ? new string('A', 64) : "data second", (await bench.TextsAsync("new"))[0]);
        await bench.RunAsync("rollback vm db/one --force");
        Assert.Equal(["data first", "disk0 first"], await bench.TextsAsync("db"));
        Assert.Equal("fast", (await bench.DisksAsync("db"))[0].StorageName);
    }

    [Fact]
    public async Task A_refused_move_changes_nothing()
    {
        await using VmBench bench = await VmBench.StartAsync(storage: "fast");
        await bench.CreateAsync("db");
        await bench.RunAsync("attach disk db --size 8M --name data");
        string foreign = Path.Combine(bench.PathOf("fast"), "vms", "db", "attached-data.raw");
        await File.WriteAllTextAsync(foreign, "of a user");

        foreach ((string words, string cause) in ((string, string)[])
            [("data --storage slow", "no storage 'slow'"), ("disk0 --storage fast", "boots from"), ("data --storage fast", "exists")])
        {
            Assert.Contains(cause, (await bench.TryAsync($"move disk db {words}")).Stderr, StringComparison.Ordinal);
        }

        Assert.Equal("of a user", await File.ReadAllTextAsync(foreign));
        Assert.Null((await bench.DisksAsync("db"))[0].StorageName);
        await bench.IsAsync("db", "Running");
    }

    [Fact]
    public async Task A_running_VM_needs_the_whole_size_of_its_disk_on_a_file_system_without_holes()
    {
        await using VmBench bench = await VmBench.StartAsync(storage: "fast");
        string root = bench.PathOf("fast");

        // Like NFS 3, ramfs cannot punch holes. It reports no free space, so the refusal tells what the move has counted.
        await Command.OutputAsync("mount", "-t", "ramfs", "kcore-test", root);
        try
        {
            await bench.CreateAsync("db");
            await bench.RunAsync("attach disk db --size 64M --name data");

            string refusal = (await bench.TryAsync("move disk db data --storage fast")).Stderr;

            Assert.Matches("stays thin in this storage only if its VM is stopped for the move: 64 MiB needed", refusal);
            Assert.Equal([(await bench.DisksAsync("db"))[0].Path], FilesOfData(bench));
            await bench.IsAsync("db", "Running");
        }
        finally
        {
            await Command.OutputAsync("umount", "--lazy", root);
        }
    }

    private static string[] FilesOfData(VmBench bench) =>
        [.. ((string[])[bench.Directories.Data, bench.PathOf("fast")]).SelectMany(root =>
            Directory.GetFiles(Path.Combine(root, "vms", "db"), "attached-data*"))];
}
