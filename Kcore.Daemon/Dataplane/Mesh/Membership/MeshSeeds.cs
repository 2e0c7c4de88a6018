using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Mesh.Membership;

/// <inheritdoc cref="Probes.Mesh.MeshSituation.Seeds"/>
/// <inheritdoc cref="Probes.Mesh.MeshSituation.Invited"/>
internal sealed record SeedEndpoints(ValueList<IPEndPoint> Seeds, ValueList<IPEndPoint> Invited)
{
    /// <summary>The gossip ports of the hosts under <c>--join</c>.</summary>
    public ValueList<IPEndPoint> Gossip { get; init; } = [];
}

/// <summary>Resolves the hosts at which this node knocks. It is a loop of its own, because a name server can take long.</summary>
internal sealed class MeshSeeds(
    DaemonOptions options, LocalNode self, NodeIdentity identity, ClusterLoop cluster, TimeProvider time, ILogger logger)
    : HostReconciler("the addresses of other hosts", time, logger)
{
    /// <summary>Long enough to install the package on the invited host.</summary>
    public static readonly TimeSpan InvitationTime = TimeSpan.FromHours(1);

    private const int InvitationsMax = 16;

    private static readonly TimeSpan _resolvePause = TimeSpan.FromSeconds(30), _retryPause = TimeSpan.FromSeconds(2);

    private readonly Lock _inviting = new();
    private readonly Published<ValueList<Invitation>> _invitations = new([]);

    private sealed record Invitation(IPEndPoint Endpoint, TimeSpan Until);

    public Published<SeedEndpoints> Current { get; } = new(new SeedEndpoints([], []));

    /// <summary>Makes this node call hosts that are about to join. Its NAT router then lets their answers in. Thread-safe.</summary>
    public void Invite(IEnumerable<IPEndPoint> endpoints)
    {
        using Lock.Scope one = _inviting.EnterScope();
        IEnumerable<Invitation> all = endpoints.Select(e => new Invitation(e, Now + InvitationTime)).Concat(_invitations.Current);
        _invitations.Replace([.. all.DistinctBy(invitation => invitation.Endpoint).Take(InvitationsMax)]);
    }

    /// <summary>Returns the endpoints of a host. The list is empty if the name is unknown.</summary>
    /// <param name="port">The port that the user has named, or 0.</param>
    public async Task<IPEndPoint[]> ResolveAsync(string host, int port, CancellationToken token)
    {
        try
        {
            return [.. (await Dns.GetHostAddressesAsync(host, token)).SelectMany(address => EndpointsAt(address, port))];
        }
        catch (SocketException)
        {
            return [];
        }
    }

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        List<IPEndPoint> seeds = [.. read.Read(identity.Mesh).TokenEndpoints];
        seeds.AddRange(read.Read(cluster.MembersInMesh).SelectMany(address => EndpointsAt(address, port: 0)));
        List<IPEndPoint> gossip = [];
        foreach ((string host, int port) in Seeds.Parse(options.Cluster.Join, defaultPort: 0))
        {
            IPEndPoint[] found = await ResolveAsync(host, port, token);
            seeds.AddRange(found);
            gossip.AddRange(found.Select(endpoint => new IPEndPoint(endpoint.Address, port == 0 ? self.GossipPort : port)));
            read.Within(found is [] ? _retryPause : _resolvePause);
        }

        Invitation[] open = [.. read.Read(_invitations).Where(invitation => invitation.Until > Now)];
        if (open is not [])
        {
            read.Within(_resolvePause);
        }

        var next = new SeedEndpoints([.. seeds.Distinct()], [.. open.Select(i => i.Endpoint)]) { Gossip = [.. gossip.Distinct()] };
        if (next != Current.Current)
        {
            Current.Replace(next);
        }
    }

    /// <summary>A named port may be that of gossip, so the usual WireGuard ports are asked too.</summary>
    private IEnumerable<IPEndPoint> EndpointsAt(IPAddress address, int port) =>
        from known in ((int[])[port, self.WireguardPort, MeshIntent.Port]).Distinct()
        where known != 0 && known != self.GossipPort
        select new IPEndPoint(address, known);
}
