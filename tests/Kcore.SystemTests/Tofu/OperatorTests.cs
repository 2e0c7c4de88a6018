using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Tofu;

[Trait("Category", "slow")]
public sealed class OperatorTests(ITestOutputHelper output)
{
    [Fact]
    public Task A_token_manages_the_VMs_of_its_pattern_over_HTTPS_and_gets_the_reason_for_others() => Workspace.RunAsync(output, async (cluster, tofu) =>
    {
        LanNode node = cluster.C;
        (await node.KctlAsync("pull", "image", cluster.Image)).OrThrow();
        (await node.KctlAsync("set", "cluster", "--https", "8443")).OrThrow();
        await tofu.ConfigureAsync(Vm("bank-1"));
        await tofu.ApplyAsync();
        tofu.Variables["KCORE_SOCKET"] = "";
        tofu.Variables["KCORE_HOST"] = $"https://{node.Address}:8443";
        tofu.Variables["KCORE_TOKEN"] = (await new TokenClient(node.Socket).CreateAsync("shop", "operator", "shop-*")).Token!;
        tofu.Variables["KCORE_PIN"] = CertificatePin.Prefix + "wrong";
        await tofu.AssertRefusedAsync("does not match KCORE_PIN");
        tofu.Variables["KCORE_PIN"] = (await node.ClusterAsync()).Https!.Pin!;

        // The token does not see this VM in the list, which must not count as a deletion.
        await tofu.AssertRefusedAsync("operator 'shop' may not use VM 'bank-1'");
        await tofu.RunAsync("state", "rm", "kcore_vm.bank-1");
        await tofu.ConfigureAsync(Vm("bank-2"));
        await tofu.AssertRefusedAsync("operator 'shop' may not use VM 'bank-2'");

        await tofu.ConfigureAsync(Vm("shop-1"));
        await tofu.ApplyAsync();
        await tofu.ConfigureAsync(Vm("shop-1", link: "down"));
        await tofu.ApplyAsync();
        Assert.Equal("down", (await node.VmAsync("shop-1")).Nics[0].Link);
        await tofu.AssertNoChangesAsync();
        await tofu.DestroyAsync();
        await Until.SeenAsync("only the other VM is left", async () => await node.VmsAsync() is [{ Name: "bank-1" }] ? null : "others");

        string Vm(string name, string link = "up") => $$"""
            resource "kcore_vm" "{{name}}" {
              name         = "{{name}}"
              memory_bytes = "192M"
              disks        = [{ image = "{{Path.GetFileName(cluster.Image)}}" }]
              nics         = [{ network = "{{ProtectedCluster.Network}}", link = "{{link}}" }]
            }
            """;
    });
}
