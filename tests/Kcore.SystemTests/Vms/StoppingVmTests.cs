using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>A guest that ignores the power button.</summary>
public sealed class StoppingVmTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    [Fact]
    public async Task A_restarted_daemon_shows_the_size_and_the_start_of_a_guest_that_is_shutting_down()
    {
        await ReadyAsync();
        LanNode node = Nodes.C;
        string image = BootSector.WriteImage(Path.Combine(Nodes.Lan.Directory, "deaf.raw"), BootSector.WaitsForKey);
        TestVm vm = await TestVm.CreateAsync(node, "deaf", VmNodes.Network, image, "--shutdown-timeout", "10m");
        (await node.KctlAsync("set", "vm", vm.Name, "--memory", "256M")).OrThrow();
        Task<KctlResult> stopping = node.KctlAsync("stop", "vm", vm.Name);
        await IsStoppingAsync();

        await node.KillAsync();
        await stopping;
        await ReadyAsync();
        await IsStoppingAsync();

        VmDetail detail = await vm.DetailAsync();
        Assert.Equal(new VmSize(1, 192 << 20), detail.Summary.UntilRestart);
        Assert.NotNull(detail.StartedAt);
        await vm.DeleteAsync();

        Task IsStoppingAsync() => Until.SeenAsync("the VM is stopping", async () =>
            (await vm.SummaryAsync()).State is not "Stopping" and var state ? state : null);
    }
}
