using System.Collections.Immutable;
using System.Threading.Channels;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Events;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus;

/// <summary>
/// Copies the committed state of the log into the catalog, so that nodes without the log can apply and display it. The address allocator never reads this copy.
/// Content and versions depend only on the position in the log: the version of a fact is the index of the entry that last changed it. Therefore all nodes that
/// apply the log write identical copies, whether they applied the entries or restored a snapshot.
/// </summary>
internal sealed class ConsensusMirror(ConsensusState state, uint epoch, EventLog events, TimeProvider time, Func<GossipInput.PutCluster, CancellationToken, Task> put)
    : IConsensusObserver<ConsensusResult, ConsensusChange>
{
    private static readonly TimeSpan CatalogPause = TimeSpan.FromMilliseconds(50);

    // Every change of the catalog makes all nodes process it again, and each write uses the disk that also stores the log. Under load the copy is therefore
    // written in batches, with growing pauses in between.
    // Every node that applies the log writes such a copy. Followers pause longer, so that the leader's copy normally arrives by gossip first and their own
    // write changes nothing.
    private static readonly TimeSpan RushPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan RushPauseLeading = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RushPauseFollowing = TimeSpan.FromSeconds(5);
    private const int MergedMax = 4096;

    // The observer must not block. The length of the queue is limited by the log that is being applied.
    private readonly Channel<Commit> _queue = Channel.CreateUnbounded<Commit>(new UnboundedChannelOptions { SingleReader = true });
    private ulong _mirrored;
    private bool _isOpen;
    private volatile bool _leads;
    private bool _isTooOld;

    // Protects the log index that a caller waits for, and the signal that ends the current pause. Both threads use them.
    private readonly Lock _hurrying = new();
    private ulong _wanted;
    private TaskCompletionSource? _hurry;
    private MemberId _leader = MemberId.None;
    private ImmutableArray<MemberId> _voters = [];

    /// <summary>Writes queued changes into the catalog until cancelled. Single changes are written immediately, many changes in batches.</summary>
    public async Task RunAsync(CancellationToken stoppingToken)
    {
        Backoff pauses = new(RushPause, RushPauseFollowing);
        while (await _queue.Reader.WaitToReadAsync(stoppingToken))
        {
            GossipInput.PutCluster committed = TakeMerged(out bool isAll);
            while (!await TryPutAsync(committed, stoppingToken))
            {
                await Task.Delay(CatalogPause, time, stoppingToken);
            }

            if (!_queue.Reader.TryPeek(out _))
            {
                pauses.Reset();
            }
            else if (isAll)
            {
                TimeSpan pause = pauses.Next();
                await RestAsync(_leads && pause > RushPauseLeading ? RushPauseLeading : pause, committed.ToIndex, stoppingToken);
            }
        }
    }

    /// <summary>The index of the last command that is in the copy or queued for it. Only for the consensus loop.</summary>
    public ulong Index => _mirrored;

    /// <summary>Skips all pauses until the copy has reached this index, because a caller waits for it. Thread-safe.</summary>
    public void Hurry(ulong index)
    {
        lock (_hurrying)
        {
            _wanted = Math.Max(_wanted, index);
            _hurry?.TrySetResult();
        }
    }

    private async Task RestAsync(TimeSpan pause, ulong reached, CancellationToken token)
    {
        Task hurry;
        lock (_hurrying)
        {
            if (_wanted > reached)
            {
                return;
            }

            _hurry = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            hurry = _hurry.Task;
        }

        await FirstOf.WaitAsync(_ => [hurry], pause, time, token);
    }

    // Merges consecutive commits into one write. For each fact only the last change counts, with the log index of that change.
    private GossipInput.PutCluster TakeMerged(out bool isAll)
    {
        _queue.Reader.TryRead(out Commit? first);
        var facts = new CommittedFacts();
        facts.Add(first!);
        ulong index = first!.Index;
        int count = 1;
        for (; count < MergedMax && first.From != 0 && _queue.Reader.TryPeek(out Commit? next) && next.From == index; count++)
        {
            _queue.Reader.TryRead(out _);
            facts.Add(next);
            index = next.Index;
        }

        isAll = count < MergedMax;
        return new GossipInput.PutCluster(first.From, index, epoch, facts.ToWrites());
    }

    public void Opened(ulong index)
    {
        _isOpen = true;
        if (state.ClusterId != UInt128.Zero)
        {
            // The catalog may contain facts from the previous run or from another version. Replace them with the state of the log.
            EnqueueWhole(index, state.EnumerateAll());
        }
    }

    public void Restored(ulong index, ImmutableArray<ConsensusChange> all)
    {
        if (_isOpen)
        {
            EnqueueWhole(index, all);
        }
    }

    public void Applied(ulong index, ConsensusResult result, ImmutableArray<ConsensusChange> changes)
    {
        Report(changes);
        if (_isOpen)
        {
            Enqueue(_mirrored, index, index, changes);
        }
    }

    public void StatusChanged(LogStatus status)
    {
        if (status.Leader != MemberId.None && status.Leader != _leader)
        {
            NodeId leader = NodeOf(status.Leader);
            events.Add(EventTypes.LeaderChanged, $"is the new leader (term {status.Term})", leader.ToString());
        }

        if (status.Fault == ConsensusFault.TooOld && !_isTooOld)
        {
            _isTooOld = true;
            events.Add(EventTypes.UpgradeNeeded, status.FaultText ?? "", NodeOf(status.Self).ToString());
        }

        _leader = status.Leader;
        _leads = status.Role == RaftRole.Leader;

        // During a change of voters both the old and the new set count, so report only the completed change. The first set that this node learns is not a
        // change.
        if (!status.IsJoint && !status.Voters.IsEmpty)
        {
            if (!_voters.IsEmpty)
            {
                Tell(EventTypes.VoterAdded, "is a voter now", status.Voters.Except(_voters), status.Voters.Length);
                Tell(EventTypes.VoterRemoved, "is no voter any more", _voters.Except(status.Voters), status.Voters.Length);
            }

            _voters = status.Voters;
        }
    }

    private void Tell(EventType type, string what, IEnumerable<MemberId> members, int voters)
    {
        foreach (MemberId member in members)
        {
            events.Add(type, $"{what} ({voters} voter{(voters == 1 ? "" : "s")} in total)", NodeOf(member).ToString(), null, ("store", member.StoreId.ToString("x32")));
        }
    }

    private static NodeId NodeOf(MemberId member) => new(member.NodeUid);

    /// <summary>Returns false while the catalog cannot be written. This happens at start, because the log opens before gossip.</summary>
    private async Task<bool> TryPutAsync(GossipInput.PutCluster committed, CancellationToken token)
    {
        try
        {
            await put(committed, token);
            return true;
        }
        catch (ObstacleException e)
        {
            // If the disk refused them, the catalog has the facts in memory, and gossip repeats the write until the disk accepts it.
            return e is StorageException;
        }
    }

    // A snapshot may end at an entry that is not a command. Use the index of the last command, so that the version is the same as after applying the entries
    // one by one.
    private void EnqueueWhole(ulong index, ImmutableArray<ConsensusChange> all) =>
        Enqueue(0, state.AppliedIndex == 0 ? index : state.AppliedIndex, index, all);

    // Read the usage of the pools now, while the state is exactly as this entry left it. The facts are encoded later in RunAsync, because that costs more than
    // everything else that an entry causes.
    private void Enqueue(ulong from, ulong index, ulong undated, ImmutableArray<ConsensusChange> changes)
    {
        _queue.Writer.TryWrite(new Commit(from, index, undated, changes, PoolsOf(changes)));
        _mirrored = index;
    }

    private void Report(ImmutableArray<ConsensusChange> changes)
    {
        foreach (ConsensusChange.StateDiffers differs in changes.OfType<ConsensusChange.StateDiffers>())
        {
            events.Add(
                EventTypes.StateDiverged,
                $"the state of this node at log index {differs.Index} is not the leader's; nothing repairs it, see kctl cluster status",
                null,
                null,
                ("index", $"{differs.Index}"), ("own", $"{differs.Own:x32}"), ("leader", $"{differs.Leaders:x32}"));
        }
    }

    private ImmutableArray<PoolFact> PoolsOf(ImmutableArray<ConsensusChange> changes) =>
        [.. changes.Select(CommittedFacts.PoolOf).OfType<NetworkUid>().Distinct().Select(state.Statistics).OfType<PoolFact>()];
}
