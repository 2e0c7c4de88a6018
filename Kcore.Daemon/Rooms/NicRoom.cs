using Kcore.Daemon.Attachments;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Nics.Learning;
using Kcore.Daemon.Nics.Reserve;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Rooms;

internal static class NicRoom
{
    /// <summary>
    /// Registers the NICs of this node: the services that attach, detach and move them, and the loops that get their addresses from the ledger or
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
        .AddUpkeep<LeaseLoop>()
        .AddUpkeep<LearningLoop>()
        .AddUpkeep<NicLoop>()
        .AddUpkeep<SubnetLoop>()
        .AddUpkeep<SubnetBridgeLoop>()
        .AddUpkeep<AdoptionLoop>()
        .AddUpkeep<ReserveLoop>();
}
