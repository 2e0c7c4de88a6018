using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>Moves that cannot be completed, because nodes have failed.</summary>
public sealed class VmMoveTests(ITestOutputHelper output)
{
    [Fact]
    public async Task A_VM_keeps_address_and_MAC_on_another_node_and_stays_where_it_was_if_that_node_dies()
    {
        RequiresVms.Hypervisor();
        await OwnLan.OnAsync(3, output, async lan =>
        {
            LanNode a = lan.Nodes[0], b = lan.Nodes[1], c = lan.Nodes[2];
            foreach (LanNode node in lan.Nodes)
            {
                node.Start(VmNodes.BiosSettings);
            }

            await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
            await NodeLan.SettledAsync(lan.Nodes);
            await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "vms", "10.97.0");
            string image = BootSector.WriteImage(Path.Combine(lan.Directory, "sector.raw"));
            TestVm vm = await TestVm.CreateAsync(a, "web-01", network.Name, image, "--stopped", "--description", "Web shop", "--label", "env=prod");
            VmNicInfo before = Assert.Single((await vm.DetailAsync()).Nics);

            // At this rate, the transfer takes more than a minute.
            await FillAsync((await vm.DetailAsync()).Disks[0].Path);
            Task<KctlResult> interrupted = a.KctlAsync("move", "vm", vm.Name, "--to", b.Name, "--bandwidth", "1M");
            await Until.SeenAsync(TimeSpan.FromSeconds(30), "the disk arrives", () => Task.FromResult(
                interrupted.IsCompleted || (Directory.Exists(b.VmDirectory) && Directory.EnumerateFiles(b.VmDirectory, "disk0.raw.part", SearchOption.AllDirectories).Any()) ? null : "no file yet"));
            await b.KillAsync();
            KctlResult failed = await interrupted;
            output.WriteLine(failed.ToString());
            Assert.True(failed.ExitCode != 0, failed.ToString());
            Assert.Equal(("Stopped", a.Name), ((await vm.SummaryAsync()).State, (await vm.SummaryAsync()).Node));

            b.Start(VmNodes.BiosSettings);
            await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
            output.WriteLine((await c.KctlAsync("move", "vm", vm.Name, "--to", b.Name)).OrThrow().Stdout);
            var moved = new TestVm(b, vm.Created);
            VmDetail there = await moved.DetailAsync();
            VmNicInfo after = Assert.Single(there.Nics);
            Assert.Equal((before.Mac, before.Address, b.Name), (after.Mac, after.Address, there.Summary.Node));
            Assert.False(Directory.Exists(Path.Combine(a.VmDirectory, "vms", vm.Name)));
            await Until.SeenAsync("a third node lists the VM with its notes", async () =>
                (await c.KctlAsync("get", "vms", "--node", b.Name, "-l", "env=prod", "-o", "wide")).Stdout is var list
                    && list.Contains("Web shop", StringComparison.Ordinal) ? null : list);

            (await c.KctlAsync("node", "drain", c.Name)).OrThrow();
            TestVm placed = await TestVm.CreateAsync(c, "placed", network.Name, image, "--stopped", "--any-node");
            Assert.NotEqual(c.Name, placed.Created.Vm.Node);
            await (placed with { Node = lan.Nodes.Single(n => n.Name == placed.Created.Vm.Node) }).DeleteAsync();

            (await a.KctlAsync("start", "vm", vm.Name)).OrThrow();
            await moved.BootedAsync();
            await moved.DeleteAsync();
        });
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task Without_a_quorum_no_move_starts_and_the_guest_keeps_running()
    {
        RequiresVms.Hypervisor();
        await OwnLan.OnAsync(4, output, async lan =>
        {
            foreach (LanNode node in lan.Nodes)
            {
                node.Start(VmNodes.BiosSettings);
            }

            // One of four nodes does not vote. It can be reached while the quorum is lost.
            await FaultCourse.VotersAsync(lan, 3);
            string[] voters = [.. (await lan.Nodes[0].ClusterAsync()).Voters.Select(v => v.Name)];
            LanNode target = lan.Nodes.Single(n => !voters.Contains(n.Name, StringComparer.Ordinal));
            LanNode[] others = [.. lan.Nodes.Where(n => n != target)];
            await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "vms", "10.97.0");
            TestVm vm = await TestVm.CreateAsync(others[0], "web-01", network.Name, BootSector.WriteImage(Path.Combine(lan.Directory, "sector.raw")));
            await others[1].KillAsync();
            await others[2].KillAsync();
            await Until.SeenAsync(TimeSpan.FromMinutes(1), "the quorum is lost", async () =>
                (await vm.Node.StatusAsync()).Consensus.Quorum ? "it is there" : null);

            KctlResult refused = await vm.Node.KctlAsync("move", "vm", vm.Name, "--to", target.Name);
            Assert.True(refused.ExitCode != 0 && refused.Stderr.Contains("quorum", StringComparison.Ordinal), refused.ToString());
            Assert.Equal("Running", (await vm.SummaryAsync()).State);
            Assert.Empty(await target.HypervisorsAsync(vm.Name));

            // The network cannot be removed without a quorum.
            others[1].Start();
            others[2].Start();
            await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromMinutes(1));
            await vm.DeleteAsync();
        });
    }

    /// <summary>Writes to the second half of the disk, which the guest does not use.</summary>
    private static async Task FillAsync(string disk)
    {
        byte[] block = new byte[1024 * 1024];
        Random.Shared.NextBytes(block);
        await using FileStream file = File.Open(disk, FileMode.Open, FileAccess.Write);
        file.Position = file.Length / 2;
        for (int i = 0; i < 80; i++)
        {
            await file.WriteAsync(block);
        }
    }
}
