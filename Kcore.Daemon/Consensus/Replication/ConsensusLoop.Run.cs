using System.Collections.Immutable;
using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Replication;

// The work of the loop. Only the thread that holds the turn runs the code in this file.
public sealed partial class ConsensusLoop<TResult, TChange>
{
    private readonly SortedDictionary<ulong, Proposal<TResult>> _appended = [];
    private readonly Queue<Proposal<TResult>> _waiting = new();

    private StorageWriter? _writer;
    private const int SlowerOutside = 4;

    private ITimer? _ticker;
    private TimeSpan? _tickPace;
    private int _ticksAtOnce = 1;
    private ulong _applied;
    private bool _isSnapshotUnderWay;
    private bool _isSpaceLow;
    private bool _isSpaceCheckUnderWay;
    private int _ticksSinceSpaceCheck;
    private ulong _snapshotDueAt;

    /// <summary>Bytes of the commands that were applied since the latest snapshot was saved.</summary>
    private long _appliedBytes;
    private TimeSpan _lastSync;
    private ConsensusFault _fault;
    private string? _faultText;

    private void Handle(Input input)
    {
        switch (input)
        {
            case Input.Propose { Proposal: var proposal } when _waiting.Count >= _options.InboxCapacity:
                Refuse(proposal, new ProposeException(ProposeFailure.Unavailable, "Too many requests wait for a leader."));
                break;
            case Input.Propose { Proposal: var proposal }:
                _waiting.Enqueue(proposal);
                break;
            case Input.Read { Answer: var answer }:
                answer(null);
                break;
            case Input.ReadCommitted { Waiting: var waiting }:
                Ask(waiting);
                break;
            case Input.Receive { Message: var message } when _fault == ConsensusFault.None:
                _node.Step(message);
                break;
            case Input.Storage { Outcome: var outcome }:
                HandleStorage(outcome);
                break;
            case Input.Tick:
                Volatile.Write(ref _isTickQueued, 0);
                for (int i = 0; i < _ticksAtOnce && _fault == ConsensusFault.None; i++)
                {
                    _node.Tick();
                    CheckSpaceWhenDue();
                }

                RefuseOverdue();
                DropAbandonedReads();

                break;
            default:
                break;
        }
    }

    private void HandleStorage(StorageOutcome outcome)
    {
        switch (outcome)
        {
            case StorageOutcome.Written written:
                _lastSync = written.Duration;
                NoteSpace(written.IsSpaceLow);
                _node.StorageAck(written.BatchId);
                break;
            case StorageOutcome.SnapshotSaved saved:
                _isSnapshotUnderWay = false;
                _appliedBytes = 0;
                NoteSpace(saved.IsSpaceLow);
                _node.Compact(saved.Snapshot, saved.KeepFrom);
                ConsensusLoopLog.SnapshotSaved(_logger, saved.Snapshot.Index);
                break;
            case StorageOutcome.NoSnapshot none:
                // Without the snapshot nothing is lost, because the log still contains the entries. Try again after the usual number of entries.
                _isSnapshotUnderWay = false;
                _snapshotDueAt = _applied + (ulong)_options.SnapshotEveryEntries;
                NoteSpace(true);
                ConsensusLoopLog.NoSnapshot(_logger, none.Text);
                break;
            case StorageOutcome.SpaceChecked check:
                _isSpaceCheckUnderWay = false;
                NoteSpace(check.IsSpaceLow);
                break;
            case StorageOutcome.Failed failed when _fault == ConsensusFault.None:
                // Do not retry, because the kernel may have dropped the written data after a failed sync.
                Fail(ConsensusFault.DiskFailed, failed.Text);
                ConsensusLoopLog.DiskFailed(_logger, failed.Text);
                break;
            default:
                break;
        }
    }

