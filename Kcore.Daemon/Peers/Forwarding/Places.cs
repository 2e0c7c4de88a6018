namespace Kcore.Daemon.Peers.Forwarding;

/// <summary>Counts operations in progress, per key and in total, and refuses those that exceed a limit. Thread-safe.</summary>
internal sealed class Places<TKey>(int maxPerKey, int max)
    where TKey : notnull
{
    private readonly Lock _turn = new();
    private readonly Dictionary<TKey, int> _taken = [];
    private int _total;

    public bool IsHalfEmpty => Volatile.Read(ref _total) <= max / 2;

    public bool TryEnter(TKey key)
    {
        lock (_turn)
        {
            int here = _taken.GetValueOrDefault(key);
            if (here >= maxPerKey || _total >= max)
            {
                return false;
            }

            _taken[key] = here + 1;
            _total++;
            return true;
        }
    }

    /// <summary>Must be called exactly once after each successful <see cref="TryEnter"/>.</summary>
    public void Leave(TKey key)
    {
        lock (_turn)
        {
            _total--;
            if (--_taken[key] == 0)
            {
                _taken.Remove(key);
            }
        }
    }
}
