using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Qemu;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Workload;

/// <summary>The <see cref="Scenes"/> in which drives hang or fail.</summary>
internal sealed class DriveScenes(SimulatedCluster cluster, Wish wish, SimulatedNode owner, SimulatedNode peer)
{
    private Scheduler Scheduler => cluster.Scheduler;

    /// <summary>The VM leaves a hanging drive, but not the next one within ten minutes.</summary>
    public async Task HangOwnerAsync()
    {
        List<string> events = EventsOf(peer);
        cluster.Log.OvertakesClaim = true;
        owner.Machine.Data.IsHanging = true;

        // The new daemon has no mirror, and would let the guest go on without the replica.
        owner.Daemon!.Process.Exit();
        owner.Start();
        await DemandAsync(() => peer.Machine.Hypervisors is [{ Runs: true }], 90, "a VM stays on a hanging drive");
        await DemandAsync(() => events.Count(type => type == "VmClaimed") <= 1, 1, "a refused claim is an event");
        owner.Machine.Data.IsHanging = false;
        await DemandAsync(() => IsProtectedOn(peer) && owner.Machine.Hypervisors is [], 120, "a node does not recover with its drive");

        await StaysAsync(peer, "a VM leaves two drives within ten minutes", peer);
        cluster.Coverage.Note(Situation.VmLeavesHangingDrive);
    }

    /// <summary>Nothing moves while both drives hang. If only that of the replica does, the replica moves.</summary>
    public async Task HangReplicaAsync()
    {
        await StaysAsync(owner, "a VM fails over although the other drive hangs too", owner, peer);
        await DemandAsync(() => IsProtectedOn(owner), 120, "a VM is not protected after its drives have returned");

        await Scheduler.DelayAsync(TimeSpan.FromMinutes(10));
        VmProtection protection = owner.Find(wish.Vm)!.Protection!;
        if (!protection.IsChosen && cluster.Nodes.Count(node => !node.IsWitness) > 2)
        {
            SimulatedNode replica = cluster[protection.Peer!.Value];
            replica.Machine.Data.IsHanging = true;
            await DemandAsync(
                () => IsProtectedOn(owner) && owner.Find(wish.Vm)!.Protection!.Peer != replica.Id, 180,
                "a replica stays on a hanging drive, or the node with that drive does not count as a voter");
            replica.Machine.Data.IsHanging = false;
            await DemandAsync(() => IsProtectedOn(owner), 120, "a VM is not protected by its new replica");
            cluster.Coverage.Note(Situation.ReplicaLeavesHangingDrive);
        }
    }

    /// <summary>A drive that the VM does not need fails, first beside the replica and then beside the VM.</summary>
    public async Task FailOtherDriveAsync(Users users)
    {
        await users.GiveAsync(Command.Protect, wish, owner, peer);
        await DemandAsync(() => IsProtectedOn(owner), 60, "a VM is not protected by the chosen node");
        await WithFailedDriveAsync(peer, async () =>
        {
            await users.GiveAsync(Command.Stop, wish, owner, peer);
            await DemandAsync(
                () => owner.Find(wish.Vm) is { } vm && (vm.Protection!.IsDegraded || peer.Find(wish.Vm)!.IsWanted == vm.IsWanted), 30,
                "a replica that counts has an old configuration");
        });

        await WithFailedDriveAsync(owner, () => users.GiveAsync(Command.Failover, wish, owner));
        AutomaticSteps steps = peer.Daemon!.Get<AutomaticSteps>();
        UInt128 id = peer.Find(wish.Vm)!.Id;
        await DemandAsync(
            () => steps.WaitOf(id, StepReason.DriveFailed) == TimeSpan.Zero, 1, "a failover on request is an automatic step");
    }

    /// <returns>A list that receives the type of each further event.</returns>
    private static List<string> EventsOf(SimulatedNode node)
    {
        List<string> types = [];
        node.Daemon!.Get<EventLog>().Observe(item => types.Add(item.Type));
        return types;
    }

    /// <summary>Sets the verdict directly, because a storage is only probed while a VM uses it.</summary>
    private async Task WithFailedDriveAsync(SimulatedNode node, Func<Task> work)
    {
        DriveWatch drives = node.Daemon!.Get<DriveWatch>();
        DriveHealth failed = new DriveHealth().AfterWait(DriveHealth.HangLimit, null);
        node.Daemon.Process.Deliver(() => drives.Failed.Replace([new("/other", failed)]));
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(10));
        await work();
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(10));
        node.Daemon.Process.Deliver(() => drives.Failed.Replace([]));
    }

    private bool IsProtectedOn(SimulatedNode node) => node.Find(wish.Vm) is { } vm && Promises.IsProtected(node, vm);

    /// <summary>Demands that the same guest continues when the drives of these nodes have hung for long.</summary>
    private async Task StaysAsync(SimulatedNode node, string violation, params SimulatedNode[] hanging)
    {
        SimulatedQemu guest = node.Machine.Hypervisors[0];
        foreach (bool isHanging in (bool[])[true, false])
        {
            foreach (SimulatedNode next in hanging)
            {
                next.Machine.Data.IsHanging = isHanging;
                await Scheduler.DelayAsync(TimeSpan.FromSeconds(10));
            }

            await Scheduler.DelayAsync(TimeSpan.FromSeconds(80));
        }

        await DemandAsync(() => guest is { Runs: true, Process.IsAlive: true }, 30, violation);
    }

    private async Task DemandAsync(Func<bool> condition, int seconds, string violation)
    {
        if (!await Scheduler.UntilAsync(condition, seconds))
        {
            Scheduler.Fail($"{violation} ({wish.Vm})");
        }
    }
}
