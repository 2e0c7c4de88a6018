using System.Net;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Api;
using Kcore.Daemon.Api.Access;
using Kcore.Daemon.Api.Endpoints;
using Kcore.Daemon.Api.Web;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Operations.Alerts;
using Kcore.Daemon.Operations.Departures;
using Kcore.Daemon.Operations.Diagnosis;
using Kcore.Daemon.Operations.Drains;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Operations.Keys;
using Kcore.Daemon.Operations.Metrics;
using Kcore.Daemon.Operations.Networks;
using Kcore.Daemon.Operations.Placement;
using Kcore.Daemon.Operations.Reports;
using Kcore.Daemon.Operations.Timeline;
using Kcore.Daemon.Operations.Traces;
using Kcore.Daemon.Operations.Usage;
using Kcore.Daemon.Peers;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Images;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Composition;

internal static class ApiServices
{
    /// <summary>
    /// Registers the API on the Unix socket: commands, reports and metrics for kctl and other programs. Requests that concern another node are
    /// forwarded to it.
    /// </summary>
    public static IServiceCollection AddApi(this IServiceCollection services, DaemonOptions options)
    {
        services
            .AddSingleton(p => new ForwardedRequests(
                node => p.GetRequiredService<CatalogHub>().Current.Current.NameOf(node), p.GetRequiredService<TimeProvider>()))
            .AddSingleton<IConnectionListenerFactory>(p => p.GetRequiredService<ForwardedRequests>())
            .AddSingleton<ReplicaStreams>()
            .AddSingleton<WebRequests>()
            .AddSingleton<IConnectionListenerFactory>(p => p.GetRequiredService<WebRequests>())
            .AddReconciler<WebLoop>()
            .AddSingleton<HttpsSetting>()
            .AddSingleton<ClusterAddressSetting>()
            .AddSingleton<LinkSetting>()
            .AddSingleton<MeshSwitch>()
            .AddSingleton<JoinRoutes>()
            .AddSingleton<Invitations>()
            .AddSingleton<KeyCourier>()
            .AddReconciler<KeySearch>()
            .AddLoop<KeyDesk>((desk, token) => desk.RunAsync(token))
            .AddSingleton<IFindingSource, KeyFindings>()
            .AddSingleton<TargetNode>()
            .AddSingleton(Proxy)
            .AddSingleton<NetworkReports>()
            .AddSingleton<NodeSurvey>()
            .AddReconciler<NameExpiry>()
            .AddReconciler<LanFollowing>()
            .AddSingleton<IImagePeers, ImagePeers>()
            .AddReconciler<ImageFacts>()
            .AddSingleton(Uploads)
            .AddLoop<UploadStore>((uploads, token) => uploads.RunAsync(token))
            .AddSingleton<SubnetUsers>()
            .AddSingleton<AddressDecisions>()
            .AddSingleton<AddressReservations>()
            .AddSingleton<AddressAnswers>()
            .AddSingleton<NodeReports>()
            .AddSingleton<IFindingSource, LogFindings>()
            .AddSingleton<IFindingSource, KvmCheck>()
            .AddSingleton<IFindingSource, TokenExpiry>()
            .AddSingleton<IFindingSource, RecentEvents>()
            .AddLoop<BootRecord>((record, token) => record.RunAsync(token))
            .AddSingleton<NodeFindings>()
            .AddSingleton<AllFindings>()
            .AddSingleton<StatusReports>()
            .AddSingleton<ClusterReports>()
            .AddSingleton<PlanReports>()
            .AddSingleton<DoctorReports>()
            .AddSingleton<NodeDepartures>()
            .AddSingleton<NodeRemovals>()
            .AddSingleton<RingFingerprints>()
            .AddSingleton<KeyReports>()
            .AddSingleton<MeshReports>()
            .AddMonitoring()
            .AddSingleton<TargetChoice>()
            .AddAccess()
            .AddSingleton(Tasks)
            .AddSingleton(WorkerProgram.Own)
            .AddSingleton<SharePasswordSource>(p => () => ShareLogins.In(p.GetRequiredService<CatalogHub>().Current.Current.View))
            .AddSingleton<TransferWorkers>()
            .AddLoop<TaskBoard>((tasks, token) => tasks.RunAsync(token))
            .AddSingleton<MoveTasks>()
            .AddSingleton<IVmMover>(p => p.GetRequiredService<MoveTasks>())
            .AddSingleton<VmCreation>()
            .AddSingleton<DiskLists>()
            .AddSingleton<SpecLists>()
            .AddSingleton<StorageLists>()
            .AddSingleton<SnapshotPlaces>()
            .AddSingleton<NetworkChanges>()
            .AddSingleton<IVmReferences, VmReferences>()
            .AddSingleton<DrainTasks>()
            .AddEndpoints()
            .AddHostedService<SocketAccess>()
            .AddHostedService(p => new RebootStop(p.GetRequiredService<RebootNotice>))
            .Configure<KestrelServerOptions>(kestrel =>
            {
                ApiServer.ListenOn(options.Node.Socket, kestrel);
                ForwardedRequests.ListenOn(kestrel);
                WebRequests.ListenOn(kestrel);
            });
        return options.Node.Metrics is { } collectors
            ? services
                .AddSingleton(p => Collectors(p, IPEndPoint.Parse(collectors)))
                .AddSingleton<IFindingSource>(p => p.GetRequiredService<MetricsServer>())
                .AddLoop<MetricsServer>((server, token) => server.RunAsync(token))
            : services;
    }

