using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Daemon.Reconciliation;
using Kcore.Raft;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Consensus.Replication;

/// <summary>
/// Owns a Raft core, its store and the replicated state. Proposals, messages of peers, ticks and acknowledgements of the disk arrive in one queue.
/// The loop never waits for a disk or a peer. One thread at a time processes the queue, but not always the same one (see <see cref="Work"/>).
/// </summary>
public sealed partial class ConsensusLoop<TResult, TChange>
{
    private readonly RaftStore _store;
    private readonly IStateMachine<TResult, TChange> _machine;
    private readonly IConsensusObserver<TResult, TChange> _observer;
    private readonly IRaftTransport _transport;
    private readonly ConsensusOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly RaftNode _node;

    // The queue itself has no limit. _queuedCount limits the inputs from outside. The loop itself causes at most one tick, one batch and one snapshot
    // at a time. An acknowledgement of the disk therefore always fits.
    private readonly ConsensusInbox<Input> _inbox = new();

    private static readonly TimeSpan HandOverPace = TimeSpan.FromMilliseconds(5);

    private volatile LogStatus _status;
    private DateTimeOffset? _leaderlessSince;
    private int _queuedCount;
    private int _isTickQueued;

    public ConsensusLoop(
        RaftStore store,
        IStateMachine<TResult, TChange> machine,
        IConsensusObserver<TResult, TChange> observer,
        IRaftTransport transport,
        ConsensusOptions options,
        TimeProvider time,
        Random random,
        ILogger logger)
    {
        _store = store;
        _machine = machine;
        _observer = observer;
        _transport = transport;
        _options = options;
        _time = time;
        _logger = logger;
        _node = new RaftNode(options.Raft, store.Member, store.InitialState, random);
        _leaderlessSince = time.GetUtcNow();
        _status = DescribeStatus();
        Standing = new Published<LogStatus>(_status);
    }

    /// <summary>The current status of the loop. Thread-safe.</summary>
    public LogStatus Status => _status;

    /// <summary>The status when term, role, leader, members or fault last changed. Its indexes are outdated.</summary>
    internal Published<LogStatus> Standing { get; }

    /// <summary>
    /// Writes one command to the log and returns its result after this member has applied it. If no leader is known, waits for one. Thread-safe.
    /// </summary>
    /// <param name="command">At most <see cref="RaftEntry.EntryBytesMax"/> bytes. The caller must not change it afterwards.</param>
    /// <param name="cancellationToken">Ends the wait, but does not undo a command that was already appended.</param>
    /// <exception cref="ProposeException">The command was not executed, or its outcome is unknown.</exception>
    public async Task<TResult> ProposeAsync(ReadOnlyMemory<byte> command, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(command.Length, RaftEntry.EntryBytesMax);
        var proposal = new Proposal<TResult>(command, _time.GetTimestamp());
        if (TakeOrRefuse(new Input.Propose(proposal)) is { } refusal)
        {
            throw refusal;
        }

        try
        {
            return await proposal.Result.WaitAsync(_options.ProposeTimeout, _time, cancellationToken);
        }
        catch (TimeoutException)
        {
            throw proposal.TryAbandon() ? NoLeader(_status) : UnknownOutcome();
        }
        catch (OperationCanceledException)
        {
            proposal.TryAbandon();
            throw;
        }
    }

    /// <summary>
    /// Runs <paramref name="read"/> on the loop, between two applied entries. This is the safe way to read the local state machine, which may lag
    /// behind the leader. <see cref="ReadCommittedAsync"/> waits until it is current. The function must be quick. Thread-safe.
    /// </summary>
    /// <exception cref="ProposeException">The loop has been stopped, or too many requests are waiting.</exception>
    public Task<T> ReadAsync<T>(Func<T> read, CancellationToken cancellationToken)
    {
        var completion = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        return TakeOrRefuse(new Input.Read(failure => Complete(completion, read, failure))) is { } refusal
            ? throw refusal
            : completion.Task.WaitAsync(cancellationToken);
    }

    /// <summary>
    /// Adds a message from a peer to the queue. Returns false if the message was dropped, because the queue is full or the loop has stopped.
    /// Thread-safe.
    /// </summary>
    public bool TryReceive(RaftMessage message) => TryEnqueue(new Input.Receive(message)) == EnqueueOutcome.Queued;

    /// <summary>Returns the state of the log. Thread-safe.</summary>
    /// <exception cref="ProposeException">The loop has been stopped, or too many requests are waiting.</exception>
    public Task<LogReport> ReportAsync(CancellationToken cancellationToken) => ReadAsync(
        () => new LogReport(
            DescribeStatus(),
            _node.Configuration,
            _node.Role != RaftRole.Leader ? [] :
            [
                new PeerReport(_node.Self, _node.MatchOf(_node.Self), TimeSpan.Zero, TimeSpan.Zero, false),
                .. _node.Peers.Select(p => new PeerReport(
                    p.Member,
                    p.Match,
                    p.TicksSinceHeard * _options.TickInterval,
                    p.TicksSinceHealthy * _options.TickInterval,
                    p.State == FeedState.Snapshot)),
            ]),
        cancellationToken);

    /// <summary>True if the loop has ended while the store still waits for its disk. The store must then not be closed.</summary>
    public bool IsStorageHanging => _writer is { IsHanging: true };

