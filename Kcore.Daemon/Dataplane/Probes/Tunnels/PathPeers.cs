using System.Net.Sockets;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

/// <summary>Finds the peers to which this node sends tunnel packets, from the catalog.</summary>
internal static class PathPeers
{
    /// <summary>The facts on which the peers depend.</summary>
    public static Subscription Inputs { get; } = Subscription.Nodes.And(FactKind.Claim, FactKind.Participation, FactKind.Report);

    /// <summary>Returns the nodes that share an overlay with this node that is ready on both, ordered by id.</summary>
    /// <param name="way">Only overlays whose packets travel this way are considered.</param>
    public static IReadOnlyList<PathPeer> Of(NodeId self, CatalogSnapshot catalog, PathWay? way = null)
    {
        way ??= PathWay.Direct;
        Dictionary<NodeId, PathPeer> others = [];
        foreach (Member member in catalog.Gossip.Members.Members)
        {
            if (member.Id != self && member.Status != MemberStatus.Left
                && catalog.View.Nodes.TryGetValue(member.Id, out NodeFact? fact) && !fact.VxlanDisabled && (fact.AnswersInMesh || !way.IsEncrypted)
                && way.AddressOf(member.Id, catalog.View) is { AddressFamily: AddressFamily.InterNetwork } address)
            {
                others[member.Id] = new PathPeer(member.Id, address, member.Status == MemberStatus.Alive);
            }
        }

        // Consider only overlays of this way. Packets of encrypted overlays travel inside WireGuard, so UDP 4789 may be blocked between their hosts.
        List<PathPeer> peers = [];
        foreach (Network network in catalog.View.Networks.Values.Where(n => IntentBuilder.IsMaterialised(n) && IntentBuilder.IsEncrypted(n) == way.IsEncrypted))
        {
            // Stop when all nodes have been found. Usually the first few networks cover all of them.
            if (others.Count == 0)
            {
                break;
            }

            if (IsReady(network, self))
            {
                PathPeer[] found = [.. others.Values.Where(peer => IsReady(network, peer.Node))];
                peers.AddRange(found);
                Array.ForEach(found, peer => others.Remove(peer.Node));
            }
        }

        return [.. peers.OrderBy(p => p.Node)];

        bool IsReady(Network network, NodeId node) => catalog.View.PartOf(network.Uid, node)?.State == ObjectState.Ready;
    }
}
