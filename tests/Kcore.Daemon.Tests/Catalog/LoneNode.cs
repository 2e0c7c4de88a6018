using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Composition;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Events;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Reconciliation;
using Kcore.TestKit;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Catalog;

/// <summary>
/// A cluster with a single node that does not change the kernel. The rooms are registered as in the daemon, so it has the real loops, log and database. Its
/// address is on loopback.
/// </summary>
internal sealed class LoneNode : IAsyncDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-node-");
    private readonly CancellationTokenSource _stop = new();
    private readonly DaemonLog _log = new("error");
    private readonly NodeData _data;
    private readonly ServiceProvider _rooms;
    private Task _running = Task.CompletedTask;

    public LoneNode()
    {
        DaemonOptions options = OptionsIn(_directory.FullName);
        _data = NodeData.Open(options, NullLogger.Instance);
        _rooms = AddModules(new ServiceCollection(), options, _data, _log).BuildServiceProvider();
        Consensus.Connect(Cluster, Catalog, Proposals);
    }

    private static Underlay Underlay => new(new AdvertisedAddress.Chosen(IPAddress.Loopback, "lo", "a test"), 1500);

    public ClusterLoop Cluster => _rooms.GetRequiredService<ClusterLoop>();

    public CatalogHub Catalog => _rooms.GetRequiredService<CatalogHub>();

    public LocalNode Self => _rooms.GetRequiredService<LocalNode>();

    public NodeIdentity Identity => _data.Identity;

    public ClusterConsensus Consensus => _rooms.GetRequiredService<ClusterConsensus>();

    public ProposalClient Proposals => _rooms.GetRequiredService<ProposalClient>();

    public QuorumMonitor Quorum => _rooms.GetRequiredService<QuorumMonitor>();

    public EventLog Events => _rooms.GetRequiredService<EventLog>();

    public ConfirmedCatalog Confirmed => _rooms.GetRequiredService<ConfirmedCatalog>();

    /// <summary>Returns the settings of a node that has all its files below a directory.</summary>
    public static DaemonOptions OptionsIn(string directory) => DaemonOptions.Load(null, new Dictionary<string, string?>
    {
        ["Node:Name"] = "node-a",
        ["Node:DataDir"] = Directory.CreateDirectory(Path.Combine(directory, "data")).FullName,
        ["Node:Socket"] = Path.Combine(Directory.CreateDirectory(Path.Combine(directory, "run")).FullName, "kcored.sock"),
        ["Node:Supervisor"] = "process",
        ["Cluster:KeyFile"] = Path.Combine(directory, "cluster.key"),
        ["Cluster:GossipPort"] = TestPorts.Reserve().ToString(CultureInfo.InvariantCulture),
        ["Cluster:Discovery"] = "off",
    });

    /// <summary>
    /// Registers the rooms. If a host runs their loops, the node neither accepts connections nor sends anything to the networks of the machine.
    /// </summary>
    public static IServiceCollection AddModules(IServiceCollection services, DaemonOptions options, NodeData data, DaemonLog log) => services
        .AddHost(options, log)
        .AddPersistence(data, options.Node)
        .WithoutLoops(room => room.AddCluster(options))
        .AddSingleton(new Published<Underlay>(Underlay))
        .AddSingleton(p => new ClusterLoop(ClusterServices.Parts(p) with { Underlay = p.GetRequiredService<Published<Underlay>>(), ChooseAddress = _ => { } }))
        .AddLoop<ClusterLoop>((cluster, token) => cluster.RunAsync(token))
        .AddCatalog(options, "0.1.0")
        .AddConsensus(options.Node)
        .AddNics();

    /// <summary>Returns a service of the registered rooms. Their other loops do not run by themselves.</summary>
    public T Get<T>()
        where T : notnull => _rooms.GetRequiredService<T>();

    /// <summary>Starts the node and returns when it is a member of its cluster.</summary>
    public async Task StartAsync()
    {
        _running = Task.WhenAll(Cluster.RunAsync(_stop.Token), Catalog.RunAsync(_stop.Token), Events.RunAsync(_stop.Token));
        Task member = Cluster.State.WhenAsync(s => s.Phase == ClusterPhase.Member, default);
        await Task.WhenAny(member, _running).WaitAsync(TimeSpan.FromSeconds(30));
        Assert.True(member.IsCompletedSuccessfully);
        await Catalog.Current.WhenAsync(s => s.Gossip.Members.Members.Length == 1 && s.View.Admissions.Length == 1, default).WaitAsync(TimeSpan.FromSeconds(30));
    }

    /// <summary>Stores the address of another node, as after joining a cluster whose nodes have not sent anything yet.</summary>
    public void RememberContact(string address) => _data.Identity.RememberContacts([address]);

    public NetworkService Networks(bool vxlanDisabled, TimeProvider? time = null, bool hasDefault = true) => new(
        new DataplaneOptions { DefaultNetwork = hasDefault },
        Cluster,
        Catalog,
        Self with { VxlanDisabled = vxlanDisabled },
        new HostDevices(new Published<Underlay>(Underlay), null, () => Devices),
        Events,
        time ?? TimeProvider.System,
        NullLogger.Instance);

    /// <summary>The interfaces of the host, which networks can use as uplinks.</summary>
    public ImmutableArray<HostInterface> Devices { get; set; } =
    [
        new("lo", InterfaceKind.Loopback, true, [IPAddress.Loopback]),
        new("eth0", InterfaceKind.Link, true, [IPAddress.Parse("192.168.1.10")], DefaultRouteMetric: 0)
        {
            Subnets = [IPNetwork.Parse("192.168.0.0/23")],
            DefaultGateway = IPAddress.Parse("192.168.1.1"),
        },
        new("eth1", InterfaceKind.Link, true, []),
    ];

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _rooms.DisposeAsync();
        _data.Dispose();
        _log.Dispose();
        _directory.Delete(recursive: true);
        _stop.Dispose();
    }
}
