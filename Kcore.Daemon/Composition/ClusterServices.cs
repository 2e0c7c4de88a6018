using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Discovery;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Maintenance;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Operations.Keys;
using Kcore.Daemon.Peers;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Composition;

internal static class ClusterServices
{
    /// <summary>
    /// Registers what finds the other nodes, founds or joins a cluster with them, and maintains the connection: addresses, keys, gossip, and streams
    /// between nodes.
    /// </summary>
    public static IServiceCollection AddCluster(this IServiceCollection services, DaemonOptions options)
    {
        services
            .AddSingleton(Ring)
            .AddSingleton<PeerKeys>()
            .AddSingleton<KeyMail>()
            .AddSingleton<HeldToken>()
            .AddSingleton(new Published<Roster>(Roster.None))
            .AddSingleton(p => new SideChannel { Mail = p.GetRequiredService<KeyMail>() })
            .AddSingleton(p => new ClusterTls(p.GetRequiredService<KeyRing>(), p.GetRequiredService<NodeIdentity>().Id.Value, p.GetRequiredService<TimeProvider>()))
            .AddSingleton<PeerConnector>()
            .AddSingleton(p => p.GetRequiredService<PeerConnector>().Detours)
            .AddSingleton(ConnectDetours)
            .AddReconciler<DetourLoop>()
            .AddSingleton(Watch)
            .AddSingleton(p => p.GetRequiredService<UnderlayWatch>().Current)
            .AddSingleton(p => ActivatorUtilities.CreateInstance<DuplicateNodeDetector>(p, p.GetRequiredService<LocalNode>().Name))
            .AddSingleton(Reports)
            .AddSingleton(p => new ClusterLoop(Parts(p)))
            .AddSingleton(p => p.GetRequiredService<ClusterLoop>().State)
            .AddReconciler<UnderlayWatch>()
            .AddSingleton<IFindingSource, ClusterFindings>()
            .AddSingleton(p => ActivatorUtilities.CreateInstance<OwnKeys>(p, options.Cluster.KeyFile, p.GetRequiredService<NodeData>().Keys))
            .AddSingleton<IFindingSource>(p => p.GetRequiredService<OwnKeys>())
            .AddSingleton<KeyRequests>()
            .AddReconciler<AddressProber>()
            .AddSingleton<IOwnFacts>(p => p.GetRequiredService<ClusterLoop>())
            .AddFirstLoop((p, token) => p.GetRequiredService<ClusterLoop>().RunAsync(token))

            // A new node joins before the other loops start, and the member connects back to this listener.
            .AddFirstLoop((p, token) => Members(p).RunAsync(token))
            .AddReconciler<KeyLoop>()
            .AddLoop((p, token) => Consensus(p).RunAsync(token));
        return options.Cluster.Discovery == "mdns"
            ? services.AddSingleton<IMdnsNetwork, LinuxMdnsNetwork>().AddLoop<MdnsDiscovery>((discovery, token) => discovery.RunAsync(token))
            : services;
    }

    private static KeyRing Ring(IServiceProvider p)
    {
        RingContent keys = p.GetRequiredService<NodeData>().Keys;
        var ring = new KeyRing(keys.ActiveKey.Secret);
        keys.ApplyTo(ring);
        return ring;
    }

    private static DetourLoop ConnectDetours(IServiceProvider p)
    {
        (PeerConnector connector, CatalogHub catalog) = (p.GetRequiredService<PeerConnector>(), p.GetRequiredService<CatalogHub>());
        connector.RelaysTo = node =>
            connector.Detours.RelaysTo(node, catalog.Current.Current.Gossip.Members, catalog.Current.Current.View.Voters);
        return new DetourLoop(connector, FindMember(p), p.GetRequiredService<TimeProvider>(), p.GetRequiredService<ILogger>());
    }

    private static Func<NodeId, Member?> FindMember(IServiceProvider p)
    {
        ClusterLoop cluster = p.GetRequiredService<ClusterLoop>();
        return node => cluster.View.Current.Members.Find(node);
    }

    private static UnderlayWatch Watch(IServiceProvider p)
    {
        DaemonOptions options = p.GetRequiredService<DaemonOptions>();
        return new UnderlayWatch(
            options.Node.Advertise,
            LastAdvertised(p.GetRequiredService<CatalogStore>(), p.GetRequiredService<NodeIdentity>()),
            p.GetRequiredService<TimeProvider>(),
            p.GetRequiredService<ILogger>(),
            options.Dataplane.GatewayInterface,
            () => p.GetRequiredService<ClusterLoop>().Peers(),
            options.Dataplane.TrustedNames())
        {
            Demands = () => DemandsOf(p.GetRequiredService<ICatalog>().Current.Current.View, p.GetRequiredService<LocalNode>().Id),
        };
    }

    private static LinkDemands? DemandsOf(CatalogView view, NodeId self) =>
        view.Nodes.ContainsKey(self) ? new LinkDemands(ClusterLinks.Of(view), PathMtu.Of(view)) : null;

