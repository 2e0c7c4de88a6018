namespace Kcore.Raft;

/// <summary>
/// One member of a Raft group (Ongaro's thesis, 2014), as a state machine without clock, threads or I/O.
/// The caller passes in messages, ticks and storage acknowledgements, and then does the work that <see cref="TakeReady"/> returns.
/// Pre-vote, check-quorum and leader stickiness are always enabled. Equal inputs and an equal seed produce equal outputs.
/// </summary>
public sealed partial class RaftNode
{
    // No correct member reaches such a term. The limit prevents an overflow caused by forged messages.
    private const ulong TermMax = ulong.MaxValue / 2;

    private readonly RaftOptions _options;
    private readonly Random _random;
    private readonly EntryLog _log;
    private readonly ConfigurationHistory _configurations;
    private readonly SlowPaths _slowPaths;

    private HardState _hardState;
    private int _electionElapsed;
    private int _electionTimeout;

    /// <param name="options">Timeouts and limits.</param>
    /// <param name="self">The identity of this member.</param>
    /// <param name="state">The state that was loaded from the store.</param>
    /// <param name="random">The source of the random election timeouts. The caller chooses the seed.</param>
    public RaftNode(RaftOptions options, MemberId self, RaftInitialState state, Random random)
    {
        _options = options;
        _random = random;
        _slowPaths = new SlowPaths(options);
        _readSession = (ulong)random.NextInt64();
        Group = state.Group;
        Self = self;
        _hardState = state.HardState;
        _handedTerm = state.HardState.Term;
        _handedVote = state.HardState.Vote;
        _snapshot = state.Snapshot;
        _log = new EntryLog(state.Snapshot.Index, state.Snapshot.Term, state.Entries, state.HardState.Commit);
        _configurations = new ConfigurationHistory(state.Snapshot.Configuration, state.Snapshot.ConfigurationIndex);
        foreach (RaftEntry entry in state.Entries)
        {
            if (entry.Index > state.Snapshot.Index)
            {
                NoteConfiguration(entry);
            }
        }

        DrawElectionTimeout();
    }

    /// <summary>The group of this member. Messages of other groups are dropped.</summary>
    public RaftGroup Group { get; }

    public MemberId Self { get; }

    /// <summary>Differs from <see cref="RaftFault.None"/> if this member has stopped permanently.</summary>
    public RaftFault Fault { get; private set; }

    public RaftRole Role { get; private set; } = RaftRole.Follower;

    /// <summary>The leader of the current term, or <see cref="MemberId.None"/> if it is unknown.</summary>
    public MemberId Leader { get; private set; }

    public ulong Term => _hardState.Term;

    public ulong CommitIndex => _log.Committed;

    public ulong LastIndex => _log.LastIndex;

    /// <summary>Every entry up to here survives a crash of this member.</summary>
    public ulong DurableIndex => _log.Durable;

    /// <summary>The latest snapshot. A leader sends it to members that need entries which are no longer in the log.</summary>
    public RaftSnapshot Snapshot => _snapshot;

    private bool IsPromotable =>
        Fault == RaftFault.None
        && MayLead
        && _pendingSnapshot is null
        && !IsStorageStalled
        && (!_isStorageSpaceLow || Configuration is { IsJoint: false, Voters.Length: 1 });

    /// <summary>Must be called at a fixed interval, the tick. All timeouts in <see cref="RaftOptions"/> are counted in ticks.</summary>
    public void Tick()
    {
        if (Fault != RaftFault.None)
        {
            return;
        }

        _slowPaths.Tick();
        TickStorage();
        TickReads();
        if (Role == RaftRole.Leader)
        {
            TickLeader();
            return;
        }

        _electionElapsed++;
        if (_electionElapsed >= _electionTimeout + _slowPaths.ExtraTicksOf(Leader))
        {
            // A member that cannot start an election must still give up a silent leader. Otherwise it would refuse to vote for a new one.
            Leader = MemberId.None;
            FailReads();
            Campaign();
        }
    }

    /// <summary>Handles a message of another member. Invalid messages and messages for other receivers are dropped.</summary>
    public void Step(RaftMessage message)
    {
        bool isForThis = message.Group == Group && message.To == Self && message.From != Self && !message.From.IsNone;
        if (isForThis && message.Term <= TermMax && Fault == RaftFault.None)
        {
            NoteDelay(message);
            Handle(message);
        }
    }

    /// <summary>
    /// Stops this member permanently, because its store or its state is faulty. A leader hands over its leadership first.
    /// The caller must still send the messages that <see cref="TakeReady"/> returns afterwards.
    /// </summary>
    public void Halt(RaftFault fault)
    {
        if (Fault != RaftFault.None || fault == RaftFault.None)
        {
            return;
        }

        if (Role == RaftRole.Leader)
        {
            HandOver();
        }

        BecomeFollower(Term, MemberId.None);
        Fault = fault;
        _awaitingNextWrite.Clear();
        _awaitingThisWrite.Clear();
    }

