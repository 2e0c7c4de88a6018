using System.Runtime.ExceptionServices;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Persistence;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Members;

/// <summary>
/// One write of the gossip loop. It stores the boot counter, and then the catalog rows and the contacts in one transaction.
/// </summary>
internal sealed record GossipJob(uint? BootEpoch, CatalogBatch Catalog, IReadOnlyCollection<string>? Contacts);

/// <summary>
/// The thread that writes to the disk, so that the gossip loop does not wait. It executes one job at a time, and <see cref="TryTakeOutcome"/> returns
/// the result. While the loop waits for a job, the thread has raised priority, because no other node learns of an own fact before it is stored.
/// Otherwise its priority is ordinary, because a job can contain thousands of facts of other nodes. A failed job leaves the store unchanged, or with
/// the parts before the failure.
/// </summary>
internal sealed class GossipWriter : IDisposable
{
    private readonly CatalogStore _store;
    private readonly NodeIdentity _identity;
    private readonly Action _wake;
    private readonly Wake _given = new();
    private readonly Task _running;
    private readonly Lock _waiting = new();
    private GossipJob? _job;
    private Outcome? _outcome;
    private ThreadUrgency? _urgency;
    private bool _isUrgent;
    private ExceptionDispatchInfo? _bug;
    private volatile bool _isOver;

    /// <param name="store">The store of the catalog.</param>
    /// <param name="identity">Stores the boot counter.</param>
    /// <param name="wake">Called on the writer's thread when a job has ended and the loop waits for it, or when the job failed.</param>
    /// <param name="logger">The log.</param>
    public GossipWriter(CatalogStore store, NodeIdentity identity, Action wake, ILogger logger)
    {
        _store = store;
        _identity = identity;
        _wake = wake;
        _running = UrgentThread.RunAsync("gossip-store", logger, Run);
    }

    /// <summary>A job is running, or its result has not been taken yet.</summary>
    public bool IsBusy { get; private set; }

    /// <summary>Starts a job.</summary>
    /// <param name="job">The job.</param>
    /// <param name="isAwaited">The loop waits for its end.</param>
    public void Begin(GossipJob job, bool isAwaited)
    {
        if (IsBusy)
        {
            throw new InvalidOperationException("one job at a time");
        }

        IsBusy = true;
        Await(isAwaited, isAwaited);
        Volatile.Write(ref _job, job);
        _given.Set();
    }

    /// <summary>The end of the running job will wake the loop.</summary>
    public bool Wakes { get; private set; }

    /// <summary>Requests that the end of the running job wakes the loop.</summary>
    /// <param name="isUrgent">Raises the thread's priority until then.</param>
    public void Expect(bool isUrgent)
    {
        Await(true, isUrgent || _isUrgent);

        // The job may have ended just before this call without waking the loop.
        if (Volatile.Read(ref _outcome) is not null)
        {
            _wake();
        }
    }

    /// <summary>Returns whether the job has ended. <paramref name="failure"/> is null if everything is on disk.</summary>
    public bool TryTakeOutcome(out StorageException? failure)
    {
        Volatile.Read(ref _bug)?.Throw();
        Outcome? outcome = Interlocked.Exchange(ref _outcome, null);
        failure = outcome?.Failure;
        IsBusy &= outcome is null;
        return outcome is not null;
    }

    /// <summary>Finishes the running job and ends the thread.</summary>
    public void Dispose()
    {
        _isOver = true;
        _given.Set();
        _running.GetAwaiter().GetResult();
        _given.Dispose();
    }

    private void Await(bool wakes, bool isUrgent)
    {
        lock (_waiting)
        {
            Wakes = wakes;
            _isUrgent = isUrgent;
            _urgency?.Set(isUrgent);
        }
    }

    private void Run(ThreadUrgency urgency)
    {
        try
        {
            lock (_waiting)
            {
                _urgency = urgency;
                urgency.Set(_isUrgent);
            }

            Serve();
        }
        catch (Exception e)
        {
            // This is not a storage failure but a bug. Pass it to the loop, which ends with this exception.
            Volatile.Write(ref _bug, ExceptionDispatchInfo.Capture(e));
            _wake();
        }
    }

    private void Serve()
    {
        while (true)
        {
            bool wasOver = _isOver;
            if (Interlocked.Exchange(ref _job, null) is { } job)
            {
                var outcome = new Outcome(Do(job));
                Volatile.Write(ref _outcome, outcome);

                // A call of Expect after this point finds the result.
                bool wakes;
                lock (_waiting)
                {
                    wakes = Wakes;
                }

                if (wakes || outcome.Failure is not null)
                {
                    _wake();
                }
            }
            else if (wasOver)
            {
                return;
            }
            else
            {
                // Use this wait, because the framework's collections spin first. Spinning would occupy a processor that the notified thread needs.
                _given.Sleep(TimeSpan.MaxValue);
            }
        }
    }

    private StorageException? Do(GossipJob job)
    {
        try
        {
            if (job.BootEpoch is { } epoch)
            {
                _identity.RaiseBootEpoch(epoch);
            }

            if (!job.Catalog.IsEmpty || job.Contacts is not null)
            {
                _store.Save(job.Catalog.ToPersist(), job.Contacts);
            }

            return null;
        }
        catch (StorageException e)
        {
            return e;
        }
    }

    private sealed record Outcome(StorageException? Failure);
}
