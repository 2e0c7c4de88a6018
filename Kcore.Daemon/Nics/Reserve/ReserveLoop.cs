using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Nics.Reserve;

/// <summary>
/// Keeps the emergency reserves of this node at the size that each network defines, and reports used and returned addresses to the log. Only this loop sends
/// such requests, one after the other. An answer from before a report can therefore never arrive after it.
/// </summary>
internal sealed partial class ReserveLoop(
    LocalNode self, NodeIdentity identity, CatalogHub catalog, ClusterConsensus consensus, AttachmentTable attachments, ReserveStore store, ProposalClient proposals, QuorumMonitor quorum, EventLog events, TimeProvider time, ILogger logger)
    : Reconciler<ReserveStep>("the emergency reserves of this node", time, logger)
{
    /// <summary>Nothing announces that the quorum is back.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    private ImmutableHashSet<NetworkUid> _confirmed = [];

    protected override IEnumerable<ReserveStep> Plan(Watch read)
    {
        read.Within(PollInterval);
        CatalogView view = read.Read(catalog.Current, s => (s.View.Networks, s.View.Pools.Count, s.View.Admissions)).View;

        // Read the record before the attachments. An attachment that the record names is then either in the newer set or already gone.
        ReserveRecord book = read.Read(store.Current);
        AttachmentSet nics = read.Read(attachments.Current);
        bool isServing = read.Read(identity.Duties).Duty == Duty.Serving && identity.Departure == Departure.None && !self.VxlanDisabled;
        if (consensus.Open is { Cluster.Epoch: var epoch } && epoch != store.Epoch)
        {
            return [new ReserveStep.Enter(epoch)];
        }

        // A node that accepts no NICs does not need a reserve. A node that leaves the cluster could not return it later.
        if (!isServing && book.Rows.Values.FirstOrDefault(r => r.Use == ReserveUse.Available) is { } unneeded)
        {
            return [new ReserveStep.GiveUp(unneeded.Network)];
        }

        Dictionary<NetworkUid, int> wanted = view.Networks.Values
            .Where(n => n is { Conflict: null, Spec.EmergencyReserve: > 0 } && view.Pools.ContainsKey(n.Uid))
            .ToDictionary(n => n.Uid, n => isServing ? n.Spec.EmergencyReserve : 0);
        ImmutableArray<ReserveStep> steps = ReservePlanner.Plan(book, wanted, nics, _confirmed);
        return !steps.IsEmpty && quorum.Current.HasQuorum && view.Admissions.Any(a => a.Node == self.Id) ? steps : [];
    }

    protected override async Task<StepFailure?> DoAsync(ReserveStep step, CancellationToken token)
    {
        switch (step)
        {
            case ReserveStep.Enter { Epoch: var epoch }:
                store.Enter(epoch);
                _confirmed = [];
                break;
            case ReserveStep.GiveUp { Network: var network }:
                store.Change(book => book.GivenUp(network));
                break;
            case ReserveStep.Ask { Network: var network }:
                return await AskAsync(network, token);
            case ReserveStep.Return { Row: var row }:
                await proposals.ProposeAsync(
                    new ConsensusCommand.ReturnReserve(row.Network, self.Id, Ipv4.ToAddress(row.Address), row.GrantIndex, row.Use == ReserveUse.Used), ProposedStep.Timeout, token);
                store.Change(book => book.Settled(row));
                break;
            case ReserveStep.Settle { Row: var row }:
                store.Change(book => book.Settled(row));
                break;
        }

        return null;
    }

    private async Task<StepFailure?> AskAsync(NetworkUid network, CancellationToken token)
    {
        UInt128 holder = store.Current.Current.Holder;
        ConsensusResult result = await GrantAsync(network, holder, UInt128.Zero, token);
        if (result is ConsensusResult.Parked { Addresses.IsEmpty: true } other && other.Holder != holder)
        {
            // This node lost its previous record. The log retires all addresses that it had granted under the old id.
            Log.Followed(Logger, other.Holder, holder);
            result = await GrantAsync(network, holder, other.Holder, token);
        }

        int before = store.Current.Current.CountOf(network);
        switch (result)
        {
            case ConsensusResult.Parked parked when parked.Holder == holder:
                store.Change(book => book.Told(network, parked.Addresses));
                _confirmed = _confirmed.Add(network);
                break;

            // The network was deleted.
            case ConsensusResult.Refused { Code: ErrorCode.NotFound }:
                store.Change(book => book.Told(network, []));
                break;
            case ConsensusResult.Refused refused:
                return new StepFailure(refused.Text);
        }

        int more = store.Current.Current.CountOf(network) - before;
        if (more > 0 && catalog.Current.Current.View.NetworksByUid.TryGetValue(network, out Network? known))
        {
            events.Add(
                EventTypes.ReserveFilled,
                $"node {self.Name} has {more} more address{(more == 1 ? "" : "es")} of {known.Name} in its emergency reserve",
                self.Id.ToString(), known.Name);
        }

        // Every request adds an entry to the log. So if the network has no more addresses, the next one follows after a pause.
        return more > 0 ? null : new StepFailure("");
    }

    private Task<ConsensusResult> GrantAsync(NetworkUid network, UInt128 holder, UInt128 instead, CancellationToken token) =>
        proposals.ProposeAsync(new ConsensusCommand.GrantReserve(network, self.Id, holder, instead), ProposedStep.Timeout, token);

    private static partial class Log
    {
        [LoggerMessage(1272, LogLevel.Warning, "The record of this node's emergency reserves ({Before:x32}) was lost and is replaced by {Now:x32}; the addresses in the lost record are not allocated again")]
        public static partial void Followed(ILogger logger, UInt128 before, UInt128 now);
    }
}
