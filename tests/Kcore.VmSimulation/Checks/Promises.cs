using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Qemu;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Checks;

/// <summary>What users have asked of a VM.</summary>
internal sealed class Wish(string vm)
{
    public string Vm => vm;

    /// <summary>Returns <see cref="Vm"/> for any name of the VM. A rename only changes what follows a hyphen.</summary>
    public static string FirstNameOf(string name) => name.Split('-')[0];

    /// <summary>Whether its creation was confirmed.</summary>
    public bool Exists { get; set; }

    public bool MayBeDeleted { get; set; }

    /// <summary>Whether a user or its guest has ever asked for a stop.</summary>
    public bool MayBeOff { get; set; }

    /// <summary>How often a fault has killed the hypervisor.</summary>
    public int Kills { get; set; }
}

/// <summary>Checks the promises about guests and disks after every step, and those about availability at the end.</summary>
internal sealed class Promises(SimulatedCluster cluster, WriteHistory writes)
{
    /// <summary>The status may ignore a fault of the other node for as long as a confirmation counts.</summary>
    private static readonly TimeSpan StatusLag = ProtectionVerdict.Recent + TimeSpan.FromSeconds(2);

    private readonly Dictionary<SimulatedNode, TimeSpan> _workedAt = [];
    private readonly Dictionary<SimulatedNode, TimeSpan> _harmedAt = [];
    private readonly Dictionary<SimulatedNode, TimeSpan> _damagedAt = [];

    /// <summary>When the status of each VM last said "protected", and the node of its replica at that time.</summary>
    private readonly Dictionary<UInt128, (TimeSpan At, NodeId Peer)> _protectedAt = [];

    /// <summary>The replicas that a fault has changed, until they are right again.</summary>
    private readonly HashSet<(SimulatedNode Node, UInt128 Vm)> _damaged = [];

    /// <summary>The replicas that a user lets take over although they may be outdated.</summary>
    private readonly HashSet<(SimulatedNode Node, UInt128 Vm)> _forced = [];

    private readonly Dictionary<(Machine Machine, VmFiles Vm), (Inode? Before, (string Node, FileContent Content)[] Disks)> _rollBacks = [];

    private long _changes;

    public static DiskStore Store { get; } = new(Machine.Directories);

    public List<Wish> Wishes { get; } = [];

    /// <summary>
    /// Whether an operator has taken the log or a database back in time. A VM may then run with an older disk
    /// (docs/reference/high-availability.md), but no file with a newer one may be destroyed.
    /// </summary>
    public bool IsRewound { get; set; }

    /// <summary>Whether disks or hosts were lost for good, so that a VM may be unable to run.</summary>
    public bool HasLosses { get; private set; }

    private Scheduler Scheduler => cluster.Scheduler;

    /// <summary>Notes a fault after which a copy on this node may lack writes, before the owner can know.</summary>
    /// <param name="isDamage">Whether the replicas may be useless afterwards. A power cut is no such fault.</param>
    public void NoteHarm(SimulatedNode node, bool isDamage = false)
    {
        _harmedAt[node] = Scheduler.Now;
        if (isDamage)
        {
            _damagedAt[node] = Scheduler.Now;
        }
    }

    /// <summary>Notes that a fault has changed the file of a replica.</summary>
    public void NoteDamage(SimulatedNode node, VmRecord replica)
    {
        NoteHarm(node, isDamage: true);
        _damaged.Add((node, replica.Id));
        TakeLost();
    }

    /// <summary>Accepts that a VM continues with whatever this replica has.</summary>
    public void NoteConsent(SimulatedNode node, UInt128 vm)
    {
        _forced.Add((node, vm));
        FollowConsents();
    }

    /// <summary>Whether a VM has been protected by a replica on this node, and no fault has damaged the replica since then.</summary>
    public bool HasIntactReplica(SimulatedNode node, UInt128 vm) =>
        !IsRewound && _protectedAt.TryGetValue(vm, out var last) && last.Peer == node.Id
        && node.CanStore && !node.Machine.Volumes.Any(v => v.IsFaulty || v.IsFull)
        && (!_damagedAt.TryGetValue(node, out TimeSpan damaged) || last.At - damaged > StatusLag)
        && node.Records.Any(record => record.Id == vm && record.Phase == VmPhase.Standby);

    /// <summary>Whether a node has a VM with all its flushed writes.</summary>
    public bool HasAllWrites(NodeId? node, UInt128 vm) =>
        node is { } id && cluster[id].Records.FirstOrDefault(v => v.Id == vm) is { Phase: VmPhase.Ready } record && FaultOfFiles(cluster[id], record) is null;

