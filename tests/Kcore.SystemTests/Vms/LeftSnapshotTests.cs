using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>A failover leaves snapshots on the former node. The VMs are off, so that a text in a disk shows its state.</summary>
public sealed class LeftSnapshotTests(ITestOutputHelper output)
{
    [Fact]
    public Task Snapshots_survive_a_failover_and_a_rollback_accepts_them_when_the_VM_has_returned() => RunAsync(output, async c =>
    {
        await CreateAsync(c, "db", "old", "spare");
        await c.WriteProtectedAsync("db", "later");
        await c.PowerOffAsync(c.A);
        await IsAsync(c.B, "db", "Stopped");
        await ReturnAsync(c);
        await ProtectedAsync(c.B, "db");
        await ListsAsync(c.C, "db", $"old {c.A.Name}", $"spare {c.A.Name}");

        (await c.C.KctlAsync("delete", "snapshot", "db/spare")).OrThrow();
        KctlResult refused = await c.C.KctlAsync("rollback", "vm", "db/old");
        Assert.Contains($"Next: kctl move vm db --to {c.A.Name}", refused.Stderr, StringComparison.Ordinal);
        (await c.C.KctlAsync("move", "vm", "db", "--to", c.A.Name)).OrThrow();
        Assert.Equal("later", TextIn(DiskOf(c.A, "db")));
        (await c.C.KctlAsync("rollback", "vm", "db/old")).OrThrow();

        Assert.Equal("first", TextIn(DiskOf(c.A, "db")));
        Assert.Empty(KeptOn(c.A));
        Assert.Empty(LeftOn(c.A));
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task Left_snapshots_follow_the_identity_of_their_VM_to_its_end() => RunAsync(output, async c =>
    {
        string[] vms = ["db", "deleted", "kept"];
        await CreateAsync(c, "db", "one", "two");
        await CreateAsync(c, "deleted", "one");
        await CreateAsync(c, "kept", "one");
        await c.PowerOffAsync(c.A);
        await Task.WhenAll(vms.Select(vm => IsAsync(c.B, vm, "Stopped")));
        Write(c.B, "db", "second");
        (await c.B.KctlAsync("snapshot", "vm", "db", "--name", "one")).OrThrow();
        (await c.B.KctlAsync("snapshot", "vm", "db", "--name", "two")).OrThrow();
        await ReturnAsync(c);
        await UntilAsync("all VMs have left their snapshots", () => LeftOn(c.A).Length == vms.Length);

        // A deletion takes the snapshots with it, unless the user keeps the disk.
        (await c.B.KctlAsync("delete", "vm", "deleted")).OrThrow();
        (await c.B.KctlAsync("delete", "vm", "kept", "--keep-disk")).OrThrow();
        await UntilAsync("only db has left snapshots", () => LeftOn(c.A).Length == 1);
        Assert.Empty(Directory.GetFiles(Path.Combine(c.A.VmDirectory, "kept"), "deleted-*-one.raw"));
        Assert.Equal("first", TextIn(Assert.Single(Directory.GetFiles(Path.Combine(c.A.VmDirectory, "kept"), "kept-*-one.raw"))));

        // The snapshots need neither the replica nor the name. Another VM with the old name gets none of them.
        (await c.B.KctlAsync("set", "vm", "db", "--protect", "false")).OrThrow();
        await UntilAsync("the replica is gone", () => !File.Exists(DiskOf(c.A, "db")));
        (await c.B.KctlAsync("rename", "vm", "db", "store")).OrThrow();
        await ListsAsync(c.C, "store", $"one {c.A.Name}", $"two {c.A.Name}", $"one {c.B.Name}", $"two {c.B.Name}");
        await c.CreateAsync("db", "--stopped");
        await ListsAsync(c.A, "db");

        KctlResult ambiguous = await c.C.KctlAsync("delete", "snapshot", "store/two");
        Assert.Contains("store@NODE/two", ambiguous.Stderr, StringComparison.Ordinal);
        (await c.C.KctlAsync("delete", "snapshot", $"store@{c.A.Name}/two")).OrThrow();
        (await c.B.KctlAsync("move", "vm", "store", "--to", c.A.Name)).OrThrow();
        await ListsAsync(c.C, "store", $"one-2 {c.A.Name}", $"one {c.A.Name}", $"two {c.A.Name}");

        // From now on, they migrate with the VM.
        (await c.A.KctlAsync("move", "vm", "store", "--to", c.C.Name)).OrThrow();
        (await c.C.KctlAsync("rollback", "vm", "store/one-2")).OrThrow();
        Assert.Equal("first", TextIn(DiskOf(c.C, "store")));
        (await c.C.KctlAsync("rollback", "vm", "store/one")).OrThrow();
        Assert.Equal("second", TextIn(DiskOf(c.C, "store")));
    });

    [Fact]
    public Task Snapshots_survive_if_their_host_returns_before_its_file_system() => RunAsync(output, async c =>
    {
        await CreateAsync(c, "db", "old");
        await FailOverAsync(c, c.A.VmDirectory);
        await ReturnAsync(c);
        await StatusSaysAsync(c.A, "none of this node's replicas");

        Mount(c.A.VmDirectory);

        await ListsAsync(c.C, "db", $"old {c.A.Name}");
    });

    [Fact]
    public Task A_storage_that_is_mounted_after_the_failover_keeps_its_snapshots_and_gets_no_disk_before() => RunAsync(output, async c =>
    {
        string storage = Directory.CreateDirectory(Path.Combine(c.A.Directory, "fast")).FullName;
        DaemonSettings settings = VmNodes.BiosSettings with { Program = Path.Combine(c.A.Directory, "kcored-with-storage") };
        Executable.Write(settings.Program, $"#!/bin/sh\nexport KCORE_STORAGE__FAST={storage}\nexec {Binaries.Daemon} \"$@\"\n");
        await c.A.TerminateAsync();
        c.A.Start(settings);
        await NodeLan.OneClusterAsync(c.Lan.Nodes, WaitTimeout);
        await c.CreateAsync("db", "--stopped");
        (await c.A.KctlAsync("attach", "disk", "db", "--size", "1G", "--storage", "fast")).OrThrow();
        (await c.A.KctlAsync("snapshot", "vm", "db", "--name", "old")).OrThrow();
        await ProtectedAsync(c.A, "db");
        await FailOverAsync(c, storage);
        await c.Lan.HealAsync();
        c.A.Start(settings);
        await c.A.AnswersAsync(WaitTimeout);
        await StatusSaysAsync(c.A, $"{storage} is probably not mounted");

        KctlResult refused = await c.B.KctlAsync("move", "vm", "db", "--to", c.A.Name);
        Assert.Contains("not mounted", refused.Stderr, StringComparison.Ordinal);
        Assert.Empty(Directory.GetFiles(storage, "*.raw", SearchOption.AllDirectories));
        Mount(storage);

        await ListsAsync(c.C, "db", $"old {c.A.Name}");
        Assert.Empty(KeptOn(c.A));
    });

    /// <summary>Turns the first node off, and leaves an empty mount point in place of one of its directories.</summary>
    private static async Task FailOverAsync(ProtectedCluster c, string unmounted)
    {
        await c.PowerOffAsync(c.A);
        Directory.Move(unmounted, unmounted + "-drive");
        Directory.CreateDirectory(unmounted);
        await IsAsync(c.B, "db", "Stopped");
    }

    private static void Mount(string directory)
    {
        Directory.Move(directory, directory + "-hidden");
        Directory.Move(directory + "-drive", directory);
    }

    private static async Task CreateAsync(ProtectedCluster c, string vm, params string[] snapshots)
    {
        await c.CreateAsync(vm, "--stopped");
        await c.WriteProtectedAsync(vm, "first");
        foreach (string snapshot in snapshots)
        {
            (await c.A.KctlAsync("snapshot", "vm", vm, "--name", snapshot)).OrThrow();
        }

        await ProtectedAsync(c.A, vm);
    }

    private static async Task ReturnAsync(ProtectedCluster c)
    {
        await c.Lan.HealAsync();
        c.A.Start();
        await c.A.AnswersAsync(WaitTimeout);
    }

    private static string[] LeftOn(LanNode node) => Directory.GetDirectories(Path.Combine(node.VmDirectory, "vms"), "*.snapshots");

    /// <param name="expected">The name and the node of each snapshot, beginning with the oldest.</param>
    private static Task ListsAsync(LanNode node, string vm, params string[] expected) =>
        Until.SeenAsync(WaitTimeout, $"{vm} has the snapshots [{string.Join(", ", expected)}]", async () =>
        {
            KctlResult list = await node.KctlAsync("get", "snapshots", vm, "-o", "json");
            bool isRight = list.ExitCode == 0
                && list.Read(ApiJson.Default.SnapshotReport).Snapshots.Select(s => $"{s.Name} {s.Node}").SequenceEqual(expected);
            return isRight ? null : list.ToString();
        });
}