    private void Handle(RaftMessage message)
    {
        if (message.Term > Term && !AdoptTerm(message))
        {
            return;
        }

        if (message.Term < Term)
        {
            RefuseOldTerm(message);
            return;
        }

        switch (message)
        {
            case RaftMessage.VoteRequest request:
                HandleVoteRequest(request);
                break;
            case RaftMessage.VoteReply reply:
                HandleVoteReply(reply);
                break;
            case RaftMessage.AppendRequest request when HearLeader(request.From):
                HandleAppend(request);
                break;
            case RaftMessage.Heartbeat heartbeat when HearLeader(heartbeat.From):
                HandleHeartbeat(heartbeat);
                break;
            case RaftMessage.SnapshotChunk chunk when HearLeader(chunk.From):
                HandleSnapshotChunk(chunk);
                break;
            case RaftMessage.TimeoutNow timeout:
                HandleTimeoutNow(timeout);
                break;
            case RaftMessage.AppendReply reply when Role == RaftRole.Leader:
                HandleAppendReply(reply);
                break;
            case RaftMessage.HeartbeatReply reply when Role == RaftRole.Leader:
                HandleHeartbeatReply(reply);
                break;
            case RaftMessage.SnapshotChunkReply reply when Role == RaftRole.Leader:
                HandleSnapshotChunkReply(reply);
                break;
            case RaftMessage.ReadRequest request when Role == RaftRole.Leader:
                HandleReadRequest(request);
                break;
            case RaftMessage.ReadReply reply:
                HandleReadReply(reply);
                break;
            default:
                break;
        }
    }

    // Handles the term of a message that is later than the own one. Returns false if the message must be ignored.
    private bool AdoptTerm(RaftMessage message)
    {
        switch (message)
        {
            case RaftMessage.VoteRequest { IsTransfer: false } when IsLeaderHeard:
                // Leader stickiness: a member with an active leader ignores vote requests and their term. A single member can then not depose a working leader.
                return false;
            case RaftMessage.VoteRequest { Pre: true }:
            case RaftMessage.VoteReply { Pre: true, Granted: true }:
                // The term of a pre-vote is only a proposal, so do not adopt it.
                return message is RaftMessage.VoteRequest || Role == RaftRole.PreCandidate;
            case RaftMessage.AppendRequest or RaftMessage.Heartbeat or RaftMessage.SnapshotChunk:
                BecomeFollower(message.Term, message.From);
                return true;
            default:
                BecomeFollower(message.Term, MemberId.None);
                return true;
        }
    }

    // A member without a vote makes several ticks at once, so it cannot measure.
    private void NoteDelay(RaftMessage message)
    {
        bool isRegular = message is RaftMessage.Heartbeat or RaftMessage.HeartbeatReply;
        if (isRegular && Configuration.IsVoter(Self) && Configuration.IsVoter(message.From))
        {
            _slowPaths.NoteMessage(message.From, message.Term);
        }
    }

    private bool IsLeaderHeard =>
        Role == RaftRole.Leader || (!Leader.IsNone && _electionElapsed < _options.ElectionTicks);

    private void RefuseOldTerm(RaftMessage message)
    {
        switch (message)
        {
            case RaftMessage.AppendRequest or RaftMessage.Heartbeat or RaftMessage.SnapshotChunk:
                // Tell a leader of an older term about the newer term. Otherwise the two members would ignore each other
                // forever, because pre-vote prevents the election of this one. The raft library of etcd answers in the same way.
                SendWhenDurable(new RaftMessage.AppendReply(false, 0, 0, 0) { Group = Group, From = Self, To = message.From, Term = Term });
                break;
            case RaftMessage.VoteRequest { Pre: true }:
                SendWhenDurable(new RaftMessage.VoteReply(true, false) { Group = Group, From = Self, To = message.From, Term = Term });
                break;
            default:
                break;
        }
    }

    private void BecomeFollower(ulong term, MemberId leader)
    {
        EnterTerm(term);
        FailReads();
        Role = RaftRole.Follower;
        Leader = leader;
        TransferTarget = MemberId.None;
        _progress.Clear();
        _votes.Clear();
        _electionElapsed = 0;
        DrawElectionTimeout();
    }

    // Clears the vote only when the term increases. A member that steps down within a term must remember its vote.
    private void EnterTerm(ulong term)
    {
        if (term > Term)
        {
            _hardState = new HardState(term, MemberId.None, _hardState.Commit);
        }
    }

    private void DrawElectionTimeout() =>
        _electionTimeout = _options.ElectionTicks + _random.Next(_options.ElectionTicks + 1);

    private void NoteConfiguration(RaftEntry entry)
    {
        if (entry.Kind == RaftEntryKind.Configuration
            && ConfigurationCodec.TryDecode(entry.Data.Span, out Configuration? configuration))
        {
            _configurations.Append(entry.Index, configuration);
        }
    }
}
