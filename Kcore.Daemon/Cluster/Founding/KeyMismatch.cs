using System.Collections.Immutable;
using Kcore.Daemon.Cluster.Discovery;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>
/// Detects nodes of one cluster that have different cluster keys. Either the key was rotated while a node was away, or a key file was replaced. Pure.
/// </summary>
internal static class KeyMismatch
{
    /// <summary>Returns a description of the problem with the commands that solve it, or null if there is none.</summary>
    /// <param name="cluster">The cluster of this node.</param>
    /// <param name="members">The members that this node knows.</param>
    /// <param name="neighbours">The nodes seen on the LAN.</param>
    /// <param name="isKnown">Returns whether a fingerprint belongs to a key that this node accepts.</param>
    /// <param name="decides">Whether this node's side of the cluster has a quorum.</param>
    public static string? Find(UInt128 cluster, MembershipView members, ImmutableArray<Neighbour> neighbours, Func<string, bool> isKnown, bool decides)
    {
        // Ignore active members, because they have the key. Their announcement may date from before a rotation.
        DiscoveredPeer? other = neighbours.Select(n => n.Sighting).FirstOrDefault(s =>
            s.Node.ClusterId == cluster && s.Node.NodeUid != members.Self.Value && !s.Node.Fingerprints.Any(isKnown)
            && members.Find(new NodeId(s.Node.NodeUid)) is not { IsActive: true });
        if (other is null)
        {
            return null;
        }

        // This daemon knows other members by gossip, so it had the same key as they did. The other node's key is therefore the one that changed.
        string place = other.Addresses[0].ToString();
        Member? known = members.Find(new NodeId(other.Node.NodeUid));
        if (known is not null || members.Members.Count(m => m.IsActive) > 1)
        {
            return $"node {known?.Name ?? place} ({place}) is locked out: it has another cluster key (fingerprint {other.Node.KeyFingerprint}); "
                + "create a token here, and join that node with it";
        }

        return decides
            ? $"the node at {place} has another key for this cluster: "
                + "create a token on the one whose key is right, and join the other with it"
            : $"the cluster has moved to another key (fingerprint {other.Node.KeyFingerprint}) while this node was away: "
                + "create a token on a member, and join this node with it";
    }
}
