using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Qemu;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Workload;

/// <summary>Cuts the way between two nodes, or one direction of it.</summary>
internal sealed class Cuts(SimulatedCluster cluster, Promises promises)
{
    private Scheduler Scheduler => cluster.Scheduler;

    private Wiring Wiring => cluster.Wiring;

    /// <summary>In a healthy cluster, a VM loses the way to its replica twice. Its guest goes on, and the replica moves once.</summary>
    public async Task CutReplicaAsync()
    {
        // Commands and failovers of the story may still be under way.
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(30));
        if (promises.IsRewound || promises.HasLosses || cluster.Nodes.Exists(node => !node.Hears(node) || node.IsFull || node.IsDrained)
            || promises.Wishes.SelectMany(wish => promises.HoldersOf(wish.Vm)).FirstOrDefault() is not ({ } owner, var vm)
            || owner.Machine.Hypervisors.Find(qemu => qemu.Vm == vm.Name) is not { Runs: true } guest || !Promises.IsProtected(owner, vm)
            || owner.Daemon!.Get<AutomaticSteps>().WaitOf(vm.Id, StepReason.ReplicaLost) > TimeSpan.Zero
            || owner.Daemon.Get<LocalVms>().Of(vm).DiskMark.Error is not null)
        {
            return;
        }

        bool mayMove = !vm.Protection!.IsChosen && cluster.Nodes.Count(node => !node.IsWitness) > 2;
        await CutReplicaAsync(owner, guest, mayMove);
        if (mayMove)
        {
            await CutReplicaAsync(owner, guest, mayMove: false);
            cluster.Coverage.Note(Situation.ReplicaMovesOnceAfterCuts);
        }
    }

    /// <summary>Causes one cut after the other, beside commands and other faults. Some make a node deaf or mute.</summary>
    public async Task CutDuringAsync(Task work)
    {
        while (!work.IsCompleted)
        {
            await Scheduler.AfterNotesAsync(1 + Scheduler.Random.Next(25), Scheduler.Between(0.1, 8));
            SimulatedNode node = Scheduler.Pick(cluster.Nodes);
            List<SimulatedNode> others = cluster.Nodes.FindAll(other => other != node);
            Cut(node, Scheduler.OneIn(4) ? others : [Scheduler.Pick(others)]);
            await Scheduler.DelayAsync(Scheduler.Between(1, 60));
            Wiring.Repair();
        }

        await work;
    }

    private async Task CutReplicaAsync(SimulatedNode owner, SimulatedQemu guest, bool mayMove)
    {
        SimulatedNode peer = cluster[Vm().Protection!.Peer!.Value];
        Cut(owner, [peer]);

        // Meanwhile, Availability checks that the guest runs and writes.
        bool hasMoved = await Scheduler.UntilAsync(() => Vm().Protection!.Peer != peer.Id && Promises.IsProtected(owner, Vm()), 75);
        Demand(hasMoved == mayMove, mayMove ? "a replica stays where its VM cannot reach it" : "a replica moves although it may not");
        Demand(guest.Process.IsAlive, "a guest ends although its node reaches a majority");
        Wiring.Repair();
        Demand(await Scheduler.UntilAsync(() => Promises.IsProtected(owner, Vm()), 60), "a VM is not protected again after a cut");
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(5));

        VmRecord Vm() => owner.Find(guest.Vm)!;

        void Demand(bool isRight, string violation)
        {
            if (!isRight)
            {
                Scheduler.Fail($"{violation} ({guest.Vm} on {owner.Name})");
            }
        }
    }

    private void Cut(SimulatedNode node, List<SimulatedNode> others)
    {
        (bool isMute, bool isDeaf) = Scheduler.Pick([(true, true), (true, false), (false, true)]);
        (isMute ? others : []).ForEach(other => Wiring.Cut(node, other));
        (isDeaf ? others : []).ForEach(other => Wiring.Cut(other, node));
    }
}
