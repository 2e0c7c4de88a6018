using System.Diagnostics.CodeAnalysis;

namespace Kcore.Daemon.Reconciliation;

/// <summary>
/// An immutable snapshot with one writer and many readers. The writer replaces the whole snapshot, and readers can wait for a replacement. A slow
/// reader can miss snapshots in between, but always gets the newest one. Readers must therefore compute from the snapshot, not from the number of
/// changes.
/// </summary>
internal sealed class Published<T>(T initial)
    where T : class
{
    private readonly Lock _swap = new();
    private readonly LinkedList<Waiter> _waiters = [];
    private T _current = initial;
    private long _revision;
    private long _wakeups;

    public T Current => Volatile.Read(ref _current);

    public (T Value, long Revision) Read()
    {
        lock (_swap)
        {
            return (_current, _revision);
        }
    }

    /// <summary>How many waits a new snapshot has ended.</summary>
    public long Wakeups => Interlocked.Read(ref _wakeups);

    public void Replace(T value)
    {
        Waiter[] waiters;
        lock (_swap)
        {
            _current = value;
            _revision++;
            waiters = [.. _waiters];
        }

        foreach (Waiter waiter in waiters)
        {
            Offer(waiter, value);
        }
    }

    /// <summary>Completes when the revision differs from <paramref name="seen"/>; immediately if it already differs.</summary>
    public Task ChangedSince(long seen, CancellationToken token) => ChangedSince(seen, static _ => true, token);

    /// <summary>Completes with the first later snapshot that is news to the reader. Other snapshots wake no thread.</summary>
    /// <param name="isNews">Runs on the thread of the writer, so it must be quick.</param>
    public Task ChangedSince(long seen, Func<T, bool> isNews, CancellationToken token)
    {
        var waiter = new Waiter(isNews);
        T? later;
        lock (_swap)
        {
            waiter.Place = _waiters.AddLast(waiter);
            later = _revision == seen ? null : _current;
        }

        if (later is not null)
        {
            Offer(waiter, later);
        }

        CancellationTokenRegistration registration = token.UnsafeRegister((_, cancelled) => Cancel(waiter, cancelled), null);
        lock (_swap)
        {
            waiter.Registration = registration;
        }

        if (waiter.Place.List is null)
        {
            registration.Unregister();
        }

        return waiter.Task;
    }

    /// <summary>Completes with the first later snapshot whose difference from the one that was read concerns the reader.</summary>
    public Task ChangedSince((T Value, long Revision) seen, ISubscription<T> subscription, CancellationToken token) =>
        ChangedSince(seen.Revision, now => subscription.Concerns(seen.Value, now), token);

    /// <summary>Returns the current snapshot if it satisfies the condition. Otherwise waits for one that does.</summary>
    public async Task<T> WhenAsync(Func<T, bool> condition, CancellationToken token)
    {
        while (true)
        {
            (T value, long revision) = Read();
            if (condition(value))
            {
                return value;
            }

            await ChangedSince(revision, token).ConfigureAwait(false);
        }
    }

    /// <summary>Like the other overload, but after <paramref name="limit"/> returns the current snapshot even if it does not satisfy the condition.</summary>
    public async Task<T> WhenAsync(Func<T, bool> condition, TimeSpan limit, TimeProvider time, CancellationToken token)
    {
        using var timeout = new TimeLimit(limit, time, token);
        try
        {
            return await WhenAsync(condition, timeout.Token);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            return Current;
        }
    }

    private void Offer(Waiter waiter, T value)
    {
        if (waiter.IsNews(value) && TryRemove(waiter))
        {
            Interlocked.Increment(ref _wakeups);
            waiter.SetResult();
        }
    }

    private void Cancel(Waiter waiter, CancellationToken token)
    {
        if (TryRemove(waiter))
        {
            waiter.SetCanceled(token);
        }
    }

    private bool TryRemove(Waiter waiter)
    {
        lock (_swap)
        {
            if (waiter.Place!.List is null)
            {
                return false;
            }

            _waiters.Remove(waiter.Place);
            waiter.Registration.Unregister();
            return true;
        }
    }

    // Run continuations asynchronously. Otherwise the writer's thread would execute the code of its readers.
    private sealed class Waiter(Func<T, bool> isNews) : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public LinkedListNode<Waiter>? Place { get; set; }

        public CancellationTokenRegistration Registration { get; set; }

        [SuppressMessage("Design", "CA1031", Justification = "The reader wakes up, reads the snapshot itself, and gets the exception.")]
        public bool IsNews(T value)
        {
            try
            {
                return isNews(value);
            }
            catch (Exception)
            {
                return true;
            }
        }
    }
}
