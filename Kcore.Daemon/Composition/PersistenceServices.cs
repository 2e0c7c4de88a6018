using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Persistence;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Composition;

internal static class PersistenceServices
{
    /// <summary>Registers the node's storage on disk and its event log.</summary>
    public static IServiceCollection AddPersistence(this IServiceCollection services, NodeData data, NodeOptions options) => services
        .AddSingleton(data)
        .AddSingleton(data.Database)
        .AddSingleton(data.Meta)
        .AddSingleton(data.Identity)
        .AddSingleton<CatalogStore>()
        .AddSingleton<IFindingSource>(new DataDisk(options.DataDir))
        .AddSingleton(p => ActivatorUtilities.CreateInstance<EventLog>(p, p.GetRequiredService<LocalNode>().Name))
        .AddSingleton<IFindingSource>(p => p.GetRequiredService<EventLog>())
        .AddLoop<EventLog>((events, token) => events.RunAsync(token));
}
