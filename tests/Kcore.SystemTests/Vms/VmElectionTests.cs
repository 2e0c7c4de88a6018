using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>Commands for VMs that arrive while the voters elect a leader.</summary>
public sealed class VmElectionTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    [Trait("Category", "slow")]
    [Fact]
    public async Task Commands_that_need_an_address_succeed_on_a_leader_that_has_just_crashed()
    {
        await ReadyAsync();
        await Until.SeenAsync("all three vote", async () =>
            (await Nodes.C.ClusterAsync()) is { Source: "leader", Changing: false, Voters.Length: 3 } ? null : "not yet");
        string? leader = (await Nodes.C.ClusterAsync()).Leader;
        LanNode node = Nodes.Nodes.Single(n => n.Name == leader);
        await TestVm.CreateAsync(node, "extended", VmNodes.Network, Nodes.Sector, "--stopped");
        await TestVm.CreateAsync(node, "unnamed", VmNodes.Network, Nodes.Sector, "--stopped");

        // The others notice the loss only after their election timeout. Until then, this node knows no leader.
        await node.KillAsync();
        node.Start(node.Settings);
        await node.AnswersAsync();
        KctlResult[] results = await Task.WhenAll(
            node.KctlAsync(TestVm.CreateWords("created", VmNodes.Network, Nodes.Sector, "--stopped")),
            node.KctlAsync("attach", "nic", "--vm", "extended", "--network", VmNodes.Network, "--mac", "02:00:00:00:69:02"),
            node.KctlAsync("rename", "vm", "unnamed", "named"));

        Assert.All(results, result => result.OrThrow());
        Assert.Equal(2, (await node.VmAsync("extended")).Nics.Length);
        foreach (string vm in (string[])["created", "extended", "named"])
        {
            Assert.All((await node.VmAsync(vm)).Nics, nic => Assert.NotNull(nic.Address));
            (await node.KctlAsync("delete", "vm", vm, "--force")).OrThrow();
        }
    }
}
