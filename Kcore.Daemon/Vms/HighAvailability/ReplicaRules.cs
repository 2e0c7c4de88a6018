using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>What the node with the replica of a VM knows about it at one moment.</summary>
/// <param name="Row">As <see cref="OwnerInputs.Row"/>.</param>
/// <param name="Now">As <see cref="Platform.Host.Uptime"/>.</param>
internal sealed record ReplicaInputs(NodeId Self, ProtectionFact? Row, TimeSpan Now)
{
    /// <summary>As <see cref="ReplicaStore.IsSound"/>: the replica has every write that the guest has flushed.</summary>
    public bool IsSound { get; init; }

    public bool IsOwnerAlive { get; init; }

    /// <summary>Since when gossip has called the owner suspect or dead without a break. Null while it is alive.</summary>
    public TimeSpan? OwnerSilentSince { get; init; }

    /// <summary>As <see cref="OwnerAbsences.AreFrequent"/>.</summary>
    public bool IsOwnerUnsteady { get; init; }

    public bool IsOwnerRemoved { get; init; }

    /// <summary>As <see cref="StoppingNodes.Awaits"/>: the owner has stopped in order, and will probably return.</summary>
    public bool IsOwnerAwaited { get; init; }

    /// <summary>The fault for which the owner seeks a failover, if this node accepts it.</summary>
    public string? OwnerFault { get; init; }

    /// <summary>As <see cref="VmFact.ReleasedClaim"/> of the owner.</summary>
    public ulong ReleasedClaim { get; init; }

    /// <summary>The row has another name than the files.</summary>
    public bool IsRenamed { get; init; }

    /// <summary>
    /// The files may be newer than those of the owner: they were the disks of the VM, the owner does not list the VM, or it waits after
    /// a recovery of the Raft log.
    /// </summary>
    public bool MayBeNewer { get; init; }

    /// <summary>The owner fills this replica to replace the one that counts (<see cref="ReplicaSuccession"/>).</summary>
    public bool IsNext { get; init; }

    /// <summary>As from <see cref="ReplicaRules.Track"/>.</summary>
    public SeenClaim? Claim { get; init; }
}

/// <summary>The claim in the row of a VM, as this daemon has seen it.</summary>
/// <param name="Index">The log index of the claim.</param>
/// <param name="Since">When the wait for the failover has begun.</param>
/// <param name="Returns">How often the owner has answered again during the claim.</param>
/// <param name="OwnerFault">The fault that makes this failover an automatic step. Null if it has another cause.</param>
internal sealed record SeenClaim(ulong Index, TimeSpan Since, bool WasOwnerSilent, int Returns, string? OwnerFault);

/// <summary>A step of the node with the replica.</summary>
internal enum ReplicaStep
{
    Rest,

    /// <summary>Ask the rules again soon, because the owner is silent.</summary>
    Poll,

    /// <summary>Ask the rules again after <see cref="ReplicaRules.RefutationTime"/>.</summary>
    AwaitRefutation,

    /// <summary>Propose a claim. The owner then gets no new lease until it has removed the claim.</summary>
    Claim,

    /// <summary>Create the NICs of the VM while the lease of the owner runs out.</summary>
    Prepare,

    /// <summary>
    /// Stop serving the replica and flush it, then propose to become the owner. Serve it again only after the row has changed. Otherwise a
    /// power cut right after the failover could lose writes.
    /// </summary>
    FailOver,

    /// <summary>The Raft log names this node as the owner. Turn the replica into the disks of the VM.</summary>
    Promote,

    /// <summary>Ask the owner for a proof that the files are not newer than its disks. With a proof, they stay as the replica.</summary>
    Review,

    /// <summary>The VM does not need the files. Delete them if <see cref="Files.DiskRules"/> permits this, or else detach them.</summary>
    Drop,
}

/// <summary>Decides the next step of the node with the replica of a VM. The first matching rule wins. Pure.</summary>
internal static class ReplicaRules
{
    /// <summary>
    /// A node that returns from an outage spreads its stale suspicions of all others. An owner that is well refutes one in a round trip.
    /// </summary>
    public static readonly TimeSpan RefutationTime = TimeSpan.FromMilliseconds(300);

    /// <summary>An owner that comes and goes without reaching the Raft log delays a failover at most this often.</summary>
    private const int ReturnsMax = 2;

    public static ReplicaStep Next(ReplicaInputs s) => s.Row switch
    {
        null or { IsDeleted: true } => ReplicaStep.Drop,
        { } row when row.Owner == s.Self => ReplicaStep.Promote,
        { Ending: not ReplicationEnd.None } => ReplicaStep.Drop,
        _ when s.IsOwnerRemoved => ReplicaStep.Drop,

        // A replica stays until its successor on another node is complete. A renamed VM gets a new one.
        { IsComplete: true } row when row.Copy != s.Self && s.IsNext && !s.MayBeNewer => ReplicaStep.Rest,
        { IsComplete: true } row when row.Copy != s.Self => ReplicaStep.Drop,
        { IsComplete: false } when s.IsRenamed => ReplicaStep.Drop,
        { IsComplete: true, IsClaimed: false } when s.IsSound && WhyClaim(s) is not null =>
            MayBeRefuted(s) ? ReplicaStep.AwaitRefutation : ReplicaStep.Claim,
        { IsComplete: true, IsClaimed: true } row when s.IsSound && (s.ReleasedClaim == row.ChangedIndex || s.Now > DeadlineOf(s)) =>
            ReplicaStep.FailOver,
        { IsClaimed: true } row when row.Copy == s.Self => ReplicaStep.Prepare,
        _ when !s.IsOwnerAlive => ReplicaStep.Poll,
        _ when s.MayBeNewer => ReplicaStep.Review,
        _ => ReplicaStep.Rest,
    };

    /// <summary>Returns when every lease of the owner has expired. Null without a claim.</summary>
    public static TimeSpan? DeadlineOf(ReplicaInputs s) => s.Claim?.Since + ProtectionRules.FailoverDelay;

    /// <summary>Returns why the VM should leave its owner. Null if it should stay.</summary>
    public static HaCause? WhyClaim(ReplicaInputs s) => s switch
    {
        { OwnerFault: { } fault } => HaCause.OwnerFault(fault),
        { IsOwnerAlive: false, IsOwnerAwaited: false } => HaCause.OwnerSilent,
        _ => null,
    };

    /// <summary>
    /// Returns the claim in the row. Null if there is none. The wait begins again when a silent owner answers, so that the owner can
    /// remove the claim after a failure of the switch. An unsteady owner gets no such time.
    /// </summary>
    /// <param name="known">The last result that was not null.</param>
    public static SeenClaim? Track(SeenClaim? known, ReplicaInputs s)
    {
        if (s.Row is not { IsClaimed: true } row)
        {
            return null;
        }

        var first = new SeenClaim(row.ChangedIndex, s.Now, WasOwnerSilent: !s.IsOwnerAlive, Returns: 0, s.OwnerFault);
        return known switch
        {
            null => first,
            _ when known.Index != row.ChangedIndex => first,
            { WasOwnerSilent: true, Returns: < ReturnsMax } when s.IsOwnerAlive && !s.IsOwnerUnsteady =>
                first with { Returns = known.Returns + 1 },
            _ => known with { WasOwnerSilent = !s.IsOwnerAlive, OwnerFault = s.OwnerFault ?? known.OwnerFault },
        };
    }

    private static bool MayBeRefuted(ReplicaInputs s) => s.OwnerFault is null && s.Now - s.OwnerSilentSince < RefutationTime;
}
