using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Tofu;

/// <summary>A VM stays the same resource whatever happens to it and to its node.</summary>
[Trait("Category", "slow")]
public sealed class MovingVmTests(ITestOutputHelper output)
{
    [Fact]
    public Task The_plan_is_empty_after_a_live_migration_maintenance_mode_and_a_restore_in_place() => Workspace.RunAsync(output, async (cluster, tofu) =>
    {
        string backups = Directory.CreateDirectory(Path.Combine(cluster.Lan.Directory, "backups")).FullName;
        await tofu.ConfigureAsync(Vm(cluster, "db"));
        await tofu.ApplyAsync();

        await KctlAsync("move", "vm", "db", "--to", cluster.B.Name);
        await tofu.AssertNoChangesAsync();

        await KctlAsync("node", "drain", cluster.B.Name, "--move");
        await tofu.AssertNoChangesAsync();

        await KctlAsync("backup", "vm", "db", "--to", backups, "--new");
        await KctlAsync("restore", "vm", "db", "--from", backups, "--replace", "--force");
        await tofu.AssertNoChangesAsync();

        async Task KctlAsync(params string[] words) => (await cluster.C.KctlAsync(words, WaitTimeout)).OrThrow();
    });

    [Fact]
    public Task The_plan_is_empty_after_a_failover_and_a_VM_on_the_dead_node_is_an_error() => Workspace.RunAsync(output, async (cluster, tofu) =>
    {
        string plain = Vm(cluster, "plain"), replica = $"copy_on = \"{cluster.B.Name}\"";
        await tofu.ConfigureAsync(plain + Vm(cluster, "db", replica));
        await tofu.ApplyAsync();
        await ProtectedAsync(cluster.A, "db");

        await cluster.PowerOffAsync(cluster.A, "db", "plain");
        await Until.SeenAsync(WaitTimeout, "the VM runs on the node of its replica", async () =>
            await cluster.C.VmsAsync() is var vms && vms.Any(vm => (vm.Name, vm.Node, vm.State) == ("db", cluster.B.Name, "Running"))
            && vms.Any(vm => (vm.Name, vm.State) == ("plain", "Unknown")) ? null : string.Join('\n', vms));

        await tofu.AssertRefusedAsync($"VM 'plain' is on node {cluster.A.Name}, which does not answer");
        await tofu.RunAsync("plan", "-detailed-exitcode", "-exclude=kcore_vm.plain");
        await tofu.ConfigureAsync(plain + Vm(cluster, "db", $"{replica}\ndescription = \"after the failover\""));
        await tofu.ApplyAsync("-exclude=kcore_vm.plain");
        Assert.Equal("after the failover", (await cluster.B.VmAsync("db")).Summary.Description);

        await cluster.Lan.HealAsync();
        cluster.A.Start();
        await IsAsync(cluster.B, "db", "Running");
        await Until.SeenAsync(WaitTimeout, "the first node is back", async () =>
            await cluster.C.VmsAsync() is var vms && vms.All(vm => vm.State == "Running") ? null : string.Join('\n', vms));
        await tofu.AssertNoChangesAsync();
    });

    private static string Vm(ProtectedCluster cluster, string name, string more = "") => $$"""
        resource "kcore_vm" "{{name}}" {
          name         = "{{name}}"
          target_node  = "{{cluster.A.Name}}"
          cpu          = 1
          memory_bytes = "192M"
          disks        = [{ image = "{{cluster.Image}}" }]
          nics         = [{ network = "{{Network}}" }]
          {{more}}
        }

        """;
}
