using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Protection;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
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

    private readonly Dictionary<(Machine Machine, VmFiles Vm), (Inode? Before, (string Node, FileContent Content)[] Disks)> _rollBacks = [];

    private long _changes;

    public static DiskStore Store { get; } = new(Machine.Directories);

    public List<Wish> Wishes { get; } = [];

    /// <summary>
    /// Whether an operator has taken the log or a database back in time. A VM may then run with an older disk (docs/protect.md), but no file with a
    /// newer one may be destroyed.
    /// </summary>
    public bool IsRewound { get; set; }

    /// <summary>Whether disks or hosts were lost for good, so that a VM may be unable to run.</summary>
    public bool HasLosses { get; private set; }

    private Scheduler Scheduler => cluster.Scheduler;

    /// <summary>Notes a fault after which a copy on this node may lack writes, before the owner can know.</summary>
    public void NoteHarm(SimulatedNode node) => _harmedAt[node] = Scheduler.Now;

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

    public void Check()
    {
        FollowRollBacks();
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
                    Demand(writes.FaultOf(guest.Vm, disk.Name, disk.File.Content), guest.Vm, node);
                }
            }

            foreach (VmRecord vm in node.Hears(node) ? node.Daemon!.Table.Current.Current.Records.Values : [])
            {
                Demand(node.IsWitness ? "a witness has the VM or its copy" : null, vm.Name, node);
                Demand(MayStartTwice(node, vm) ? "the host could start the guest while the target of its move does" : null, vm.Name, node);
                Demand(FaultAfterTakeover(node, vm) is { } lack ? $"a takeover would use the copy, but {lack}" : null, vm.Name, node);
                Demand(IsProtected(node, vm) && FaultOfCopy(node, vm) is { } fault ? $"the status says protected, but {fault}" : null, vm.Name, node);
            }
        }
    }

    /// <summary>Returns what keeps a VM from being as wanted, and is not explained by a finding. Call this when all faults have ended.</summary>
    public string? Unsettled() =>
        Wishes.Where(wish => wish.Exists).Select(w => Unsettled(w) is { } text ? $"{text} ({w.Vm})" : null).FirstOrDefault(t => t is not null);

    public static bool IsProtected(SimulatedNode node, VmRecord vm) =>
        vm is { IsHere: true, Protection.IsAlone: false } && node.Daemon!.Process.Run(() => node.Daemon.Get<ProtectionService>().Describe(vm))!.IsComplete;

    private string? Unsettled(Wish wish)
    {
        Finding[] findings = [.. cluster.Nodes.SelectMany(n => n.Daemon?.Findings ?? []).Where(f => f.Text.Contains(wish.Vm, StringComparison.Ordinal))];
        if ((HasLosses || IsRewound) && findings.Any(finding => finding.Next is not null))
        {
            return null;
        }

        if (HoldersOf(wish.Vm).ToArray() is not [(var node, var vm)])
        {
            return HoldersOf(wish.Vm).Any() ? "several nodes have the VM" : wish.MayBeDeleted || HasLosses ? null : "no node has the VM";
        }

        VmStatus status = node.Daemon!.Get<LocalVms>().Of(vm).Status.Current;
        bool runs = node.Machine.Hypervisors.Exists(qemu => qemu.Vm == vm.Name && qemu.Runs);
        return vm.Phase != VmPhase.Ready ? $"the VM stays {vm.Phase} {vm.Move?.Stage} on {node.Name}: {status.Reason}"
            : !vm.IsWanted && !wish.MayBeOff ? "nobody has stopped the VM, but it is not wanted"
            : runs != vm.IsWanted ? $"the VM is not as wanted, but {status.State} on {node.Name}: {status.Reason}"
            : vm.Protection is not null && !IsProtected(node, vm) && CanHaveCopy(node, vm.Protection)
                ? $"the protection does not return on {node.Name}: {findings.FirstOrDefault()?.Text}"
            : null;
    }

    private bool CanHaveCopy(SimulatedNode owner, VmProtection protection) =>
        cluster.Members.Any(other => other != owner && !other.IsDrained && !other.IsWitness && (!protection.IsChosen || protection.Peer == other.Id));

    private static bool MayStartTwice(SimulatedNode node, VmRecord vm) =>
        vm is { Phase: VmPhase.Leaving, Move.Stage: MoveStage.Sending or MoveStage.Asking or MoveStage.HandedOver }
        && Machine.Directories.Of(vm.Name).Start is var path && node.Daemon!.Process.Run(() => Host.Files.Exists(path) && VmStart.Read(path).Held is null);

    /// <summary>The node of a copy does not know the status on the owner. It starts the VM if the log and its own labels say that the copy is good.</summary>
    private string? FaultAfterTakeover(SimulatedNode node, VmRecord vm) =>
        vm.Phase == VmPhase.Standby && cluster.Log.Protections.GetValueOrDefault(vm.Id) is { IsComplete: true } row && row.Copy == node.Id
        && FaultOfFiles(node, vm) is { } fault && !node.Machine.Volumes.Any(volume => volume.IsFailing)
        && node.Daemon!.Process.Run(() => node.Daemon.Get<CopyStore>().IsSound(vm)) ? fault : null;

    private string? FaultOfFiles(SimulatedNode node, VmRecord vm) => Store.Of(vm)
        .Select(disk => node.Machine.Find(disk.Path) is { } copy ? writes.FaultOf(vm.Name, disk.Node, copy.Content) : $"{node.Name} lacks {disk.Path}")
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
        return mayBeStale || peer.Daemon?.Table.Current.Current.Find(vm.Name) is { IsHere: true } ? null : FaultOfFiles(peer, vm);
    }

    private void FollowRollBacks()
    {
        foreach (((Machine machine, VmFiles vm), var expected) in _rollBacks)
        {
            if (machine.Data.Names.Any(file => file.Value == expected.Before && file.Key.Contains("before-rollback", StringComparison.Ordinal)))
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
