using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Reconciliation;
using Kcore.Raft;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Consensus.Voters;

/// <summary>
/// Keeps this node able to receive the log. It opens the store again after a disk failure and registers a new store with the cluster. It also searches for the
/// leader if this node knows none. The loop always starts from the current state, so it also completes nodes that joined before they had a store.
/// </summary>
internal sealed partial class StoreLoop(
    LocalNode self, ClusterLoop cluster, CatalogHub catalog, ClusterConsensus consensus, LeaderRoute route, ProposalClient proposals, TimeProvider time, ILogger logger)
    : Reconciler<StoreStep>("this node's copy of the log", time, logger)
{
    /// <summary>A successful election takes less time than this.</summary>
    private static readonly TimeSpan LeaderlessMax = TimeSpan.FromSeconds(3);

    protected override TimeSpan Settling => TimeSpan.FromSeconds(1);

    protected override IEnumerable<StoreStep> Plan(Watch read)
    {
        LogStatus? status = consensus.StatusNow(read);
        CatalogView view = read.Read(catalog.Current, s => s.View.Admissions).View;
        if (read.Read(cluster.State).Phase != ClusterPhase.Member)
        {
            yield break;
        }

        if (consensus.Damage is not null)
        {
            yield return StoreStep.Mend;
        }

        // A removed node has no admission, so it does not register itself again.
        if (status is { Fault: ConsensusFault.None } && view.Admissions.FirstOrDefault(a => a.Node == self.Id) is { } admission && admission.Store != status.Self.StoreId)
        {
            yield return StoreStep.Register;
        }

        if (status is { Fault: ConsensusFault.None, IsMember: true, LeaderlessSince: { } since })
        {
            read.Within(LeaderlessMax);
            if (Time.GetUtcNow() - since >= LeaderlessMax)
            {
                yield return StoreStep.FindLeader;
            }
        }
    }

    protected override async Task<StepFailure?> DoAsync(StoreStep step, CancellationToken token)
    {
        switch (step)
        {
            case StoreStep.Mend when cluster.State.Current.Cluster is { } here:
                await consensus.MendAsync(here, others: catalog.Current.Current.View.Voters.Any(v => v != self.Id), token);
                return consensus.Damage is null ? null : new StepFailure("");
            case StoreStep.Register when consensus.Status is { } status:
                StepFailure? failure = await proposals.TryAsync(new ConsensusCommand.NodeAdd(status.Self, self.Name), token);
                if (failure is null)
                {
                    Log.Registered(Logger, status.Self);
                    await WaitForCopyAsync(status.Self, token);
                }

                return failure;
            case StoreStep.FindLeader:
                // The result is not needed here, because the route remembers the leader that it found.
                await route.AskAsync(StreamKind.LogReport, default, token);
                return null;
            default:
                return null;
        }
    }

    // The answer may arrive before the catalog contains the registration. Without this wait the next iteration would add another entry to the log.
    private async Task WaitForCopyAsync(MemberId store, CancellationToken token) => await FirstOf.WaitAsync(
        over => [catalog.Current.WhenAsync(s => s.View.Admissions.Any(a => a.Node == self.Id && a.Store == store.StoreId), over)], ProposedStep.Timeout, Time, token);

    private static partial class Log
    {
        [LoggerMessage(1230, LogLevel.Information, "Registered as {Member} with the Raft log")]
        public static partial void Registered(ILogger logger, MemberId member);
    }
}

internal enum StoreStep
{
    /// <summary>Opens the store again after its disk failed, or replaces it.</summary>
    Mend,

    /// <summary>Registers a new store with the cluster.</summary>
    Register,

    FindLeader,
}
