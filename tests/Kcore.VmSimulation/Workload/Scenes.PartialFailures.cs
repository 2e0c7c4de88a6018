using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Records;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Qemu;

namespace Kcore.VmSimulation.Workload;

/// <summary>The scenes in which a part of a host fails, while gossip shows the host as alive.</summary>
internal sealed partial class Scenes
{
    private SimulatedNode Witness => cluster.Nodes.Find(node => node.IsWitness)!;

    private bool RunsOn(SimulatedNode node) => node.Machine.Hypervisors.Exists(qemu => qemu.Vm == wish.Vm && qemu.Runs);

    private async Task DemandAsync(Func<bool> condition, int seconds, string violation)
    {
        if (!await Scheduler.UntilAsync(condition, seconds))
        {
            Scheduler.Fail($"{violation} ({wish.Vm})");
        }
    }

    /// <summary>
    /// The VM must fail over, whatever follows the read. <see cref="Availability"/> checks that the guest gets no error.
    /// </summary>
    private async Task ReadBadSectorAsync(Func<Task> afterRead)
    {
        if (!await TryReadBadSectorAsync(owner))
        {
            return;
        }

        await afterRead();
        await DemandAsync(() => RunsOn(peer), 90, "a VM stays on a disk with a bad sector, although its replica has the block");
        await DemandAsync(() => Promises.IsProtected(peer, peer.Find(wish.Vm)!), 120, "a VM is not protected again after a bad sector");
        VmRecord vm = peer.Find(wish.Vm)!;
        Machine holder = cluster[vm.Protection!.Peer!.Value].Machine;
        bool isReadable = Promises.Store.Of(vm).All(disk => holder.Find(disk.Path)?.Content.BadPages.IsEmpty == true);
        await DemandAsync(() => isReadable, 0, "a disk with a known bad sector counts as a replica");
        cluster.Coverage.Note(Situation.VmLeavesBadSector);
    }

