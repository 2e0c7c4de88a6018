using System.Collections.Immutable;

namespace Kcore.Daemon.Consensus.Replication;

// Linearizable reads: they include everything that was committed when the read was requested, on any member. The Raft core makes the leader prove
// that it still leads. This file manages the reads that wait for the proof.
public sealed partial class ConsensusLoop<TResult, TChange>
{
    // Reads that arrive during a confirmation round share the next round. Only one round runs at a time, so many concurrent readers cost no more than
    // two.
    private readonly List<WaitingRead> _readsWaiting = [];
    private readonly List<WaitingRead> _readsAsked = [];
    private ulong _readToken;

    /// <summary>
    /// Runs <paramref name="read"/> on the loop as soon as this member has applied everything that was committed on any member when this method was
    /// called (read-index, Raft thesis §6.4). Only the token limits the wait. Thread-safe.
    /// </summary>
    /// <param name="read">Reads the state machine. It must be quick, as for <see cref="ReadAsync"/>.</param>
    /// <param name="cancellationToken">Cancels the read, which has no effect on other reads.</param>
    /// <exception cref="ProposeException">
    /// NotLeader: no leader is known, or the leader was lost before a quorum confirmed it; retry. Unavailable: too many requests are waiting.
    /// Stopped: this member does not take part.
    /// </exception>
    public async Task<T> ReadCommittedAsync<T>(Func<T> read, CancellationToken cancellationToken)
    {
        var completion = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        var waiting = new WaitingRead(refusal => Complete(completion, read, refusal), () => completion.Task.IsCompleted);
        if (TakeOrRefuse(new Input.ReadCommitted(waiting)) is { } refusal)
        {
            throw refusal;
        }

        try
        {
            return await completion.Task.WaitAsync(cancellationToken);
        }
        catch (OperationCanceledException)
        {
            // Cancel the completion too, so that the loop can drop this read.
            completion.TrySetCanceled(cancellationToken);
            throw;
        }
    }

    private void Ask(WaitingRead read)
    {
        if (_readsWaiting.Count >= _options.InboxCapacity)
        {
            read.Answer(new ProposeException(ProposeFailure.Unavailable, "Too many reads wait for the Raft log."));
            return;
        }

        _readsWaiting.Add(read);
    }

    private void OfferReads()
    {
        if (_readsWaiting.Count == 0 || _readsAsked.Count > 0)
        {
            return;
        }

        if (_node.ReadIndex(++_readToken))
        {
            _readsAsked.AddRange(_readsWaiting);
            _readsWaiting.Clear();
        }
        else
        {
            Answer(_readsWaiting, NoLeader(_status));
        }
    }

    // Called after all entries of the same round were applied.
    private void AnswerReads(ImmutableArray<ulong> confirmed, ImmutableArray<ulong> failed)
    {
        if (_readsAsked.Count == 0)
        {
            return;
        }

        if (failed.Contains(_readToken))
        {
            Answer(_readsAsked, new ProposeException(ProposeFailure.NotLeader, "No quorum confirmed that the leader still leads.", _node.Leader));
        }
        else if (confirmed.Contains(_readToken))
        {
            Answer(_readsAsked, null);
        }
    }

    // Refuses all waiting reads, because this member no longer takes part in the log.
    private void RefuseReads()
    {
        Answer(_readsAsked, Stopped());
        Answer(_readsWaiting, Stopped());
    }

    private void DropAbandonedReads() => _readsWaiting.RemoveAll(r => r.IsOver);

    private static void Answer(List<WaitingRead> reads, ProposeException? refusal)
    {
        foreach (WaitingRead read in reads)
        {
            read.Answer(refusal);
        }

        reads.Clear();
    }

    private static void Complete<T>(TaskCompletionSource<T> completion, Func<T> read, Exception? refusal)
    {
        try
        {
            if (refusal is null && !completion.Task.IsCompleted)
            {
                completion.TrySetResult(read());
            }
            else if (refusal is not null)
            {
                completion.TrySetException(refusal);
            }
        }
        catch (Exception failure)
        {
            // Pass the exception of the read function to its caller. It must not stop the loop, which serves other callers too.
            completion.TrySetException(failure);
        }
    }

    private sealed class WaitingRead(Action<Exception?> answer, Func<bool> isOver)
    {
        /// <summary>True if the caller no longer waits for the read.</summary>
        public bool IsOver => isOver();

        /// <summary>Ends the read with a refusal. If <paramref name="refusal"/> is null, runs the read.</summary>
        public void Answer(Exception? refusal) => answer(refusal);
    }
}
