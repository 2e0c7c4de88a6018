namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>Why a protected VM is in its state, or why a node takes a step for it. Every cause is declared here.</summary>
/// <param name="Reason">The name in events and metrics. Scripts use it, so it must not change.</param>
/// <param name="Text">A sentence about the VM, without a capital letter or a full stop.</param>
internal sealed record HaCause(string Reason, string Text)
{
    // The owner and its VM.
    public static HaCause Busy { get; } = new(nameof(Busy), "it is being migrated, renamed, rolled back or deleted");

    public static HaCause DiskChange { get; } = new(nameof(DiskChange), "a command changes its disks or its replica");

    public static HaCause GuestStarts { get; } = new(nameof(GuestStarts), "a new hypervisor has started its guest");

    public static HaCause DaemonStops { get; } = new(nameof(DaemonStops), "kcored stops on its node");

    public static HaCause DaemonStarted { get; } = new(nameof(DaemonStarted), "kcored has started on its node");

    public static HaCause NoWatchdog { get; } =
        new(nameof(NoWatchdog), "nothing would end its guest if kcored hangs, because fencing cannot be armed");

    // The Raft log.
    public static HaCause LeaseExpired { get; } = new(nameof(LeaseExpired), "no quorum has confirmed that no other node runs it");

    public static HaCause MayRun { get; } = new(nameof(MayRun), "no other node can run it");

    public static HaCause UnknownToLog { get; } =
        new(nameof(UnknownToLog), "the Raft log does not know the VM, so another node may have replaced this one");

    public static HaCause LogRecovered { get; } =
        new(nameof(LogRecovered), "the Raft log was recovered, so the node of its replica may have a newer disk");

    public static HaCause ReplicaNotCounted { get; } = new(nameof(ReplicaNotCounted), "the Raft log does not count its replica");

    public static HaCause Claimed { get; } = new(nameof(Claimed), "the node of its replica has claimed it");

    public static HaCause Replaced { get; } = new(nameof(Replaced), "the Raft log names another owner");

    public static HaCause FailoverRequested { get; } = new(nameof(FailoverRequested), "a failover was requested");

    public static HaCause OwnerSilent { get; } = new(nameof(OwnerSilent), "its node does not answer");

    // The replica.
    public static HaCause ReplicaIncomplete { get; } = new(nameof(ReplicaIncomplete), "its replica is not complete yet");

    public static HaCause ReplicaInSync { get; } = new(nameof(ReplicaInSync), "its replica has all data");

    public static HaCause ReplicaNodeRemoved { get; } = new(nameof(ReplicaNodeRemoved), "the node with its replica is not in the cluster");

    public static HaCause PeerStops { get; } =
        new(nameof(PeerStops), "kcored stops on the node of its replica, or on a voter that it needs");

    /// <summary>Whether the node of the replica has failed to keep it current.</summary>
    public bool IsFaultOfReplica => Reason is nameof(ReplicaSilent) or nameof(ReplicaLost);

    public static HaCause OwnerFault(string fault) => new(nameof(OwnerFault), fault);

    public static HaCause NewerDisk(string node) => new(
        nameof(NewerDisk),
        $"node {node} has a newer disk from a failover that the recovered Raft log lacks, so the VM waits for your choice; "
            + "create a VM from that detached disk, or delete it to go on with the older one");

    public static HaCause FailedOver(string former) => new(nameof(FailedOver), $"it has failed over from node {former}");

    public static HaCause NoQuorum(string voters) => new(nameof(NoQuorum), $"without its node, no quorum would be left: {voters}");

    public static HaCause ReplicaSilent(string node) => new(nameof(ReplicaSilent), $"node {node} with its replica does not answer");

    public static HaCause NotMirrored(string node) => new(nameof(NotMirrored), $"the writes of its guest do not reach node {node}");

    public static HaCause Unconfirmed(string node, string when) =>
        new(nameof(Unconfirmed), $"node {node} has not confirmed its replica {when}");

    public static HaCause ReplicaMoves(string node) => new(nameof(ReplicaMoves), $"its new replica on node {node} gets the last changes");

    public static HaCause ReplicaLost(string loss) => new(nameof(ReplicaLost), loss);

    public static HaCause ReplicaNodeFault(string fault) => new(nameof(ReplicaNodeFault), fault);

    public static HaCause DryRunFailed(string obstacle) => new(nameof(DryRunFailed), obstacle);
}