    // Processes the requests of the Raft core until there are none left.
    private void Advance()
    {
        while (_fault == ConsensusFault.None)
        {
            OfferWaiting();
            OfferReads();
            Ready ready = _node.TakeReady();
            Act(ready);
            if (_node.Fault == RaftFault.Corrupt && _fault == ConsensusFault.None)
            {
                Fail(ConsensusFault.StoreCorrupt, "The leader has proof that this node's Raft log lost data that it had acknowledged.");
                ConsensusLoopLog.StoreCorrupt(_logger);
            }

            // Check this after the fault, because a core that has just halted has no requests either.
            if (ready.IsEmpty)
            {
                break;
            }
        }

        if (_fault != ConsensusFault.None)
        {
            while (_waiting.TryDequeue(out Proposal<TResult>? proposal))
            {
                Refuse(proposal, Stopped());
            }

            RefuseReads();
        }

        _isMoreToWrite = _handedTo < _node.LastIndex;
        PublishStatus();
        SendAnswers();
        PaceTicks();
    }

    // A member without a vote only has to notice that the leader is silent. Most hosts of a large cluster have none, and waking costs more than the ticks.
    // This must not depend on requests: the interval changes one tick later than the number of ticks, so frequent changes would make time run too fast.
    private void PaceTicks()
    {
        int ticks = _node.Configuration.IsVoter(_node.Self) ? 1 : _options.TicksWithoutVote;

        // A node that does not receive the log has nothing to notice, so its time may run slowly.
        TimeSpan pace = _options.TickInterval * ticks * (_node.Configuration.Members.Contains(_node.Self) ? 1 : SlowerOutside);
        if (pace != (_tickPace ?? _options.TickInterval) && _ticker?.Change(pace, pace) is true)
        {
            (_ticksAtOnce, _tickPace) = (ticks, pace);
        }
    }

    private void Act(Ready ready)
    {
        Send(ready);
        if (ready.Batch is { } batch)
        {
            _handedTo = _node.LastIndex;
            _writer!.Write(batch);
        }

        if (ready.Restore is { } snapshot)
        {
            Restore(snapshot);
        }

        Apply(ready.Committed);
        if (_fault == ConsensusFault.None)
        {
            AnswerReads(ready.Reads, ready.FailedReads);
        }

        SendAnswers();
        TakeSnapshotWhenDue();
    }

    private void Send(Ready ready)
    {
        if (!ready.Messages.IsEmpty)
        {
            _transport.Send(ready.Messages);
        }
    }

    // A member that accepts no entries writes nothing. Without this check it would never notice that the disk has space again.
    private void CheckSpaceWhenDue()
    {
        if (_isSpaceLow && !_isSpaceCheckUnderWay && ++_ticksSinceSpaceCheck >= _options.SpaceCheckTicks)
        {
            _ticksSinceSpaceCheck = 0;
            _isSpaceCheckUnderWay = true;
            _writer!.CheckSpace();
        }
    }

    private void NoteSpace(bool isLow)
    {
        if (isLow != _isSpaceLow)
        {
            _isSpaceLow = isLow;
            _node.SetStorageSpaceLow(isLow);
            ConsensusLoopLog.Space(_logger, isLow);
        }
    }

    private void OfferWaiting()
    {
        if (_node.Role == RaftRole.Leader)
        {
            while (_waiting.TryDequeue(out Proposal<TResult>? proposal))
            {
                Append(proposal);
            }
        }
        else if (!_node.Leader.IsNone)
        {
            while (_waiting.TryDequeue(out Proposal<TResult>? proposal))
            {
                Refuse(proposal, new ProposeException(
                    ProposeFailure.NotLeader, $"{_node.Leader} leads the Raft log.", _node.Leader));
            }
        }
    }

