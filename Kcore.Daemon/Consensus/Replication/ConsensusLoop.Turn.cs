using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Replication;

// Decides which thread does the work. The loop has its own thread. But a thread that adds an input to an idle loop does the work itself, because
// waking another thread costs more than the work. Without this, each commit would wait for about a dozen wake-ups.
public sealed partial class ConsensusLoop<TResult, TChange>
{
    private const int InputsPerRound = 256;

    // How many rounds a borrowed thread works before it passes the turn to the loop's own thread, because it has other work to do.
    private const int LentRounds = 4;

    private Exception? _failure;

    // Read by the writer's thread. If true, the next batch is already waiting, and the writer must not spend time on the consequences of the last
    // one.
    private volatile bool _isMoreToWrite;
    private ulong _handedTo;

    /// <summary>
    /// Runs the member until cancelled and then returns normally. Call this once. The loop has its own thread, so that other work of the daemon
    /// cannot delay the answer to a commit.
    /// </summary>
    public async Task RunAsync(CancellationToken stoppingToken)
    {
        RaftSnapshot snapshot = _node.Snapshot;
        ConsensusLoopLog.Opened(
            _logger, _node.Self, _store.Identity.ClusterId, _node.Term, _node.LastIndex, snapshot.Index);
        _handedTo = _node.LastIndex;
        await using var writer = new StorageWriter(
            _store, _time, outcome => Post(new Input.Storage(outcome), mayWork: !_isMoreToWrite));
        _writer = writer;

        // Restore the snapshot before the first await, so that the state is complete when the caller receives the task.
        if (snapshot.Index > 0)
        {
            Restore(snapshot);
        }

        if (_node.Configuration is { IsJoint: false, Voters: [var only] } && only == _node.Self)
        {
            // This member is the only voter, so no other leader can exist. Start the election immediately.
            _node.Campaign();
        }

        Advance();
        _observer.Opened(_applied);
        await using ITimer ticker = _time.CreateTimer(
            _ => EnqueueTick(), null, _options.TickInterval, _options.TickInterval);
        _ticker = ticker;
        await using CancellationTokenRegistration stop = stoppingToken.Register(_inbox.Stop);
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        new Thread(() => Run(ended)) { IsBackground = true, Name = "raft" }.Start();
        await ended.Task;
    }

    // The loop's thread takes over the turn that RunAsync began.
    private void Run(TaskCompletionSource ended)
    {
        do
        {
            Work(int.MaxValue);
        }
        while (_inbox.WaitForTurn());

        Close();
        if (_failure is { } failure)
        {
            ended.SetException(failure);
        }
        else
        {
            ended.SetResult();
        }
    }

    private bool Post(Input input, bool mayWork = true)
    {
        bool isTaken = _inbox.TryAdd(input, mayWork, out bool isTurn);
        if (isTurn)
        {
            Work(LentRounds);
        }

        return isTaken;
    }

    private void Work(int rounds)
    {
        try
        {
            for (int round = 0; round < rounds; round++)
            {
                for (int i = 0; i < InputsPerRound && _inbox.TryTake(out Input? input); i++)
                {
                    if (input.IsCounted)
                    {
                        Interlocked.Decrement(ref _queuedCount);
                    }

                    Handle(input);
                }

                Advance();
                if (_inbox.TryEndTurn())
                {
                    return;
                }
            }

            _inbox.LeaveTurn();
        }
        catch (Exception failure)
        {
            // The exception belongs to the loop, not to the caller whose thread did the work. The loop's own thread ends with it.
            _failure = failure;
            _inbox.Stop();
            _inbox.LeaveTurn();
        }
    }
}
