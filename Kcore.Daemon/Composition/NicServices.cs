using Kcore.Daemon.Attachments;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Nics.Learning;
using Kcore.Daemon.Nics.Reserve;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Composition;

internal static class NicServices
{
    /// <summary>
    /// Registers the NICs of this node: the services that attach, detach and move them, and the loops that get their addresses from the Raft log or
    /// from a reserve.
    /// </summary>
    public static IServiceCollection AddNics(this IServiceCollection services) => services
        .AddSingleton<AttachmentTable>()
        .AddSingleton<ReserveStore>()
        .AddSingleton<INics>(p => p.GetRequiredService<NicService>())
        .AddSingleton<NicService>()
        .AddSingleton<NicRenames>()
        .AddSingleton<NicAddresses>()
        .AddSingleton<MoveService>()
        .AddSingleton<NicFaults>()
        .AddSingleton<ReserveHelp>()
        .AddReconciler<LeaseLoop>()
        .AddReconciler<LearningLoop>()
        .AddReconciler<NicLoop>()
        .AddReconciler<SubnetLoop>()
        .AddReconciler<SubnetBridgeLoop>()
        .AddReconciler<AdoptionLoop>()
        .AddReconciler<ReserveLoop>();
}
