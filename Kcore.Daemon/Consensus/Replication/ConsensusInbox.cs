using System.Diagnostics.CodeAnalysis;

namespace Kcore.Daemon.Consensus.Replication;

/// <summary>
/// The queue of the consensus loop. Only one thread at a time processes the queue; that thread holds the "turn". A thread that adds an item to an
/// idle loop can take the turn and process the item itself. No other thread then has to wake up between a message and its answer. Items that are
/// added meanwhile are left to the thread that holds the turn.
/// </summary>
internal sealed class ConsensusInbox<T>
    where T : class
{
    // Use a monitor instead of a channel, because the consumer is a dedicated thread. A pulse wakes it directly, without the thread pool.
    private readonly object _door = new();
    private readonly Queue<T> _items = new();

    // True while a thread holds the turn. Initially the thread that starts the loop holds it.
    private bool _isTaken = true;

    // True if the turn was passed to the loop's own thread, which may not be awake yet.
    private bool _isLeft;
    private bool _isStopped;
    private bool _isClosed;

    /// <summary>Adds an item. Returns false after <see cref="Close"/>. Thread-safe.</summary>
    /// <param name="item">The item.</param>
    /// <param name="mayWork">The caller may take the turn if the loop is idle. If false, the loop's thread is woken instead.</param>
    /// <param name="isTurn">
    /// True if the caller now holds the turn. It must then process the queue until <see cref="TryEndTurn"/> succeeds, or call
    /// <see cref="LeaveTurn"/>.
    /// </param>
    public bool TryAdd(T item, bool mayWork, out bool isTurn)
    {
        lock (_door)
        {
            isTurn = false;
            if (_isClosed)
            {
                return false;
            }

            _items.Enqueue(item);
            if (!_isTaken)
            {
                _isTaken = true;
                isTurn = mayWork && !_isStopped;
                if (!isTurn)
                {
                    Leave();
                }
            }

            return true;
        }
    }

    /// <summary>Takes the next item. Only for the thread that holds the turn.</summary>
    public bool TryTake([NotNullWhen(true)] out T? item)
    {
        lock (_door)
        {
            return _items.TryDequeue(out item);
        }
    }

    /// <summary>
    /// Releases the turn. If the queue contains more items, returns false and the caller keeps the turn, unless the loop was stopped.
    /// </summary>
    public bool TryEndTurn()
    {
        lock (_door)
        {
            if (_items.Count > 0 && !_isStopped)
            {
                return false;
            }

            _isTaken = false;
            if (_isStopped)
            {
                Monitor.Pulse(_door);
            }

            return true;
        }
    }

    /// <summary>Passes the turn and the remaining items to the loop's own thread.</summary>
    public void LeaveTurn()
    {
        lock (_door)
        {
            Leave();
        }
    }

    /// <summary>
    /// Blocks the loop's own thread until it receives the turn. Returns false after <see cref="Stop"/>; this turn is then the last one.
    /// </summary>
    public bool WaitForTurn()
    {
        lock (_door)
        {
            while (!_isLeft && !(_isStopped && !_isTaken))
            {
                Monitor.Wait(_door);
            }

            _isLeft = false;
            _isTaken = true;
            return !_isStopped;
        }
    }

    /// <summary>Makes <see cref="WaitForTurn"/> return false as soon as no other thread holds the turn. Thread-safe.</summary>
    public void Stop()
    {
        lock (_door)
        {
            _isStopped = true;
            Monitor.Pulse(_door);
        }
    }

    /// <summary>Rejects further items. Items in the queue can still be taken.</summary>
    public void Close()
    {
        lock (_door)
        {
            _isClosed = true;
        }
    }

    private void Leave()
    {
        _isLeft = true;
        Monitor.Pulse(_door);
    }
}
