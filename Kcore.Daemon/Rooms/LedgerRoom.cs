using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Ledger;
using Kcore.Daemon.Ledger.Requests;
using Kcore.Daemon.Ledger.Upkeep;
using Kcore.Daemon.Ledger.Voters;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Rooms;

internal static class LedgerRoom
{
    /// <summary>
    /// Registers the replicated log, which allocates addresses that are unique in the cluster: this node's replica, the connection to the leader, and
    /// the choice of voters.
    /// </summary>
    public static IServiceCollection AddLedger(this IServiceCollection services, NodeOptions options) => services
        .AddSingleton(p => ActivatorUtilities.CreateInstance<ClusterLedger>(p, Path.Combine(options.DataDir, "raft")))
        .AddSingleton<IClusterLedger>(p => p.GetRequiredService<ClusterLedger>())
        .AddSingleton<LeaderRoute>()
        .AddSingleton<IQuorum>(p => p.GetRequiredService<QuorumMonitor>())
        .AddSingleton<QuorumMonitor>()
        .AddSingleton<IProposals>(p => p.GetRequiredService<ProposalClient>())
        .AddSingleton<ProposalClient>()
        .AddSingleton<IConfirmedCatalog>(p => p.GetRequiredService<ConfirmedCatalog>())
        .AddSingleton<ConfirmedCatalog>()
        .AddSingleton<LedgerStreams>()
        .AddSingleton(new VoterRules())
        .AddHostedService<LedgerHandOver>()
        .AddUpkeep<PoolLoop>()
        .AddUpkeep<UpkeepLoop>()
        .AddUpkeep<StoreLoop>()
        .AddUpkeep<VoterLoop>()
        .AddUpkeep<RemovalLoop>();

    /// <summary>Must be called before the first loop starts.</summary>
    public static void ConnectLedger(this IServiceProvider p) => p.GetRequiredService<ClusterLedger>()
        .Connect(p.GetRequiredService<ClusterLoop>(), p.GetRequiredService<CatalogHub>(), p.GetRequiredService<ProposalClient>());

    /// <summary>Hands over leadership before the first loop ends.</summary>
    private sealed class LedgerHandOver(ClusterLedger ledger) : HostStep
    {
        /// <summary>How long a leader that stops waits for its successor. An election without this handover would take about as long.</summary>
        private static readonly TimeSpan HandOverLimit = TimeSpan.FromSeconds(2);

        public override Task StoppingAsync(CancellationToken cancellationToken) => ledger.HandOverAsync(HandOverLimit, CancellationToken.None);
    }
}
