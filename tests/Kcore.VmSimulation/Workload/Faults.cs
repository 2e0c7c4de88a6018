using Kcore.Daemon.Ledger.State;
using Kcore.Daemon.Storage;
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
    LateMount,
    LostDisk,
    RestoredState,
    RemovedHost,
    Recovery,
}

/// <summary>Lets things go wrong on a node, and repairs them after a while. A node has one fault at a time.</summary>
internal sealed class Faults(SimulatedCluster cluster, Promises promises, int mostAtOnce)
{
    private readonly HashSet<SimulatedNode> _affected = [];

    public bool AreOver => _affected.Count == 0;

    private Scheduler Scheduler => cluster.Scheduler;

    public async Task CauseAsync(Fault fault, SimulatedNode node)
    {
        if (node.Daemon is { } daemon && _affected.Count < mostAtOnce && _affected.Add(node))
        {
            node.Machine.Note($"! {fault}");
            await LastAsync(fault, node, daemon);
            node.Machine.Note($"! {fault} is over");
            if (cluster.Members.Contains(node))
            {
                node.Start();
            }

            _affected.Remove(node);
        }
    }

    /// <summary>Most faults are either over before the others react, or last long enough for a takeover and further commands.</summary>
    private Task WhileAsync() => Scheduler.DelayAsync(Scheduler.OneIn(2) ? Scheduler.Between(0.3, 20) : Scheduler.Between(20, Scheduler.OneIn(20) ? 600 : 60));

    private async Task LastAsync(Fault fault, SimulatedNode node, SimulatedDaemon daemon)
    {
        Machine machine = node.Machine;
        SimulatedQemu? guest = machine.Hypervisors is [] ? null : Scheduler.Pick(machine.Hypervisors);
        Volume volume = Scheduler.OneIn(5) ? machine.Volumes[1] : machine.Data;
        switch (fault)
        {
            case Fault.Crash:
                await StrikeAsync(daemon, () => daemon.Process.Exit());
                await WhileAsync();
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
                await SplitAsync(node, WhileAsync());
                break;
            case Fault.PowerCut or Fault.LongOutage:
                await StrikeAsync(daemon, () => CutPower(node));
                await (fault == Fault.PowerCut ? WhileAsync() : Scheduler.DelayAsync(Scheduler.Between(30, 60)));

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
            case Fault.FullDisk or Fault.FailingDisk:
                (volume.IsFull, volume.IsFailing) = (fault == Fault.FullDisk, fault == Fault.FailingDisk);
                await WhileAsync();
                (volume.IsFull, volume.IsFailing) = (false, false);
                promises.NoteHarm(node);
                break;
            case Fault.LateMount:
                await ShutDownAsync(node, daemon);
                machine.Boot(mountsData: false);
                node.Start();
                await WhileAsync();
                await ShutDownAsync(node, node.Daemon!);
                promises.NoteLoss();
                break;
            case Fault.LostDisk when daemon.Table.Current.Current.Records.Values.FirstOrDefault(vm => Promises.IsProtected(node, vm)) is { } vm:
                machine.Hypervisors.Find(qemu => qemu.Vm == vm.Name)?.Process.Exit();
                machine.Data.Names = machine.Data.Names.Remove(Machine.Directories.Of(vm.Name).Disk);
                machine.Data.FlushNames();

                // The copy is the last file now. Without this flush, a second fault could destroy it.
                Array.ForEach(cluster[vm.Protection!.Peer!.Value].Machine.Volumes, other => other.FlushAll());
                promises.NoteLoss();
                break;
            case Fault.RestoredState:
                var backup = (node.CopyOf(daemon.Get<StateDatabase>()), node.Known);
                await WhileAsync();
                await ShutDownAsync(node, daemon);
                (node.Stored, node.Known) = backup;
                promises.IsRewound = true;
                break;
            case Fault.RemovedHost when cluster.Members.Count() > 3:
                CutPower(node);
                await WhileAsync();
                if (cluster.Members.Count() > 3 && cluster.Nodes.Exists(cluster.Log.HasQuorum))
                {
                    cluster.Log.Apply(new LedgerCommand.NodeRemove(node.Id, ReleaseLeases: true, NextHolder.SameName));
                    promises.NoteLoss();
                }

                break;
            case Fault.Recovery when cluster.Log.State.Epoch == 1 && cluster.Log.Voters.Contains(node):
                // Long enough for a takeover, which the log of this node then lacks.
                CutPower(node);
                await Scheduler.DelayAsync(Scheduler.Between(20, 60));
                await Scheduler.UntilAsync(() => _affected.Count == 1, 120);
                await RecoverAsync(node);
                break;
        }
    }

    /// <summary>All other hosts fail, an operator continues with the old log of this one, and the others return after all.</summary>
    private async Task RecoverAsync(SimulatedNode survivor)
    {
        if (_affected.Count == 1 && cluster.Members.Count() == cluster.Nodes.Count)
        {
            _affected.UnionWith(cluster.Nodes);
            cluster.Nodes.ForEach(CutPower);
            promises.IsRewound = true;
            cluster.Log.Recover(survivor);
            survivor.Start();
            await WhileAsync();
            cluster.Nodes.ForEach(node => node.Start());
            _affected.Clear();
        }
    }

    /// <summary>Lets a fault happen at once, or between two changes of files.</summary>
    private async Task StrikeAsync(SimulatedDaemon daemon, Action fault)
    {
        daemon.Process.Fuse = (Scheduler.Random.Next(Scheduler.Pick([10, 60])), fault);
        if (!await Scheduler.UntilAsync(() => !daemon.Process.IsAlive, Scheduler.Pick([0, 5])))
        {
            fault();
        }
    }

    private async Task SplitAsync(SimulatedNode node, Task duration)
    {
        node.Side = 1 + Scheduler.Random.Next(2);
        node.Start();
        await duration;
        node.Side = 0;
    }

    private void CutPower(SimulatedNode node)
    {
        node.Machine.Note("loses its power");
        node.Machine.PowerOff(isOrderly: false);
        promises.NoteHarm(node);
    }

    /// <summary>systemd stops the VMs while the daemon still runs.</summary>
    private async Task ShutDownAsync(SimulatedNode node, SimulatedDaemon daemon)
    {
        node.Machine.Systemd?.ShutDown();
        await Scheduler.UntilAsync(() => node.Machine.Systemd is null || node.Machine.Hypervisors is [], 100);
        await daemon.StopAsync();
        node.Machine.PowerOff(isOrderly: true);
        promises.NoteHarm(node);
    }
}