    private void Append(Proposal<TResult> proposal)
    {
        if (!proposal.TryBeginAppend())
        {
            return;
        }

        int pending = (int)(_node.LastIndex - _applied);
        if (_machine.TryRefuse(proposal.Command, pending, out TResult? refusal))
        {
            Grant(proposal, refusal);
            return;
        }

        ProposeOutcome outcome = _node.Propose(proposal.Command, out ulong index);
        if (outcome == ProposeOutcome.Appended)
        {
            proposal.Term = _node.Term;
            _appended[index] = proposal;
            return;
        }

        proposal.CancelAppend();
        Refuse(proposal, outcome switch
        {
            ProposeOutcome.NotLeader or ProposeOutcome.Transferring =>
                new ProposeException(ProposeFailure.NotLeader, "The leader is transferring its leadership.", _node.TransferTarget),
            ProposeOutcome.StorageFull =>
                new ProposeException(ProposeFailure.Unavailable, "The disk of the leader's log is full."),
            _ => new ProposeException(ProposeFailure.Unavailable, "Too many requests wait for a quorum."),
        });
    }

    private void Apply(ImmutableArray<RaftEntry> entries)
    {
        foreach (RaftEntry entry in entries)
        {
            TResult? result = default;
            bool hasResult = false;
            if (entry.Kind == RaftEntryKind.Command)
            {
                try
                {
                    (result, ImmutableArray<TChange> changes) = _machine.Apply(entry.Index, entry.Data);
                    hasResult = true;
                    _observer.Applied(entry.Index, result, changes);
                }
                catch (NewerVersionException newer)
                {
                    // Stop instead of skipping the entry. After an upgrade, the log is replayed from the last snapshot and the entry is executed.
                    FailTooOld(newer.Message);
                    return;
                }
                catch (Exception failure)
                {
                    // Stop, because the state of this node would otherwise differ from the others permanently.
                    Fail(ConsensusFault.StateFailed, $"Entry {entry.Index} could not be applied: {failure.Message}");
                    ConsensusLoopLog.StateFailed(_logger, entry.Index, failure);
                    return;
                }
            }

            _applied = entry.Index;
            _appliedBytes += entry.Data.Length;
            if (!_appended.Remove(entry.Index, out Proposal<TResult>? proposal))
            {
                continue;
            }

            if (hasResult && proposal.Term == entry.Term)
            {
                Grant(proposal, result!);
            }
            else
            {
                // An entry of another leader has this index, so the proposal is certainly not in the log.
                Refuse(proposal, new ProposeException(
                    ProposeFailure.NotLeader, "Leadership changed before the request was committed.", _node.Leader));
            }
        }
    }

    private void Restore(RaftSnapshot snapshot)
    {
        try
        {
            _machine.Restore(snapshot.Data);
            _observer.Restored(snapshot.Index, _machine.EnumerateAll());
        }
        catch (NewerVersionException newer)
        {
            FailTooOld(newer.Message);
            return;
        }
        catch (Exception failure)
        {
            Fail(ConsensusFault.StateFailed, $"The snapshot at {snapshot.Index} could not be restored: {failure.Message}");
            ConsensusLoopLog.StateFailed(_logger, snapshot.Index, failure);
            return;
        }

        _applied = snapshot.Index;
        _appliedBytes = 0;
        while (_appended.Count > 0 && _appended.Keys.First() is var index && index <= snapshot.Index)
        {
            _appended.Remove(index, out Proposal<TResult>? proposal);
            Refuse(proposal!, UnknownOutcome());
        }
    }

