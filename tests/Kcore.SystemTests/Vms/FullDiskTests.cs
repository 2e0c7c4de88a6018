using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>VMs whose disks no longer fit on their host.</summary>
public sealed class FullDiskTests(ITestOutputHelper output)
{
    /// <summary>Room for the image, the VM's copy of it, and what the guest writes.</summary>
    private const int DiskMebibytes = 256;

    [Fact]
    public async Task A_VM_pauses_while_the_disk_of_its_host_is_full_and_then_finishes_what_it_wrote()
    {
        string image = await RequiresVms.TinyAsync();
        await OwnLan.OnAsync(1, output, async lan =>
        {
            LanNode node = lan.Nodes[0];
            await using SmallDisk disk = await SmallDisk.MountAsync(node, node.VmDirectory, DiskMebibytes);
            try
            {
                node.Start(VmNodes.BiosSettings);
                await node.AnswersAsync();
                await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "narrow", "10.98.0");
                Guest guest = await network.AttachAsync(node, "visitor");
                TestVm vm = await TestVm.CreateAsync(node, "writer", network.Name, image);
                await vm.ServesAsync(guest, VmTimes.Boot);

                disk.FillUpTo(freeMebibytes: 10);
                Task<CommandResult> writing = FillAsync(vm, guest);
                await Until.SeenAsync(TimeSpan.FromSeconds(30), "the VM is paused and the reason names the disk", async () =>
                {
                    VmSummary now = await vm.SummaryAsync();
                    return now is { State: "Paused", Reason: { } reason } && reason.Contains($"disk of node {node.Name} is full", StringComparison.Ordinal)
                        ? null
                        : $"{now.State}, {now.Reason ?? "no reason"}";
                });
                Assert.Contains(await node.EventsAsync(), e => e.Type == "VmPaused");

                disk.Free();
                await Until.SeenAsync(TimeSpan.FromSeconds(30), "the VM continues", async () =>
                    await vm.SummaryAsync() is { State: not "Running" } now ? $"{now.State}, {now.Reason ?? "no reason"}" : null);
                CommandResult written = await writing;
                Assert.True(written.Stdout.StartsWith("wrote 40 MiB\n", StringComparison.Ordinal), written.ToString());
                Assert.Equal("Running", (await vm.SummaryAsync()).State);
                await vm.DeleteAsync();
            }
            finally
            {
                // The daemon and its VMs keep the file system from being unmounted.
                await node.KillAsync();
            }
        });
    }

    /// <summary>Lets the guest write 40 MiB and read them back. An emulated guest may need as long for this as for its boot.</summary>
    private static Task<CommandResult> FillAsync(TestVm vm, Guest from) => Command.RunAsync(
        "ip",
        ["netns", "exec", from.Namespace, "curl", "--silent", "--show-error", "--fail", "--noproxy", vm.Address, $"http://{vm.Address}/cgi-bin/fill?40"],
        limit: VmTimes.Boot);
}
