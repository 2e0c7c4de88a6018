using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>What decides whether a replica that counts would let its VM survive the loss of the owner now.</summary>
/// <param name="Peer">The node with the replica. Null if gossip does not know it.</param>
/// <param name="PeerFault">What that node reports about a part that the VM would need there. Null if all work.</param>
/// <param name="IsMirrored">Whether no guest runs, or its mirrors are connected with the replica.</param>
/// <param name="HasWatchdog">Whether no guest runs, or its watchdog is armed.</param>
/// <param name="LackOfQuorum">
/// As from <see cref="QuorumRule"/>, with what the owner knows. It learns of most faults of voters first.
/// </param>
internal sealed record ProtectionEvidence(
    Member? Peer, string? PeerFault, Confirmation Confirmation, bool IsMirrored, bool HasWatchdog, string? LackOfQuorum);

/// <summary>
/// Decides whether a VM is protected: if its node lost power now, it would start elsewhere with every flushed write. Pure.
/// </summary>
internal static class ProtectionVerdict
{
    private const string SinceStart = "since the last start of a daemon";

    /// <summary>Interval between two requests for a confirmation.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    /// <summary>A confirmation counts for this long, so that one slow answer changes nothing.</summary>
    public static readonly TimeSpan Recent = 3 * Interval;

    /// <summary>Returns why a replica that counts does not protect its VM. Null if it does.</summary>
    public static HaCause? Doubt(OwnerInputs s, ProtectionEvidence e) => e switch
    {
        _ when s.ReplicaLoss is not null => HaCause.ReplicaLost(s.ReplicaLoss),
        { PeerFault: { } fault } => HaCause.ReplicaNodeFault(fault),
        _ when s.IsReplicaNodeRemoved => HaCause.ReplicaNodeRemoved,

        // A daemon that has just started has heard no other node yet.
        { Confirmation.PeerEpoch: null } => HaCause.Unconfirmed(s.ReplicaNode, SinceStart),
        { Peer: null } or { Peer.Status: not MemberStatus.Alive } => HaCause.ReplicaSilent(s.ReplicaNode),
        _ when e.Confirmation.PeerEpoch != e.Peer.Epoch => HaCause.Unconfirmed(s.ReplicaNode, SinceStart),
        _ when s.Unconfirmed >= Recent => HaCause.Unconfirmed(s.ReplicaNode, $"in the last {Recent.TotalSeconds:0} s"),
        { Confirmation.Obstacle: { } obstacle } => HaCause.DryRunFailed(obstacle),
        { Confirmation.CommonServer: { } server } => HaCause.DryRunFailed(server),
        { IsMirrored: false } => HaCause.NotMirrored(s.ReplicaNode),
        { HasWatchdog: false } => HaCause.NoWatchdog,
        { LackOfQuorum: { } voters } => HaCause.NoQuorum(voters),
        { Confirmation.LackOfQuorum: { } voters } => HaCause.NoQuorum(voters),
        { Confirmation.LackOfSpace: { } lack } => HaCause.DryRunFailed(lack),
        _ => null,
    };
}
