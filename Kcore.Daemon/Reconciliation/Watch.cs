namespace Kcore.Daemon.Reconciliation;

/// <summary>
/// Remembers which snapshots a loop has read in one turn, so that the loop can wait until one of them changes. A change during the turn ends the wait at once.
/// </summary>
internal sealed class Watch(TimeProvider time)
{
    private readonly List<Func<CancellationToken, Task>> _changes = [];
    private TimeSpan _limit = Timeout.InfiniteTimeSpan;

    /// <summary>Returns the current snapshot. The next wait ends when it is replaced.</summary>
    public T Read<T>(Published<T> source)
        where T : class
    {
        (T value, long revision) = source.Read();
        _changes.Add(over => source.ChangedSince(revision, over));
        return value;
    }

    /// <summary>Returns the current snapshot. The next wait ends when a certain part of it differs, so other changes do not wake the loop.</summary>
    /// <param name="part">Selects what the loop depends on. Parts are compared with their equality, on the thread of the writer.</param>
    public T Read<T, TPart>(Published<T> source, Func<T, TPart> part)
        where T : class
    {
        (T value, long revision) = source.Read();
        TPart seen = part(value);
        _changes.Add(over => source.ChangedSince(revision, now => !EqualityComparer<TPart>.Default.Equals(part(now), seen), over));
        return value;
    }

    /// <summary>Returns the current snapshot. The next wait ends with a change that the loop has subscribed to.</summary>
    public T Read<T>(Published<T> source, ISubscription<T> subscription)
        where T : class
    {
        (T Value, long Revision) seen = source.Read();
        _changes.Add(over => source.ChangedSince(seen, subscription, over));
        return seen.Value;
    }

    /// <summary>The next wait also ends when this task ends.</summary>
    public void Until(Task task) => _changes.Add(task.WaitAsync);

    /// <summary>The next wait also ends with this one, which begins with it and is cancelled at its end.</summary>
    public void Until(Func<CancellationToken, Task> wait) => _changes.Add(wait);

    /// <summary>The next wait lasts no longer than this, for rules that depend on time or on the host, which sends no notification.</summary>
    public void Within(TimeSpan limit) => _limit = _limit == Timeout.InfiniteTimeSpan || limit < _limit ? limit : _limit;

    /// <summary>Waits until something that was read has changed, or until the shortest limit has passed. Then everything must be read again.</summary>
    public async Task ChangedAsync(CancellationToken token)
    {
        try
        {
            await FirstOf.WaitAsync(over => _changes.Select(change => change(over)), _limit, time, token);
        }
        finally
        {
            _changes.Clear();
            _limit = Timeout.InfiniteTimeSpan;
        }
    }
}
