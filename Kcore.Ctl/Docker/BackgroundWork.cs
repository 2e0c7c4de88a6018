using Kcore.Contracts;

namespace Kcore.Ctl.Docker;

/// <summary>Does work on a thread of its own, and repeats it with growing pauses until nothing is left to do.</summary>
/// <param name="isNeeded">Whether there is something to do.</param>
/// <param name="attempt">Does what is possible now.</param>
/// <param name="stopping">Cancelled when the program ends.</param>
internal sealed class BackgroundWork(Func<bool> isNeeded, Action attempt, CancellationToken stopping)
{
    private static readonly TimeSpan First = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan Longest = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();

    // Null while nothing is to do.
    private Thread? _thread;

    /// <summary>Starts the thread, unless it runs or nothing is to do.</summary>
    public void Start()
    {
        lock (_lock)
        {
            if (_thread is null && isNeeded())
            {
                _thread = new Thread(Run) { IsBackground = true };
                _thread.Start();
            }
        }
    }

    /// <summary>Waits for the end of the attempt that was running when the program was stopped.</summary>
    public void Join()
    {
        Thread? thread;
        lock (_lock)
        {
            thread = _thread;
        }

        thread?.Join();
    }

    private void Run()
    {
        Backoff pauses = new(First, Longest);
        while (GoesOn() && !stopping.WaitHandle.WaitOne(pauses.Next()))
        {
            attempt();
        }
    }

    /// <summary>Decides under the lock, so that <see cref="Start"/> never relies on a thread that is about to end.</summary>
    private bool GoesOn()
    {
        lock (_lock)
        {
            _thread = isNeeded() ? _thread : null;
            return _thread is not null;
        }
    }
}
