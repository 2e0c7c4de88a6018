using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Events;
using Kcore.Daemon.Nics.Reserve;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Nics;

/// <summary>
/// Agrees with the replicated log about the addresses of this node's NICs: gets one for each attached NIC, and releases that of each detached one. Each step can
/// be repeated, because the log recognises the attachment and gives the same answer.
/// </summary>
internal sealed partial class LeaseLoop(
    LocalNode self, AttachmentTable table, ReserveHelp reserve, ProposalClient proposals, ClusterConsensus consensus, CatalogHub catalog, NicFaults faults, EventLog events, TimeProvider time, ILogger logger)
    : Reconciler<NicStep.OfLease>("the addresses of NICs", time, logger, LongestPause)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan ReserveInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan PoolPause = TimeSpan.FromMilliseconds(20);

    /// <summary>The largest number of addresses whose rest ends early if a network is full, so that not each of the next guests has to wait.</summary>
    private const int RestsAtOnce = 8;

    private readonly LostLeases _lost = new();
    private int _pools;

    // The NICs of short-lived guests that have ended but still have their addresses, in the order of their end.
    private volatile AttachmentId[] _ended = [];

    protected override int AtOnce => 32;

    protected override IEnumerable<NicStep.OfLease> Plan(Watch read)
    {
        // The epoch can change when the log is opened. Leases are lost only in a recovery, which begins a new epoch.
        _ = consensus.StatusNow(read);
        uint epoch = consensus.Open?.Cluster.Epoch ?? 1;
        CatalogView view = read.Read(catalog.Current, s => (s.View.Pools.Count, epoch > 1 ? s.View.Leases : null)).View;
        if (view.Pools.Count != _pools)
        {
            // If a new network waited long for its pool, for example during a change of the leader, its NICs must not wait for the rest of a long pause.
            _pools = view.Pools.Count;
            RetryFailed();
        }

        HashSet<AttachmentId> refused = [.. read.Read(faults.Refusals).Keys];
        AttachmentSet set = read.Read(table.Current);
        AttachmentId[] ended = [.. set.Watched.Where(r => r is { State: NicState.Releasing, Rest: not null, Keep: false }).Select(r => r.Id)];
        _ended = [.. _ended.Intersect(ended).Union(ended)];
        IReadOnlySet<AttachmentId> lost = _lost.Find(set, view.Leases.ContainsKey, epoch, Now);
        if (_lost.IsWaiting)
        {
            read.Within(RetryPause);
        }

        return NicRules.Plan(self.Id, view, set, new NicObservations { Refused = refused, Lost = lost }).OfType<NicStep.OfLease>();
    }

    protected override object KeyOf(NicStep.OfLease step) => step.Key;

    protected override async Task<StepFailure?> DoAsync(NicStep.OfLease step, CancellationToken token)
    {
        AttachmentRecord nic = step.Nic;
        if (step is NicStep.Release && nic.Grant is { } grant)
        {
            // Return the reserve address before the attachment is released. The address counts as used, whether or not the log has received the report about
            // it.
            await proposals.ProposeAsync(new ConsensusCommand.ReturnReserve(nic.Network, self.Id, nic.Address!, grant, WasUsed: true), Timeout, token);
        }

        ConsensusCommand command = NicRules.Command(step, self.Id, consensus.KnownIndex + ConsensusState.RequestLifetime);
        ConsensusResult? result = step is NicStep.Acquire ? await AskAsync(command, nic, token) : await proposals.ProposeAsync(command, Timeout, token);
        switch (step, result)
        {
            case (NicStep.Acquire, ConsensusResult.Granted granted):
                await StoreAsync(nic, () => table.Change(nic.Id, present => present with { Address = granted.Address }), token);
                return null;
            case (NicStep.Commit, ConsensusResult.Granted):
                await StoreAsync(nic, () => table.Change(nic.Id, present => present with { Grant = null }), token);
                faults.AskAgain(nic.Id);
                Tell(
                    EventTypes.ReserveCommitted, nic,
                    $"{nic.Address} of NIC {nic.Name} on {nic.NetworkName}, from the emergency reserve, is a lease now");
                return null;
            case (NicStep.Adopt, ConsensusResult.Granted):
                Tell(EventTypes.AddressAdopted, nic, $"{nic.Address} of NIC {nic.Name} was not in the recovered log and is now");

                // The catalog follows the log with a short delay. Without this pause the same report would be sent again.
                await Task.Delay(RetryPause, Time, token);
                return null;
            case (NicStep.Release, _):
                if (result is ConsensusResult.Refused gone)
                {
                    Log.NotReleased(Logger, nic.Name, nic.NetworkName, gone.Text);
                }

                await StoreAsync(nic, () => table.Remove(nic.Id), token);
                faults.AskAgain(nic.Id);
                return null;

            // The log creates the pool after the network. The NIC waits until the pool exists.
            case (NicStep.Acquire or NicStep.Adopt, ConsensusResult.Refused { Code: ErrorCode.NotFound } refused):
                return await HasPoolAsync(nic.Network, token) ? await DoAsync(step, token) : new StepFailure(refused.Text);

            // A full network cannot let the addresses of ended guests rest.
            case (NicStep.Acquire, ConsensusResult.Refused { Code: ErrorCode.ResourceExhausted } refused) when EndedOn(nic.Network).Length > 0:
                return await HasReleasedAsync(nic.Network, token) ? await DoAsync(step, token) : new StepFailure(refused.Text);

            // The request expired before the log processed it. Try again later.
            case (NicStep.Acquire, ConsensusResult.Refused { Code: ErrorCode.Unavailable } refused):
                return new StepFailure(refused.Text);

            // The address was granted before a recovery, and the recovery ended all reserves.
            case (NicStep.Commit, ConsensusResult.Refused) when consensus.Open is { Cluster.Epoch: > 1 }:
                return await DoAsync(new NicStep.Adopt(nic), token);

            // The log was recovered from a copy that lacked this lease, and another NIC got the address in the meantime. This NIC needs a new one.
            case (NicStep.Adopt, ConsensusResult.Refused refused):
                await StoreAsync(nic, () => table.Change(nic.Id, present => present.State == NicState.Releasing ? null : present with { Address = null, Grant = null }), token);
                Tell(EventTypes.AddressLost, nic, $"NIC {nic.Name} lost {nic.Address} and requests another address: {refused.Text}");
                Log.Lost(Logger, nic.Name, nic.NetworkName, nic.Address!, refused.Text);
                return null;

            // If the guest already has the address, it keeps it, because no other NIC can get it. The obstacle may disappear, or the user detaches the NIC.
            case (_, ConsensusResult.Refused refused):
                if (faults.Refuse(nic.Id, new LeaseRefusal(refused.Code, refused.Text)))
                {
                    Log.Refused(Logger, nic.Name, nic.NetworkName, nic.Address?.ToString() ?? "an address", refused.Text);
                }

                return step is NicStep.Commit ? new StepFailure(refused.Text) : null;
            default:
                return null;
        }
    }

    private void Tell(EventType type, AttachmentRecord nic, string text) =>
        events.Add(type, text, self.Id.ToString(), nic.NetworkName, ("attachment", nic.Key));

    /// <summary>
    /// Stores what the log has decided. If the disk refuses, only the write is repeated, because each new proposal would add an entry to the log.
    /// </summary>
    private async Task StoreAsync(AttachmentRecord nic, Action store, CancellationToken token)
    {
        while (true)
        {
            try
            {
                store();
                faults.Stored(nic.Id);
                return;
            }
            catch (StorageException e)
            {
                if (faults.CannotStore(nic.Id, e.Message))
                {
                    Log.NotStored(Logger, nic.Name, nic.NetworkName, e.Message);
                }
            }

            await Task.Delay(RetryPause, Time, token);
        }
    }

    /// <summary>The log's answer. Null if the log did not answer and the NIC got an address from the emergency reserve.</summary>
    private async Task<ConsensusResult?> AskAsync(ConsensusCommand command, AttachmentRecord nic, CancellationToken token)
    {
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(token);
        long began = Time.GetTimestamp();
        bool hadQuorum = true;
        Task<ConsensusResult> asking = proposals.ProposeAsync(command, Timeout, ended.Token);
        while (await Task.WhenAny(asking, Task.Delay(ReserveInterval, Time, token)) != asking && !token.IsCancellationRequested)
        {
            // A log whose quorum has just returned answers soon.
            bool hasQuorum = reserve.HasQuorum;
            began = hasQuorum && !hadQuorum ? Time.GetTimestamp() : began;
            hadQuorum = hasQuorum;
            if (reserve.TryHelp(nic, Time.GetElapsedTime(began)))
            {
                await ended.CancelAsync();
                await ((Task)asking).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                return null;
            }
        }

        return await asking;
    }

    /// <summary>Waits at most one second until the catalog contains the pool. Every request adds an entry to the log, so it is not repeated earlier.</summary>
    private async Task<bool> HasPoolAsync(NetworkUid network, CancellationToken token)
    {
        await Task.Delay(PoolPause, Time, token);
        return (await catalog.Current.WhenAsync(s => s.View.Pools.ContainsKey(network), RetryPause, Time, token)).View.Pools.ContainsKey(network);
    }

    private AttachmentId[] EndedOn(NetworkUid network) =>
        Array.FindAll(_ended, id => table.Current.Current.Records.GetValueOrDefault(id) is { Releasing: true } nic && nic.Network == network);

    /// <summary>Ends the rest of some addresses, and waits at most one second until the first one is released.</summary>
    private async Task<bool> HasReleasedAsync(NetworkUid network, CancellationToken token)
    {
        // The guests that ended last keep their addresses, because they may be restarting.
        AttachmentId[] all = EndedOn(network), ended = [.. all.Take(Math.Clamp(all.Length / 2, 1, RestsAtOnce))];
        foreach (AttachmentId id in ended)
        {
            table.Change(id, r => r.IsResting ? r with { HasRested = true } : null);
        }

        return !Array.TrueForAll(ended, (await table.Current.WhenAsync(s => !Array.TrueForAll(ended, s.Records.ContainsKey), RetryPause, Time, token)).Records.ContainsKey);
    }

    private static partial class Log
    {
        [LoggerMessage(1215, LogLevel.Error, "NIC {Nic} on {Network} lost {Address} and requests another address: {Cause}")]
        public static partial void Lost(ILogger logger, string nic, string network, IPAddress address, string cause);

        [LoggerMessage(1210, LogLevel.Warning, "The Raft log refuses {Address} for NIC {Nic} on {Network}: {Cause}")]
        public static partial void Refused(ILogger logger, string nic, string network, string address, string cause);

        [LoggerMessage(1214, LogLevel.Warning, "The Raft log has decided about the address of NIC {Nic} on {Network}, but this node cannot store it: {Cause}")]
        public static partial void NotStored(ILogger logger, string nic, string network, string cause);

        [LoggerMessage(1212, LogLevel.Warning, "The lease of NIC {Nic} on {Network} was already gone: {Cause}")]
        public static partial void NotReleased(ILogger logger, string nic, string network, string cause);
    }
}
