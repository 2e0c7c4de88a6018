namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>A step of the owner of a protected VM.</summary>
internal enum OwnerStep
{
    Rest,

    /// <summary>Kill the guest, because another node owns the VM. The disks here then become its replica.</summary>
    GiveUp,
    Pause,
    Continue,

    /// <summary>End the lease of a guest that does not run, and publish this. The node of the replica then need not wait for it.</summary>
    ReleaseClaim,

    /// <summary>Ask the node of the replica whether it has a newer disk (<see cref="RecoveryCheck"/>).</summary>
    AskForNewerDisk,

    /// <summary>
    /// Propose that the replica does not count. After the answer, release the mirror, so that the waiting writes complete.
    /// </summary>
    Degrade,

    /// <summary>Release what is left of the last mirror, and send what the replica lacks.</summary>
    Synchronize,

    /// <summary>
    /// Store that the VM is not degraded, and arm the watchdog. Then propose that the replica counts. This also removes a claim.
    /// </summary>
    CountReplica,
}

/// <param name="Cause">Null only for <see cref="OwnerStep.Rest"/>.</param>
internal sealed record OwnerDecision(OwnerStep Step, HaCause? Cause)
{
    public static OwnerDecision Rest { get; } = new(OwnerStep.Rest, null);
}

/// <summary>Decides the next step of the node that has a protected VM. In each list of rules, the first match wins. Pure.</summary>
internal static class OwnerRules
{
    /// <summary>How long a guest that writes nothing keeps a replica that is not confirmed. A write notices this much earlier.</summary>
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(1);

    /// <summary>The same for a VM that is off. A reboot of the other node is shorter.</summary>
    private static readonly TimeSpan OffTimeout = TimeSpan.FromMinutes(5);

    public static OwnerDecision Next(OwnerInputs s) => s switch
    {
        { Row: { } row } when row.Owner != s.Self || row.IsDeleted => AfterReplacement(s),
        { Failover: not null, IsRunning: true, IsDegraded: false } => new(OwnerStep.Pause, s.Failover),
        { Failover: not null } when MayRelease(s) => new(OwnerStep.ReleaseClaim, s.Failover),
        { Failover: not null } => OwnerDecision.Rest,
        { RecoveryDoubt: { } doubt } => new(s.IsRunning ? OwnerStep.Pause : OwnerStep.AskForNewerDisk, doubt),

        // A user has taken this node for dead, and has chosen a replica that is out of date. Degrading removes the claim.
        { IsDegraded: true, Row.IsClaimed: true, IsDiskLost: false } => new(OwnerStep.Degrade, HaCause.Claimed),
        { IsDegraded: true } => WhileDegraded(s),
        { Guest: GuestPresence.Present } => WithGuest(s),
        _ => WithoutGuest(s),
    };

    /// <summary>A degraded guest needs no lease, and a guest that the daemon has not found yet may be running.</summary>
    private static bool MayRelease(OwnerInputs s) =>
        s is { IsDegraded: false, Row.IsClaimed: true } && s.ReleasedClaim != s.Row.ChangedIndex
        && (s.Guest != GuestPresence.Unknown || s.HasGuestEnded);

    /// <summary>Returns why the replica of a VM must stop counting. Null if it may go on.</summary>
    private static HaCause? WhyDegrade(OwnerInputs s) => s switch
    {
        { IsBusy: true } => HaCause.Busy,
        { IsChangingDisks: true } => HaCause.DiskChange,
        { ReplicaLoss: { } loss } => HaCause.ReplicaLost(loss),

        // None of the further causes is worth the only good disk.
        { IsDiskLost: true } => null,
        { Guest: GuestPresence.Present, IsDaemonStopping: true } => HaCause.DaemonStops,
        { Guest: GuestPresence.Present, IsPeerStopping: true } => HaCause.PeerStops,
        { Guest: GuestPresence.Present } when s.Unconfirmed > IdleTimeout => HaCause.ReplicaSilent(s.ReplicaNode),

        // The further causes only make way for a new replica.
        { IsDiskMarked: true } => null,
        { Guest: GuestPresence.Off, IsReplicaNodeRemoved: true } => HaCause.ReplicaNodeRemoved,
        { Guest: GuestPresence.Off } when s.Unconfirmed > OffTimeout => HaCause.ReplicaSilent(s.ReplicaNode),
        _ => s.ReplicaMove,
    };

