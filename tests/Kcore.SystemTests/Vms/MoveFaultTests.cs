using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using Xunit.Abstractions;

namespace Kcore.SystemTests.Vms;

/// <summary>Faults during the move of a running VM. <c>./dev bench vms faults</c> tries each fault in each phase.</summary>
[Collection(Alone.Name)]
public sealed class MoveFaultTests(ITestOutputHelper output)
{
    private static readonly (MovePhase, MoveFault)[] _selection =
    [
        (MovePhase.Disk, MoveFault.TargetHypervisor),
        (MovePhase.Memory, MoveFault.TargetCable),
        (MovePhase.Paused, MoveFault.SourceDaemon),
        (MovePhase.Paused, MoveFault.SourceCable),
        (MovePhase.HandedOver, MoveFault.TargetDaemon),
        (MovePhase.HandedOver, MoveFault.TargetHypervisor),
    ];

    [SkippableFact]
    public async Task After_a_fault_in_any_phase_exactly_one_node_runs_the_guest_with_all_that_it_had_flushed()
    {
        string image = await RequiresVms.TinyAsync();
        await OwnLan.OnAsync(3, output, async lan =>
        {
            foreach (LanNode node in lan.Nodes)
            {
                node.Start(VmNodes.BiosSettings);
            }

            await FaultCourse.VotersAsync(lan, 3);
            using MoveCourse course = await MoveCourse.CreateAsync(lan, image);
            foreach ((MovePhase phase, MoveFault fault) in _selection)
            {
                output.WriteLine(await course.RunAsync(phase, fault));
            }
        });
    }

    [SkippableFact]
    public async Task Without_a_quorum_no_move_starts_and_the_guest_keeps_running()
    {
        string image = await RequiresVms.TinyAsync();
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
            TestVm vm = await TestVm.CreateAsync(others[0], "web-01", network.Name, image);
            await others[1].KillAsync();
            await others[2].KillAsync();
            await Until.SeenAsync(TimeSpan.FromMinutes(1), "the quorum is lost", async () => (await vm.Node.StatusAsync()).Consensus.Quorum ? "it is there" : null);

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
}