    /// <summary>Accepts what a fault has just destroyed.</summary>
    public void NoteLoss()
    {
        HasLosses = true;
        TakeLost();
    }

    /// <summary>Expects other disks from the moment at which the present boot disk has become a snapshot.</summary>
    public void ExpectRollBack(Machine machine, VmFiles vm, (string Node, FileContent Content)[] disks) =>
        _rollBacks[(machine, vm)] = (machine.Find(vm.Disk), disks);

    public IEnumerable<(SimulatedNode Node, VmRecord Vm)> HoldersOf(string name) =>
        from node in cluster.Nodes
        from vm in node.Daemon?.Table.Current.Current.Records.Values ?? []
        where vm.IsHere && Wish.FirstNameOf(vm.Name) == name
        select (node, vm);

    /// <summary>Waits until the commands and failovers of a story have ended.</summary>
    /// <returns>A protected VM with a running guest. Null if there is none, or if a fault or a loss lasts.</returns>
    public async Task<(SimulatedNode Owner, SimulatedNode Peer, VmRecord Vm)?> FindHealthyAsync()
    {
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(30));
        bool HasFault(SimulatedNode node) => !node.Hears(node) || node.IsFull || node.Machine.Volumes.Any(volume => volume.IsFaulty);
        bool HasBadSector(SimulatedNode node) => node.Machine.Volumes.Any(v => v.Names.Values.Any(file => !file.Content.BadPages.IsEmpty));
        if (IsRewound || HasLosses || cluster.Nodes.Exists(node => HasFault(node) || HasBadSector(node)))
        {
            return null;
        }

        foreach ((SimulatedNode owner, VmRecord vm) in Wishes.SelectMany(wish => HoldersOf(wish.Vm)))
        {
            if (IsProtected(owner, vm) && owner.Machine.Hypervisors.Exists(qemu => qemu.Vm == vm.Name && qemu.Runs)
                && vm.Protection!.Next is null && owner.Daemon!.Get<LocalVms>().Of(vm).DiskMark.Error is null)
            {
                return (owner, cluster[vm.Protection.Peer!.Value], vm);
            }
        }

