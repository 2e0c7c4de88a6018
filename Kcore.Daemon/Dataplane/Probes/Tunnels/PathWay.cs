using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

/// <summary>This node's end of a path.</summary>
/// <param name="Mtu">The size of the largest IPv4 packet that can be sent, in bytes.</param>
internal sealed record PathEnd(IPAddress Address, int Mtu);

/// <summary>How tunnel packets travel between nodes: directly or inside the encrypted mesh. Each way is probed separately.</summary>
internal sealed record PathWay(bool IsEncrypted, PathRules Rules)
{
    public static PathWay Direct { get; } = new(false, new PathRules());

    /// <summary>Inside the mesh a path counts as broken only after 12 s, because WireGuard repeats a handshake only every 5 s.</summary>
    public static PathWay Mesh { get; } = new(true, new PathRules { BrokenCount = 24 });

    /// <summary>Returns null while this node has no address for this way.</summary>
    public PathEnd? EndOf(NodeId self, Underlay link, CatalogView view)
    {
        int carried = PathMtu.Limit(link.Mtu, view);
        int mtu = IsEncrypted || link.IsInMesh ? KernelFacts.MeshMtu(carried, link.NodeAddress, link.IsInMesh) : carried;
        IPAddress? address = IsEncrypted ? view.Mesh.GetValueOrDefault(self) : link.NodeAddress;
        return address is null ? null : new PathEnd(address, mtu);
    }

    public IPAddress? AddressOf(NodeId node, CatalogView view) =>
        IsEncrypted ? MeshIntents.AddressOf(node, view) : view.Nodes.TryGetValue(node, out NodeFact? fact) ? fact.Vtep : null;
}
