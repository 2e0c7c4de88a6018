using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Qemu;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Checks;

/// <summary>Checks during the faults that a protected guest runs whenever an unprotected one would, and that a failover needs no dead host.</summary>
internal sealed class Availability(SimulatedCluster cluster, Promises promises)
{
    /// <summary>The longest pause for a synchronization, with the slow steps that the scheduler adds.</summary>
    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(3);

    /// <summary>The longest wait of a guest after orderly actions, or for a peer that is full or slow.</summary>
    private static readonly TimeSpan LongestWait = TimeSpan.FromSeconds(12);

    /// <summary>After a failure, the timeout of the replica, the pauses between retries and those of QEMU's NBD client can add up.</summary>
    private static readonly TimeSpan LongestRecovery = TimeSpan.FromSeconds(40);

    private static readonly TimeSpan LongestFailover = TimeSpan.FromSeconds(60);

    /// <summary>The wait for the log after the start of a daemon, and the longest pause before a restart, can add up.</summary>
    private static readonly TimeSpan LongestStart = TimeSpan.FromSeconds(60);

    private readonly Dictionary<SimulatedQemu, (TimeSpan RanAt, TimeSpan UnpausedAt, TimeSpan? ExcusedAt)> _guests = [];
    private readonly Dictionary<SimulatedNode, TimeSpan> _failedAt = [];
    private readonly Dictionary<UInt128, TimeSpan> _abandonedAt = [];

    /// <summary>The hypervisors that were asked to stop before their guests ran. Such a stop lasts until its timeout.</summary>
    private readonly HashSet<SimulatedQemu> _unwanted = [];

    /// <summary>Since when each VM has lacked a hypervisor that it would have without HA.</summary>
    private Dictionary<UInt128, TimeSpan> _unstarted = [];

    private TimeSpan _troubleAt = -LongestRecovery;

    /// <summary>Whether daemons stop one after the other, without any other fault. A lost quorum is no excuse then, because it was foreseeable.</summary>
    public bool IsStopOrderly { get; set; }

    /// <summary>Whether no daemon, host or link has failed recently, and all daemons run.</summary>
    public bool IsCalm => !IsTroubled && cluster.Nodes.TrueForAll(node => node.Hears(node) && Now - node.StartedAt > LongestWait);

    private bool IsTroubled => Now - _troubleAt < LongestRecovery;

    private Scheduler Scheduler => cluster.Scheduler;

    private TimeSpan Now => Scheduler.Now;

    /// <summary>Call this twice a second.</summary>
    public void Check()
    {
        foreach (SimulatedNode node in cluster.Nodes)
        {
            if (node.HasFailed)
            {
                _failedAt[node] = Now;
            }

            if (node.HasFailed || node.Side != 0 || cluster.Wiring.HasCuts || cluster.Log.IsElecting
                || node.Machine.Volumes.Any(volume => volume.IsFaulty))
            {
                _troubleAt = Now;
            }

            node.Machine.Hypervisors.ForEach(guest => CheckGuest(node, guest));
        }

        CheckStarts();
        foreach (ProtectionFact row in cluster.Log.Protections.Values)
        {
            CheckFailover(row);
        }
    }

    /// <summary>A guard is only for a daemon that has crashed or hangs.</summary>
    public void NoteKillByGuard(SimulatedNode node)
    {
        if (!node.HasFailed && (!_failedAt.TryGetValue(node, out TimeSpan failed) || Now - failed > LongestRecovery))
        {
            Scheduler.Fail($"the guard kills a guest although its daemon has not failed (on {node.Name})");
        }
    }

    /// <summary>The replica of a protected VM has the block, so its guest must not see the error.</summary>
    public void NoteReadError(SimulatedNode node, SimulatedQemu guest)
    {
        node.Machine.Note($"guest {guest.Vm} gets a read error");
        VmRecord? vm = node.Hears(node) ? node.Find(guest.Vm) : null;
        if (vm is not null && !promises.IsRewound && Promises.IsProtected(node, vm) && !HasJustLeftDrive(node, vm))
        {
            Scheduler.Fail($"a protected guest gets the error of a bad sector ({guest.Vm} on {node.Name})");
        }
    }

    /// <summary>The rule against flapping delays a second failover from a drive.</summary>
    private static bool HasJustLeftDrive(SimulatedNode node, VmRecord vm) =>
        node.Daemon!.Get<AutomaticSteps>().WaitOf(vm.Id, StepReason.DriveFailed) > TimeSpan.Zero;

    private static bool HasFailedRequest(SimulatedNode node, SimulatedQemu guest)
    {
        VmRecord? vm = node.Daemon is null ? null : node.Find(guest.Vm);
        return vm is { Protection.IsDegraded: false } && node.Daemon!.Get<LocalVms>().Of(vm).DiskMark.Error is not null;
    }

    /// <summary>A guest without HA waits for these drives too. The fault of any other drive is no excuse.</summary>
    private static bool HasFaultyDrive(SimulatedNode node, VmRecord vm) =>
        Promises.Store.Of(vm).Any(disk => node.Machine.VolumeOf(disk.Path).IsFaulty);

