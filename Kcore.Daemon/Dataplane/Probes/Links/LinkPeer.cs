using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <summary>The way to one node through one link.</summary>
internal sealed record LinkPath(LinkEnd Own, LinkEnd Far)
{
    public IPNetwork Link => Own.Subnet;

    public bool IsAdvertised => Link == LinkEnd.Advertised;

    public bool IsUsable => Own.Fault == LinkFault.None && Far.Fault == LinkFault.None;

    /// <summary>The size of the largest packet that TCP sends on this path, in bytes.</summary>
    public int Mtu => Math.Min(Math.Min(Own.Mtu, Far.Mtu), Tunnels.PathPacket.BytesMax);
}

/// <summary>A node that shares at least one link with this one.</summary>
/// <param name="Port">Its gossip port, which receives the probes.</param>
/// <param name="Paths">In the order of preference. The last one is the advertised network.</param>
/// <param name="IsGone">Neither its daemon nor its kernel answers by the present route.</param>
internal sealed record LinkPeer(NodeId Node, int Port, ValueList<LinkPath> Paths, bool IsGone = false)
{
    public IPAddress Address => Paths[^1].Far.Address;

    /// <summary>Begins with the stored facts, because gossip may find a peer only through a link.</summary>
    public static ValueList<LinkPeer> Of(NodeIntent self, CatalogSnapshot now, HostObservations hosts)
    {
        LinkEnd advertised = new(LinkEnd.Advertised, self.Vtep, self.UnderlayInterface ?? "", self.UnderlayMtu);
        return
        [
            .. from id in now.View.Nodes.Keys.Order()
               let node = now.View.Nodes[id]
               let member = now.Gossip.Members.Find(id)
               where id != self.Uid && member?.Status != MemberStatus.Left && !node.Vtep.Equals(self.Vtep)
               let shared = self.Links.Join(node.Links, own => own.Subnet, far => far.Subnet, (own, far) => new LinkPath(own, far))
               where shared.Any()
               let port = member?.Endpoint.Port ?? self.ClusterPorts.GetValueOrDefault().Gossip
               select new LinkPeer(id, port, [.. shared, new LinkPath(advertised, AdvertisedEndOf(node))], hosts.IsGone(id)),
        ];
    }

    public static LinkEnd AdvertisedEndOf(NodeFact node) => new(LinkEnd.Advertised, node.Vtep, node.UnderlayInterface, node.UnderlayMtu);
}
