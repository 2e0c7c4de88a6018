using Kcore.Contracts;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>Snapshots of a VM with a data disk.</summary>
public sealed class SnapshotCommandTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_roll_back_keeps_both_states_of_all_disks_and_a_snapshot_becomes_another_VM(bool isRunning)
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 8M --name data");
        await ChangeAsync("first");
        await bench.RunAsync("snapshot vm db --name one");
        await ChangeAsync("second");
        await bench.RunAsync("attach disk db --size 4M --name later");
        VmDetail original = await bench.DescribeAsync("db");

        KctlResult back = await bench.RunAsync("rollback vm db/one --force");

        Assert.Contains("disk 'later' is not in the snapshot", back.Stderr, StringComparison.Ordinal);
        Assert.Equal(["data first", "disk0 first", ""], await bench.TextsAsync("db"));
        VmDetail rolledBack = await bench.DescribeAsync("db");
        Assert.Equal((original.Uuid, original.Summary.State), (rolledBack.Uuid, rolledBack.Summary.State));
        Assert.NotEqual(original.GenerationId, rolledBack.GenerationId);

        // The state before the roll back is a snapshot, too.
        string before = (await bench.RunAsync("get snapshots db -o name")).Stdout.Split('\n').Single(s => s is not ("" or "db/one"));
        await bench.RunAsync($"create vm copy --from {before} --stopped");
        Assert.Equal(["data second", "disk0 second"], (await bench.TextsAsync("copy")).Take(2));
        VmDetail copy = await bench.DescribeAsync("copy");
        Assert.NotEqual(original.Summary.Address, copy.Summary.Address);
        Assert.NotEqual(original.Uuid, Assert.IsType<string>(copy.Uuid));

        async Task ChangeAsync(string word)
        {
            await bench.RunAsync("stop vm db --force");
            await bench.WriteAsync("db", word);
            if (isRunning)
            {
                await bench.RunAsync("start vm db");
            }
        }
    }

    [Fact]
    public async Task A_deleted_snapshot_leaves_no_file_and_the_guest_runs_on()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db");
        await bench.SaidAsync("db", TestVm.ReadyLine, 1);
        int[] hypervisor = bench.Processes();
        await bench.RunAsync("snapshot vm db --name one");
        Assert.NotEmpty(Files());

        await bench.RunAsync("delete snapshot db/one");

        Assert.Empty(Files());
        Assert.Equal(hypervisor, bench.Processes());
        Assert.NotEqual(0, (await bench.TryAsync("rollback vm db/one --force")).ExitCode);

        string[] Files() => Directory.GetFiles(bench.Directories.Data, "snapshot-one*", SearchOption.AllDirectories);
    }
}