    private static OwnerDecision AfterReplacement(OwnerInputs s) => s switch
    {
        // The target of a migration may own the VM a moment before this node has removed it.
        { IsDegraded: true, IsBusy: true } => OwnerDecision.Rest,
        { IsDegraded: false, IsRunning: true } => new(OwnerStep.Pause, HaCause.Replaced),
        _ => new(OwnerStep.GiveUp, HaCause.Replaced),
    };

    /// <summary>The replica does not count, so the guest runs without a lease while the replica is updated.</summary>
    private static OwnerDecision WhileDegraded(OwnerInputs s) => s switch
    {
        { Guest: GuestPresence.Unknown } => OwnerDecision.Rest,
        { Guest: GuestPresence.Present, IsPaused: true } => new(OwnerStep.Continue, HaCause.MayRun),

        // The replica would have to stop counting again at once.
        { IsBusy: true } or { IsChangingDisks: true } or { IsDaemonStopping: true } => OwnerDecision.Rest,
        { Guest: GuestPresence.Present, IsPeerStopping: true } => OwnerDecision.Rest,
        { Guest: GuestPresence.Present, Mirror: MirrorState.InSync, HasLease: true } => CountReplica(s),
        { IsDiskLost: true } => OwnerDecision.Rest,

        // Without a row, the mirror is of no use. A synchronization adds the row.
        { Guest: GuestPresence.Present, Mirror: MirrorState.InSync or MirrorState.Copying, Row: not null } => OwnerDecision.Rest,
        _ => new(OwnerStep.Synchronize, HaCause.ReplicaIncomplete),
    };

    /// <summary>The replica counts, so the guest may run only with a lease and a mirror.</summary>
    private static OwnerDecision WithGuest(OwnerInputs s) => (s, WhyDegrade(s)) switch
    {
        ({ HasLease: false, IsPaused: false }, _) => new(OwnerStep.Pause, HaCause.LeaseExpired),
        (_, { } cause) => new(OwnerStep.Degrade, cause),

        // Without a mirror, the writes of the guest would complete on this node only.
        ({ Mirror: MirrorState.None, IsPaused: false }, _) => new(OwnerStep.Pause, HaCause.GuestStarts),
        ({ Mirror: MirrorState.None, IsGuestInherited: true }, _) => new(OwnerStep.Degrade, HaCause.DaemonStarted),
        ({ Mirror: MirrorState.None }, _) => new(OwnerStep.Degrade, HaCause.GuestStarts),
        ({ HasLease: true, IsPaused: true }, _) => new(OwnerStep.Continue, HaCause.MayRun),
        ({ Mirror: not MirrorState.InSync }, _) => new(OwnerStep.Degrade, HaCause.ReplicaSilent(s.ReplicaNode)),
        ({ Row: { IsComplete: true, IsClaimed: false } }, _) => OwnerDecision.Rest,
        ({ Row.IsComplete: false, IsMirrorInherited: true }, _) => new(OwnerStep.Degrade, HaCause.ReplicaNotCounted),
        _ => CountReplica(s),
    };

    /// <summary>The replica counts, and nothing writes the disks.</summary>
    private static OwnerDecision WithoutGuest(OwnerInputs s) => (s, WhyDegrade(s)) switch
    {
        (_, { } cause) => new(OwnerStep.Degrade, cause),
        ({ Guest: GuestPresence.Unknown } or { IsDiskLost: true }, _) => OwnerDecision.Rest,
        ({ Row: { IsComplete: true, IsClaimed: false } }, _) => OwnerDecision.Rest,
        ({ Row.IsComplete: false }, _) => new(OwnerStep.Degrade, HaCause.ReplicaNotCounted),
        _ => CountReplica(s),
    };

    /// <summary>Only a row can say that the replica counts. Without one, another node may have replaced this one.</summary>
    private static OwnerDecision CountReplica(OwnerInputs s) =>
        s.Row is null ? new(OwnerStep.Degrade, HaCause.UnknownToLog) : new(OwnerStep.CountReplica, HaCause.ReplicaInSync);
}
