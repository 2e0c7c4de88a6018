using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>VMs of a dead node are restored on other nodes, and then its host returns.</summary>
public sealed class AbandonedVmTests(ITestOutputHelper output)
{
    private static readonly string[] Restored = ["db", "lab", "plain"];

    [Fact]
    public Task A_host_that_returns_starts_no_restored_VM_and_keeps_the_disks() => RunAsync(output, async c =>
    {
        string share = Directory.CreateDirectory(Path.Combine(c.Lan.Directory, "share")).FullName;
        await CreateVmsAsync(c, share);
        string identity = IdentityOf(await c.A.VmAsync("db"));
        Assert.Contains("which is not off", await AbandonAsync(c.B, "db"), StringComparison.Ordinal);
        await c.PowerOffAsync(c.A, [.. Restored, "other"]);
        Write(c.A, "db", "after the backup");
        await Task.WhenAll(DeadAsync(c.B), DeadAsync(c.C));

        Assert.Contains("would abandon", await AbandonAsync(c.B, "db", "?dryRun=true"), StringComparison.Ordinal);
        Assert.Contains(await c.B.VmsAsync(), vm => vm.Name == "db");
        foreach (string vm in Restored)
        {
            (await c.B.KctlAsync("restore", "vm", vm, "--from", share, "--owner-is-off", "--target-node", c.C.Name)).OrThrow();
        }

        Assert.Equal(identity, IdentityOf(await c.C.VmAsync("db")));
        long lastEvent = await ReturnAsync(c);

        await IsAsync(c.A, "other", "Running");
        await Until.SeenAsync(WaitTimeout, "the host has kept the disks of all three VMs", async () =>
            (await c.A.EventsAsync(lastEvent)).Count(e => e.Type == "VmCopyKept" && e.Message.Contains("restored elsewhere", StringComparison.Ordinal)) == 3
                ? null : c.A.LogTail(10));
        Assert.Equal(
            ["VM other runs"], (await c.A.EventsAsync(lastEvent)).Where(e => e.Type is "VmStarted" or "VmFailed").Select(e => e.Message));
        DiskInfo[] kept =
            [.. (await c.B.KctlAsync("get", "disks", "-o", "json")).OrThrow().Read(ApiJson.Default.DiskReport).Disks.Where(disk => disk.Vm is null)];
        output.WriteLine(string.Join('\n', kept.AsEnumerable()));

        // The boot disk and the data disk, and both again from the snapshot.
        Assert.Equal(4, kept.Count(disk => disk.Name.StartsWith("db-", StringComparison.Ordinal) && disk.Node == c.A.Name));
        Assert.Contains(kept, disk => TextIn(disk.Path) == "after the backup");
        await NodeLan.OneClusterAsync(c.Lan.Nodes, WaitTimeout);
        Assert.Equal([$"db {c.C.Name} Ready", $"other {c.A.Name} Ready"], (await c.A.NicsAsync(Network)).Select(n => $"{n.Name} {n.Node} {n.State}"));
        Assert.All(await c.A.NicsAsync("local"), nic => Assert.Equal(c.C.Name, nic.Node));
        Assert.All(await c.A.NicsAsync("default"), nic => Assert.Equal(c.C.Name, nic.Node));
        await Task.WhenAll(Restored.Select(vm => IsAsync(c.C, vm, "Running")));

        (await c.C.KctlAsync("stop", "vm", "db", "--force")).OrThrow();
        (await c.C.KctlAsync("move", "vm", "db", "--to", c.A.Name)).OrThrow();
        (await c.A.KctlAsync("start", "vm", "db")).OrThrow();
        Assert.Equal(identity, IdentityOf(await c.A.VmAsync("db")));
        Assert.Contains("after the backup", KeptOn(c.A));
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task A_VM_is_not_given_up_while_it_has_a_replica_or_the_cluster_has_no_quorum() => RunAsync(output, async c =>
    {
        await c.CreateAsync("db");

        // An orderly stop declares the replica incomplete, so no failover begins.
        await c.A.TerminateAsync();
        await DeadAsync(c.C);

        Assert.Contains("kctl failover vm db", await AbandonAsync(c.C, "db"), StringComparison.Ordinal);
        await c.B.KillAsync();
        Assert.Contains("no quorum", await AbandonAsync(c.C, "db"), StringComparison.Ordinal);
    });

    private static string IdentityOf(VmDetail vm) => $"{vm.InstanceId} {vm.Nics[0].Mac} {vm.Summary.Address}";

    private static async Task<string> AbandonAsync(LanNode node, string vm, string query = "") =>
        (await new TokenClient(node.Socket).SendAsync($"POST {Routes.Vms}/{vm}{Routes.Abandon}{query}")).Text;

    private static Task<TimeSpan> DeadAsync(LanNode asked) => Until.SeenAsync(WaitTimeout, $"{asked.Name} takes the node for dead", async () =>
        (await asked.VmsAsync()).All(vm => vm.State == "Unknown") ? null : "not yet");

    /// <summary>Creates VMs on an overlay, a nat network and the default network, and backs them up. The VM 'other' is not restored.</summary>
    private static async Task CreateVmsAsync(ProtectedCluster c, string share)
    {
        foreach (LanNode node in (LanNode[])[c.A, c.C])
        {
            await node.TerminateAsync();
            node.Start(node.Settings with { DefaultNetwork = true });
            await NodeLan.OneClusterAsync(c.Lan.Nodes, WaitTimeout);
        }

        (await c.A.KctlAsync("create", "network", "local", "--type", "nat", "--gateway-ip", "10.94.0.1", "--wait")).OrThrow();
        await TestVm.CreateAsync(c.A, "db", Network, c.Image, "--disk", "16M", "--stopped");
        (await c.A.KctlAsync("attach", "disk", "db", "--size", "8M", "--name", "data")).OrThrow();
        (await c.A.KctlAsync("snapshot", "vm", "db", "--name", "one")).OrThrow();
        (await c.A.KctlAsync("start", "vm", "db")).OrThrow();
        await TestVm.CreateAsync(c.A, "lab", "local", c.Image, "--disk", "16M");
        await TestVm.CreateAsync(c.A, "plain", "default", c.Image, "--disk", "16M");
        await TestVm.CreateAsync(c.A, "other", Network, c.Image, "--disk", "16M");
        (await c.A.KctlAsync("backup", "vm", "--all", "--to", share, "--new")).OrThrow();
        await NodeLan.OneClusterAsync(c.Lan.Nodes, WaitTimeout);
    }

    /// <returns>The number of the last event before the daemon has started.</returns>
    private static async Task<long> ReturnAsync(ProtectedCluster c)
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        await c.Lan.HealAsync();
        c.A.Start();
        await c.A.AnswersAsync(WaitTimeout);
        return (await c.A.EventsAsync()).Where(e => e.Time < now).Max(e => e.Sequence);
    }
}
