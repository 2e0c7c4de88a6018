using System.Security.Cryptography;
using Kcore.Contracts;

namespace Kcore.Daemon.Reconciliation;

/// <summary>
/// Limits the cost of repeated failures. The pause before the next attempt grows with each failure, and a cause is reported only if it differs from
/// the last one. Each key has an entry from its first failure or pause until it is removed. Pure: the caller passes the time.
/// </summary>
internal sealed class FailedAttempts<TKey>(TimeSpan first, TimeSpan longest, Random random)
    where TKey : notnull
{
    private readonly Dictionary<TKey, Entry> _entries = [];

    public FailedAttempts(TimeSpan first, TimeSpan longest)
        : this(first, longest, new Random(RandomNumberGenerator.GetInt32(int.MaxValue)))
    {
    }

    /// <summary>The causes of all present failures, each once. An empty cause is reported elsewhere.</summary>
    public ISet<string> Causes => _entries.Values.Select(e => e.Cause ?? "").Where(c => c.Length > 0).ToHashSet(StringComparer.Ordinal);

    /// <summary>Returns false during the pause after a failure.</summary>
    public bool IsDue(TKey key, TimeSpan now) => !_entries.TryGetValue(key, out Entry? entry) || entry.NextAt <= now;

    /// <summary>Records a failure and starts the next pause.</summary>
    /// <returns>True if the cause should be reported.</returns>
    public bool Add(TKey key, string cause, TimeSpan now)
    {
        bool isNews = IsNews(key, cause);
        Entry entry = _entries[key];
        entry.NextAt = now + entry.Pause.Next();
        return isNews;
    }

    /// <summary>Records a failure without a pause, for attempts that take long anyway.</summary>
    /// <returns>True if the cause should be reported.</returns>
    public bool IsNews(TKey key, string cause)
    {
        Entry entry = EntryOf(key);
        bool isNews = entry.Cause != cause;
        entry.Cause = cause;
        return isNews;
    }

    /// <summary>Starts a pause without a failure.</summary>
    public void Rest(TKey key, TimeSpan until) => EntryOf(key).NextAt = until;

    /// <summary>The moment at which the next pause ends, or null if there is none.</summary>
    public TimeSpan? NextAfter(TimeSpan now) => _entries.Values.Where(e => e.NextAt > now).Min(e => (TimeSpan?)e.NextAt);

    /// <summary>Removes the entry, because the attempt succeeded or is no longer needed.</summary>
    /// <returns>True if it had failed before.</returns>
    public bool Remove(TKey key) => _entries.Remove(key);

    /// <summary>Ends the pauses after failures, because their causes may be gone.</summary>
    public void RemoveFailed() => RemoveExcept(key => _entries[key].Cause is null);

    /// <summary>Removes the entries of keys that no longer exist, so that they do not accumulate.</summary>
    public void RemoveExcept(Func<TKey, bool> exists)
    {
        foreach (TKey gone in _entries.Keys.Where(k => !exists(k)).ToArray())
        {
            _entries.Remove(gone);
        }
    }

    private Entry EntryOf(TKey key)
    {
        if (!_entries.TryGetValue(key, out Entry? entry))
        {
            _entries[key] = entry = new Entry(new Backoff(first, longest, random));
        }

        return entry;
    }

    private sealed class Entry(Backoff pause)
    {
        public Backoff Pause { get; } = pause;

        public TimeSpan NextAt { get; set; }

        public string? Cause { get; set; }
    }
}
