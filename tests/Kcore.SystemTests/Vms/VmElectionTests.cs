using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using Xunit.Abstractions;

namespace Kcore.SystemTests.Vms;

/// <summary>Commands for VMs that arrive while the voters elect a leader.</summary>
public sealed class VmElectionTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    [Trait("Category", "slow")]
    [SkippableFact]
    public async Task Commands_that_need_an_address_succeed_just_after_the_leader_has_died()
    {
        await ReadyAsync();
        await Until.SeenAsync("all three vote", async () =>
            (await Nodes.C.ClusterAsync()) is { Source: "leader", Changing: false, Voters.Length: 3 } ? null : "not yet");
        string? leader = (await Nodes.C.ClusterAsync()).Leader;
        LanNode node = Nodes.Nodes.First(n => n.Name != leader);
        await TestVm.CreateAsync(node, "extended", VmNodes.Network, Nodes.Sector, "--stopped");
        await TestVm.CreateAsync(node, "unnamed", VmNodes.Network, Nodes.Sector, "--stopped");

        await Nodes.Nodes.Single(n => n.Name == leader).KillAsync();
        KctlResult[] results = await Task.WhenAll(
            node.KctlAsync(TestVm.CreateWords("created", VmNodes.Network, Nodes.Sector, "--stopped")),
            node.KctlAsync("attach", "nic", "--vm", "extended", "--network", VmNodes.Network, "--mac", "02:00:00:00:69:02"),
            node.KctlAsync("rename", "vm", "unnamed", "named"));

        await ReadyAsync();
        Assert.All(results, result => result.OrThrow());
        Assert.Equal(2, (await node.VmAsync("extended")).Nics.Length);
        foreach (string vm in (string[])["created", "extended", "named"])
        {
            Assert.All((await node.VmAsync(vm)).Nics, nic => Assert.NotNull(nic.Address));
            (await node.KctlAsync("delete", "vm", vm, "--force")).OrThrow();
        }
    }
}
