using System.Globalization;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

public sealed class NicQueueTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);

    [Trait("Category", "slow")]
    [Fact]
    public async Task The_NICs_of_a_guest_have_a_queue_for_each_of_its_processors_also_after_a_move_and_a_restart()
    {
        await ReadyAsync();
        await using TestNetwork network = await TestNetwork.CreateAsync(Nodes.Lan, Nodes.Lan.Nodes, "queued", "10.193.0", "--dhcp");
        Guest visitor = await network.AttachAsync(Nodes.A, "queued-visitor");
        TestVm vm = await TestVm.CreateAsync(Nodes.B, "queues", VmNodes.Network, Nodes.Image, "--cpus", "2");
        await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);
        (await Nodes.A.KctlAsync("attach", "nic", "--vm", vm.Name, "--network", network.Name)).OrThrow();
        await HasQueuesAsync(Nodes.B, vm, visitor, 2);

        // The setting is for the next start, so the guest must arrive with the queues that it has.
        (await Nodes.A.KctlAsync("set", "vm", vm.Name, "--cpus", "1")).OrThrow();
        (await Nodes.A.KctlAsync(["move", "vm", vm.Name, "--to", Nodes.C.Name], Timeout)).OrThrow();
        await HasQueuesAsync(Nodes.C, vm, visitor, 2);

        (await Nodes.A.KctlAsync("restart", "vm", vm.Name, "--force")).OrThrow();
        await HasQueuesAsync(Nodes.C, vm, visitor, 1);
        await vm.DeleteAsync();
    }

    /// <summary>Waits until both NICs answer and the guest has enabled this number of queues. The kernel lists only the enabled ones.</summary>
    private async Task HasQueuesAsync(LanNode node, TestVm vm, Guest visitor, int queues)
    {
        await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);
        VmDetail detail = await node.VmAsync(vm.Name);
        await Until.SeenAsync(Timeout, $"the second NIC answers and both have {queues} queues", async () =>
        {
            // The guest configures a new NIC by DHCP when it is asked for it.
            await vm.GetAsync(Nodes.Guest, "cgi-bin/nic?" + detail.Nics[1].Mac, TimeSpan.FromSeconds(15));
            foreach (VmNicInfo nic in detail.Nics)
            {
                string listed = (await Netns.ExecAsync(node.Namespace, "ls", $"/sys/class/net/{nic.Device}/queues")).Stdout;
                int count = listed.Split('\n').Count(q => q.StartsWith("rx-", StringComparison.Ordinal));
                if (count != queues)
                {
                    return string.Create(CultureInfo.InvariantCulture, $"{nic.Device} has {count}");
                }
            }

            return await visitor.ExecAsync("ping", "-n", "-c", "1", "-W", "1", detail.Nics[1].Address!.Split('/')[0]) is { ExitCode: not 0 } ping
                ? ping.ToString()
                : null;
        });
    }
}
