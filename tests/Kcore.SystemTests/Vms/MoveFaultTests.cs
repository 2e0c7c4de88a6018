using Kcore.SystemTests.Lab;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;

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
        (MovePhase.HandedOver, MoveFault.TargetDaemon),
    ];

    [Fact]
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
}
