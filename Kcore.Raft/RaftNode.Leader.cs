using System.Collections.Immutable;

namespace Kcore.Raft;

/// <summary>The result of a proposal.</summary>
public enum ProposeOutcome
{
    /// <summary>The leader has appended the entry to its log. It is not committed yet and can still be lost.</summary>
    Appended,

    /// <summary>This member is not the leader, and only the leader can append entries.</summary>
    NotLeader,

    /// <summary>Too many bytes are waiting to be committed.</summary>
    TooMuchUncommitted,

    /// <summary>The leader is transferring its leadership.</summary>
    Transferring,

    /// <summary>The leader's disk has too little space left.</summary>
    StorageFull,

    /// <summary>For configurations: the previous change is not complete, or the leader has not committed an entry in its term yet.</summary>
    ChangeUnderWay,

    /// <summary>For configurations: this configuration is already in effect and committed.</summary>
    Unchanged,
}

// Behaviour of a leader.
public sealed partial class RaftNode
{
    private readonly SortedDictionary<MemberId, PeerProgress> _progress = [];
    private int _heartbeatElapsed;
    private long _uncommittedBytes;
    private bool _hasUnfed;

    // The latest snapshot in the form in which it is sent. A member that is receiving an older snapshot continues with that one.
    private OutgoingSnapshot? _outgoing;

    /// <summary>On the leader: the members that have answered since it last checked its quorum, including itself. Empty on other members.</summary>
    public ImmutableArray<MemberId> ActiveMembers =>
        Role == RaftRole.Leader
            ? [.. Configuration.Members.Where(IsActive)]
            : [];

    /// <summary>On the leader: the status of every other member. Empty on other members.</summary>
    public ImmutableArray<PeerStatus> Peers =>
        [.. _progress.Select(peer => peer.Value.Describe(peer.Key, Configuration.IsVoter(peer.Key)))];

    /// <summary>On the leader: returns the index up to which <paramref name="member"/> is known to hold the log durably. Returns 0 on other members.</summary>
    public ulong MatchOf(MemberId member) =>
        Role != RaftRole.Leader ? 0
        : member == Self ? _log.Durable
        : _progress.TryGetValue(member, out PeerProgress? progress) ? progress.Match
        : 0;

    /// <summary>Appends a command to the log of the leader.</summary>
    /// <param name="data">At most <see cref="RaftEntry.EntryBytesMax"/> bytes. They must not change afterwards.</param>
    /// <param name="index">
    /// The index of the appended entry. The command is committed when <see cref="Ready.Committed"/> contains an entry of the same term at this index.
    /// </param>
    public ProposeOutcome Propose(ReadOnlyMemory<byte> data, out ulong index)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(data.Length, RaftEntry.EntryBytesMax);
        index = 0;
        if (Role != RaftRole.Leader)
        {
            return ProposeOutcome.NotLeader;
        }

        if (!TransferTarget.IsNone)
        {
            return ProposeOutcome.Transferring;
        }

        if (_isStorageSpaceLow)
        {
            return ProposeOutcome.StorageFull;
        }

        var entry = new RaftEntry(_log.LastIndex + 1, Term, RaftEntryKind.Command, data);
        if (_uncommittedBytes + entry.Cost > _options.UncommittedBytesMax)
        {
            return ProposeOutcome.TooMuchUncommitted;
        }

        AppendOwn(entry);
        index = entry.Index;

