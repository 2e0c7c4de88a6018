using Kcore.Daemon.Catalog;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Peers;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Consoles;
using Kcore.Daemon.Vms.Devices;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Health;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Daemon.Vms.Snapshots;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Composition;

internal static class VmServices
{
    /// <summary>Registers the virtual machines of this node: their images, disks, hypervisors and consoles, and their moves to other nodes.</summary>
    public static IServiceCollection AddVms(this IServiceCollection services, DaemonOptions options)
    {
        var directories = VmDirectories.For(options);
        return services
            .AddSingleton(p => ActivatorUtilities.CreateInstance<SharedRoots>(p, directories))
            .AddSingleton<IFindingSource>(p => p.GetRequiredService<SharedRoots>())
            .AddSingleton(p => directories with { Sharing = p.GetRequiredService<SharedRoots>() })
            .AddSingleton(CopyLimit.Of(options.Vms))
            .AddSingleton(ImageCatalogue.OfHost())
            .AddSingleton<IFindingSource>(p => p.GetRequiredService<ImageCatalogue>())
            .AddSingleton(p => ActivatorUtilities.CreateInstance<ImageStore>(p, directories.Images, p.GetRequiredService<LocalNode>().Name))
            .AddSingleton<ConsoleHub>()
            .AddSingleton<ICapabilityProbe>(p => p.GetRequiredService<CapabilityProbe>())
            .AddSingleton<CapabilityProbe>()
            .AddSingleton<HypervisorHost>()
            .AddSingleton<VmTable>()
            .AddSingleton<VmJobs>()
            .AddSingleton<LocalVms>()
            .AddSingleton<VmNics>()
            .AddSingleton<VmDisks>()
            .AddSingleton<DiskDisposal>()
            .AddSingleton<IFindingSource>(p => p.GetRequiredService<DiskDisposal>())
            .AddSingleton<IsoDrives>()
            .AddSingleton<VmBuilder>()
            .AddSingleton(VmUnits.For(Environment.ProcessPath ?? "/usr/sbin/kcored", directories, options.Vms))
            .AddSingleton<IDiskPrograms, DiskPrograms>()
            .AddSingleton<VmRunner>()
            .AddSingleton<IVmDestination, VmDestination>()
            .AddSingleton<GuestReceiver>()
            .AddSingleton<VmArrivals>()
            .AddSingleton<VmRollback>()
            .AddSingleton<ProtectedVms>()
            .AddSingleton<IRunPermit>(p => p.GetRequiredService<StartGate>())
            .AddSingleton<IReplicaHost, ReplicaHost>()
            .AddSingleton<VmOwnership>()
            .AddSingleton<IOwnerRows>(p => p.GetRequiredService<VmOwnership>())
            .AddSingleton<VmWatchdog>()
            .AddSingleton<AutomaticSteps>()
            .AddSingleton<ReplicaMoves>()
            .AddSingleton<ReplicaSource>()
            .AddSingleton<ReplicaChecks>()
            .AddSingleton<ReplicaConfirmations>()
            .AddSingleton<StoppingNodes>()
            .AddSingleton<FailoverRisks>()
            .AddSingleton<OwnerView>()
            .AddSingleton<OwnerSteps>()
            .AddSingleton<RecoveryCheck>()
            .AddSingleton<Fencing>()
            .AddSingleton<HaEvents>()
            .AddSingleton<ReplicaStore>()
            .AddSingleton<ICopyConnections>(p => p.GetRequiredService<ReplicaStore>())
            .AddSingleton<ReplicaIntake>()
            .AddSingleton<HeldCopy>()
            .AddSingleton<SilentOwners>()
            .AddSingleton<FormerReplicas>()
            .AddSingleton<FailoverReturn>()
            .AddSingleton<VmStandby>()
            .AddSingleton<DriveFailover>()
            .AddSingleton<VmFailover>()
            .AddSingleton<VmAbandonment>()
            .AddSingleton<ReplicaFailover>()
            .AddSingleton<IFindingSource>(p => p.GetRequiredService<ReplicaFailover>())
            .AddSingleton<ProtectionService>()
            .AddSingleton<IFindingSource>(p => p.GetRequiredService<ProtectionService>())
            .AddSingleton<VmDeparture>()
            .AddSingleton<Func<LocalVm, VmSupervision>>(p => vm => ActivatorUtilities.CreateInstance<VmSupervision>(p, vm))
            .AddSingleton<VmReports>()
            .AddSingleton<GuestPings>()
            .AddSingleton<GuestPing>(p => (vm, token) => p.GetRequiredService<GuestPings>().AnswersAsync(vm, token))
            .AddSingleton<VmHealth>()
            .AddSingleton<IFindingSource>(p => p.GetRequiredService<VmHealth>())
            .AddSingleton<IFindingSource, LostVms>()
            .AddSingleton<IFindingSource, ApartFindings>()
            .AddSingleton<IFindingSource, StorageFindings>()
            .AddSingleton<NextStart>()
            .AddSingleton<SizeWarnings>()
            .AddSingleton<VmAdmission>()
            .AddSingleton<AddressPrecheck>()
            .AddSingleton<VmPrechecks>()
            .AddSingleton<DiskReader>()
            .AddSingleton(services =>
            {
                DiskWriter writer = ActivatorUtilities.CreateInstance<DiskWriter>(services);
                writer.DeleteAbandoned();
                return writer;
            })
            .AddSingleton<VmPlanner>()
            .AddSingleton<VmService>()
            .AddSingleton<VmApply>()
            .AddSingleton<VmChanges>()
            .AddSingleton<VmAddresses>()
            .AddSingleton<VmPower>()
            .AddSingleton<VmRename>()
            .AddSingleton<DiskService>()
            .AddSingleton<DiskMoves>()
            .AddSingleton<VmRelocation>()
            .AddSingleton<VmNicService>()
            .AddSingleton(new KernelFiles(""))
            .AddSingleton(p => new HostDevices(p.GetRequiredService<KernelFiles>(), p.GetRequiredService<VmRunner>().Restarts))
            .AddSingleton<DeviceService>()
            .AddSingleton<IFindingSource>(p => p.GetRequiredService<DeviceService>())
            .AddSingleton<SnapshotCopy>()
            .AddSingleton<LeftSnapshots>()
            .AddSingleton(services =>
            {
                // The endpoints need it before the first request, so no snapshot is being made yet.
                VmSnapshots snapshots = ActivatorUtilities.CreateInstance<VmSnapshots>(services);
                snapshots.DeleteUnfinished();
                return snapshots;
            })
            .AddReconciler<LeftSnapshotLoop>()
            .AddSingleton<VmMigrations>()
            .AddSingleton<VmRestores>()
            .AddSingleton<BackupSchedules>()
            .AddSingleton<BackupReports>()
            .AddSingleton<BackupRestore>()
            .AddSingleton<BackupSurveys>()
            .AddSingleton<BackupDeletions>()
            .AddSingleton<DirectoryTests>()
            .AddSingleton<ScheduledBackups>()
            .AddSingleton<ScheduledCopies>()
            .AddSingleton<IFindingSource>(p => p.GetRequiredService<BackupReports>())
            .AddSingleton<BackupVisits>()
            .AddReconciler<BackupDisks>()
            .AddReconciler<BackupLoop>()
            .AddReconciler<StartGate>()
            .AddReconciler<VmLoop>()
            .AddReconciler<ProtectionLoop>()
            .AddSingleton(ComparisonRules.Usual)
            .AddSingleton<ReplicaComparisons>()
            .AddReconciler<ComparisonLoop>()
            .AddReconciler<ReplicaSuccession>()
            .AddReconciler<ExpiredBlocks>()
            .AddReconciler<TpmLoop>()
            .AddSingleton<ProtectionEnd>()
            .AddHostedService(p => new ProtectionStop(p.GetRequiredService<ProtectionEnd>))
            .AddReconciler<ProcessorFacts>()
            .AddReconciler<DriveWatch>()
            .AddReconciler<RootWatch>()
            .AddReconciler<RaidWatch>()
            .AddReconciler<DriveFacts>()
            .AddReconciler<DiskErrorLoop>()
            .AddReconciler<VmFacts>();
    }

    /// <summary>The host creates its steps before it starts the first loop. This one needs most services of the module, so it gets them later.</summary>
    private sealed class ProtectionStop(Func<ProtectionEnd> end) : HostStep
    {
        public override Task StoppingAsync(CancellationToken cancellationToken) => end().StoppingAsync();
    }
}
