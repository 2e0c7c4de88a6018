using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Vms.Records;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Qemu;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Workload;

internal enum Fault
{
    Crash,
    RestartDaemon,
    Hang,
    Split,
    PowerCut,
    LongOutage,
    Reboot,
    KillHypervisor,
    GuestPowersOff,
    FullDisk,
    FailingDisk,
    HangingDrive,
    LateMount,
    LostDisk,
    RestoredState,
    RemovedHost,
    Recovery,
    Election,
    SlowLink,
    PulledCable,
    DeadNic,
    LooseCable,
    LossyLink,
    DiskStaysFull,
    ShortReplica,
    Repair,
    DeadHost,
    ShutDownForGood,
    SitePowerCut,
    SiteLosesHost,
    DaemonsStop,
    HostsShutDown,
    BadSector,
    SiteLosesDrive,
    DeadArchive,
    FullSystemDrive,
    DeadWitnessDrive,
}

/// <summary>Lets things go wrong on a node, and repairs most of them after a while. A node has one fault at a time.</summary>
internal sealed partial class Faults(
    SimulatedCluster cluster, Promises promises, Availability availability, PowerCutCheck check, int mostAtOnce)
{
    private readonly HashSet<SimulatedNode> _affected = [];
    private readonly Operator _operator = new(cluster, promises, check);
    private bool _isLosingHost;

    public bool AreOver => _affected.Count == 0;

    private Scheduler Scheduler => cluster.Scheduler;

    /// <param name="during">Lets the fault begin at once, and last until this has ended. Null leaves both to chance.</param>
    public async Task CauseAsync(Fault fault, SimulatedNode node, Func<Task>? during = null)
    {
        if (node.Daemon is { } daemon && _affected.Count < mostAtOnce && _affected.Add(node))
        {
            node.Machine.Note($"! {fault}");
            cluster.NoteFault();
            await LastAsync(fault, node, daemon, during);
            await check.Ended;
            node.Machine.Note($"! {fault} is over");
            if (cluster.Members.Contains(node))
            {
                node.Start();
            }

            _affected.Remove(node);
        }
    }

    public void CutPower(SimulatedNode node)
    {
        node.Machine.Note("loses its power");
        node.Machine.PowerOff(isOrderly: false);
        promises.NoteHarm(node);
    }

    /// <summary>systemd stops the VMs while the daemon still runs.</summary>
    public async Task ShutDownAsync(SimulatedNode node, SimulatedDaemon daemon)
    {
        cluster.NoteFault();
        node.Machine.Systemd?.ShutDown();
        await Scheduler.UntilAsync(() => node.Machine.Systemd is null || node.Machine.Hypervisors is [], 100);
        await daemon.StopAsync();
        node.Machine.PowerOff(isOrderly: true);
        promises.NoteHarm(node);
    }

    /// <summary>Most faults are either over before the others react, or last long enough for a takeover and further commands.</summary>
    private async Task WhileAsync()
    {
        await Scheduler.DelayAsync(
            Scheduler.OneIn(2) ? Scheduler.Between(0.3, 20) : Scheduler.Between(20, Scheduler.OneIn(20) ? 600 : 60));

        // A repair could hide that the status was wrong.
        await check.Ended;
    }

    private async Task LastAsync(Fault fault, SimulatedNode node, SimulatedDaemon daemon, Func<Task>? during)
    {
        Machine machine = node.Machine;
        Func<Task> last = during ?? WhileAsync;
        SimulatedQemu? guest = machine.Hypervisors is [] ? null : Scheduler.Pick(machine.Hypervisors);
        Volume volume = Scheduler.OneIn(5) ? machine.Volumes[1] : machine.Data;
        switch (fault)
        {
            case Fault.Crash:
                await StrikeAsync(daemon, () => daemon.Process.Exit(), during is not null);
                await last();
                break;
            case Fault.RestartDaemon:
                await daemon.StopAsync();
                await WhileAsync();
                break;
            case Fault.Hang:
                daemon.Process.Freeze();
                await WhileAsync();
                daemon.Process.Thaw();
                break;
            case Fault.Split:
                await SplitAsync(node, last());
                break;
            case Fault.PowerCut or Fault.LongOutage:
                await StrikeAsync(daemon, () => CutPower(node), during is not null);
                await (fault == Fault.PowerCut ? last() : Scheduler.DelayAsync(Scheduler.Between(30, 60)));

                // The link may come up after the daemon.
                await SplitAsync(node, Scheduler.DelayAsync(Scheduler.Between(0.01, 12)));
                break;
            case Fault.Reboot:
                await ShutDownAsync(node, daemon);
                await WhileAsync();
                break;
            case Fault.KillHypervisor when guest is not null:
                promises.Wishes.Find(wish => wish.Vm == Wish.FirstNameOf(guest.Vm))!.Kills++;
                guest.Process.Exit();
                break;
            case Fault.GuestPowersOff when guest is not null:
                promises.Wishes.Find(wish => wish.Vm == Wish.FirstNameOf(guest.Vm))!.MayBeOff = true;
                guest.PressPowerButton();
                break;
            case Fault.DiskStaysFull when cluster.Nodes.TrueForAll(other => !other.IsFull):
                volume.IsFull = true;

                // A restart needs the most writes.
                await (Scheduler.OneIn(2) ? daemon.StopAsync() : Task.CompletedTask);
                break;
            case Fault.FullDisk or Fault.FailingDisk when !volume.IsFull:
                (volume.IsFull, volume.IsFailing) = (fault == Fault.FullDisk, fault == Fault.FailingDisk);
                await last();
                (volume.IsFull, volume.IsFailing) = (false, false);
                promises.NoteHarm(node, isDamage: fault == Fault.FailingDisk);
                break;
            case Fault.HangingDrive:
                await HangAsync(volume);
                break;
            case Fault.LateMount:
                await ShutDownAsync(node, daemon);
                machine.Boot(mountsData: false);
                node.Start();
                await WhileAsync();
                await ReturnDriveAsync(node);
                break;
            case Fault.SiteLosesDrive:
                await ExclusivelyAsync(() => BootSiteWithoutDriveAsync(node, last));
                break;
            case Fault.BadSector when guest is not null:
                await SpoilSectorAsync(guest, last);
                break;
            case Fault.DeadArchive when !node.IsWitness:
                await KillArchiveAsync(node, daemon);
                break;
            case Fault.FullSystemDrive when cluster.Nodes.TrueForAll(other => other.CanStore):
                await FillSystemDriveAsync(node, last);
                break;
            case Fault.DeadWitnessDrive when node.IsWitness:
                await KillSystemDriveAsync(node, last);
                break;
            case Fault.LostDisk when daemon.Table.Current.Current.Records.Values.FirstOrDefault(vm => Promises.IsProtected(node, vm)) is { } vm:
                machine.Hypervisors.Find(qemu => qemu.Vm == vm.Name)?.Process.Exit();
                LoseDisk(machine, vm);
                promises.NoteLoss();
                _operator.Watch();
                break;
            case Fault.RestoredState:
                var backup = (node.CopyOf(daemon.Get<StateDatabase>()), node.Known);
                await WhileAsync();
                await ShutDownAsync(node, daemon);
                (node.Stored, node.Known) = backup;
                promises.IsRewound = true;
                break;
            case Fault.RemovedHost when cluster.Members.Count() > 3 && cluster.Nodes.TrueForAll(other => other.DiedAt is null) && !_isLosingHost:
                _isLosingHost = true;
                CutPower(node);
                await WhileAsync();
                _isLosingHost = false;
                if (cluster.Nodes.Exists(cluster.Log.HasQuorum))
                {
                    cluster.Log.Apply(new ConsensusCommand.NodeRemove(node.Id, ReleaseLeases: true, NextHolder.SameName));
                    promises.NoteLoss();
                }

                break;
            case Fault.Recovery when cluster.Log.State.Epoch == 1 && cluster.Log.Voters.Contains(node):
                // Long enough for a takeover, which the log of this node then lacks.
                CutPower(node);
                await (during?.Invoke() ?? Scheduler.DelayAsync(Scheduler.Between(20, 60)));
                await Scheduler.UntilAsync(() => _affected.Count == 1, 120);
                await (MayLoseHost ? ExclusivelyAsync(() => RecoverAsync(node)) : Task.CompletedTask);
                break;
            case Fault.Election when !cluster.Log.IsElecting:
                cluster.Log.IsElecting = true;
                await (during?.Invoke() ?? Scheduler.DelayAsync(Scheduler.Between(6, 25)));
                cluster.Log.IsElecting = false;
                break;
            case Fault.SlowLink:
                await SlowDownAsync(node, daemon);
                break;
            case Fault.PulledCable or Fault.DeadNic or Fault.LooseCable or Fault.LossyLink:
                await new LinkFaults(cluster, Scheduler.Random).LinkAndCauseAsync(fault, node, last);
                break;
            case Fault.ShortReplica:
                await CutReplicaAsync(node, daemon);
                break;
            case Fault.Repair:
                await ExclusivelyAsync(() => RepairAsync(node, last));
                break;
            case Fault.DeadHost or Fault.ShutDownForGood when MayLoseHost:
                _isLosingHost = true;
                await (fault == Fault.DeadHost ? StrikeAsync(daemon, () => CutPower(node), during is not null) : ShutDownAsync(node, daemon));
                LeaveDead(node);
                await (during?.Invoke() ?? Task.CompletedTask);
                break;
            case Fault.SitePowerCut or Fault.SiteLosesHost:
                await ExclusivelyAsync(() => CutSitePowerAsync(node, staysDead: fault == Fault.SiteLosesHost));
                break;
            case Fault.DaemonsStop or Fault.HostsShutDown:
                await ExclusivelyAsync(() => StopAllAsync(Shuffled(), withHosts: fault == Fault.HostsShutDown, areTogether: Scheduler.OneIn(3)));
                break;
        }
    }

    /// <summary>Lets all guests write faster than the link of a node. The restart of its daemon makes the replicas begin again.</summary>
    private async Task SlowDownAsync(SimulatedNode node, SimulatedDaemon daemon)
    {
        SimulatedGuest[] guests = [.. cluster.Nodes.SelectMany(other => other.Machine.Hypervisors).Select(qemu => qemu.Guest)];
        Array.ForEach(guests, guest => guest.IsBusy = true);
        await daemon.StopAsync();
        await Scheduler.DelayAsync(Scheduler.Between(2, 8));
        node.BytesPerSecond = Scheduler.Pick([200_000, 1_000_000]);
        node.Start();
        await Scheduler.DelayAsync(Scheduler.Between(10, 25));
        node.BytesPerSecond = null;
        Array.ForEach(guests, guest => guest.IsBusy = false);
    }

    /// <summary>The drive returns before the verdict, during the failover, or after it.</summary>
    private async Task HangAsync(Volume volume)
    {
        volume.IsHanging = true;
        await Scheduler.DelayAsync(Scheduler.Between(20, 120));
        volume.IsHanging = false;
    }

    /// <summary>Deletes the boot disk of every second VM, and cuts that of the others short.</summary>
    private static void LoseDisk(Machine machine, VmRecord vm)
    {
        string disk = machine.FilesOf(vm.Name).Disk;
        if (UInt128.IsEvenInteger(vm.Id))
        {
            machine.Find(disk)?.Damage(content => content.Resized(0));
            return;
        }

        Volume volume = vm.Storage is null ? machine.Data : machine.VolumeOf(disk);
        volume.Names = volume.Names.Remove(disk);
        volume.FlushNames();
    }

    /// <summary>Cuts a replica short while its daemon is down, as an interrupted copy to a new drive does.</summary>
    private async Task CutReplicaAsync(SimulatedNode node, SimulatedDaemon daemon)
    {
        await (Scheduler.OneIn(2) ? daemon.StopAsync() : StrikeAsync(daemon, () => daemon.Process.Exit(), isAtOnce: true));
        if (node.Records.FirstOrDefault(vm => vm.Phase == VmPhase.Standby && promises.HasAllWrites(vm.Protection?.Peer, vm.Id)) is { } replica
            && node.Machine.Find(Scheduler.Pick([.. Promises.Store.Of(replica)]).Path) is { } file)
        {
            node.Machine.Note($"has a short replica of {replica.Name}");
            long length = Math.Min(file.Content.Length, Scheduler.Pick([0, 128 << 10, 512 << 10]));
            file.Damage(content => content.Resized(length) with { LastWrite = Scheduler.UtcNow.UtcDateTime });
            promises.NoteDamage(node, replica);
        }

        await Scheduler.DelayAsync(Scheduler.Between(0.3, 10));
    }

    /// <summary>A host is off for a repair. The operator knows this, and switches it on only while it can reach the log.</summary>
    private async Task RepairAsync(SimulatedNode node, Func<Task> last)
    {
        CutPower(node);
        await _operator.WhileOffAsync(node, last);
        node.Start();
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(15));
    }

    /// <summary>Lets a fault happen at once, or between two changes of files.</summary>
    private async Task StrikeAsync(SimulatedDaemon daemon, Action fault, bool isAtOnce)
    {
        daemon.Process.Fuse = (Scheduler.Random.Next(Scheduler.Pick([10, 60])), fault);
        if (!await Scheduler.UntilAsync(() => !daemon.Process.IsAlive, isAtOnce ? 0 : Scheduler.Pick([0, 5])))
        {
            fault();
        }
    }

    private async Task SplitAsync(SimulatedNode node, Task duration)
    {
        cluster.NoteFault();
        node.Side = 1 + Scheduler.Random.Next(2);
        node.Start();
        await duration;
        node.Side = 0;
    }
}
