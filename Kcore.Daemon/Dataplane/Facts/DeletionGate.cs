using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Members;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Facts;

/// <summary>
/// Holds back deletions in the kernel after a start until the catalog was compared with a peer's, or until the node is known to be alone. Otherwise an
/// incomplete catalog would remove networks in use. Deletions are allowed after one minute at the latest, so that an isolated node still obeys its users.
/// </summary>
internal sealed class DeletionGate(GossipReports gossip, NodeIdentity identity, TimeProvider time)
{
    private static readonly TimeSpan Longest = TimeSpan.FromSeconds(60);

    /// <summary>How long no difference must be reported before the catalogs count as equal. Peers report differences within one second.</summary>
    private static readonly TimeSpan Settled = TimeSpan.FromSeconds(1.5);

    private readonly long _started = time.GetTimestamp();
    private readonly bool _hadPeers = identity.RememberedContacts().Count > 0;
    private long? _peerSince;
    private bool _open;

    /// <summary>Returns null if deletions are allowed, otherwise the reason why they are held back.</summary>
    public string? HeldBack(MembershipView members)
    {
        if (_open)
        {
            return null;
        }

        // Gossip stores no members, so every node seems alone at first. Before it lists itself, even the stored catalog is missing.
        bool isGathering = (_hadPeers || members.Find(members.Self) is null) && time.GetElapsedTime(_started) < MissingNodes.Grace;
        bool anyPeer = isGathering || members.Members.Any(m => m.Id != members.Self && m.Status != MemberStatus.Left);
        bool aPeerAnswers = members.Members.Any(m => m.Id != members.Self && m.Status == MemberStatus.Alive);
        _peerSince = aPeerAnswers && gossip.Differing.IsEmpty ? _peerSince ?? time.GetTimestamp() : null;
        _open = !anyPeer
            || (_peerSince is { } since && time.GetElapsedTime(since) >= Settled)
            || time.GetElapsedTime(_started) >= Longest;
        return _open ? null : "the catalog has not been compared with a peer since the start";
    }
}
