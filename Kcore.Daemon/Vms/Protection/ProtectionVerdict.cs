using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Ledger;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Protection;

/// <summary>What decides whether a VM whose copy counts would survive the loss of its node now.</summary>
/// <param name="Row">The row in the catalog of this node.</param>
/// <param name="Peer">The node with the copy. Null if it was removed, or if gossip does not know it.</param>
/// <param name="Now">As <see cref="OwnerSituation.Now"/>.</param>
/// <param name="Loss">As <see cref="ProtectedVm.Loss"/>.</param>
/// <param name="IsMirrored">Whether no guest runs, or its mirrors are connected with the copy.</param>
/// <param name="IsGuarded">Whether no guest runs, or its guard is armed.</param>
internal sealed record ProtectionEvidence(
    NodeId Self, ProtectionFact? Row, Member? Peer, TimeSpan Now, Confirmation Confirmation, string? Loss, bool IsMirrored, bool IsGuarded,
    ImmutableArray<VoterView> Voters);

/// <summary>Decides whether a VM is protected: if its node lost its power now, nothing would be lost, and the VM would start elsewhere. Pure.</summary>
internal static class ProtectionVerdict
{
    public const string Unguarded = "nothing would end its guest if kcored hangs, because fencing cannot be armed";
    public const string WithoutRow = "the Raft log does not know the VM, so another node may have replaced this one";

    /// <summary>Interval between two requests for a confirmation.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    /// <summary>A confirmation counts for this long, so that one slow answer changes nothing.</summary>
    public static readonly TimeSpan Recent = 3 * Interval;

    /// <summary>Returns why the VM is not protected. Null if it is.</summary>
    public static string? Doubt(ProtectionEvidence e) => e switch
    {
        { Row: null } => WithoutRow,
        { Row.IsComplete: false } => "the Raft log does not count its replica",
        _ when e.Row.Owner != e.Self || e.Row.IsClaimed => "it is failing over to another node",
        { Loss: { } loss } => loss,
        { Peer: null } => "the node with its replica is not in the cluster",
        { Peer.Status: not MemberStatus.Alive } => $"node {e.Peer.Name} with its replica does not answer",
        _ when e.Confirmation.PeerEpoch != e.Peer.Epoch => $"node {e.Peer.Name} has not confirmed its replica since the last start of a daemon",
        _ when e.Now - e.Confirmation.At >= Recent => $"node {e.Peer.Name} has not confirmed its replica in the last {Recent.TotalSeconds:0} s",
        { Confirmation.Obstacle: { } obstacle } => obstacle,
        { Confirmation.CommonServer: { } server } => server,
        { IsMirrored: false } => $"the writes of its guest do not reach node {e.Peer.Name}",
        { IsGuarded: false } => Unguarded,
        _ when e.Voters.Count(v => v.IsSeen && v.Node != e.Self) <= e.Voters.Length / 2 =>
            $"without its node, no quorum would be left: {string.Join(", ", e.Voters.Select(v => $"{v.Name} ({v.Status})"))}",
        _ => null,
    };
}