    /// <summary>Returns the addresses that this node last advertised to the others.</summary>
    private static Underlay LastAdvertised(CatalogStore store, NodeIdentity identity)
    {
        Underlay host = Underlay.None;
        IPAddress? router = null;
        if (store.Find(identity.Id, FactKeys.Node) is { } entry && FactCodec.TryDecode(entry, out NodeFact? fact))
        {
            var address = new AdvertisedAddress.Chosen(fact.HostAddress, fact.UnderlayInterface, "this node has advertised it before");
            host = new Underlay(address, fact.UnderlayMtu) { Links = fact.Links };
            router = fact.Site?.PublicAddress;
        }

        IPAddress? own = identity.MeshAddress;
        return own is null ? host : host with { Mesh = new MeshUse(own, IsAdvertised: true) { RouterAddress = router } };
    }

    private static GossipReports Reports(IServiceProvider p)
    {
        DuplicateNodeDetector twins = p.GetRequiredService<DuplicateNodeDetector>();
        return new GossipReports(p.GetRequiredService<EventLog>(), twins.Suspect, twins.Silenced, p.GetRequiredService<TimeProvider>(), p.GetRequiredService<ILogger>());
    }

    /// <summary>Everything that the cluster loop uses. Tests replace single parts.</summary>
    internal static ClusterLoopParts Parts(IServiceProvider p)
    {
        DaemonOptions options = p.GetRequiredService<DaemonOptions>();
        UnderlayWatch underlay = p.GetRequiredService<UnderlayWatch>();
        LocalNode self = p.GetRequiredService<LocalNode>();
        return new ClusterLoopParts
        {
            Options = options.Cluster,
            Membership = options.Membership,
            NodeName = self.Name,
            Software = new NodeSoftware(FeatureLevel.Current, self.Version),
            Identity = p.GetRequiredService<NodeIdentity>(),
            Ring = p.GetRequiredService<KeyRing>(),
            PeerKeys = p.GetRequiredService<PeerKeys>(),
            KeyWasMade = p.GetRequiredService<NodeData>().KeyWasMade,
            Connector = p.GetRequiredService<PeerConnector>(),
            Discovery = p.GetService<MdnsDiscovery>(),
            Underlay = underlay.Current,
            ChooseAddress = underlay.Look,
            Catalog = p.GetRequiredService<CatalogStore>(),
            Consensus = p.GetRequiredService<IClusterConsensus>(),
            Observer = p.GetRequiredService<GossipReports>(),
            AwaitsKeyChange = node => AwaitsKeyChange(p, node),
            Side = p.GetRequiredService<SideChannel>(),
            UrgencyOf = FactUrgency.Of,
            IsReport = FactUrgency.IsReport,
            Forgotten = RemovalLoop.Forgotten,
            Events = p.GetRequiredService<EventLog>(),
            Twins = p.GetRequiredService<DuplicateNodeDetector>(),
            Time = p.GetRequiredService<TimeProvider>(),
            Logger = p.GetRequiredService<ILogger>(),
        };
    }

    private static bool AwaitsKeyChange(IServiceProvider p, NodeId node)
    {
        Roster roster = Rosters.Of(p.GetRequiredService<ICatalog>().Current.Current, p.GetRequiredService<NodeIdentity>().Cluster);
        return roster.Delays(node, p.GetRequiredService<OwnKeys>().Content);
    }

    /// <summary>Accepts the streams for membership, catalog and keys.</summary>
    private static PeerListener Members(IServiceProvider p)
    {
        ClusterLoop cluster = p.GetRequiredService<ClusterLoop>();
        return Listener(p, p.GetRequiredService<DaemonOptions>().Cluster.GossipPort, new Dictionary<StreamKind, StreamHandler>
        {
            [StreamKind.Gossip] = cluster.HandleGossipAsync,
            [StreamKind.Hello] = cluster.HandleHelloAsync,
            [StreamKind.Join] = cluster.HandleJoinAsync,
            [StreamKind.Keys] = p.GetRequiredService<KeyRequests>().HandleAsync,
            [StreamKind.SealedKeys] = (_, body, reply, token) => p.GetRequiredService<KeyDesk>().HandleAsync(body, reply, token),
        });
    }

    /// <summary>Accepts the streams of the replicated log and forwarded API requests.</summary>
    private static PeerListener Consensus(IServiceProvider p)
    {
        ConsensusStreams streams = p.GetRequiredService<ConsensusStreams>();
        return Listener(
            p,
            p.GetRequiredService<DaemonOptions>().Cluster.RaftPort,
            new Dictionary<StreamKind, StreamHandler>
            {
                [StreamKind.LogReport] = streams.HandleReportAsync,
                [StreamKind.Transfer] = streams.HandleTransferAsync,
            },
            new Dictionary<StreamKind, SessionHandler>
            {
                [StreamKind.Raft] = streams.ReceiveAsync,
                [StreamKind.Propose] = streams.HandleProposalsAsync,
                [StreamKind.Read] = streams.HandleReadsAsync,
                [StreamKind.Api] = p.GetRequiredService<ForwardedRequests>().ServeAsync,
                [StreamKind.Replica] = p.GetRequiredService<ReplicaStreams>().ServeAsync,
                [StreamKind.Relay] = new PeerRelay(FindMember(p), p.GetRequiredService<TimeProvider>()).ServeAsync,
            });
    }

    private static PeerListener Listener(
        IServiceProvider p, int port, Dictionary<StreamKind, StreamHandler> handlers, Dictionary<StreamKind, SessionHandler>? sessions = null) =>
        new(new IPEndPoint(IPAddress.Any, port), p.GetRequiredService<ClusterTls>(), handlers, p.GetRequiredService<TimeProvider>(), p.GetRequiredService<ILogger>(), sessions);
}
