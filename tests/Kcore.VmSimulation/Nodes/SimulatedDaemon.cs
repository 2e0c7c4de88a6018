using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Composition;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Dataplane.Probes.Links;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Operations.Placement;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Health;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Qemu;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Kcore.VmSimulation.Nodes;

/// <summary>One life of a daemon: the services and loops of the room Vms, as the product registers them, with fakes behind their seams.</summary>
internal sealed class SimulatedDaemon : ILogger
{
    private readonly SimulatedNode _node;
    private readonly ServiceProvider _services;
    private readonly CancellationTokenSource _stopping = new();
    private Task _loops = Task.CompletedTask;

    public SimulatedDaemon(SimulatedNode node, StateDatabase database)
    {
        _node = node;
        Process = new SimulatedProcess(node.Machine, "kcored");
        View = new ClusterView(node, Process);
        var peers = new PeerCalls(node, Process, View);
        var programs = new SimulatedPrograms(Process);
        _services = new ServiceCollection()
            .AddVms(Options).AddSingleton(Options.Node)
            .AddSingleton(new Published<HostObservations>(HostObservations.None))
            .AddSingleton(node).AddSingleton(View).AddSingleton(database).AddSingleton<TimeProvider>(Process).AddSingleton<ILogger>(this)
            .AddSingleton(new LocalNode(node.Id, node.Name, node.IsWitness, "0.1.0") { IsWitness = node.IsWitness })
            .AddSingleton(NodeIdentity.Load(new MetaStore(database), node.Name, this))
            .AddSingleton(new EventLog(database, Process, node.Name, this))
            .AddSingleton(services => ActivatorUtilities.CreateInstance<SharedRoots>(services, Machine.Directories))
            .AddSingleton(services => Machine.Directories with { Sharing = services.GetRequiredService<SharedRoots>() })
            .AddSingleton(new VmUnits("/usr/sbin/kcored", Machine.Directories)).AddSingleton(HomeNamespace.OfProcess)
            .AddSingleton<ICatalog>(View).AddSingleton<IConfirmedCatalog>(View).AddSingleton<IProposals>(View).AddSingleton<IQuorum>(View)
            .AddSingleton<IOwnFacts>(View).AddSingleton<IVmDestination>(peers).AddSingleton<IReplicaHost>(peers)
            .AddSingleton<IVmReferences, NoReferences>().AddSingleton(View.Detours).AddLinks()
            .AddSingleton<IDiskPrograms>(programs).AddSingleton<ICapabilityProbe>(programs)
            .AddSingleton((IProgramSupervisor?)node.Machine.Systemd ?? new SimulatedChildren(Process))
            .AddSingleton(node.Cluster.ComparesOften ? ComparisonRules.Usual with { Interval = TimeSpan.FromSeconds(30) } : ComparisonRules.Usual)
            .AddSingleton<AttachmentTable>().AddSingleton<DataplaneReports>().AddSingleton<NicLoop>().AddSingleton<MoveService>().AddSingleton<NicRenames>()
            .AddSingleton<NicAddresses>()
            .AddSingleton<SimulatedNics>().AddSingleton<INics>(services => services.GetRequiredService<SimulatedNics>())
            .BuildServiceProvider();
        Table = Get<VmTable>();
        Get<EventLog>().Observe(item => Process.Deliver(() => node.Cluster.NoteEvent(node, item)));
    }

    public SimulatedProcess Process { get; }

    public ClusterView View { get; }

    public VmTable Table { get; }

    public Finding[] Findings => Process.Run(() =>
        new IFindingSource[]
        {
            Get<VmHealth>(), Get<ProtectionService>(), Get<ReplicaFailover>(), Get<DiskDisposal>(), new LostVms(Table, Machine.Directories),
        }.SelectMany(source => source.Findings).ToArray());

    /// <summary>VMs begin with empty disks, because the cache of images uses real files. Its directory cannot exist.</summary>
    private static DaemonOptions Options { get; } = DaemonOptions.Load(null, new() { ["vms:dataDir"] = "/dev/null/vms" });

    /// <summary>Whether the API turns an exception into an answer that names a cause, as opposed to a bug.</summary>
    public static bool IsRefusal(Exception e) =>
        e is ObstacleException or IOException or InvalidDataException or OperationCanceledException or TimeoutException;

    public T Get<T>()
        where T : notnull => _services.GetRequiredService<T>();

    public void Start() => Process.Spawn(async () =>
    {
        View.Show();

        // The endpoints need these. They remove unfinished files or note the time when they are created.
        _ = (Get<VmSnapshots>(), Get<DiskWriter>(), Get<VmFailover>());
        IReconciler[] upkeeps =
        [
            Get<StartGate>(), Get<SimulatedNics>(), Get<NicLoop>(), Get<VmLoop>(), Get<ProtectionLoop>(), Get<ComparisonLoop>(),
            Get<VmFacts>(), Get<DriveWatch>(), Get<DriveFacts>(), Get<RootWatch>(), Get<DiskErrorLoop>(), Get<LeftSnapshotLoop>(),
            Get<AdvertisedWatch>(), Get<LanFollowing>(), Get<ReplicaSuccession>(),
        ];
        Task[] loops = [NoteRecordsAsync(), .. upkeeps.Select(upkeep => upkeep.RunAsync(_stopping.Token))];
        _loops = Task.WhenAll(loops);
        await await Task.WhenAny(loops);
    });

    /// <summary>Ends the daemon as <c>systemctl stop</c> does.</summary>
    public async Task StopAsync()
    {
        _node.Cluster.NoteFault();
        Process.Deliver(() => Process.Spawn(async () =>
        {
            await Get<ProtectionEnd>().StoppingAsync();
            await _stopping.CancelAsync();
            await _loops.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Process.Exit(0);
        }));
        await Process.Scheduler.UntilAsync(() => !Process.IsAlive, 30);
        Process.Exit();
    }

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => Process.IsAlive && logLevel >= LogLevel.Warning;

    void ILogger.Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        _node.Machine.Note("logs: " + formatter(state, exception));
        if (exception is not null)
        {
            Process.Scheduler.Fail($"{_node.Name} has logged an unexpected {exception}");
        }
    }

    private async Task NoteRecordsAsync()
    {
        VmSet before = Table.Current.Current;
        Array.ForEach([.. before.Records.Values.Select(Describe)], _node.Machine.Note);
        await Table.Current.WhenAsync(
            set =>
            {
                Array.ForEach([.. set.Records.Values.Select(Describe).Except(before.Records.Values.Select(Describe))], _node.Machine.Note);
                foreach (VmRecord vm in Process.IsAlive ? before.Records.Values : [])
                {
                    _node.Cluster.Coverage.Stored(_node, vm, set.Find(vm.Id));
                }

                before = set;
                return false;
            },
            _stopping.Token);

        static string Describe(VmRecord vm) => $"stores {vm.Name} {vm.Phase}{(vm.Move is { } move ? $" {move.Stage}" : "")}{(vm.IsWanted ? "" : ", off")}"
            + (vm.Protection is not { } p ? "" : p.IsDegraded ? ", alone" : vm.IsHere ? ", bound" : p.FlushedSinceBoot is null ? ", unsound" : ", sound");
    }

    /// <summary>The simulated users create no groups, ports, schedules or start orders.</summary>
    private sealed class NoReferences : IVmReferences
    {
        public Task RenameAsync(VmRecord vm, CancellationToken token) => Task.CompletedTask;
    }
}
