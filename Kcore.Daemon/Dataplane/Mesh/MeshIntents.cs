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
                KernelFacts.MeshMtu(PathMtu.Limit(underlay.Mtu, catalog.View), underlay.Advertised.Address),
                [
                    .. catalog.View.Nodes
                        .Where(n => n.Key != self.Id && !n.Value.VxlanDisabled && hasNotLeft(n.Key) && AddressOf(n.Key, catalog.View) is not null)
                        .OrderBy(n => n.Key)
                        .Select(n => new MeshPeer(
                            n.Value.Name, n.Value.Wireguard!.Key, new IPEndPoint(n.Value.Vtep, n.Value.Wireguard.Port), catalog.View.Mesh[n.Key])),
                ])
            {
                ListenPort = self.WireguardPort,
            }
            : null;

    /// <summary>Returns the node's tunnel address inside the mesh. Null if it has no address or has not published a key.</summary>
    public static IPAddress? AddressOf(NodeId node, CatalogView view) =>
        view.Nodes.TryGetValue(node, out NodeFact? fact) && fact.Wireguard is not null ? view.Mesh.GetValueOrDefault(node) : null;
}
