using Kcore.Daemon.Cluster;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.ClusterAddresses;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Firewalls;
using Kcore.Daemon.Dataplane.Floating;
using Kcore.Daemon.Dataplane.HostBridges;
using Kcore.Daemon.Dataplane.HostNics;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Mesh.Membership;
using Kcore.Daemon.Dataplane.Probes.Links;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Daemon.Dataplane.Probes.Tunnels;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Daemon.Dhcp;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Composition;

internal static class DataplaneServices
{
    /// <summary>
    /// Registers what configures this host's kernel and helper programs as the catalog says: bridges, tunnels, rules, routes, DHCP, DNS and
    /// WireGuard. Also registers the probers, which check that packets reach the other nodes.
    /// </summary>
    public static IServiceCollection AddDataplane(this IServiceCollection services, DaemonOptions options) => services
        .AddSingleton(HomeNamespace.OfProcess)
        .AddSingleton(p => Supervisor(options.Node, p))
        .AddSingleton<DeletionGate>()
        .AddSingleton<DataplaneReports>()
        .AddSingleton<IDataplaneObserver>(p => p.GetRequiredService<DataplaneReports>())
        .AddSingleton(p => p.GetRequiredService<DataplaneReports>().Status)
        .AddSingleton(new Published<ServiceStatus>(ServiceStatus.None))
        .AddSingleton(new Published<MeshStatus>(MeshStatus.None))
        .AddSingleton(p => Keys(options.Node, p))
        .AddSingleton(p => Kernel(options.Node, p))
        .AddSingleton(p => p.GetRequiredService<HostProber>().Sights)
        .AddSingleton(p => p.GetRequiredService<DataplaneFeed>().Intended)
        .AddSingleton(p => new Probers(Prober(p, PathWay.Direct), Prober(p, PathWay.Mesh)))
        .AddSingleton(p => p.GetRequiredService<Probers>().Sightings)
        .AddSingleton<IFindingSource, KernelFindings>()
        .AddSingleton<IFindingSource, PathFindings>()
        .AddSingleton<IFindingSource, BarrierFindings>()
        .AddSingleton<GroupReports>()
        .AddSingleton<IFindingSource>(p => p.GetRequiredService<GroupReports>())
        .AddSingleton(p => Dhcp(options.Node, p))
        .AddSingleton(p => ActivatorUtilities.CreateInstance<NameServerProber>(p, TextList(options.Node, "name-servers.json")))
        .AddSingleton(p => ActivatorUtilities.CreateInstance<CheckedSubnets>(p, TextList(options.Node, "checked-subnets.json")))
        .AddSingleton(new JsonRecordFile<AddedPermit[]>(Path.Combine(options.Node.DataDir, "firewall.json"), AddedPermitJson.Default.AddedPermitArray))
        .AddSingleton(
            p => new Published<FirewallOpenings>(FirewallOpenings.Of(p.GetRequiredService<JsonRecordFile<AddedPermit[]>>().Read() ?? [])))
        .AddSingleton(p => ActivatorUtilities.CreateInstance<UplinkCards>(p, new JsonRecordFile<Dictionary<string, CardMemory>>(
            Path.Combine(options.Node.DataDir, "uplink-cards.json"), CardMemoryJson.Default.DictionaryStringCardMemory)))
        .AddSingleton(new NetworkdPorts("/run/systemd"))
        .AddHostBridges(options.Node)
        .AddLoop<DataplaneLoop>((kernel, token) => kernel.RunAsync(token))
        .AddLoop<HostProber>((hosts, token) => hosts.RunAsync(token))
        .AddLoop<Probers>((paths, token) => paths.Direct.RunAsync(token))
        .AddLoop<Probers>((paths, token) => paths.Mesh.RunAsync(token))
        .AddSingleton<IAddressKernel, AddressKernel>()
        .AddLoop<ClusterAddressLoop>((address, token) => address.KeepAsync(token))
        .AddSingleton<IFindingSource>(p => p.GetRequiredService<ClusterAddressLoop>())
        .AddReconciler<DataplaneFeed>()
        .AddLoop<LinkLoop>((links, token) => links.RunAsync(token))
        .AddSingleton(p => p.GetRequiredService<LinkLoop>().Status)
        .AddReconciler<LinkFacts>()
        .AddSingleton<IDirectProbe, DirectProbe>()
        .AddReconciler<AdvertisedWatch>()
        .AddReconciler<FloatingLoop>()
        .AddReconciler<TransitRangeLoop>()
        .AddReconciler<VlanProber>()
        .AddReconciler<DhcpLoop>()
        .AddReconciler<NameServerProber>()
        .AddReconciler<CheckedSubnets>()
        .AddSingleton(new Published<ServedHttps>(new ServedHttps(IsKnown: false, Port: null)))
        .AddSingleton<NodePortReview>()
        .AddReconciler<FirewallLoop>()
        .AddReconciler<ReloadCheck>()
        .AddMesh();