    /// <summary>Starts a change of voters and learners. Possible only on the leader, and one change at a time. Thread-safe.</summary>
    /// <exception cref="ProposeException">The loop has been stopped, or too many requests are waiting.</exception>
    public Task<ProposeOutcome> ReconfigureAsync(Configuration target, CancellationToken cancellationToken) =>
        ReadAsync(() => _node.ProposeConfiguration(target, out _), cancellationToken);

    /// <summary>
    /// Transfers leadership to <paramref name="target"/>. With <see cref="MemberId.None"/>, the voter with the longest log becomes the leader.
    /// Returns when a new leader is known or the time limit is reached. Thread-safe.
    /// </summary>
    /// <returns>The new leader, or <see cref="MemberId.None"/> if none is known yet.</returns>
    /// <exception cref="ProposeException">This member is not the leader, or no other voter can take over.</exception>
    public async Task<MemberId> HandOverAsync(MemberId target, TimeSpan limit, CancellationToken cancellationToken)
    {
        long start = _time.GetTimestamp();
        TransferOutcome outcome = await ReadAsync(() => _node.Transfer(target.IsNone ? Successor() : target), cancellationToken);
        switch (outcome)
        {
            case TransferOutcome.Started or TransferOutcome.UnderWay:
                break;
            case TransferOutcome.NotLeader:
                throw new ProposeException(ProposeFailure.NotLeader, "This node does not lead the Raft log.", _status.Leader);
            default:
                throw new ProposeException(ProposeFailure.Unavailable, "No other voter can become the leader.");
        }

        while (_time.GetElapsedTime(start) < limit)
        {
            LogStatus now = _status;
            if (now.Role != RaftRole.Leader && !now.Leader.IsNone && now.Leader != now.Self)
            {
                return now.Leader;
            }

            await Task.Delay(HandOverPace, _time, cancellationToken);
        }

        return MemberId.None;
    }

    // Returns the responding voter with the longest log, because it needs the least time to catch up.
    private MemberId Successor() => _node.Peers
        .Where(p => p.IsVoter)
        .OrderBy(p => p.TicksSinceHealthy > _options.Raft.ElectionTicks)
        .ThenByDescending(p => p.Match)
        .Select(p => p.Member)
        .FirstOrDefault(_node.Self);

    /// <summary>Adds an input whose caller waits for an answer. Returns null if it was added, otherwise the reason.</summary>
    private ProposeException? TakeOrRefuse(Input input) => TryEnqueue(input) switch
    {
        EnqueueOutcome.Full => new ProposeException(ProposeFailure.Unavailable, "Too many requests wait for the Raft log."),
        EnqueueOutcome.Closed => Stopped(),
        _ => null,
    };

    private EnqueueOutcome TryEnqueue(Input input)
    {
        if (Interlocked.Increment(ref _queuedCount) > _options.InboxCapacity)
        {
            Interlocked.Decrement(ref _queuedCount);
            return EnqueueOutcome.Full;
        }

        return Post(input) ? EnqueueOutcome.Queued : EnqueueOutcome.Closed;
    }

    // Queue at most one tick. If the process was suspended, accumulated ticks would otherwise trigger an election.
    private void EnqueueTick()
    {
        if (Interlocked.Exchange(ref _isTickQueued, 1) == 0)
        {
            Post(Input.Tick.Instance);
        }
    }

    private LogStatus DescribeStatus() => new()
    {
        Self = _node.Self,
        ClusterId = _store.Identity.ClusterId,
        Epoch = _store.Identity.Epoch,
        Term = _node.Term,
        Role = _node.Role,
        Leader = _node.Leader,
        CommitIndex = _node.CommitIndex,
        AppliedIndex = _applied,
        LastIndex = _node.LastIndex,
        Voters = _node.Configuration.Voters,
        Learners = _node.Configuration.Learners,
        IsJoint = _node.Configuration.IsJoint,
        LeaderlessSince = _leaderlessSince,
        IsStorageStalled = _node.IsStorageStalled,
        IsSpaceLow = _isSpaceLow,
        VotersSeen = [.. _node.ActiveMembers.Where(_node.Configuration.IsVoter)],
        LastSync = _lastSync,
        Fault = _fault,
        FaultText = _faultText,
    };

    private static ProposeException Stopped() =>
        new(ProposeFailure.Stopped, "This node currently does not take part in the Raft log.");

    private static ProposeException UnknownOutcome() =>
        new(ProposeFailure.UnknownOutcome, "The request was written but not confirmed in time. Repeat it to learn the outcome.");

    private static ProposeException NoLeader(LogStatus status) => new(
        ProposeFailure.Unavailable,
        $"No quorum: {status.VotersSeen.Length} of {status.Voters.Length} voters are seen, and no leader is known.",
        status.Leader);

    private enum EnqueueOutcome
    {
        Queued,
        Full,
        Closed,
    }

    private abstract record Input
    {
        private Input()
        {
        }

        /// <summary>True for inputs from outside, which count against the capacity.</summary>
        public virtual bool IsCounted => true;

        public sealed record Propose(Proposal<TResult> Proposal) : Input;

        public sealed record Read(Action<Exception?> Answer) : Input;

        public sealed record ReadCommitted(WaitingRead Waiting) : Input;

        public sealed record Receive(RaftMessage Message) : Input;

        public sealed record Storage(StorageOutcome Outcome) : Input
        {
            public override bool IsCounted => false;
        }

        public sealed record Tick : Input
        {
            public static readonly Tick Instance = new();

            public override bool IsCounted => false;
        }
    }
}
