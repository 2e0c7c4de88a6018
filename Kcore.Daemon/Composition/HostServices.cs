using System.Security.Cryptography;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Hosting.Systemd;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Composition;

internal static class HostServices
{
    /// <summary>
    /// The gossip loop iterates at least twice a second. If it has not done so for this long, the daemon stops notifying systemd's watchdog, and
    /// systemd restarts the daemon.
    /// </summary>
    private static readonly TimeSpan HangLimit = TimeSpan.FromSeconds(15);

    /// <summary>Registers what all modules use: settings, log, clock and random numbers. Also registers the reports to systemd.</summary>
    public static IServiceCollection AddHost(this IServiceCollection services, DaemonOptions options, DaemonLog log) => services
        .AddSingleton<UnitCommands>()
        .AddSingleton(options)
        .AddSingleton(options.Node)
        .AddSingleton(options.Cluster)
        .AddSingleton(options.Dataplane)
        .AddSingleton(options.Vms)
        .AddLogging(logging => logging.AddProvider(log.Provider).SetMinimumLevel(LogLevel.Trace).AddFilter("Microsoft", LogLevel.Warning).AddFilter("Microsoft.Extensions.Hosting", LogLevel.None))
        .AddSingleton(p => p.GetRequiredService<ILoggerFactory>().CreateLogger("Kcore.Daemon"))
        .AddSingleton<TimeProvider>(new SharedWakeups())
        .AddTransient(_ => new Random(RandomNumberGenerator.GetInt32(int.MaxValue)))
        .Configure<HostOptions>(host => host.ServicesStopConcurrently = true)
        .AddSingleton<ISystemdNotifier, SystemdNotifier>()
        .AddSingleton<SystemdReports>()
        .AddLoop((p, token) => p.GetRequiredService<SystemdReports>().RunReadinessAsync(p.GetRequiredService<IHostApplicationLifetime>(), token))
        .AddLoop((p, token) => p.GetRequiredService<SystemdReports>().RunStatusAsync(p.GetRequiredService<Published<Underlay>>(), u => StatusOf(p.GetRequiredService<LocalNode>(), u), token))
        .AddLoop((p, token) => p.GetRequiredService<SystemdReports>().RunWatchdogAsync(() => p.GetRequiredService<ClusterLoop>().TurnsWithin(HangLimit), Environment.GetEnvironmentVariable, token));

    private static string StatusOf(LocalNode self, Underlay underlay)
    {
        string node = $"node {self.Name} ({self.Id.Short})";
        return underlay.Obstacle is { } obstacle ? $"{node} waits for an address to advertise: {obstacle}" : node;
    }
}
