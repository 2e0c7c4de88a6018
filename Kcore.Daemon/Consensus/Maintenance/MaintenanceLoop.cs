using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Consensus.Maintenance;

/// <summary>
/// Maintains the replicated state, on the leader only. It advances the clock of the log, marks orphaned leases, aborts moves that nobody completes, and makes
/// the members compare their states.
/// </summary>
internal sealed class MaintenanceLoop(ClusterConsensus consensus, CatalogHub catalog, ProposalClient proposals, EventLog events, TimeProvider time, ILogger logger)
    : Reconciler<ConsensusCommand>("the replicated state", time, logger)
{
    /// <summary>The rules depend on time, and orphans are searched only if the catalog has changed.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    private readonly ClockKeeper _clock = new();
    private readonly OrphanWatch _orphans = new();
    private readonly MoveWatch _moves = new();
    private readonly StateChecks _checks = new();

    protected override int AtOnce => 64;

    protected override IEnumerable<ConsensusCommand> Plan(Watch read)
    {
        read.Within(PollInterval);
        bool leads = consensus.LeadsNow(read);
        if (consensus.Open is not { } open)
        {
            return [];
        }

        // Read the index first. The clock command states that all entries up to this index were applied before the time was read.
        ulong seen = open.State.AppliedIndex;
        _clock.Hear(open, open.State.Clock, Now);
        if (!leads)
        {
            _orphans.Forget();
            _moves.Forget();
            _checks.Forget();
            return [];
        }

        bool isCheckDue = _checks.IsDue(seen, Now);
        if (isCheckDue)
        {
            _checks.Done(seen, Now);
        }

        CatalogSnapshot facts = catalog.Current.Current;
        return
        [
            .. _clock.Due(facts.View.Pools.Values.Any(p => p.Resting > 0), seen, Now) is { } advance ? [advance] : Array.Empty<ConsensusCommand>(),
            .. _orphans.Due(facts, Now),
            .. _moves.Due(facts.View, Now),
            .. isCheckDue ? [new ConsensusCommand.HashState()] : Array.Empty<ConsensusCommand>(),
        ];
    }

    /// <summary>The reading of the clock differs in each turn.</summary>
    protected override object KeyOf(ConsensusCommand step) => step is ConsensusCommand.AdvanceClock ? typeof(ConsensusCommand.AdvanceClock) : step;

    protected override async Task<StepFailure?> DoAsync(ConsensusCommand step, CancellationToken token)
    {
        if (step is ConsensusCommand.HashState)
        {
            return await proposals.ProposeAsync(step, ProposedStep.Timeout, token) is ConsensusResult.Hashed hashed
                ? await proposals.TryAsync(new ConsensusCommand.CompareState(hashed.Index, hashed.Hash), token)
                : null;
        }

        CatalogSnapshot facts = catalog.Current.Current;
        StepFailure? failure = await proposals.TryAsync(step, token);
        if (failure is null)
        {
            Tell(step, facts);
        }

        return failure;
    }

    private void Tell(ConsensusCommand done, CatalogSnapshot facts)
    {
        switch (done)
        {
            case ConsensusCommand.MarkOrphaned orphaned:
                TellOfLease(
                    EventTypes.AddressOrphaned, "has lost its NIC and stays held; see kctl get ips", orphaned.Attachment, facts.View);
                break;
            case ConsensusCommand.Adopt adopted:
                TellOfLease(EventTypes.AddressAdopted, "has its NIC again", adopted.Attachment, facts.View);
                break;
            case ConsensusCommand.AbortMove abort when facts.View.Moves.FirstOrDefault(m => m.Move == abort.Move) is { } move:
                events.Add(
                    EventTypes.MoveAborted,
                    $"the move of NIC {move.Nic.Name} to node {facts.NameOf(move.Nic.To)} did not finish and is cancelled",
                    move.Nic.From.ToString(),
                    facts.View.NetworksByUid.GetValueOrDefault(move.Nic.Network)?.Name);
                break;
        }
    }

    private void TellOfLease(EventType type, string what, AttachmentId attachment, CatalogView view)
    {
        if (view.Leases.TryGetValue(attachment, out LeaseFact? lease))
        {
            events.Add(
                type,
                $"{lease.Address} of NIC {lease.NicName} {what}",
                lease.Node.ToString(),
                view.NetworksByUid.GetValueOrDefault(lease.Network)?.Name,
                ("attachment", attachment.ToString()));
        }
    }
}
