using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Ledger.State;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Protection;

/// <summary>The connection between the disk of a protected VM and its copy.</summary>
internal enum MirrorState
{
    None,

    /// <summary>New writes go to both hosts, and older data is still being copied.</summary>
    Copying,

    /// <summary>Every write goes to both hosts, and the copy was flushed after the last old block.</summary>
    Whole,

    /// <summary>The copy host does not answer or the connection ended, so writes of the guest wait.</summary>
    Silent,
}

/// <summary>What the owner, the node that runs a protected VM, knows.</summary>
/// <param name="Row">The row in the catalog of this node. Null if there is none.</param>
/// <param name="IsAlone">
/// The log has answered that the copy is incomplete. Then no other node may start the VM, so it needs no lease. Stored durably.
/// </param>
/// <param name="Now">Elapsed time since the host started, including time in which it was suspended (CLOCK_BOOTTIME).</param>
/// <param name="LeaseEnd">See <see cref="ProtectionRules.LeaseAfter"/>. Zero after the daemon has started.</param>
/// <param name="IsFrozen">The processors of the VM do not run, because they were stopped or the VM was not started.</param>
internal sealed record OwnerSituation(NodeId Self, ProtectionFact? Row, bool IsAlone, TimeSpan Now, TimeSpan LeaseEnd, MirrorState Mirror, bool IsFrozen);

/// <summary>The next step of the owner.</summary>
internal enum OwnerStep
{
    Rest,

    /// <summary>Another node owns the VM. Kill it; this node becomes the copy host.</summary>
    GiveUp,
    Freeze,

    /// <summary>Continue the VM, or start it.</summary>
    Continue,

    /// <summary>Propose that the copy is incomplete. After the answer, release the mirror, so that the waiting writes complete.</summary>
    DeclareIncomplete,

    /// <summary>Release what is left of the last mirror, and begin to copy the disk.</summary>
    Synchronize,

    /// <summary>
    /// Store that the VM is not alone, and arm the guard that kills the VM if the daemon hangs. Then propose that the copy is complete. This also removes a claim.
    /// </summary>
    DeclareComplete,
}

/// <summary>What the copy host of a protected VM knows.</summary>
/// <param name="Row">The row in the catalog of this node. Null only if the catalog is current and has none.</param>
/// <param name="IsSound">
/// The copy is the one that the owner declared complete, this host has not restarted since the last flush of the copy, and no write has failed.
/// </param>
/// <param name="IsOwnerHeard">The host of the owner answers.</param>
/// <param name="Now">As in <see cref="OwnerSituation"/>.</param>
/// <param name="ClaimedSince">When this process first saw the claim in the row. Begins again when <see cref="CommittedFact.ChangedIndex"/> changes.</param>
internal sealed record ReplicaSituation(
    NodeId Self, ProtectionFact? Row, bool IsSound, bool IsOwnerHeard, TimeSpan Now, TimeSpan? ClaimedSince);

/// <summary>The next step of the copy host.</summary>
internal enum ReplicaStep
{
    Rest,

    /// <summary>Propose a claim. The owner then gets no new lease until it has removed the claim.</summary>
    Claim,

    /// <summary>
    /// Stop serving the copy and flush it, then propose to become the owner. Serve the copy again only after the row has changed. Otherwise a power cut right after
    /// the takeover could lose writes.
    /// </summary>
    TakeOver,

    /// <summary>This node is the owner. Treat the VM as an own one that was not started and that is not alone.</summary>
    Promote,

    /// <summary>The VM does not need this copy. Delete it if <see cref="Files.DiskRules"/> permits this, and otherwise keep it as a file.</summary>
    Drop,
}

/// <summary>
/// Decides which of two hosts runs a protected VM. The owner needs a lease while the copy is complete: a confirmed read of the log that shows no claim. Such a
/// read began before the claim was committed. Therefore the VM has stopped on the owner when the copy host has waited for <see cref="TakeoverDelay"/>. Pure.
/// </summary>
internal static class ProtectionRules
{
    public static readonly TimeSpan Lease = TimeSpan.FromSeconds(10);

    /// <summary>Longest time from the end of a lease until the VM is dead although the daemon does not work.</summary>
    public static readonly TimeSpan Kill = TimeSpan.FromSeconds(3);

    /// <summary>Interval between two reads that renew the lease.</summary>
    public static readonly TimeSpan Renewal = TimeSpan.FromSeconds(3);

    /// <summary>Time from a claim to the takeover. The clocks of both hosts may differ from the real time by 1 %.</summary>
    public static readonly TimeSpan TakeoverDelay = (Lease + Kill) * 1.01 / 0.99;

    public static OwnerStep Next(OwnerSituation s)
    {
        if (s.Row is { } row && row.Owner != s.Self)
        {
            return OwnerStep.GiveUp;
        }

        // Without a mirror, the writes of the guest would complete on this host only.
        bool isLeased = s.Now < s.LeaseEnd;
        bool mayRun = s.IsAlone || (isLeased && s.Mirror != MirrorState.None);
        if (mayRun == s.IsFrozen)
        {
            return mayRun ? OwnerStep.Continue : OwnerStep.Freeze;
        }

        return (s.IsAlone, s.Mirror) switch
        {
            (false, MirrorState.Whole) => s.Row is { IsComplete: true, IsClaimed: false } ? OwnerStep.Rest : OwnerStep.DeclareComplete,
            (false, _) => OwnerStep.DeclareIncomplete,
            (true, MirrorState.Whole) => isLeased ? OwnerStep.DeclareComplete : OwnerStep.Rest,
            (true, MirrorState.Copying) => OwnerStep.Rest,
            (true, _) => s.Row is null ? OwnerStep.Rest : OwnerStep.Synchronize,
        };
    }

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

    /// <summary>The command of <see cref="OwnerStep.DeclareIncomplete"/> or <see cref="OwnerStep.DeclareComplete"/>.</summary>
    public static LedgerCommand Command(OwnerStep step, ProtectionFact row) =>
        new LedgerCommand.PutProtection(row with { IsComplete = step == OwnerStep.DeclareComplete, IsClaimed = false }, row.ChangedIndex);

    public static ReplicaStep Next(ReplicaSituation s) => s.Row switch
    {
        null or { IsDeleted: true } => ReplicaStep.Drop,
        { } row when row.Owner == s.Self => ReplicaStep.Promote,
        { Ending: not CopyEnding.None } => ReplicaStep.Drop,
        { } row when row.Copy != s.Self => row.IsComplete ? ReplicaStep.Drop : ReplicaStep.Rest,
        { IsComplete: true, IsClaimed: false } when s.IsSound && !s.IsOwnerHeard => ReplicaStep.Claim,
        { IsComplete: true, IsClaimed: true } when s.IsSound && s.Now - s.ClaimedSince > TakeoverDelay => ReplicaStep.TakeOver,
        _ => ReplicaStep.Rest,
    };

    /// <summary>The command of <see cref="ReplicaStep.Claim"/> or <see cref="ReplicaStep.TakeOver"/>.</summary>
    /// <param name="moves">The moves of the VM's NICs to this node, for a takeover.</param>
    public static LedgerCommand Command(ReplicaStep step, ProtectionFact row, ImmutableArray<MoveId> moves) => step == ReplicaStep.TakeOver
        ? new LedgerCommand.TakeOver(row.Vm, row.ChangedIndex, moves)
        : new LedgerCommand.PutProtection(row with { IsClaimed = true }, row.ChangedIndex);
}
