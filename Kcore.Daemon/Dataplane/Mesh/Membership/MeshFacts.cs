using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Mesh.Membership;

/// <summary>Publishes the candidates of this node, and during a change whether it reaches the others at their new addresses.</summary>
internal sealed class MeshFacts(
    LocalNode self, IOwnFacts cluster, ICatalog catalog, MeshRoleLoop role, MeshPathLoop paths, Published<MeshStatus> device,
    PeerConnector connector, RangeCheck range, TimeProvider time, ILogger logger) : HostReconciler("the report of the mesh", time, logger)
{
    /// <summary>Each node connects to this many others, so that the test of a large cluster is short.</summary>
    private const int TestedMax = 8;

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(500);

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        CatalogSnapshot now = read.Read(
            catalog.Current, facts => (role.SettingIn(facts.View), Own<MeshEndsFact>(facts), VotersOf(facts)));
        ValueList<IPEndPoint> candidates = read.Read(paths.News, news => news.Candidates).Candidates;
        MeshSetting setting = role.SettingIn(now.View);
        if (read.Read(cluster.State).Phase != ClusterPhase.Member)
        {
            return;
        }

        // The stored fact stays until the node has probed again.
        WantedRoutes wanted = read.Read(paths.Routes, routes => (routes.Routes?.IsSettled, RelaysOf(routes), Relayed(routes, now)));
        MeshEndsFact? published = Own<MeshEndsFact>(now);
        if (setting.Mode == MeshMode.Off || wanted.Routes?.IsSettled == true || published is null)
        {
            bool isNeeded = setting.Mode != MeshMode.Off && candidates is not [];
            var ends = new MeshEndsFact(candidates) { Relays = RelaysOf(wanted), RelayedVoters = Relayed(wanted, now) };
            await StateAsync(published, isNeeded ? ends : null, token);
        }

        MeshTestFact? test = Own<MeshTestFact>(now);
        if (!setting.NeedsTests)
        {
            await StateAsync(test, null, token);
        }
        else if (test != new MeshTestFact(setting.Step, Obstacle: null))
        {
            await StateAsync(test, await TestAsync(setting, now, token), token);
            read.Within(_pause);
        }
    }

    private static ValueList<NodeId> RelaysOf(WantedRoutes wanted)
    {
        ValueList<MeshRoute> peers = wanted.Routes?.Peers ?? [];
        HashSet<IPAddress?> used =
            [.. peers.Where(peer => peer.Endpoint is not null).Select(peer => MeshAddresses.RelayOf(peer.Endpoint!.Address))];
        return [.. peers.Where(peer => used.Contains(peer.Address)).Select(peer => peer.Node).Take(MeshEndsFact.RelaysMax)];
    }

    private static ValueList<NodeId> VotersOf(CatalogSnapshot now) => [.. now.View.Voters];

    private static ValueList<NodeId> Relayed(WantedRoutes wanted, CatalogSnapshot now) =>
    [
        .. (wanted.Routes?.Peers ?? [])
            .Where(peer => peer.Endpoint is not null && MeshAddresses.IsRelayed(peer.Endpoint.Address))
            .Select(peer => peer.Node).Where(now.View.Voters.Contains).Take(MeshEndsFact.RelaysMax),
    ];

    private T? Own<T>(CatalogSnapshot now) where T : class => MeshMembers.FactOf<T>(self.Id, now.View);

    private async Task StateAsync<T>(T? published, T? wanted, CancellationToken token) where T : class
    {
        if (!Equals(published, wanted))
        {
            await cluster.PutAsync([wanted is null ? FactCodec.Withdraw(published!) : FactCodec.Publish(wanted)], token);
        }
    }

    private async Task<MeshTestFact> TestAsync(MeshSetting setting, CatalogSnapshot now, CancellationToken token)
    {
        IPNetwork? tested = setting.TestedRange;
        string? user = tested is null ? null : await range.FindAsync(tested.Value, token);
        return user is null
            ? new MeshTestFact(setting.Step, await FindObstacleAsync(tested, now, token))
            : new MeshTestFact(setting.Step, $"on node {self.Name}, {user}") { IsRangeInUse = true };
    }

    /// <param name="tested">Null for the addresses of the hosts.</param>
    private async Task<string?> FindObstacleAsync(IPNetwork? tested, CatalogSnapshot now, CancellationToken token)
    {
        Member[] others = [.. now.Gossip.Members.Members.Where(m => m.IsActive && m.Id != self.Id).OrderBy(m => (m.Id < self.Id, m.Id))];
        bool entersMesh = tested is not null;
        if (entersMesh && device.Current.Address is null)
        {
            return $"node {self.Name} has no mesh device: {device.Current.Failure ?? paths.News.Current.Failure ?? "it is being created"}";
        }

        HashSet<NodeId> reached = [.. paths.Sights().Where(sight => sight.Answers).Select(sight => sight.Node)];
        Member? cutOff = entersMesh ? Array.Find(others, member => !reached.Contains(member.Id)) : null;
        if (cutOff is not null)
        {
            ushort port = now.View.Nodes.GetValueOrDefault(cutOff.Id)?.Wireguard?.Port ?? self.WireguardPort;
            return $"node {self.Name} does not reach node {cutOff.Name} at UDP port {port}";
        }

        string?[] obstacles = await Task.WhenAll(others.Take(TestedMax).Select(member => ConnectAsync(member, tested, now, token)));
        return Array.Find(obstacles, obstacle => obstacle is not null);
    }

    private async Task<string?> ConnectAsync(Member member, IPNetwork? tested, CatalogSnapshot now, CancellationToken token)
    {
        IPAddress? address = tested is null
            ? now.View.Nodes.GetValueOrDefault(member.Id)?.HostAddress
            : MeshMembers.AddressOf(member.Id, now.View, tested.Value);
        using var calls = new PeerCalls(connector);
        foreach (int port in (int[])[member.Endpoint.Port, member.RaftPort])
        {
            if (address is null || !await calls.TryOpenAsync(new IPEndPoint(address, port), member.Id, token))
            {
                string where = tested is null ? $"at {address}" : $"through {MeshIntent.Device}";
                return $"node {self.Name} cannot connect to TCP port {port} of node {member.Name} {where}";
            }
        }

        return null;
    }
}