        // Do not send the entry yet. Several proposals then share one message instead of filling the window one by one.
        _hasUnfed = true;
        return ProposeOutcome.Appended;
    }

    private void BecomeLeader()
    {
        Role = RaftRole.Leader;
        Leader = Self;
        _votes.Clear();
        _electionElapsed = 0;
        _heartbeatElapsed = 0;
        _termStart = _log.LastIndex + 1;
        _progress.Clear();
        TrackMembers();

        // Entries of earlier terms count as uncommitted too. This can only refuse proposals too early.
        _uncommittedBytes = 0;
        for (ulong index = _log.Committed + 1; index <= _log.LastIndex; index++)
        {
            _uncommittedBytes += _log[index].Cost;
        }

        // Entries of earlier terms can be committed only together with one of the current term (Raft §5.4.2).
        AppendOwn(new RaftEntry(_log.LastIndex + 1, Term, RaftEntryKind.Empty, ReadOnlyMemory<byte>.Empty));
        FeedAll();
    }

    private void AppendOwn(RaftEntry entry)
    {
        _log.Append(entry);
        _uncommittedBytes += entry.Cost;
    }

    private void TickLeader()
    {
        if (IsStorageStalled)
        {
            // The disk hangs, so this member cannot acknowledge entries. Step down, because
            // further heartbeats would only prevent the election of another leader.
            HandOver();
            BecomeFollower(Term, MemberId.None);
            return;
        }

        _electionElapsed++;
        if (_electionElapsed >= _options.ElectionTicks && !AwaitsSlowVoters())
        {
            _electionElapsed = 0;
            if (!JointQuorum.Holds(Configuration, IsActive))
            {
                BecomeFollower(Term, MemberId.None);
                return;
            }

            foreach (PeerProgress progress in _progress.Values)
            {
                progress.IsActive = false;
            }
        }

        foreach (PeerProgress progress in _progress.Values)
        {
            progress.Tick(_options.ElectionTicks);
        }

        // While reads wait for confirmation, send heartbeats on every tick. A lost heartbeat would otherwise delay them.
        if (++_heartbeatElapsed >= _options.HeartbeatTicks || _readsInRound.Count > 0)
        {
            _heartbeatElapsed = 0;
            SendHeartbeats();
            if (_isStorageSpaceLow)
            {
                HandOver();
            }
        }
        else
        {
            TellCommitted();
        }

        TickTransfer();
    }

    private void SendHeartbeats()
    {
        foreach ((MemberId member, PeerProgress progress) in _progress)
        {
            SendHeartbeat(member, progress);
        }
    }

    private void SendHeartbeat(MemberId member, PeerProgress progress)
    {
        ulong commit = TellableTo(progress);
        progress.Told(commit);
        SendNow(new RaftMessage.Heartbeat(commit)
        {
            Group = Group,
            From = Self,
            To = member,
            Term = Term,
            Round = _readRound,
        });
    }

    // Tells followers about commits that they do not know yet. This runs once per tick, because the next append usually includes the commit index anyway.
    // A separate message for every commit would cost each follower as much as the entry itself. If the message is lost, the next regular heartbeat repeats it.
    private void TellCommitted()
    {
        foreach ((MemberId member, PeerProgress progress) in _progress)
        {
            if (progress.ToldCommit < TellableTo(progress))
            {
                SendHeartbeat(member, progress);
            }
        }
    }

    // A member can commit only entries that it is known to hold.
    private ulong TellableTo(PeerProgress progress) => Math.Min(progress.Match, _log.Committed);

    // Informs a member at once about a commit that one of its reads is waiting for.
    private void TellAwaited(MemberId member, PeerProgress progress)
    {
        if (progress.ToldCommit < Math.Min(progress.AwaitedCommit, TellableTo(progress)))
        {
            SendHeartbeat(member, progress);
        }
    }

    // True if the quorum is missing only until voters on slow paths have answered.
    private bool AwaitsSlowVoters() => !JointQuorum.Holds(Configuration, IsActive) && JointQuorum.Holds(
        Configuration, voter => IsActive(voter) || _electionElapsed < _options.ElectionTicks + _slowPaths.ExtraTicksOf(voter));

    private bool IsActive(MemberId member) =>
        member == Self || (_progress.TryGetValue(member, out PeerProgress? progress) && progress.IsActive);

    private void HandleHeartbeatReply(RaftMessage.HeartbeatReply reply)
    {
        if (_progress.TryGetValue(reply.From, out PeerProgress? progress))
        {
            progress.Heard();
            progress.HeardAlive(reply.IsStalled, _log.LastIndex);
            progress.ReadRound = Math.Max(progress.ReadRound, Math.Min(reply.Round, _readRound));
            ConfirmReads();
            if (progress.Match < _log.LastIndex)
            {
                Feed(reply.From, progress);
            }
        }
    }

    private void HandleSnapshotChunkReply(RaftMessage.SnapshotChunkReply reply)
    {
        if (_progress.TryGetValue(reply.From, out PeerProgress? progress))
        {
            progress.Heard();
            if (progress.TakesChunkAt(reply.Index, reply.Offset))
            {
                SendChunk(reply.From, progress);
            }
        }
    }

    private void HandleAppendReply(RaftMessage.AppendReply reply)
    {
        if (!_progress.TryGetValue(reply.From, out PeerProgress? progress) || reply.Index > _log.LastIndex)
        {
            return;
        }

        progress.Heard();
        if (!reply.Accepted)
        {
            if (progress.Reject(reply.Index, FindAgreement(reply)))
            {
                Feed(reply.From, progress);
            }

            return;
        }

        progress.Accept(reply.Index);
        if (!TryAdvanceCommit())
        {
            Feed(reply.From, progress);
        }

        if (Role == RaftRole.Leader)
        {
            TellAwaited(reply.From, progress);
        }

        if (reply.From == TransferTarget)
        {
            ContinueTransfer();
        }
    }

    // Returns the largest index at which the logs can match, based on the hint of the follower.
    private ulong FindAgreement(RaftMessage.AppendReply reply)
    {
        ulong index = Math.Min(reply.HintIndex, _log.LastIndex);
        while (index > _log.CompactedIndex && _log.TryGetTerm(index, out ulong own) && own > reply.HintTerm)
        {
            index--;
        }

        return index;
    }

    private void NoteOwnDurable() => TryAdvanceCommit();

    private bool TryAdvanceCommit()
    {
        ulong before = _log.Committed;
        ulong candidate = JointQuorum.CommittedIndex(Configuration, MatchOf);

        // A leader may commit only entries of its own term by counting copies (Raft §5.4.2, figure 8).
        if (candidate <= before || !_log.Matches(candidate, Term))
        {
            return false;
        }

        bool isUrgent = false;
        for (ulong index = before + 1; index <= candidate; index++)
        {
            RaftEntry entry = _log[index];
            _uncommittedBytes -= entry.Cost;
            isUrgent |= entry.Kind == RaftEntryKind.Configuration;
        }

        _log.CommitTo(candidate);
        FeedAll(isUrgent);
        AfterCommit();
        return true;
    }

    private void FeedProposed()
    {
        if (_hasUnfed && Role == RaftRole.Leader)
        {
            FeedAll();
        }

        _hasUnfed = false;
    }

    private void FeedAll(bool isUrgent = false)
    {
        foreach ((MemberId member, PeerProgress progress) in _progress)
        {
            if (!Feed(member, progress) && isUrgent && progress.State == FeedState.Replicate)
            {
                // Announce a committed configuration at once. Members that were removed or have become voters should learn it before this leader can fail.
                Send(member, progress, []);
            }
        }
    }

    private bool Feed(MemberId member, PeerProgress progress)
    {
        bool isSent = false;
        while (progress.MaySend(_options.WindowMessages) && (progress.Next <= _log.LastIndex || progress.State == FeedState.Probe))
        {
            if (!_log.TryGetTerm(progress.Next - 1, out _))
            {
                if (!ReferenceEquals(_outgoing?.Snapshot, _snapshot))
                {
                    _outgoing = new OutgoingSnapshot(_snapshot);
                }

                progress.BeginSnapshot(_outgoing);
                SendChunk(member, progress);
                return true;
            }

            Send(member, progress, _log.Slice(progress.Next, _log.LastIndex, _options.BatchEntriesMax, _options.BatchBytesMax));
            isSent = true;
        }

        return isSent;
    }

    private void SendChunk(MemberId member, PeerProgress progress)
    {
        OutgoingSnapshot outgoing = progress.Snapshot!;
        (RaftSnapshot header, uint totalBytes, ReadOnlyMemory<byte> data) =
            outgoing.PieceAt(progress.SnapshotOffset, _options.SnapshotChunkBytes);
        SendNow(new RaftMessage.SnapshotChunk(header, totalBytes, outgoing.Checksum, progress.SnapshotOffset, data)
        {
            Group = Group,
            From = Self,
            To = member,
            Term = Term,
        });
    }

    private void Send(MemberId member, PeerProgress progress, ImmutableArray<RaftEntry> entries)
    {
        ulong previous = progress.Next - 1;
        if (!_log.TryGetTerm(previous, out ulong previousTerm))
        {
            return;
        }

        SendNow(new RaftMessage.AppendRequest(previous, previousTerm, _log.Committed, entries)
        {
            Group = Group,
            From = Self,
            To = member,
            Term = Term,
        });
        ulong last = previous + (ulong)entries.Length;
        progress.Sent(last, !entries.IsEmpty);
        if (progress.State == FeedState.Replicate)
        {
            progress.Told(Math.Min(last, _log.Committed));
        }
    }
}
