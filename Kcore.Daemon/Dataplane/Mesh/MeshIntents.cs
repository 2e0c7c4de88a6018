using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>Derives the wanted state of the encrypted mesh from the catalog. Without side effects.</summary>
internal static class MeshIntents
{
    /// <summary>Returns null while this node has no address in the mesh or no key.</summary>
    public static MeshIntent? Of(LocalNode self, Underlay underlay, CatalogSnapshot catalog, Func<NodeId, bool> hasNotLeft) =>
        AddressOf(self.Id, catalog.View) is { } own
            ? new MeshIntent(
                own,
                KernelFacts.MeshMtu(PathMtu.Limit(underlay.Mtu, catalog.View), underlay.NodeAddress, underlay.IsInMesh),
                [
                    .. catalog.View.Nodes
                        .Where(n => n.Key != self.Id && !n.Value.VxlanDisabled && hasNotLeft(n.Key) && AddressOf(n.Key, catalog.View) is not null)
                        .OrderBy(n => n.Key)
                        .Select(n => new MeshPeer(
                            n.Value.Name, n.Value.Wireguard!.Key, new IPEndPoint(n.Value.HostAddress, n.Value.Wireguard.Port),
                            catalog.View.Mesh[n.Key])),
                ])
            {
                ListenPort = self.WireguardPort,
            }
            : null;

    /// <summary>Returns the device of a node that reaches the others through the mesh.</summary>
    /// <param name="networks">Null while it is not known whether this node has encrypted networks.</param>
    public static MeshIntent Of(MeshRoutes routes, DataplaneIntent? networks, Underlay underlay, ushort port)
    {
        IPAddress own = routes.Address;
        IPAddress[] secret = networks?.Mesh is null ? [] : [networks.Mesh.Address];
        IPNetwork[] relays = routes.IsSettled ? [] : [MeshAddresses.RelayRange];
        IPNetwork[] encrypted = networks is { Self.DeletionsHeldBack: null } ? [] : [MeshPool.Network];
        int mtu = KernelFacts.MeshMtu(networks?.Self.UnderlayMtu ?? underlay.Mtu, underlay.NodeAddress, underlay.IsInMesh);
        return new MeshIntent(First(own), mtu, [.. routes.Peers.Select(PeerOf)])
        {
            ListenPort = port,
            IsUnderlay = true,
            Further = [.. Later(own), .. secret, .. routes.Relays.Select(relay => MeshAddresses.Via(relay, own))],
            Undecided = [.. relays, .. encrypted],
        };

        IPAddress First(IPAddress node) => MeshAddresses.Moved(node, routes.Ranges[0]);

        IEnumerable<IPAddress> Later(IPAddress node) => routes.Ranges.Skip(1).Select(range => MeshAddresses.Moved(node, range));

        // Every peer may relay for this node, and this node for every peer. So the allowed addresses never change.
        MeshPeer PeerOf(MeshRoute peer) => new(peer.Node.Short, peer.Key, peer.Endpoint, First(peer.Address))
        {
            Choice = peer.Choice,
            NeedsKeepalive = peer.NeedsKeepalive,
            Further = MeshAddresses.IsTemporary(peer.Address) || MeshAddresses.IsTemporary(own) ? [] :
            [
                .. Later(peer.Address).Select(address => new IPNetwork(address, 32)),
                new IPNetwork(MeshAddresses.In(MeshPool.Network, peer.Address), 32),
                new IPNetwork(MeshAddresses.Via(own, peer.Address), 32),
                MeshAddresses.RangeOfRelay(peer.Address),
            ],
        };
    }

    /// <summary>Returns the node's tunnel address inside the mesh. Null if it has no address or has not published a key.</summary>
    public static IPAddress? AddressOf(NodeId node, CatalogView view) =>
        view.Nodes.TryGetValue(node, out NodeFact? fact) && fact.Wireguard is not null ? view.Mesh.GetValueOrDefault(node) : null;
}