    /// <summary>
    /// A snapshot contains the whole state, and no request is answered while it is taken. The log must therefore have grown at least by the size of the last one,
    /// so that the cost of an entry does not grow with the state.
    /// </summary>
    private void TakeSnapshotWhenDue()
    {
        if (_isSnapshotUnderWay
            || _node.IsInstalling
            || _fault != ConsensusFault.None
            || _appliedBytes < _node.Snapshot.Data.Length
            || _applied < Math.Max(_snapshotDueAt, _node.Snapshot.Index + (ulong)_options.SnapshotEveryEntries))
        {
            return;
        }

        byte[] state = _machine.TakeSnapshot();
        if (state.Length > RaftSnapshot.DataBytesMax)
        {
            // No node could read this snapshot, so keep the entries that it would replace.
            _snapshotDueAt = _applied + (ulong)_options.SnapshotEveryEntries;
            ConsensusLoopLog.NoSnapshot(_logger, $"the state has {state.Length} bytes, and the limit is {RaftSnapshot.DataBytesMax}");
            return;
        }

        RaftSnapshot snapshot = _node.DescribeSnapshot(_applied, state);
        ulong kept = Math.Min((ulong)_options.EntriesKeptBehindSnapshot, snapshot.Index);
        _isSnapshotUnderWay = true;
        _writer!.SaveSnapshot(snapshot, snapshot.Index - kept + 1);
    }

    private void FailTooOld(string text)
    {
        Fail(ConsensusFault.TooOld, text);
        ConsensusLoopLog.TooOld(_logger, text);
    }

    private void Fail(ConsensusFault fault, string text)
    {
        _fault = fault;
        _faultText = text;

        // A leader that halts hands its leadership over. Send the messages for that.
        _node.Halt(fault switch
        {
            ConsensusFault.DiskFailed => RaftFault.DiskFailed,
            ConsensusFault.StoreCorrupt => RaftFault.Corrupt,
            _ => RaftFault.StateDiverged,
        });
        Send(_node.TakeReady());

        // Publish the status first, so that callers whose proposals fail can read the reason.
        PublishStatus();
        FailAppended();
    }

    private void FailAppended()
    {
        foreach (Proposal<TResult> proposal in _appended.Values)
        {
            Refuse(proposal, UnknownOutcome());
        }

        _appended.Clear();
    }

    private void PublishStatus()
    {
        LogStatus before = _status;
        _leaderlessSince = !_node.Leader.IsNone && _fault == ConsensusFault.None ? null : _leaderlessSince ?? _time.GetUtcNow();
        LogStatus now = DescribeStatus();
        _status = now;
        if (before.Role == RaftRole.Leader && now.Role != RaftRole.Leader)
        {
            // The next leader may or may not commit these entries. Callers find out fastest by repeating their request there.
            FailAppended();
        }

        bool isOtherRole = before.Term != now.Term || before.Role != now.Role || before.Leader != now.Leader;
        bool isOtherGroup = before.IsJoint != now.IsJoint
            || !before.Learners.SequenceEqual(now.Learners)
            || !before.Voters.SequenceEqual(now.Voters);
        if (isOtherRole)
        {
            ConsensusLoopLog.RoleChanged(_logger, now.Role, now.Term, now.Leader);
        }

        if (isOtherGroup)
        {
            ConsensusLoopLog.GroupChanged(_logger, string.Join(", ", now.Voters), now.IsJoint, string.Join(", ", now.Learners));
        }

        if (now.IsStorageStalled && !before.IsStorageStalled)
        {
            ConsensusLoopLog.DiskHangs(_logger);
        }

        if (isOtherRole || isOtherGroup || before.Fault != now.Fault)
        {
            Standing.Replace(now);
            _observer.StatusChanged(now);
        }
    }

    private void Close()
    {
        _inbox.Close();
        while (_inbox.TryTake(out Input? input))
        {
            switch (input)
            {
                case Input.Propose { Proposal: var proposal }:
                    _waiting.Enqueue(proposal);
                    break;
                case Input.Read { Answer: var answer }:
                    answer(Stopped());
                    break;
                case Input.ReadCommitted { Waiting: var waiting }:
                    waiting.Answer(Stopped());
                    break;
                default:
                    break;
            }
        }

        RefuseReads();
        foreach (Proposal<TResult> proposal in _waiting)
        {
            Refuse(proposal, Stopped());
        }

        foreach (Proposal<TResult> proposal in _appended.Values)
        {
            Refuse(proposal, UnknownOutcome());
        }

        SendAnswers();
    }
}
