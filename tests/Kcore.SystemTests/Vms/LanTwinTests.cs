using Kcore.SystemTests.Lab;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>A computer in the LAN stands for the guest that another cluster has restored.</summary>
[Trait("Category", "slow")]
[Collection(Alone.Name)]
public sealed class LanTwinTests(ITestOutputHelper output)
{
    private const string Vm = "db", Address = "10.77.0.100", Elsewhere = "it runs elsewhere";

    [Fact]
    public Task A_VM_that_answers_in_the_LAN_stays_off_after_a_boot_until_a_user_starts_it() => ProtectedCluster.RunAsync(
        output,
        async cluster =>
        {
            LanNode node = cluster.A;
            await cluster.Lan.AddCardAsync(node, "eth1");
            (await node.KctlAsync("create", "network", "lan", "--type", "bridge", "--uplink", "eth1", "--gateway-ip", "10.77.0.254/24", "--wait"))
                .OrThrow();
            await TestVm.CreateAsync(node, Vm, "lan", cluster.Image, ["--firmware", "bios", "--ip", Address]);
            string mac = Assert.Single(await node.NicsAsync("lan")).Mac;
            string twin = (await LanClient.AddAsync(cluster.Lan)).Namespace;

            // Another machine with only the address is a conflict, but no twin.
            await RebootAsync(cluster, node);
            await ProtectedCluster.IsAsync(node, Vm, "Running");

            await Command.OutputAsync("ip", "-n", twin, "link", "set", "eth0", "address", mac);
            await RebootAsync(cluster, node);
            await ProtectedCluster.StatusSaysAsync(node, Elsewhere);
            Assert.Contains(Elsewhere, (await node.KctlAsync("start", "vm", Vm)).Stderr, StringComparison.Ordinal);

            // The twin may only be rebooting.
            await Command.OutputAsync("ip", "-n", twin, "link", "set", "eth0", "down");
            await ProtectedCluster.RestartAsync(node);
            await ProtectedCluster.StatusSaysAsync(node, Elsewhere);

            (await node.KctlAsync("start", "vm", Vm)).OrThrow();
            await ProtectedCluster.IsAsync(node, Vm, "Running");
        });

    private static async Task RebootAsync(ProtectedCluster cluster, LanNode node)
    {
        await cluster.PowerOffAsync(node, Vm);
        await cluster.Lan.HealAsync();
        node.Start();
        await node.AnswersAsync(ProtectedCluster.WaitTimeout);
    }
}
