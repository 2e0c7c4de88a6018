using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>The objects that refer to a VM were made on other nodes than that of the VM.</summary>
public sealed class RenamedVmTests(ITestOutputHelper output)
{
    [Fact]
    public Task A_group_a_port_a_schedule_and_a_start_order_follow_a_rename() => RunAsync(output, async c =>
    {
        string share = Directory.CreateDirectory(Path.Combine(c.Lan.Directory, "share")).FullName;
        await TestVm.CreateAsync(c.B, "db", Network, c.Image, "--disk", "16M", "--stopped");
        await TestVm.CreateAsync(c.C, "app", Network, c.Image, "--disk", "16M", "--stopped", "--after", "db");
        await NodeLan.OneClusterAsync(c.Lan.Nodes, WaitTimeout);
        (await c.A.KctlAsync("create", "group", "stores", "--member", "db", "--allow", "none")).OrThrow();
        (await c.A.KctlAsync("publish", "8443:db:443", "--network", Network)).OrThrow();
        (await c.A.KctlAsync("create", "schedule", "nightly", "--to", share, "--new", "--vm", "db")).OrThrow();
        await NodeLan.OneClusterAsync(c.Lan.Nodes, WaitTimeout);

        Assert.Equal("", (await c.A.KctlAsync("rename", "vm", "db", "shop")).OrThrow().Stderr);

        await ReferToAsync(c.B, "shop");
        Assert.Equal("shop", (await c.C.VmAsync("app")).Spec!.After);

        // Only the node of a VM can change its start order.
        await c.C.KillAsync();
        await Until.SeenAsync(WaitTimeout, "the node of the waiting VM is dead", async () =>
            (await c.B.VmsAsync()).Any(vm => vm.State == "Unknown") ? null : "not yet");
        string warnings = (await c.B.KctlAsync("rename", "vm", "shop", "store")).OrThrow().Stderr;

        Assert.EndsWith("kctl set vm app --after store", Assert.Single(warnings.Trim().Split('\n')), StringComparison.Ordinal);
        await ReferToAsync(c.B, "store");
    });

    private static async Task ReferToAsync(LanNode node, string name)
    {
        VmDetail vm = await node.VmAsync(name);
        Assert.Equal(("stores", $"8443:{name}:443/tcp"), (Assert.Single(vm.Groups!.Value).Name, Assert.Single(vm.Published!.Value).Rule));
        Assert.Equal(name, Assert.Single((await node.SchedulesAsync()).Single().Spec.Vms!.Value));
    }
}
