using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>How frames reach another node.</summary>
/// <param name="Secret">The node's address in the encrypted mesh. Null while it cannot be reached there.</param>
/// <param name="Slot">The address that the log has assigned to the node. Null if the node does not route.</param>
internal sealed record HostWay(NodeId Node, string Name, IPAddress Vtep, IPAddress? Secret, IPAddress? Slot)
{
    /// <summary>
    /// Returns the tunnel address for frames to the node. For an encrypted network this is never its address on the underlay.
    /// </summary>
    public IPAddress? EndpointFor(Network network) => IntentBuilder.IsEncrypted(network) ? Secret : Vtep;
}

/// <summary>
/// What the intent needs to know about the other nodes. The object stays valid while only guests change, and its lists stay
/// the same objects until a row of <see cref="Ways"/> changes. Not thread-safe.
/// </summary>
internal sealed class OtherNodes
{
    private readonly NodeId _self;
    private readonly CatalogSnapshot _catalog;
    private readonly NodeId[] _absent;
    private readonly FrozenSet<NetworkUid> _closed;

    // Most networks have all nodes, and share one list.
    private readonly Dictionary<Encryption, ImmutableArray<PeerIntent>> _everyPeer;
    private readonly Dictionary<string, ImmutableArray<PeerIntent>> _peers = [];
    private readonly Dictionary<string, ImmutableArray<string>> _withoutKey = [];
    private ImmutableArray<TransitPeer> _routers;

    /// <param name="last">The result for an earlier catalog.</param>
    public OtherNodes(NodeId self, CatalogSnapshot catalog, HostObservations hosts, OtherNodes? last)
    {
        (_self, _catalog) = (self, catalog);
        Ways = WaysAfter(last?.Ways ?? KeyedTable<NodeId, HostWay>.Empty, hosts);
        _absent = [.. Ways.Keys.Where(node => catalog.Gossip.Members.Find(node) is not { IsActive: true })];
        _closed = MeshNeed.ClosedToNewNodes(catalog);
        bool hasSameWays = Ways == last?.Ways;
        _everyPeer = hasSameWays ? last!._everyPeer : [];
        _routers = hasSameWays && catalog.View.TransitRange == last!._catalog.View.TransitRange ? last._routers : default;
        ImmutableArray<IPAddress> vteps =
            [.. catalog.View.Nodes.Where(n => n.Key != self && HasNotLeft(n.Key, catalog)).Select(n => n.Value.Vtep).Distinct()];
        Vteps = last?.Vteps.SequenceEqual(vteps) == true ? last.Vteps : vteps;
    }

    /// <summary>The nodes to which frames may be sent.</summary>
    public KeyedTable<NodeId, HostWay> Ways { get; }

    /// <inheritdoc cref="DataplaneIntent.VtepMembers"/>
    public ImmutableArray<IPAddress> Vteps { get; }

    public static bool HasNotLeft(NodeId node, CatalogSnapshot catalog) =>
        catalog.Gossip.Members.Find(node) is not { Status: MemberStatus.Left };

    /// <summary>
    /// Returns the peers ordered by node id. A peer stays while its daemon is suspected or dead. It is removed only if the member has left, or if its host does
    /// not answer either. An active node is a peer before it has reported on the network, so that one pass completes a new overlay.
    /// The exception is a node that waits for the mesh.
    /// </summary>
    public ImmutableArray<PeerIntent> PeersOf(Network network)
    {
        if (!_peers.TryGetValue(network.Name, out ImmutableArray<PeerIntent> peers))
        {
            // The kernel of an absent node without a report may still have a deleted network with the same VNI, and its guests.
            IEnumerable<NodeId> mustReport = _closed.Contains(network.Uid) ? Ways.Keys : _absent;
            HashSet<NodeId> unaware = [.. mustReport.Where(node => _catalog.View.PartOf(network.Uid, node) is null)];
            peers = EveryPeer(network).RemoveAll(peer => !network.Spec.Nodes.Contains(peer.NodeUid) || unaware.Contains(peer.NodeUid));
            _peers[network.Name] = peers;
        }

        return peers;
    }

    /// <summary>True if this node must not set the network up yet (<see cref="MeshNeed.WaitingOn"/>).</summary>
    public bool WaitsForMesh(Network network) => _closed.Contains(network.Uid) && _catalog.View.PartOf(network.Uid, _self) is null;

    /// <inheritdoc cref="IntentBuilder.WithoutKey"/>
    public ImmutableArray<string> WithoutKey(Network network)
    {
        if (!_withoutKey.TryGetValue(network.Name, out ImmutableArray<string> names))
        {
            _withoutKey[network.Name] = names = [.. IntentBuilder.WithoutKey(network, _self, _catalog)];
        }

        return names;
    }

    /// <summary>Returns the nodes that route, ordered by id.</summary>
    /// <param name="range">The transit range of the catalog.</param>
    public ImmutableArray<TransitPeer> RoutersIn(IPNetwork range)
    {
        if (_routers.IsDefault)
        {
            _routers =
            [
                .. from way in Ways.Values
                   where way.Slot is not null
                   select new TransitPeer(way.Name, way.Node, TransitRange.AddressOf(range, way.Slot!), way.Vtep, way.Secret),
            ];
        }

        return _routers;
    }

    private ImmutableArray<PeerIntent> EveryPeer(Network network)
    {
        if (!_everyPeer.TryGetValue(network.Spec.Encryption, out ImmutableArray<PeerIntent> peers))
        {
            _everyPeer[network.Spec.Encryption] = peers =
            [
                .. from way in Ways.Values
                   let vtep = way.EndpointFor(network)
                   where vtep is not null
                   select new PeerIntent(vtep, way.Name, way.Node),
            ];
        }

        return peers;
    }

    private KeyedTable<NodeId, HostWay> WaysAfter(KeyedTable<NodeId, HostWay> ways, HostObservations hosts)
    {
        CatalogView view = _catalog.View;
        foreach (NodeId gone in ways.Keys.Where(node => !view.Nodes.ContainsKey(node)))
        {
            ways = ways.Without(gone);
        }

        foreach ((NodeId node, NodeFact fact) in view.Nodes)
        {
            bool isPeer = node != _self && !fact.VxlanDisabled && HasNotLeft(node, _catalog) && !hosts.IsGone(node);
            IPAddress? slot = view.Mesh.GetValueOrDefault(node);
            ways = ways.With(node, isPeer ? new HostWay(node, fact.Name, fact.Vtep, MeshIntents.AddressOf(node, view), slot) : null);
        }

        return ways;
    }
}
