using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// The lease that keeps a protected VM from running on two nodes. While the replica counts, the owner needs a confirmed read of the Raft
/// log that shows no claim. Such a read began before the claim was committed. Therefore the guest has stopped on the owner when the node
/// of the replica has waited for <see cref="FailoverDelay"/>. Pure.
/// </summary>
internal static class ProtectionRules
{
    public static readonly TimeSpan Lease = TimeSpan.FromSeconds(10);

    /// <summary>Longest time from the end of a lease until the watchdog has killed the guest, if the daemon does not work.</summary>
    public static readonly TimeSpan Kill = TimeSpan.FromSeconds(3);

    /// <summary>Interval between two reads that renew the lease.</summary>
    public static readonly TimeSpan Renewal = TimeSpan.FromSeconds(3);

    /// <summary>Time from a claim to the failover. The clocks of both hosts may differ from the real time by 1 %.</summary>
    public static readonly TimeSpan FailoverDelay = (Lease + Kill) * 1.01 / 0.99;

    /// <summary>Returns whether a confirmed read of the log extends the lease.</summary>
    public static bool IsRenewed(ProtectionFact? row, NodeId self) => row is { IsClaimed: false } && row.Owner == self;

    /// <summary>Returns the end of the lease after a confirmed read of the log.</summary>
    /// <param name="leaseEnd">The end of the lease before.</param>
    /// <param name="begun">When the read began. The answer can be late.</param>
    /// <param name="row">The row that the read returned.</param>
    /// <param name="self">This node.</param>
    public static TimeSpan LeaseAfter(TimeSpan leaseEnd, TimeSpan begun, ProtectionFact? row, NodeId self)
    {
        TimeSpan end = begun + Lease;
        return IsRenewed(row, self) && end > leaseEnd ? end : leaseEnd;
    }

    /// <summary>The command of <see cref="OwnerStep.Degrade"/> or <see cref="OwnerStep.CountReplica"/>.</summary>
    public static ConsensusCommand Command(OwnerStep step, ProtectionFact row) =>
        new ConsensusCommand.PutProtection(row with { IsComplete = step == OwnerStep.CountReplica, IsClaimed = false }, row.ChangedIndex);

    /// <summary>The command of <see cref="ReplicaStep.Claim"/> or <see cref="ReplicaStep.FailOver"/>.</summary>
    /// <param name="moves">The moves of the VM's NICs to this node, for a failover.</param>
    public static ConsensusCommand Command(ReplicaStep step, ProtectionFact row, ImmutableArray<MoveId> moves) => step == ReplicaStep.FailOver
        ? new ConsensusCommand.FailOver(row.Vm, row.ChangedIndex, moves)
        : new ConsensusCommand.PutProtection(row with { IsClaimed = true }, row.ChangedIndex);
}
