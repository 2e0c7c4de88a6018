using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <param name="Cause">Null if the VM is protected, or if its state is unknown.</param>
internal sealed record HaStatus(HaState State, HaCause? Cause)
{
    public static HaStatus Unknown { get; } = new(HaState.Unknown, null);

    /// <summary>Ignores the text of the cause, which may have a number that keeps changing.</summary>
    public bool IsLike(HaStatus other) => (State, Cause?.Reason) == (other.State, other.Cause?.Reason);
}

/// <summary>How far a degraded VM is on its way back.</summary>
/// <param name="FirstCause">Why the replica stopped counting. The errors of later attempts to update it do not replace this.</param>
internal sealed record Degradation(HaCause FirstCause, bool IsSyncing);

/// <summary>Derives the state of a VM with high availability. The state is never stored, and no step depends on it. Pure.</summary>
internal static class HaStates
{
    /// <summary>Returns the state on the owner. The first matching rule wins.</summary>
    public static HaStatus Of(OwnerInputs s, Degradation degradation, ProtectionEvidence evidence) => s switch
    {
        { Failover: { } cause } => new(HaState.FailingOver, cause),
        { IsDegraded: true } => Of(degradation),
        { Row: { } row } when row.Owner != s.Self => new(HaState.FailingOver, HaCause.Replaced),
        { Row.IsClaimed: true } => new(HaState.FailingOver, HaCause.Claimed),
        { Row: null } => new(s.IsPaused ? HaState.Paused : HaState.AtRisk, HaCause.UnknownToLog),
        { RecoveryDoubt: { } doubt } => new(s.IsPaused ? HaState.Paused : HaState.AtRisk, doubt),
        { IsPaused: true, HasLease: false } => new(HaState.Paused, HaCause.LeaseExpired),

        // The record of the VM follows the Raft log when the replica stops counting, and precedes it when the replica counts again.
        { Row.IsComplete: false } => Of(degradation),
        _ => Of(ProtectionVerdict.Doubt(s, evidence)),
    };

    /// <summary>Returns the state of a VM whose node does not answer.</summary>
    public static HaStatus OfSilent(NodeId node, ProtectionFact? row) => row is not null && (row.IsClaimed || row.Owner != node)
        ? new HaStatus(HaState.FailingOver, HaCause.OwnerSilent)
        : HaStatus.Unknown;

    private static HaStatus Of(Degradation degradation) =>
        new(degradation.IsSyncing ? HaState.Syncing : HaState.Degraded, degradation.FirstCause);

    private static HaStatus Of(HaCause? doubt) => new(doubt is null ? HaState.Protected : HaState.AtRisk, doubt);
}