    private void CheckStarts()
    {
        Dictionary<UInt128, TimeSpan> unstarted = [];
        foreach (SimulatedNode node in cluster.Nodes)
        {
            foreach (VmRecord vm in node.Records.Where(record => LacksHypervisor(node, record)))
            {
                unstarted[vm.Id] = _unstarted.GetValueOrDefault(vm.Id, Now);
                if (Now - unstarted[vm.Id] > LongestStart)
                {
                    Scheduler.Fail($"a VM does not start, and would without protection ({vm.Name} on {node.Name})");
                }
            }
        }

        _unstarted = unstarted;
    }

    private bool LacksHypervisor(SimulatedNode node, VmRecord vm)
    {
        bool isWanted = vm is { Phase: VmPhase.Ready, IsWanted: true, Protection: not null };
        if (!isWanted || promises.IsRewound || node.Machine.Hypervisors.Exists(qemu => qemu.Vm == vm.Name))
        {
            return false;
        }

        bool hasDisks = Promises.Store.Of(vm).All(disk => node.Machine.Find(disk.Path)?.Content.Length >= disk.Spec.Bytes);
        bool canWrite = node.CanStore && !node.IsFull && !HasFaultyDrive(node, vm);
        bool isSpent = promises.Wishes.Exists(wish => wish.Vm == Wish.FirstNameOf(vm.Name) && wish.Kills >= VmUnits.MaxStarts);
        return node.Hears(node) && cluster.Log.HasQuorum(node) && hasDisks && canWrite && !isSpent;
    }

    private void CheckGuest(SimulatedNode node, SimulatedQemu guest)
    {
        (TimeSpan ran, TimeSpan unpaused, TimeSpan? excused) = _guests.GetValueOrDefault(guest, (Now, Now, null));

        if (HasFailedRequest(node, guest))
        {
            // The guest waits for its failover, where one without HA would get an error.
            _troubleAt = Now;
        }

        // A daemon that stops leaves the guest as it is.
        if (MayStandStill(node, guest) || (node.Daemon is null && Now - excused < LongestWait))
        {
            (ran, unpaused, excused) = (Now, Now, Now);
        }

        TimeSpan progress = guest.Runs ? guest.Guest.WaitingSince ?? Now : ran;
        (ran, unpaused) = (progress > ran ? progress : ran, guest.State == "paused" && !guest.Process.IsFrozen ? unpaused : Now);
        _guests[guest] = (ran, unpaused, excused);
        if (Now - ran > (IsTroubled ? LongestRecovery : LongestWait) || (!IsTroubled && Now - unpaused > LongestPause))
        {
            string state = guest.Process.IsFrozen ? "frozen" : guest.Runs ? "waiting for its disk" : guest.State;
            Scheduler.Fail($"a guest is {state} for {(Now - ran).TotalSeconds:0} s, and would run without protection ({guest.Vm} on {node.Name})");
        }
    }

    private bool MayStandStill(SimulatedNode node, SimulatedQemu guest)
    {
        if (promises.IsRewound || node.HasFailed || node.Find(guest.Vm) is not { Phase: VmPhase.Ready, Protection: { } protection } vm)
        {
            return true;
        }

        bool hasQuorum = cluster.Log.HasQuorum(node), isStarting = guest.State == "prelaunch";
        if (isStarting && (!vm.IsWanted || vm.IsRestarting))
        {
            _unwanted.Add(guest);
        }

        return guest.State is "io-error" or "shutdown" || (isStarting && _unwanted.Contains(guest))
            || HasFaultyDrive(node, vm)
            || (isStarting && (node.Daemon is null || !hasQuorum))
            || (!protection.IsDegraded && !hasQuorum && !IsStopOrderly)
            || (cluster.Log.Protections.GetValueOrDefault(vm.Id) is { } row && (row.Owner != node.Id || row.IsDeleted))
            || node.Daemon?.Get<VmJobs>().Has(vm.Name, Job.Failover) == true;
    }

    /// <summary>A replica waits for an owner that may have stopped in order: some minutes, or for good if the VM is off.</summary>
    private void CheckFailover(ProtectionFact row)
    {
        (SimulatedNode owner, SimulatedNode peer) = (cluster[row.Owner], cluster[row.Copy]);
        bool isDue = row is { IsComplete: true, Ending: ReplicationEnd.None } && !owner.Machine.IsOn && cluster.Members.Contains(owner)
            && peer.Hears(peer) && cluster.Log.HasQuorum(peer) && promises.HasIntactReplica(peer, row.Vm)
            && (owner.StoppedAt is not { } stopped || (Now - stopped > StoppingNodes.Grace && peer.Find(row.Name) is { IsWanted: true }));
        if (!isDue)
        {
            _abandonedAt.Remove(row.Vm);
        }
        else if (!_abandonedAt.TryAdd(row.Vm, Now) && Now - _abandonedAt[row.Vm] > LongestFailover)
        {
            Scheduler.Fail($"{owner.Name} is off, and {peer.Name} does not start the VM with its complete replica ({row.Name})");
        }
    }
}
