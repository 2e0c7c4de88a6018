using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Maintenance;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.Voters;
using Kcore.Daemon.Hosting;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Composition;

internal static class ConsensusServices
{
    /// <summary>
    /// Registers the replicated log, which allocates addresses that are unique in the cluster: this node's replica, the connection to the leader, and
    /// the choice of voters.
    /// </summary>
    public static IServiceCollection AddConsensus(this IServiceCollection services, NodeOptions options) => services
        .AddSingleton(p => ActivatorUtilities.CreateInstance<ClusterConsensus>(p, Path.Combine(options.DataDir, "raft")))
        .AddSingleton<IClusterConsensus>(p => p.GetRequiredService<ClusterConsensus>())
        .AddSingleton<LeaderRoute>()
        .AddSingleton<IQuorum>(p => p.GetRequiredService<QuorumMonitor>())
        .AddSingleton<QuorumMonitor>()
        .AddSingleton<IProposals>(p => p.GetRequiredService<ProposalClient>())
        .AddSingleton<ProposalClient>()
        .AddSingleton<IConfirmedCatalog>(p => p.GetRequiredService<ConfirmedCatalog>())
        .AddSingleton<ConfirmedCatalog>()
        .AddSingleton<ConsensusStreams>()
        .AddSingleton(new VoterRules())
        .AddHostedService<ConsensusHandOver>()
        .AddReconciler<PoolLoop>()
        .AddReconciler<MaintenanceLoop>()
        .AddReconciler<StoreLoop>()
        .AddReconciler<VoterLoop>()
        .AddReconciler<NodeKeyLoop>()
        .AddReconciler<RemovalLoop>();

    /// <summary>Must be called before the first loop starts.</summary>
    public static void ConnectConsensus(this IServiceProvider p) => p.GetRequiredService<ClusterConsensus>()
        .Connect(p.GetRequiredService<ClusterLoop>(), p.GetRequiredService<CatalogHub>(), p.GetRequiredService<ProposalClient>());

    /// <summary>Hands over leadership before the first loop ends.</summary>
    private sealed class ConsensusHandOver(ClusterConsensus consensus) : HostStep
    {
        /// <summary>How long a leader that stops waits for its successor. An election without this handover would take about as long.</summary>
        private static readonly TimeSpan HandOverLimit = TimeSpan.FromSeconds(2);

        public override Task StoppingAsync(CancellationToken cancellationToken) => consensus.HandOverAsync(HandOverLimit, CancellationToken.None);
    }
}