    private static IServiceCollection AddMesh(this IServiceCollection services) => services
        .AddSingleton(new Published<MeshTask>(MeshTask.Unknown))
        .AddSingleton(new Published<WantedRoutes>(new WantedRoutes(IsKnown: false, Routes: null)))
        .AddSingleton<IFindingSource, MeshFindings>()
        .AddReconciler<MeshLoop>()
        .AddLoop<MeshPathLoop>((paths, token) => paths.RunAsync(token))
        .AddReconciler<MeshSeeds>()
        .AddReconciler<MeshRoleLoop>()
        .AddReconciler<MeshChangeLoop>()
        .AddReconciler<RangeCheck>()
        .AddReconciler<MeshFacts>();

    private static IServiceCollection AddHostBridges(this IServiceCollection services, NodeOptions options) => services
        .AddSingleton(new JsonRecordFile<HostBridge>(Path.Combine(options.DataDir, "host-bridge.json"), HostBridgeJson.Default.HostBridge))
        .AddSingleton(new JsonRecordFile<LanBridge[]>(Path.Combine(options.DataDir, "lan-bridges.json"), LanBridgeJson.Default.LanBridgeArray))
        .AddSingleton(p => new HostBridgeScript(
            Path.Combine(Path.GetDirectoryName(Path.GetFullPath(options.Socket))!, "host-bridges"), p.GetRequiredService<UnitCommands>()))
        .AddSingleton<HostBridgeMover>()
        .AddSingleton<ReachProbe>()
        .AddSingleton<LanBridgeTrial>()
        .AddSingleton<LanBridgeRecords>()
        .AddSingleton(new Published<LanFailures>(LanFailures.None))
        .AddSingleton<BridgeFirewall>()
        .AddReconciler<BridgeFirewallCheck>()
        .AddReconciler<BridgeReturnCheck>()
        .AddReconciler<HostBridgeLoop>()
        .AddReconciler<LanBridgeLoop>();

    private static SupervisorKind KindOf(NodeOptions options) => options.Supervisor switch
    {
        "systemd" => SupervisorKind.Systemd,
        "process" => SupervisorKind.Process,
        _ => SupervisorDetection.Detect(),
    };

    private static IProgramSupervisor Supervisor(NodeOptions options, IServiceProvider p) => KindOf(options) == SupervisorKind.Systemd
        ? new SystemdSupervisor(new UnitFiles("/etc/systemd/system"), p.GetRequiredService<TimeProvider>())
        : new ChildSupervisor(p.GetRequiredService<HomeNamespace>(), p.GetRequiredService<TimeProvider>());

    private static MeshKeys Keys(NodeOptions options, IServiceProvider p)
    {
        var file = new MeshKeyFile(Path.Combine(options.DataDir, "wireguard.key"), p.GetRequiredService<NodeIdentity>().Id);
        MeshKeys keys = ActivatorUtilities.CreateInstance<MeshKeys>(p, file);
        keys.Load();
        return keys;
    }

    private static DataplaneLoop Kernel(NodeOptions options, IServiceProvider p)
    {
        DateTimeOffset bootedAt = p.GetRequiredService<TimeProvider>().GetUtcNow() - TimeSpan.FromMilliseconds(Environment.TickCount64);
        (SysctlJournal sysctls, UplinkJournal uplinks) = HostJournals.Open(options.DataDir, HostBoot.Id, bootedAt);
        return ActivatorUtilities.CreateInstance<DataplaneLoop>(p, sysctls, uplinks);
    }

    private static JsonRecordFile<string[]> TextList(NodeOptions options, string name) =>
        new(Path.Combine(options.DataDir, name), JournalJson.Default.StringArray);

    private static PathProber Prober(IServiceProvider p, PathWay way) => ActivatorUtilities.CreateInstance<PathProber>(p, way);

    private static DhcpLoop Dhcp(NodeOptions options, IServiceProvider p)
    {
        string runtime = Path.GetDirectoryName(Path.GetFullPath(options.Socket))!;
        return ActivatorUtilities.CreateInstance<DhcpLoop>(
            p, new DnsmasqFiles(Path.Combine(runtime, "dhcp")), new DnsmasqFiles(Path.Combine(runtime, "dns")), new NamespaceResolvers(NamespaceResolvers.Directory));
    }

    private sealed record Probers(PathProber Direct, PathProber Mesh)
    {
        public PathObservationSets Sightings => new(Direct.Sights, Mesh.Sights);
    }
}
