using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>The connection between the disks of a running guest and their replica.</summary>
internal enum MirrorState
{
    None,

    /// <summary>New writes go to both nodes, and older data is still being sent.</summary>
    Copying,

    /// <summary>Every write goes to both nodes, and the replica was flushed after the last old block.</summary>
    InSync,

    /// <summary>The node of the replica does not answer or the connection has ended, so the writes of the guest wait.</summary>
    Silent,
}

/// <summary>Whether a hypervisor has the disks of a VM.</summary>
internal enum GuestPresence
{
    /// <summary>The VM is being created or started, or the daemon has not checked yet.</summary>
    Unknown,
    Off,
    Present,
}

/// <summary>
/// What the owner of a protected VM knows about it at one moment. The owner is the node that has the VM. <see cref="OwnerView"/> collects
/// these values, and <see cref="OwnerRules"/> and <see cref="HaStates"/> read nothing else.
/// </summary>
/// <param name="Row">The entry of the VM in the Raft log, as the catalog of this node shows it. Null if there is none.</param>
internal sealed record OwnerInputs(NodeId Self, ProtectionFact? Row, GuestPresence Guest)
{
    /// <summary>
    /// The Raft log has agreed that the replica does not count. No other node may then start the VM, so its guest needs no lease.
    /// This is <see cref="Records.VmProtection.IsDegraded"/>.
    /// </summary>
    public bool IsDegraded { get; init; }

    /// <summary>Whether no other node can have started the VM. See <see cref="ProtectionRules.LeaseAfter"/>.</summary>
    public bool HasLease { get; init; }

    /// <summary>Whether this daemon or an earlier one has stopped the process of the hypervisor.</summary>
    public bool IsPaused { get; init; }

    /// <summary>Whether the last guest that this daemon has run with a lease has ended. A later hypervisor starts paused.</summary>
    public bool HasGuestEnded { get; init; }

    /// <summary>As <see cref="VmFact.ReleasedClaim"/>.</summary>
    public ulong ReleasedClaim { get; init; }

    public MirrorState Mirror { get; init; }

    /// <summary>Whether an earlier daemon has made the mirror. That daemon may have let writes complete without the replica.</summary>
    public bool IsMirrorInherited { get; init; }

    /// <summary>Whether the guest has booted before this daemon started. It only names a cause, so a wrong clock does no harm.</summary>
    public bool IsGuestInherited { get; init; }

    /// <summary>The VM is being migrated, renamed, rolled back or deleted.</summary>
    public bool IsBusy { get; init; }

    public bool IsChangingDisks { get; init; }

    public bool IsDaemonStopping { get; init; }

    /// <summary>A disk is missing on this node, so the replica may be the only one with its data.</summary>
    public bool IsDiskLost { get; init; }

    /// <summary>A disk has failed a request (<see cref="Running.DiskErrorMark"/>), so it can give no node a new replica.</summary>
    public bool IsDiskMarked { get; init; }

    /// <summary>Why this node leaves the VM to the node of its replica. Null if it keeps the VM.</summary>
    public HaCause? Failover { get; init; }

    /// <summary>As <see cref="RecoveryCheck.WhyWait"/>.</summary>
    public HaCause? RecoveryDoubt { get; init; }

    /// <summary>The name of the node with the replica. Empty until Kcore has chosen one.</summary>
    public string ReplicaNode { get; init; } = "";

    /// <summary>The time since that node last confirmed the replica. Zero until Kcore has chosen one.</summary>
    public TimeSpan Unconfirmed { get; init; }

    public bool IsReplicaNodeRemoved { get; init; }

    /// <summary>As <see cref="StoppingNodes.Endanger"/>.</summary>
    public bool IsPeerStopping { get; init; }

    /// <summary>As <see cref="ProtectedVm.Loss"/>.</summary>
    public string? ReplicaLoss { get; init; }

    /// <summary>Why the replica should move to another node. Null if it should stay, or if no other node can keep it.</summary>
    public HaCause? ReplicaMove { get; init; }

    public bool IsRunning => Guest == GuestPresence.Present && !IsPaused;
}