    private static IServiceCollection AddMonitoring(this IServiceCollection services) => services
        .AddSingleton<NodeMetrics>()
        .AddSingleton<GuestMetrics>()
        .AddSingleton<HypervisorCounters>()
        .AddSingleton<RecentUsage>()
        .AddSingleton<VmDoctor>()
        .AddSingleton<Tracer>()
        .AddSingleton<ProbeStation>()
        .AddSingleton<ProbeSender>()
        .AddSingleton<PortCheck>()
        .AddSingleton<HostCheck>()
        .AddSingleton<INodeEndpoints, StationEndpoints>()
        .AddHostedService(p => new UsageStop(p.GetRequiredService<UsageHistory>))
        .AddSingleton<UsageMeter>()
        .AddSingleton<UsageReports>()
        .AddSingleton<EventReports>()
        .AddSingleton<TimelineStore>()
        .AddSingleton<TimelineReports>()
        .AddSingleton<INodeEndpoints, TimelineEndpoints>()
        .AddLoop<TimelineSender>((sender, token) => sender.RunAsync(token))
        .AddSingleton<TaskArchive>()
        .AddReconciler<TaskKeeping>()
        .AddLoop<IncidentLoop>((incidents, token) => incidents.RunAsync(token))
        .AddSingleton<UsageArchive>()
        .AddSingleton<CheckedClock>()
        .AddReconciler<ClockCheck>()
        .AddReconciler<GuestMemory>()
        .AddReconciler<UsageHistory>()
        .AddReconciler<UsageHandover>()
        .AddSingleton<INodeEndpoints, UsageEndpoints>()
        .AddLoop<FindingEvents>((events, token) => events.RunAsync(token))
        .AddLoop<FindingFacts>((facts, token) => facts.RunAsync(token))
        .AddLoop<AcknowledgementService>((acknowledgements, token) => acknowledgements.RunAsync(token))
        .AddSingleton<AlertStore>()
        .AddSingleton<Webhook>()
        .AddSingleton<Sendmail>()
        .AddLoop<AlertReview>((review, token) => review.RunAsync(token))
        .AddReconciler<AlertDelivery>()
        .AddSingleton<AlertService>();

    private static IServiceCollection AddAccess(this IServiceCollection services) => services
        .AddSingleton<RequestActors>()
        .AddSingleton<AccountService>()
        .AddSingleton<AccountStore>()
        .AddSingleton<FailedLogins>()
        .AddSingleton<PasswordChecks>()
        .AddSingleton<CodeChecks>()
        .AddSingleton<INodeEndpoints>(p => p.GetRequiredService<CodeChecks>())
        .AddSingleton<LoginService>()
        .AddSingleton<TotpRequirement>()
        .AddSingleton<AccessGate>()
        .AddSingleton<NamedObjects>();

