using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Members;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Facts;

/// <summary>
/// Holds back deletions in the kernel after a start until the catalog was compared with a peer's, or until the node is known to be alone. Otherwise an
/// incomplete catalog would remove networks in use. Deletions are allowed after one minute at the latest, so that an isolated node still obeys its users.
/// </summary>
internal sealed class DeletionGate(NodeIdentity identity, TimeProvider time)
{
    private static readonly TimeSpan Longest = TimeSpan.FromSeconds(60);

    private readonly long _started = time.GetTimestamp();
    private readonly bool _hadPeers = identity.RememberedContacts().Count > 0;
    private bool _open;

    /// <summary>Returns null if deletions are allowed, otherwise the reason why they are held back.</summary>
    public string? HeldBack(GossipView gossip)
    {
        if (_open)
        {
            return null;
        }

        // Gossip stores no members, so every node seems alone at first. Before it lists itself, even the stored catalog is missing.
        MembershipView members = gossip.Members;
        bool isGathering = (_hadPeers || members.Find(members.Self) is null) && time.GetElapsedTime(_started) < MissingNodes.Grace;
        bool anyPeer = isGathering || members.Members.Any(m => m.Id != members.Self && m.Status != MemberStatus.Left);
        _open = !anyPeer || gossip.HasAgreed || time.GetElapsedTime(_started) >= Longest;
        return _open ? null : "the catalog has not been compared with a peer since the start";
    }
}
