using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Dataplane.Mesh.Membership;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Keys;

/// <summary>Helps a new host and this cluster to reach each other: the token names members, or a member calls the host.</summary>
internal sealed class JoinRoutes(LocalNode self, ICatalog catalog, Published<Underlay> underlay, MeshSeeds seeds, MeshPathLoop paths)
{
    /// <summary>Returns the endpoints for a token. A cluster in one LAN has none.</summary>
    public ValueList<IPEndPoint> Endpoints()
    {
        CatalogSnapshot now = catalog.Current.Current;
        Underlay host = underlay.Current;
        ValueList<IPEndPoint> own = MeshMembers.OwnEndpoints(host, self.WireguardPort);
        if (!host.IsInMesh)
        {
            return host.Exposure.PublicNics is [] ? [] : [.. own.Where(IsPublic).Take(JoinToken.EndpointsMax)];
        }

        // An address that a host has itself is more likely to be open than that of a NAT router.
        HashSet<NodeId> direct = [.. paths.Sights().Where(IsDirect).Select(sight => sight.Node), self.Id];
        IEnumerable<IPEndPoint> outside =
            from node in now.View.Nodes
            where direct.Contains(node.Key)
            from endpoint in MeshMembers.FactOf<MeshEndsFact>(node.Key, now.View)?.Candidates ?? []
            where IsPublic(endpoint)
            orderby node.Value.Exposure.PublicNics is [], endpoint.Port != node.Value.Wireguard?.Port, node.Key != self.Id, node.Key
            select endpoint;
        return [.. outside.Distinct().Take(JoinToken.EndpointsMax - 1).Append(own[0]).Distinct()];

        static bool IsDirect(MeshSight sight) => sight.Answers && !MeshAddresses.IsRelayed(sight.Endpoint!.Address);

        static bool IsPublic(IPEndPoint endpoint) => AddressScope.IsPublic(endpoint.Address);
    }

    /// <exception cref="RefusedException">The text names no host.</exception>
    public async Task<ChangeReceipt> InviteAsync(InviteRequest request, CancellationToken token)
    {
        Remedy help = Remedy.Run("kctl cluster token --help");
        List<IPEndPoint> endpoints = [];
        try
        {
            foreach ((string host, int port) in Seeds.Parse(request.Hosts, defaultPort: 0))
            {
                IPEndPoint[] found = await seeds.ResolveAsync(host, port, token);
                endpoints.AddRange(found is not [] ? found : throw Errors.NotFound($"the name '{host}' has no address", help));
            }
        }
        catch (FormatException e)
        {
            throw Errors.Invalid($"hosts: {e.Message}", help);
        }

        seeds.Invite(endpoints is not [] ? endpoints : throw Errors.Invalid("the request names no host", help));
        return new ChangeReceipt("invited", "Host", string.Join(',', endpoints), self.Name);
    }
}
