using Kcore.Daemon.Cluster;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Qemu;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Workload;

/// <summary>Ends a story with a healthy cluster: maintenance and the move of a replica cost no replica.</summary>
internal sealed class PlannedWork(SimulatedCluster cluster, Promises promises, Users users, Faults faults)
{
    private Scheduler Scheduler => cluster.Scheduler;

    public async Task PlayAsync()
    {
        if (await promises.FindHealthyAsync() is not var (owner, peer, vm))
        {
            return;
        }

        cluster.Nodes.ForEach(node => Assign(node, Duty.Serving));
        await MaintainAsync(owner, peer, vm);
        Assign(peer, Duty.Serving);
        if (cluster.Nodes.Find(node => node != owner && node != peer && !node.IsWitness) is { } third)
        {
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(10));
            await MoveAsync(owner, peer, third, vm);
        }
    }

    private static void Assign(SimulatedNode node, Duty duty) => node.Daemon!.Get<NodeIdentity>().Duty = duty;

    private static bool IsProtectedBy(SimulatedNode owner, SimulatedNode peer, VmRecord vm) =>
        owner.Find(vm.Name) is { } present && Promises.IsProtected(owner, present) && present.Protection!.Peer == peer.Id;

    private async Task MaintainAsync(SimulatedNode owner, SimulatedNode peer, VmRecord vm)
    {
        SimulatedQemu guest = owner.Machine.Hypervisors.Find(qemu => qemu.Vm == vm.Name)!;
        if (!Scheduler.OneIn(3))
        {
            peer.Machine.Note("is drained");
            Assign(peer, Duty.Drained);
            Demand(!await Scheduler.AtOnceWhenAsync(() => !Counts(vm), 30), "maintenance mode gives up a replica", vm);
        }

        peer.Machine.Note("reboots");
        await faults.ShutDownAsync(peer, peer.Daemon!);
        Demand(!await Scheduler.UntilAsync(IsGivenUp, 10 + Scheduler.Random.Next(170)), "a reboot costs a replica", vm);
        Published<object> transfer = owner.Daemon!.Get<ProtectedVms>().Of(vm).Synchronization.Begun;
        object earlier = transfer.Current;
        peer.Start();
        await Scheduler.AtOnceWhenAsync(() => transfer.Current != earlier, 60);
        Task change = users.ChangeSettingAsync(owner, vm.Name);
        await Scheduler.AtOnceWhenAsync(() => change.IsCompleted && Counts(vm), 60);
        Demand(
            peer.Find(vm.Name)?.Spec.ShutdownSeconds == owner.Find(vm.Name)!.Spec.ShutdownSeconds,
            "a replica counts without a setting that was changed during its update", vm);
        await Scheduler.AtOnceWhenAsync(() => IsGivenUp() || IsProtectedBy(owner, peer, vm), 60);
        Demand(!IsGivenUp(), "a replica gets more than the changes after a reboot", vm);
        Demand(IsProtectedBy(owner, peer, vm), "a VM is not protected after the reboot of its replica", vm);
        cluster.Coverage.Note(Situation.ReplicaOutlastsMaintenance);

        bool IsGivenUp() => cluster.Log.Protections[vm.Id].Copy != peer.Id || IsSentWhole(guest);
    }

    private async Task MoveAsync(SimulatedNode owner, SimulatedNode peer, SimulatedNode third, VmRecord vm)
    {
        SimulatedQemu guest = owner.Machine.Hypervisors.Find(qemu => qemu.Vm == vm.Name)!;
        if (vm.Protection!.IsChosen || Scheduler.OneIn(2))
        {
            Wish wish = promises.Wishes.Find(w => w.Vm == Wish.FirstNameOf(vm.Name))!;
            Scheduler.Observe(users.GiveAsync(Command.Protect, wish, owner, third));
        }
        else
        {
            peer.Machine.Note("begins to leave");
            Assign(peer, Duty.Leaving);
        }

        Demand(await Scheduler.AtOnceWhenAsync(() => !Counts(vm), 120), "a replica does not move", vm);
        SimulatedNode? next = cluster.Nodes.Find(node => node != owner && node != peer && HasAllDisks(node, vm));
        Demand(next is not null, "a replica stops counting before the next one has the disks", vm);
        await Scheduler.AtOnceWhenAsync(() => IsSentWhole(guest) || (next is not null && IsProtectedBy(owner, next, vm)), 60);
        Demand(!IsSentWhole(guest), "the next replica gets more than the last changes while none counts", vm);
        Demand(next is null || IsProtectedBy(owner, next, vm), "a VM is not protected by its next replica", vm);
        Demand(await Scheduler.UntilAsync(() => peer.Find(vm.Name) is null, 60), "a replica stays after its move", vm);
        cluster.Coverage.Note(Situation.ReplicaCountsWhileItMoves);
    }

    private static bool HasAllDisks(SimulatedNode node, VmRecord vm) => node.Find(vm.Name) is { } replica
        && node.Daemon!.Process.Run(() => DiskLabel.Read(node.Machine.FilesOf(vm.Name).Label))?.Bases?.Count == replica.AllDisks.Length;

    private static bool IsSentWhole(SimulatedQemu guest) =>
        guest.Blocks.Disks.Any(disk => disk.Bitmaps.Exists(bitmap => bitmap.Name == DiskChanges.Unfinished));

    private bool Counts(VmRecord vm) => cluster.Log.Protections[vm.Id].IsComplete;

    private void Demand(bool isKept, string violation, VmRecord vm)
    {
        if (!isKept)
        {
            Scheduler.Fail($"{violation} ({vm.Name})");
        }
    }
}