    /// <summary>
    /// The rule against flapping delays the second failover of a guest that runs, but not of one that waits for its replica.
    /// </summary>
    /// <param name="stall">Makes the guest wait. Receives the node of the replica.</param>
    private async Task ReadTwoBadSectorsAsync(Func<SimulatedNode, Task> stall)
    {
        await ReadBadSectorAsync(() => Task.CompletedTask);
        if (RunsOn(peer) && await TryReadBadSectorAsync(peer))
        {
            SimulatedNode next = cluster[peer.Find(wish.Vm)!.Protection!.Peer!.Value];
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(20));
            await DemandAsync(() => RunsOn(peer), 0, "a running guest leaves two disks within ten minutes");
            await stall(next);
            await DemandAsync(() => RunsOn(next), 60, "a VM neither works on a disk with a bad sector nor fails over");
        }
    }

    /// <summary>The command waits for the log, so the replica still counts. <see cref="Availability"/> checks the read.</summary>
    private async Task ReadBadSectorDuringChangeAsync()
    {
        SimulatedQemu guest = owner.Machine.Hypervisors[0];
        await Scheduler.UntilAsync(() => IsIdleWithData(guest), 120);
        cluster.Log.IsElecting = true;
        Scheduler.Observe(users.GiveAsync(Command.AttachDisk, wish, owner));
        await faults.CauseAsync(Fault.BadSector, owner, () => Scheduler.AtOnceWhenAsync(() => guest.Guest.HasReadBadSector, 5));
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(1));
        cluster.Log.IsElecting = false;
    }

    private static bool IsIdleWithData(SimulatedQemu guest) => guest.Guest.WaitingSince is null
        && guest.Blocks.Disks.Any(disk => disk.File.Content.Pages.Keys.Any(disk.File.Flushed.Pages.ContainsKey));

    private Task RebootAtOnceAsync(SimulatedNode node) =>
        faults.CauseAsync(Fault.PowerCut, node, () => Scheduler.DelayAsync(TimeSpan.FromSeconds(0.3)));

    private async Task CutFromPeerAsync(SimulatedNode node)
    {
        cluster.Wiring.Cut(peer, node);
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(60));
        cluster.Wiring.Repair();
    }

    /// <summary><see cref="Availability"/> checks that the guest does not stay paused for the failover.</summary>
    private async Task LoseReplicaAfterClaimAsync()
    {
        bool IsClaimed() => cluster.Log.Protections.Values.Any(row => row.IsClaimed);
        if (await TryReadBadSectorAsync(owner) && await Scheduler.UntilAsync(IsClaimed, 10))
        {
            faults.CutPower(peer);
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(70));
            peer.Start();
        }
    }

    private async Task<bool> TryReadBadSectorAsync(SimulatedNode node)
    {
        SimulatedQemu guest = node.Machine.Hypervisors[0];
        await Scheduler.UntilAsync(() => IsIdleWithData(guest), 120);
        await faults.CauseAsync(Fault.BadSector, node, () => Scheduler.AtOnceWhenAsync(() => guest.Guest.HasReadBadSector, 120));
        return guest.Guest.HasReadBadSector;
    }

    /// <summary>Each of these would make the VM go on without its replica, and then compare both by reading the whole disk.</summary>
    private async Task RestartSomehowAsync()
    {
        await Scheduler.DelayAsync(Scheduler.Between(2, 8));
        Fault? fault = Scheduler.Pick<Fault?>([null, Fault.KillHypervisor, Fault.Crash, Fault.PowerCut]);
        if (fault is null)
        {
            await users.GiveAsync(Command.Restart, wish, owner);
        }
        else
        {
            await faults.CauseAsync(fault.Value, owner, () => Scheduler.DelayAsync(Scheduler.Between(0.3, 3)));
        }
    }

    private Task BootWithoutDriveAsync() => faults.CauseAsync(Fault.SiteLosesDrive, owner, async () =>
    {
        await DemandAsync(() => RunsOn(peer), 240, "a VM stays on a host that has booted without its drive");
        cluster.Coverage.Note(Situation.VmLeavesAbsentDrive);
    });

    private async Task KillArchiveAsync()
    {
        await faults.CauseAsync(Fault.DeadArchive, peer);

        // The storage of a stopped VM is only probed after it has failed, so the first verdict is set directly.
        DriveHealth failed = Enumerable.Range(0, 3).Aggregate(new DriveHealth(), (health, _) => health.AfterProbe(default, "dead", null));
        DriveWatch drives = peer.Daemon!.Get<DriveWatch>();
        peer.Daemon.Process.Deliver(() => drives.Failed.Replace([new(Machine.Directories.Storages[Machine.ArchiveStorage], failed)]));
        if (await Scheduler.UntilAsync(() => !IsProtected(), 75))
        {
            Scheduler.Fail($"a dead storage ends the protection of a VM that does not need it ({wish.Vm})");
        }

        await users.GiveAsync(Command.Restart, wish, owner, peer);
        await DemandAsync(
            () => IsProtected() && owner.Find(wish.Vm)!.Protection!.Peer == peer.Id, 60,
            "a dead storage that a VM does not need takes its replica away");
        cluster.Coverage.Note(Situation.ReplicaStaysBesideDeadStorage, peer.Machine.Archive.IsDead);
        await check.TryAsync();
    }

    /// <summary>The VM has an empty directory in the dead storage.</summary>
    private async Task RenameBesideDeadStorageAsync()
    {
        await faults.CauseAsync(Fault.DeadArchive, owner);
        await users.GiveAsync(Command.Rename, wish, owner);
        await DemandAsync(() => owner.Records.All(vm => vm.Phase != VmPhase.Renaming), 60, "a dead storage keeps a VM from its new name");
    }

    /// <summary><see cref="Availability"/> checks that the guest goes on.</summary>
    private Task LoseReplicaWhileFullAsync() => faults.CauseAsync(Fault.FullSystemDrive, owner, async () =>
    {
        faults.CutPower(peer);
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(70));
        cluster.Coverage.Note(Situation.GuestIsReleasedOnFullSystemDrive, RunsOn(owner));
        peer.Start();
        await Scheduler.DelayAsync(Scheduler.Between(1, 30));
    });

    /// <summary>A VM has a directory in each storage, so an empty disk fits on a full one. Its first label there does not.</summary>
    private async Task AddDiskWhileFullAsync()
    {
        await users.GiveAsync(Command.Stop, wish, owner, peer);
        Volume storage = owner.Machine.Volumes[1];
        storage.IsFull = true;
        await users.GiveAsync(Command.AttachDisk, wish, owner, peer);
        await users.GiveAsync(Command.Start, wish, owner, peer);
        await DemandAsync(() => owner.Machine.Hypervisors is not [], 30, "a new disk on a full storage keeps the VM from starting");
        storage.IsFull = false;
    }

    /// <summary>The copy of a data disk is in another directory than the files that the rollback flushes anyway.</summary>
    private async Task CutPowerDuringRollbacksAsync()
    {
        await users.GiveAsync(Command.Unprotect, wish, owner);
        await users.GiveAsync(Command.AttachDisk, wish, owner, peer);
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(10));
        await users.GiveAsync(Command.Snapshot, wish, owner);
        for (int round = 0; round < 6; round++)
        {
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(15));
            Scheduler.Observe(users.GiveAsync(Command.RollBack, wish, owner));
            if (await Scheduler.AtOnceWhenAsync(() => owner.Find(wish.Vm) is { Phase: VmPhase.RollingBack }, 10))
            {
                await faults.CauseAsync(Fault.PowerCut, owner, () => Scheduler.DelayAsync(TimeSpan.FromSeconds(1)));
            }
        }
    }

    /// <summary>The guest waits for space, so no write shows that its replica has none either.</summary>
    private async Task FillBothDrivesAsync()
    {
        Array.ForEach(owner.Machine.Volumes, volume => volume.IsFull = true);
        if (await Scheduler.UntilAsync(() => owner.Machine.Hypervisors is [{ State: "io-error" }], 60))
        {
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(5));
            Array.ForEach(peer.Machine.Volumes, volume => volume.IsFull = true);
            await DemandAsync(() => !IsProtected(), 15, "a VM is called protected, although its guest could not write after a failover");
        }

        Array.ForEach([.. owner.Machine.Volumes, .. peer.Machine.Volumes], volume => volume.IsFull = false);
    }

    /// <summary>The disks are in a storage that works. <see cref="Availability"/> checks that the guest does not stay paused.</summary>
    private async Task HangBothDrivesAsync()
    {
        await MoveToStorageAsync();
        owner.Machine.Data.IsHanging = true;
        if (await Scheduler.AtOnceWhenAsync(() => cluster.Log.Protections.Values.Any(row => row.IsClaimed), 60))
        {
            peer.Machine.Data.IsHanging = true;
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(45));
        }

        (owner.Machine.Data.IsHanging, peer.Machine.Data.IsHanging) = (false, false);
    }

    /// <summary>The same, but the replica dies before the owner knows that its other drive has failed.</summary>
    private async Task LoseReplicaDuringHangAsync()
    {
        await MoveToStorageAsync();
        owner.Machine.Data.IsHanging = true;
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(20));
        await faults.CauseAsync(Fault.Crash, peer, () => Scheduler.DelayAsync(TimeSpan.FromSeconds(70)));
        owner.Machine.Data.IsHanging = false;
    }

    private async Task MoveToStorageAsync()
    {
        await users.GiveAsync(Command.Unprotect, wish, owner);
        await users.GiveAsync(Command.Relocate, wish, owner);
        await users.GiveAsync(Command.Start, wish, owner);
        await users.GiveAsync(Command.Protect, wish, owner, peer);
        await Scheduler.UntilAsync(IsProtected, 30);
    }

    /// <summary>As with a loose cable, the owner returns in time to remove each claim.</summary>
    private async Task CutOwnerBrieflyAsync()
    {
        await users.GiveAsync(Command.Protect, wish, owner, peer);
        for (int cut = 0; cut < 6 && !HasLeft(); cut++)
        {
            await Scheduler.UntilAsync(IsProtected, 30);
            await faults.CauseAsync(Fault.Split, owner, () => Scheduler.DelayAsync(TimeSpan.FromSeconds(11)));
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(12));
        }

        await DemandAsync(HasLeft, 10, "a VM stays on a host that keeps losing its connection");

        bool HasLeft() => peer.Find(wish.Vm) is { IsHere: true };
    }

    /// <summary>The target of an offline move has all disks, and no NIC. <see cref="Availability"/> checks that the VM starts.</summary>
    private async Task RemoveSourceAsync()
    {
        SimulatedNode target = Third;
        Scheduler.Observe(users.GiveAsync(Command.MoveOffline, wish, owner, target));
        if (target != peer && await Scheduler.AtOnceWhenAsync(() => target.Machine.Find(target.Machine.FilesOf(wish.Vm).Disk) != null, 60))
        {
            await faults.CauseAsync(Fault.RemovedHost, owner, () => Scheduler.DelayAsync(TimeSpan.FromSeconds(40)));
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(70));
        }
    }

    /// <summary>The log has given the VM to the node of its replica, which has not made it the disk yet.</summary>
    private async Task CutReplicaAfterFailoverAsync()
    {
        Scheduler.Observe(users.GiveAsync(Command.Failover, wish, owner));
        if (await Scheduler.AtOnceWhenAsync(() => cluster.Log.Protections.Values.Any(row => row.Owner == peer.Id), 60))
        {
            await faults.CauseAsync(Fault.ShortReplica, peer);
            await DemandGuestAsync("a VM is on no node after its replica was cut short");
        }
    }

    /// <summary>The file grows, and then the database refuses its new size.</summary>
    private async Task GrowDiskWhileFullAsync()
    {
        await faults.CauseAsync(Fault.FullSystemDrive, owner, () => users.GiveAsync(Command.GrowDisk, wish, owner));
        await DemandAsync(IsProtected, 120, "a VM is not protected again after a resize that could not be stored");
    }

    /// <summary>
    /// The source of a migration deletes the only other disk. A failing drive drops only some flushes, so the VM moves often.
    /// </summary>
    private async Task MoveToFailingDrivesAsync()
    {
        await users.GiveAsync(Command.Unprotect, wish, owner);
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(20));
        await users.GiveAsync(Command.Stop, wish, owner, peer);
        for (int move = 0; move < 10; move++)
        {
            (SimulatedNode from, SimulatedNode to) = owner.Find(wish.Vm) is { IsHere: true } ? (owner, peer) : (peer, owner);
            await faults.CauseAsync(Fault.FailingDisk, to, () => users.GiveAsync(Command.MoveOffline, wish, from, to));
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(10));
        }
    }

    /// <summary>The file system of the replica is rolled back to a snapshot. Its label then names a bitmap that is long gone.</summary>
    private async Task RewindReplicaAsync()
    {
        Volume drive = peer.Machine.Data;
        await users.GiveAsync(Command.Protect, wish, owner, peer);
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(20));
        await peer.Daemon!.StopAsync();
        Action rollBack = drive.TakeSnapshot();
        peer.Start();
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(90));
        await peer.Daemon!.StopAsync();
        rollBack();
        peer.Start();
        await DemandAsync(IsProtected, 120, "a VM is not protected again after its replica has gone back in time");
    }

    /// <summary>The node of the replica reaches the witness only through the owner.</summary>
    private async Task CutWitnessAsync()
    {
        cluster.Wiring.Cut(peer, Witness);
        cluster.Wiring.Cut(Witness, peer);
        await check.TryAsync();
        cluster.Wiring.Repair();
    }
}
