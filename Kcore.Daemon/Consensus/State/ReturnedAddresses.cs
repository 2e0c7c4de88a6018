namespace Kcore.Daemon.Consensus.State;

/// <summary>
/// The released addresses of one pool that can be allocated again, as ordinals. Each address first stays in quarantine, because the old guest may still answer
/// for it and neighbours may have it in their ARP caches. The replicated clock measures the quarantine.
/// </summary>
internal sealed class ReturnedAddresses
{
    /// <summary>Duration of the quarantine in milliseconds of the replicated clock.</summary>
    public const ulong RestMillis = 600_000;

    // Since is null until the clock has advanced after the release. The previous reading may be older than the release.
    private readonly SortedDictionary<long, (ulong Index, ulong? Since)> _resting = [];
    private readonly SortedSet<long> _rested = [];

    public IEnumerable<(long Ordinal, ulong Index, ulong? Since)> Resting => _resting.Select(row => (row.Key, row.Value.Index, row.Value.Since));

    public IReadOnlyCollection<long> Rested => _rested;

    public int RestingCount => _resting.Count;

    public int RestedCount => _rested.Count;

    /// <summary>One past the ordinal that was reused last. The next address is the first one at or after the cursor, or else the smallest one.</summary>
    public long Cursor { get; private set; }

    public long? Next =>
        _rested.Count == 0 ? null
        : _rested.Max >= Cursor ? _rested.GetViewBetween(Cursor, long.MaxValue).Min
        : _rested.Min;

    public bool IsRested(long ordinal) => _rested.Contains(ordinal);

    public bool Contains(long ordinal) => _resting.ContainsKey(ordinal) || _rested.Contains(ordinal);

    /// <summary>Returns false if the address is already in the set.</summary>
    public bool TryAdd(long ordinal, ulong index) => !_rested.Contains(ordinal) && _resting.TryAdd(ordinal, (index, null));

    /// <summary>Adds an address without a quarantine, or ends its quarantine.</summary>
    public void Recycle(long ordinal)
    {
        _resting.Remove(ordinal);
        _rested.Add(ordinal);
    }

    /// <summary>Removes and returns all addresses, whether their quarantine has ended or not.</summary>
    public long[] TakeAll()
    {
        long[] all = [.. _resting.Keys, .. _rested];
        _resting.Clear();
        _rested.Clear();
        return all;
    }

    /// <summary>Removes an address, because it has a holder again. It may still be in quarantine, or not in the set.</summary>
    public void Take(long ordinal)
    {
        if (ordinal == Next)
        {
            Cursor = ordinal + 1;
        }

        _resting.Remove(ordinal);
        _rested.Remove(ordinal);
    }

    /// <summary>
    /// Advances the quarantine to the clock reading <paramref name="clock"/>. That reading is later than every release up to log index <paramref name="seen"/>.
    /// </summary>
    /// <returns>True if the quarantine of at least one address has ended.</returns>
    public bool Advance(ulong seen, ulong clock)
    {
        int rested = _rested.Count;
        foreach ((long ordinal, (ulong index, ulong? since)) in _resting.ToArray())
        {
            if (since is { } began && clock - began >= RestMillis)
            {
                _resting.Remove(ordinal);
                _rested.Add(ordinal);
            }
            else if (since is null && index <= seen)
            {
                _resting[ordinal] = (index, clock);
            }
        }

        return _rested.Count > rested;
    }

    /// <summary>Restores the addresses from a snapshot. Returns false if they are inconsistent.</summary>
    public bool TryRestore(long cursor, long count, IEnumerable<(long Ordinal, ulong Index, ulong? Since)> resting, IEnumerable<long> rested, ulong clock)
    {
        Cursor = cursor;
        return cursor >= 0
            && cursor <= count
            && resting.All(row => row.Ordinal >= 0 && row.Ordinal < count && (row.Since ?? 0) <= clock && _resting.TryAdd(row.Ordinal, (row.Index, row.Since)))
            && rested.All(ordinal => ordinal >= 0 && ordinal < count && !_resting.ContainsKey(ordinal) && _rested.Add(ordinal));
    }
}
