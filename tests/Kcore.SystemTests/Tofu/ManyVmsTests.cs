using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Tofu;

[Trait("Category", "slow")]
public sealed class ManyVmsTests(ITestOutputHelper output)
{
    private const int Count = 10;

    [Fact]
    public Task Ten_VMs_are_created_in_parallel_and_no_forwarded_port_is_lost() => Workspace.RunAsync(output, async (cluster, tofu) =>
    {
        await tofu.ConfigureAsync(Vms(cluster));

        await tofu.ApplyAsync($"-parallelism={Count}");

        await AssertCompleteAsync(cluster, tofu);
    });

    [Fact]
    public Task An_apply_that_is_killed_is_completed_by_the_next_one() => Workspace.RunAsync(output, async (cluster, tofu) =>
    {
        await tofu.ConfigureAsync(Vms(cluster));

        await using (BackgroundProcess apply = tofu.BeginApply())
        {
            await Until.SeenAsync(ProtectedCluster.WaitTimeout, "the first VM exists", async () => (await cluster.C.VmsAsync()).IsEmpty ? "none" : null);
            apply.Signal(Signal.Kill);
            Assert.Equal(128 + (int)Signal.Kill, await apply.WaitForExitAsync());
        }

        await ProtectedCluster.UntilAsync("the provider has ended", () => Directory.GetDirectories(tofu.Variables["TMPDIR"], "kcore-tofu-*").Length == 0);
        string[] begun = [.. (await cluster.C.VmsAsync()).Select(vm => vm.Id)];
        await tofu.ApplyAsync();
        await AssertCompleteAsync(cluster, tofu);

        // The kill may have come after tofu had stored all VMs that existed by then.
        await tofu.RunAsync("state", "rm", "kcore_vm.many[0]");
        Assert.Contains("adopted", await tofu.ApplyAsync(), StringComparison.Ordinal);
        await AssertCompleteAsync(cluster, tofu);
        Assert.Empty(begun.Except((await cluster.C.VmsAsync()).Select(vm => vm.Id)));

        await tofu.DestroyAsync();
        Assert.Empty(await cluster.C.VmsAsync());
    });

    private static async Task AssertCompleteAsync(ProtectedCluster cluster, Workspace tofu)
    {
        await tofu.AssertNoChangesAsync();
        string[] stored = [.. (await tofu.OutputAsync("ids")).AsArray().GetValues<string>()];
        Assert.Equal(Count, stored.Distinct().Count());
        Assert.Equal(stored, (await cluster.C.VmsAsync()).Select(vm => vm.InstanceId));
        Assert.Equal(Count, (await cluster.C.DescribeNetworkAsync(ProtectedCluster.Network)).Published.Length);
    }

    private static string Vms(ProtectedCluster cluster) => $$"""
        resource "kcore_vm" "many" {
          count        = {{Count}}
          name         = "many-${count.index}"
          cpu          = 1
          memory_bytes = "160M"
          disks        = [{ image = "{{cluster.Image}}" }]
          nics         = [{ network = "{{ProtectedCluster.Network}}", publish = ["${8000 + count.index}:80"] }]
        }

        output "ids" { value = kcore_vm.many[*].id }
        """;
}
