using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.HostBridges;
using Kcore.Daemon.Dataplane.Mesh.Membership;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Firewalls;

/// <summary>Compares the host's firewall with the ports of this node (<see cref="NodePorts"/>). Not thread-safe.</summary>
internal sealed class NodePortReview(
    DaemonOptions options, LocalNode self, NodeIdentity identity, ClusterLoop cluster, ICatalog catalog, Published<Underlay> underlay,
    MeshSeeds seeds, Published<MeshTask> mesh, Published<ServedHttps> https, BridgeFirewall bridges, HomeNamespace home,
    TimeProvider time)
{
    /// <summary>How often a node without a cluster reads the firewall.</summary>
    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(5);

    /// <summary>Routes and further subnets change without a signal, so a result expires.</summary>
    private static readonly TimeSpan _lifetime = TimeSpan.FromSeconds(10);

    private Cached? _last;

    private sealed record Cached(ForeignRuleset Ruleset, NodePorts Ports, long At, FirewallReview Review);

    /// <exception cref="DataplaneException">The firewall cannot be read.</exception>
    public async Task<FirewallReview> ReviewAsync(ReconcileStatus status, Watch read, CancellationToken token)
    {
        // The data plane reads the firewall only for a member, but a join already needs the ports.
        ClusterPhase phase = read.Read(cluster.State, state => state.Phase).Phase;
        bool isSeeking = phase == ClusterPhase.Joining || identity.Cluster is null;
        ForeignRuleset ruleset = status.Firewall.Ruleset;
        if (isSeeking && ReferenceEquals(status, ReconcileStatus.None))
        {
            read.Within(_pollInterval);
            ruleset = await new NftProcess(home, time).ReadForeignAsync(token);
        }

        if (ruleset.BaseChains.IsEmpty)
        {
            return FirewallReview.None;
        }

        ServedHttps served = read.Read(https);
        NodePorts ports = PortsNow(status, read) with { HttpsPort = served.Port };
        if (_last is null || _last.Ruleset != ruleset || _last.Ports != ports || time.GetElapsedTime(_last.At) > _lifetime)
        {
            _last = new(ruleset, ports, time.GetTimestamp(), Review(ruleset, ports));
        }

        // Without the list of needed rules, none is removed. So a restart of the daemon does not close the port for HTTPS.
        return served.IsKnown ? _last.Review : _last.Review with { Permits = null };
    }

    private NodePorts PortsNow(ReconcileStatus status, Watch read)
    {
        Underlay host = read.Read(underlay);
        CatalogSnapshot now = read.Read(catalog.Current, Subscription.AllButGuests);
        SeedEndpoints known = read.Read(seeds.Current);
        bool isListening = read.Read(mesh).Situation is not null;
        IEnumerable<(IPAddress, IPAddress)> members =
            from node in now.View.Nodes
            where node.Key != self.Id && OtherNodes.HasNotLeft(node.Key, now)
            select (node.Value.HostAddress, node.Value.Vtep);

        // A join begins with the TCP port of gossip, so its rule is added first.
        return new NodePorts(host, [new("tcp", self.GossipPort), new("udp", self.GossipPort), new("tcp", self.RaftPort)])
        {
            TunnelPorts = status.Firewall.TunnelPorts,
            Members = [.. members],
            Contacts = [.. known.Seeds.Concat(known.Invited).Select(endpoint => endpoint.Address).Distinct()],
            UsesMdns = options.Cluster.Discovery == "mdns",
            MeshPort = isListening ? self.WireguardPort : null,
            Bridges = [.. bridges.Bridges()],
            ClusterAddress = ClusterAddress.Of(now.View),
        };
    }

    private FirewallReview Review(ForeignRuleset ruleset, NodePorts ports)
    {
        using RouteSocket socket = home.OpenRoute();
        IReadOnlyList<AddressInfo> addresses = socket.DumpAddresses();
        LinkInfo[] links = HostInterfaceReader.Relevant(socket, addresses);
        return ForeignFirewall.Review(ruleset, ports.Packets(HostInterfaceReader.Read(socket, links, addresses), DeviceTo));

        string? DeviceTo(IPAddress host)
        {
            int? index = socket.FindRoute(host)?.LinkIndex;
            return Array.Find(links, link => link.Index == index)?.Name;
        }
    }
}