    private static IServiceCollection AddEndpoints(this IServiceCollection services) => services
        .AddSingleton<VmRoutes>()
        .AddSingleton<RouteTable>()
        .AddSingleton<IApiEndpoints, VmEndpoints>()
        .AddSingleton<IApiEndpoints, PowerEndpoints>()
        .AddSingleton<IApiEndpoints, CloneEndpoints>()
        .AddSingleton<IApiEndpoints, ConsoleEndpoints>()
        .AddSingleton<IApiEndpoints, DiskEndpoints>()
        .AddSingleton<IApiEndpoints, DeviceEndpoints>()
        .AddSingleton<IApiEndpoints, SnapshotEndpoints>()
        .AddSingleton<IApiEndpoints, ExportEndpoints>()
        .AddSingleton<IApiEndpoints, TransferEndpoints>()
        .AddSingleton<IApiEndpoints, ImageEndpoints>()
        .AddSingleton<IApiEndpoints, UploadEndpoints>()
        .AddSingleton<IApiEndpoints, BackupEndpoints>()
        .AddSingleton<IApiEndpoints, BackupFileEndpoints>()
        .AddSingleton<IApiEndpoints, GroupEndpoints>()
        .AddSingleton<IApiEndpoints, NetworkEndpoints>()
        .AddSingleton<IApiEndpoints, AddressEndpoints>()
        .AddSingleton<IApiEndpoints, NicEndpoints>()
        .AddSingleton<IApiEndpoints, NodeEndpoints>()
        .AddSingleton(p => new OwnUnit(p.GetRequiredService<LocalNode>().Name, p.GetRequiredService<UnitCommands>()))
        .AddSingleton<RebootNotice>()
        .AddSingleton<HostReboot>()
        .AddSingleton<IApiEndpoints, HostEndpoints>()
        .AddSingleton<IApiEndpoints, ClusterEndpoints>()
        .AddSingleton<IApiEndpoints, StatusEndpoints>()
        .AddSingleton<IApiEndpoints, EventEndpoints>()
        .AddSingleton<IApiEndpoints, TraceEndpoints>()
        .AddSingleton<IApiEndpoints, AlertEndpoints>()
        .AddSingleton<DiskTransfers>()
        .AddSingleton<IApiEndpoints, TaskEndpoints>()
        .AddSingleton<IApiEndpoints, AccountEndpoints>()
        .AddSingleton<INodeEndpoints, ArrivalEndpoints>()
        .AddSingleton<INodeEndpoints, OfferedImageEndpoints>()
        .AddSingleton<INodeEndpoints, ReplicaEndpoints>();

    private static NodeProxy Proxy(IServiceProvider p)
    {
        CatalogHub catalog = p.GetRequiredService<CatalogHub>();
        var streams = new NodeStreams(node => RemoteNode.Find(catalog.Current.Current, node), p.GetRequiredService<PeerConnector>(), p.GetRequiredService<TimeProvider>());
        return new NodeProxy(p.GetRequiredService<LocalNode>().Name, streams, p.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping);
    }

    private static UploadStore Uploads(IServiceProvider p) =>
        ActivatorUtilities.CreateInstance<UploadStore>(p, p.GetRequiredService<VmDirectories>().Images, p.GetRequiredService<LocalNode>().Name);

    private static TaskBoard Tasks(IServiceProvider p) => new(
        p.GetRequiredService<LocalNode>().Name,
        p.GetRequiredService<EventLog>().Actors,
        new TaskJournal(p.GetRequiredService<StateDatabase>(), p.GetRequiredService<EventLog>()),
        p.GetRequiredService<TimeProvider>(),
        p.GetRequiredService<ILogger>(),
        p.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping);

    private static MetricsServer Collectors(IServiceProvider p, IPEndPoint listen) =>
        new(listen, () => p.GetRequiredService<NodeMetrics>().Page(), p.GetRequiredService<TimeProvider>(), p.GetRequiredService<ILogger>());

    /// <summary>The host creates its steps before it starts the first loop, so this one gets its service later.</summary>
    private sealed class RebootStop(Func<RebootNotice> notice) : HostStep
    {
        public override Task StoppingAsync(CancellationToken cancellationToken) => notice().StoppingAsync();
    }

    /// <summary>Stores the latest figures. A drive that hangs must not delay the stop.</summary>
    private sealed class UsageStop(Func<UsageHistory> history) : HostStep
    {
        public override Task StoppingAsync(CancellationToken cancellationToken) =>
            Task.WhenAny(Task.Run(history().Store, CancellationToken.None), Task.Delay(TimeSpan.FromSeconds(1), CancellationToken.None));
    }

    /// <summary>Gives the group <c>kcore</c> access to the socket after the server has created it.</summary>
    private sealed class SocketAccess(NodeOptions options, ILogger logger) : HostStep
    {
        public override Task StartedAsync(CancellationToken cancellationToken)
        {
            ApiSocket.Open(options.Socket, logger);
            return Task.CompletedTask;
        }
    }
}