        return null;
    }

    public void Check()
    {
        FollowRollBacks();
        FollowConsents();
        long changes = writes.FlushedWrites + cluster.Nodes.Sum(node => node.Machine.Volumes.Sum(volume => volume.Changes));
        if (changes != _changes && TakeLost() is [var lost, ..])
        {
            Scheduler.Fail($"the last file with a flushed write was destroyed: {lost}");
        }

        _changes = changes;
        if (IsRewound)
        {
            return;
        }

        if (cluster.Log.Voters.Length < 3)
        {
            Scheduler.Fail("the loss of one node would leave no majority for a takeover");
        }

        HashSet<string> running = [];
        foreach (SimulatedNode node in cluster.Nodes)
        {
            _workedAt[node] = node.Hears(node) ? Scheduler.Now : _workedAt.GetValueOrDefault(node);
            foreach (SimulatedQemu guest in node.Machine.Hypervisors.Where(qemu => qemu.Runs))
            {
                Demand(running.Add(Wish.FirstNameOf(guest.Vm)) ? null : "a second guest runs", guest.Vm, node);
                Demand(writes.FaultOfVariables(node.Machine, guest.Vm), guest.Vm, node);
                foreach (GraphNode disk in guest.Blocks.Disks)
                {
                    Demand(writes.FaultOf(guest.Vm, disk.Name, disk.File), guest.Vm, node);
                }
            }

            foreach (VmRecord vm in node.Hears(node) ? node.Daemon!.Table.Current.Current.Records.Values : [])
            {
                Demand(node.IsWitness ? "a witness has the VM or its copy" : null, vm.Name, node);
                Demand(MayStartTwice(node, vm) ? "the host could start the guest while the target of its move does" : null, vm.Name, node);
                Demand(FaultAfterTakeover(node, vm) is { } lack ? $"a takeover would use the copy, but {lack}" : null, vm.Name, node);
                if (IsProtected(node, vm))
                {
                    Demand(FaultOfCopy(node, vm) is { } fault ? $"the status says protected, but {fault}" : null, vm.Name, node);
                    _protectedAt[vm.Id] = (Scheduler.Now, vm.Protection!.Peer!.Value);
                }

                if (_damaged.Contains((node, vm.Id)) && cluster.Log.Protections.GetValueOrDefault(vm.Id) is { IsComplete: true }
                    && FaultOfFiles(node, vm) is null && node.Daemon!.Process.Run(() => node.Daemon.Get<ReplicaStore>().IsSound(vm)))
                {
                    cluster.Coverage.Note(Situation.ShortReplicaIsRepaired, _damaged.Remove((node, vm.Id)));
                }
            }
        }
    }

    /// <summary>Returns what keeps a VM from being as wanted, and is not explained by a finding. Call this when all faults have ended.</summary>
    public string? Unsettled() =>
        Wishes.Where(wish => wish.Exists).Select(w => Unsettled(w) is { } text ? $"{text} ({w.Vm})" : null).FirstOrDefault(t => t is not null);

    public static bool IsProtected(SimulatedNode node, VmRecord vm) =>
        vm is { IsHere: true, Protection.IsDegraded: false } && node.Daemon!.Process.Run(() => node.Daemon.Get<ProtectionService>().Describe(vm))!.IsComplete;

    private string? Unsettled(Wish wish)
    {
        Finding[] findings = [.. cluster.Nodes.SelectMany(n => n.Daemon?.Findings ?? []).Where(f => f.Text.Contains(wish.Vm, StringComparison.Ordinal))];
        if ((HasLosses || IsRewound) && findings.Any(finding => finding.Next is not null))
        {
            return null;
        }

        if (HoldersOf(wish.Vm).ToArray() is not [(var node, var vm)])
        {
            return HoldersOf(wish.Vm).Any() ? "several nodes have the VM" : wish.MayBeDeleted || HasLosses ? null : Abandoned(wish);
        }

        // Only the removal of a dead host decides a move that it may have completed. A full disk stops a VM without protection too.
        if ((vm.Move is { Stage: MoveStage.HandedOver } move && cluster[move.Peer] is { DiedAt: not null } or { IsFull: true })
            || (node.IsFull && node.Machine.Hypervisors.Exists(qemu => qemu.Vm == vm.Name && qemu.State == "io-error")))
        {
            return null;
        }

        VmStatus status = node.Daemon!.Get<LocalVms>().Of(vm).Status.Current;
        bool runs = node.Machine.Hypervisors.Exists(qemu => qemu.Vm == vm.Name && qemu.Runs);

        // The first start after a failover to a full host has used the reserved space, so a changed VM cannot store its next start.
        string start = Machine.Directories.Of(vm).Start;
        if (node.IsFull && status.State == VmState.Failed && node.Machine.Find(start) is not null
            && node.Machine.Find(start + SparedFile.Extension) is null)
        {
            return null;
        }

        // A node that has missed the end of a move cannot know that the VM was deleted afterwards. It keeps the disk, and starts no guest.
        if (wish.MayBeDeleted && status.State == VmState.Failed && node.Daemon.Get<VmNics>().Of(vm).All(nic => nic is null))
        {
            return null;
        }

        return vm.Phase != VmPhase.Ready ? $"the VM stays {vm.Phase} {vm.Move?.Stage} on {node.Name}: {status.Reason}"
            : !vm.IsWanted && !wish.MayBeOff ? "nobody has stopped the VM, but it is not wanted"
            : runs != vm.IsWanted ? $"the VM is not as wanted, but {status.State} on {node.Name}: {status.Reason}"
            : vm.Protection is not null && !IsProtected(node, vm) && CanBeProtected(node, vm.Protection)
                ? $"the protection does not return on {node.Name}: {findings.FirstOrDefault()?.Text}"
            : null;
    }

    /// <summary>Returns what is wrong if no living node has a VM.</summary>
    private string? Abandoned(Wish wish)
    {
        // A host may die after the log has given it the VM, and before it has stored this.
        VmRecord? vm = cluster.Nodes.Where(node => node.DiedAt is not null)
            .SelectMany(node => node.Records.Where(r => r.Phase != VmPhase.Standby || cluster.Log.Protections.GetValueOrDefault(r.Id)?.Owner == node.Id))
            .FirstOrDefault(record => Wish.FirstNameOf(record.Name) == wish.Vm);
        return vm is null ? "no node has the VM"
            : cluster.Log.Protections.GetValueOrDefault(vm.Id) is { Ending: ReplicationEnd.None } row && cluster[row.Copy] is { DiedAt: null } peer
                && HasIntactReplica(peer, vm.Id) && vm.Phase == VmPhase.Ready && peer.Find(vm.Name)?.Disks.SequenceEqual(vm.Disks) == true
                ? $"its host stays dead, and nothing that the survivors suggest starts the VM with its replica on {peer.Name}"
            : null;
    }

    private bool CanBeProtected(SimulatedNode owner, VmProtection protection) =>
        !owner.IsFull && cluster.Log.Voters.Count(voter => voter != owner && voter.DiedAt is null) > cluster.Log.Voters.Length / 2
        && cluster.Members.Any(other => other != owner && other is { IsDrained: false, IsWitness: false, IsFull: false, DiedAt: null }
            && (!protection.IsChosen || protection.Peer == other.Id));

    private static bool MayStartTwice(SimulatedNode node, VmRecord vm) =>
        vm is { Phase: VmPhase.Leaving, Move.Stage: MoveStage.Sending or MoveStage.Asking or MoveStage.HandedOver }
        && Machine.Directories.Of(vm).Start is var path
        && node.Daemon!.Process.Run(() => Host.Files.Exists(path) && VmStart.Read(path).Held is null);

    /// <summary>The node of a copy does not know the status on the owner. It starts the VM if the log and its own labels say that the copy is good.</summary>
    private string? FaultAfterTakeover(SimulatedNode node, VmRecord vm) =>
        vm.Phase == VmPhase.Standby && cluster.Log.Protections.GetValueOrDefault(vm.Id) is { IsComplete: true } row && row.Copy == node.Id
        && FaultOfFiles(node, vm) is { } fault && !node.Machine.Volumes.Any(volume => volume.IsFailing)
        && node.Daemon!.Process.Run(() => node.Daemon.Get<ReplicaStore>().IsSound(vm)) ? fault : null;

    private string? FaultOfFiles(SimulatedNode node, VmRecord vm) => Store.Of(vm)
        .Select(disk => node.Machine.Find(disk.Path) is { } copy ? writes.FaultOf(vm.Name, disk.Node, copy) : $"{node.Name} lacks {disk.Path}")
        .FirstOrDefault(fault => fault is not null) ?? writes.FaultOfVariables(node.Machine, vm.Name);

    private string? FaultOfCopy(SimulatedNode owner, VmRecord vm)
    {
        SimulatedNode peer = cluster[vm.Protection!.Peer!.Value];
        if (Scheduler.Now - _workedAt.GetValueOrDefault(peer, Scheduler.Now) > StatusLag)
        {
            return $"the daemon of {peer.Name} has not worked for a long time";
        }

        if (owner.Machine.Systemd is null && owner.Machine.Hypervisors.Exists(qemu => qemu.Vm == vm.Name && qemu.Runs)
            && !owner.Machine.Processes.Exists(process => process.Handle.CommandLine() is [_, UnitCommandLine.Guard, .., var name] && name == vm.Name))
        {
            return "no guard would end the guest";
        }

        // Only a fault since the last confirmation excuses a wrong status.
        TimeSpan unconfirmed = (owner.Daemon!.Process.Uptime - owner.Daemon.Get<ProtectedVms>().Of(vm).Confirmation.At) / owner.Machine.ClockRate;
        bool mayBeStale = peer.Machine.Volumes.Any(volume => volume.IsFailing)
            || (_harmedAt.TryGetValue(peer, out TimeSpan harmed) && Scheduler.Now - harmed < unconfirmed + TimeSpan.FromMilliseconds(1));
        VmRecord replica = Store.Place(vm, peer.Find(vm.Name));
        return mayBeStale || peer.Daemon?.Table.Current.Current.Find(vm.Name) is { IsHere: true } ? null : FaultOfFiles(peer, replica);
    }

    private void FollowConsents()
    {
        foreach ((SimulatedNode node, UInt128 id) in _forced)
        {
            VmRecord? vm = node.Records.FirstOrDefault(record => record.Id == id);
            if (vm is not { Phase: VmPhase.Standby })
            {
                _forced.Remove((node, id));
                continue;
            }

            foreach (Disk disk in Store.Of(vm))
            {
                if (node.Machine.Find(disk.Path) is { } replica && replica.Content.Length == disk.Spec.Bytes)
                {
                    writes.Permit(vm.Name, disk.Node, replica);
                }
            }
        }
    }

    private void FollowRollBacks()
    {
        foreach (((Machine machine, VmFiles vm), var expected) in _rollBacks)
        {
            if (machine.Volumes.SelectMany(volume => volume.Names)
                .Any(file => file.Value == expected.Before && file.Key.Contains("before-rollback", StringComparison.Ordinal)))
            {
                Array.ForEach(expected.Disks, disk => writes.Rebase(vm.Name, disk.Node, disk.Content));
                _rollBacks.Remove((machine, vm));
            }
        }
    }

    private string[] TakeLost() => writes.TakeLost(
        cluster.Nodes.SelectMany(node => node.Machine.Volumes).SelectMany(volume => volume.Names.Values).Select(file => file.Content),
        vm => Wishes.Exists(wish => wish.Vm == vm && wish.MayBeDeleted));

    private void Demand(string? fault, string vm, SimulatedNode node)
    {
        if (fault is not null)
        {
            Scheduler.Fail($"{fault} ({vm} on {node.Name})");
        }
    }
}
