using System.Collections.Concurrent;
using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Protection;

/// <summary>The last answer of the other node that its copy is good.</summary>
/// <param name="At">When the request was sent (<see cref="Host.Uptime"/>).</param>
/// <param name="PeerEpoch">The <see cref="Member.Epoch"/> of that node at this time. After its next start, the answer says nothing any more.</param>
/// <param name="Obstacle">As <see cref="CopyAnswer.Obstacle"/>.</param>
internal sealed record Confirmation(TimeSpan At, uint? PeerEpoch, string? Obstacle);

/// <summary>What this node has learned about one of its protected VMs since the start of the daemon. Never stored.</summary>
internal sealed class ProtectedVm
{
    /// <summary>The last record whose configuration was found equal to <see cref="Announced"/>. A comparison serializes both.</summary>
    private Tuple<VmRecord, VmRecord>? _equal;

    /// <summary>Until when no other node can start the VM (<see cref="Host.Uptime"/>).</summary>
    public TimeSpan LeaseEnd { get; set; }

    /// <summary>The last known state of the mirror, and the hypervisor that has it.</summary>
    public (RunningProcess? Hypervisor, MirrorState State) Mirror { get; set; }

    public DiskMirror? Disk { get; set; }

    public FirmwareMirror Firmware { get; set; } = new();

    /// <summary>The configuration that the node with the copy has.</summary>
    public VmRecord? Announced { get; set; }

    public TimeSpan FlushedAt { get; set; }

    /// <summary>The last event of the hypervisor after which the mirror was looked at.</summary>
    public QmpMessage? TendedNews { get; set; }

    /// <summary>Whether the guest went on alone while its label could not be written.</summary>
    public bool IsEpochDue { get; set; }

    /// <summary>The number of synchronizations in a row that the other node has accepted, and that have failed.</summary>
    public int FailedCopies { get; set; }

    /// <summary>As <see cref="CopyAnswer.ComparedAt"/>.</summary>
    public DateTimeOffset? ComparedAt { get; set; }

    /// <summary>Until when a VM that is alone waits for the log before its guest starts (<see cref="Host.Uptime"/>).</summary>
    public TimeSpan InDoubtUntil { get; set; }

    /// <summary>Whether a user is ending the protection. This is the only consent with which a VM without a row goes on alone.</summary>
    public bool IsUnprotecting { get; set; }

    public Confirmation Confirmation { get; set; } = new(Host.Uptime - ProtectionVerdict.Recent, null, null);

    public TimeSpan CheckedAt { get; set; }

    /// <summary>Whether the VM was off at the last check.</summary>
    public bool WasOff { get; set; }

    /// <summary>Why the copy must not count any more, although the log says that it does. Null if nothing is wrong.</summary>
    public string? Loss { get; set; }

    /// <summary>As <see cref="VmDisks.FaultOf(VmRecord)"/> at the last check.</summary>
    public string? DiskFault { get; set; }

    /// <summary>How many requests of a hypervisor to the disks of this node had failed when it was last asked.</summary>
    public (RunningProcess? Hypervisor, long Count) Failures { get; set; }

    /// <summary>The hypervisor whose guard was armed last.</summary>
    public RunningProcess? Guarded { get; set; }

    public TransferProgress? Progress { get; set; }

    /// <summary>The nodes that have refused the copy, or failed with it, since it was last complete.</summary>
    public HashSet<NodeId> Refused { get; } = [];

    /// <summary>Since when the chosen node has answered that it is not ready for the copy.</summary>
    public TimeSpan? UnreadySince { get; set; }

    /// <summary>Why the copy does not count at present. Null while it is being made.</summary>
    public string? Problem { get; set; }

    /// <summary>Why the guest does not have exactly these data disks of the VM, which the copy needs.</summary>
    public (ImmutableArray<VmDisk> Disks, string Text)? DiskProblem { get; set; }

    /// <summary>Whether the node with the copy has the configuration of this record.</summary>
    public bool IsAnnounced(VmRecord vm)
    {
        VmRecord? announced = Announced;
        if (_equal is var (record, sent) && ReferenceEquals(record, vm) && ReferenceEquals(sent, announced))
        {
            return true;
        }

        bool isEqual = CopySource.Configuration(vm).Equals(announced);
        _equal = isEqual ? Tuple.Create(vm, announced!) : null;
        return isEqual;
    }

    /// <summary>Returns why the VM has no copy that counts. Null while it is being made.</summary>
    public string? ProblemOf(VmRecord vm) => DiskProblem is { } problem && problem.Disks == vm.Disks ? problem.Text : Problem;

    /// <summary>Whether the hypervisor may have a mirror. It refuses to resize the disks meanwhile.</summary>
    public bool IsMirroring => Mirror.State != MirrorState.None && Mirror.Hypervisor?.IsAlive == true;

    /// <summary>Whether all disks in the record of a VM are copied.</summary>
    public bool HasAll(VmRecord vm) => Disk is { } disk && disk.DataDisks.SequenceEqual(vm.Disks);

    /// <summary>
    /// Call this before the end of a mirror begins. If the end is interrupted, the mirror misses writes and must not make the copy count again.
    /// </summary>
    public void DistrustMirror() => Mirror = (Mirror.Hypervisor, Mirror.State == MirrorState.Whole ? MirrorState.Copying : Mirror.State);

    /// <summary>Returns the state of the mirror. A new hypervisor has none.</summary>
    public MirrorState MirrorOf(RunningProcess? hypervisor) => hypervisor is not null && hypervisor == Mirror.Hypervisor ? Mirror.State : MirrorState.None;
}

/// <summary>The protected VMs of this node.</summary>
internal sealed class ProtectedVms
{
    /// <summary>
    /// While this host was off, a user may have failed a VM over although it was alone. So such a guest starts only when the log has named this node, or when
    /// the log is still silent after this time. Without a limit, protection would keep a VM off that no replica can replace.
    /// </summary>
    private static readonly TimeSpan Doubt = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<UInt128, ProtectedVm> _vms = [];

    public ProtectedVms(VmTable table)
    {
        foreach (VmRecord vm in table.Current.Current.Records.Values.Where(v => v is { IsHere: true, Protection: { IsAlone: true, Peer: not null } }))
        {
            Of(vm).InDoubtUntil = Host.Uptime + Doubt;
        }
    }

    public ProtectedVm Of(VmRecord vm) => _vms.GetOrAdd(vm.Id, _ => new ProtectedVm());

    /// <inheritdoc cref="IRunPermit.Obstacle"/>
    public string? Obstacle(VmRecord vm, RunningProcess? hypervisor) => vm.Protection is null || MayRun(Of(vm), vm.Protection, hypervisor)
        ? null
        : "a replica of its disk is on another node, and the Raft log has not confirmed yet that the VM may run here (kctl cluster status)";

    /// <summary>Forgets the VMs that have left this node.</summary>
    public void ForgetExcept(VmSet present)
    {
        foreach (UInt128 gone in _vms.Keys.Except(present.Records.Values.Where(v => v.IsHere).Select(v => v.Id)))
        {
            _vms.TryRemove(gone, out _);
        }
    }

    private static bool MayRun(ProtectedVm known, VmProtection protection, RunningProcess? hypervisor) =>
        protection.IsAlone ? Host.Uptime >= known.InDoubtUntil : known.MirrorOf(hypervisor) == MirrorState.Whole && Host.Uptime < known.LeaseEnd;
}
