using Kcore.Gossip.Wire;

namespace Kcore.Gossip;

/// <summary>
/// Applies all changes to the catalog and reports them to the shell. An entry takes effect when it arrives, even if earlier versions of its origin are missing.
/// The watermark of the origin advances only when there is no gap.
/// </summary>
internal sealed class Replica(Turn turn, CatalogState catalog, Disseminator rumors, PendingRows rows)
{
    /// <summary>Entries of an old epoch stay visible for this long after the owner has started a new one.</summary>
    private static readonly TimeSpan StaleMax = TimeSpan.FromSeconds(60);
    private readonly List<CatalogEntry> _changed = [];
    private readonly SortedSet<NodeId> _stale = [];

    public TimeSpan NextEvent
    {
        get
        {
            TimeSpan next = TimeSpan.MaxValue;
            if (_stale.Count == 0)
            {
                return next;
            }

            foreach (NodeId id in _stale)
            {
                next = Turn.Sooner(next, HideAt(id));
            }

            return next;
        }
    }

    /// <summary>Hides origins that have been stale for too long. Their entries stay stored until entries of the new epoch replace them.</summary>
    public void Run()
    {
        if (_stale.Count == 0 || NextEvent > turn.Now)
        {
            return;
        }

        foreach (NodeId id in _stale.Where(id => HideAt(id) <= turn.Now).ToList())
        {
            _stale.Remove(id);
            if (catalog.Find(id) is { IsStale: true } origin)
            {
                Hide(origin);
            }
        }
    }

    /// <summary>Hides the entries of an old epoch. This happens after <see cref="StaleMax"/>, or earlier if a peer has already hidden them.</summary>
    public void Hide(OriginState origin)
    {
        _stale.Remove(origin.Origin);
        origin.StaleSince ??= turn.Now;
        origin.IsHidden = true;
        Recount(origin);
        Resync(origin.Origin);
    }

    /// <summary>A peer knows a later epoch of the origin than this node holds.</summary>
    public void MarkStale(OriginState origin, ulong epoch)
    {
        origin.HeardEpoch = Math.Max(origin.HeardEpoch, epoch);
        if (!origin.IsStale)
        {
            origin.StaleSince = turn.Now;
            _stale.Add(origin.Origin);
        }

        Recount(origin);
    }

    /// <summary>
    /// Applies the entries of a range of versions. If the range continues the stored sequence, the watermark advances.
    /// Otherwise the entries float above the watermark until the gap is filled. They are visible at once in both cases.
    /// </summary>
    /// <param name="limit">The origin takes no further key if it has this many live entries.</param>
    public void Apply(OriginState origin, ulong from, ulong to, List<CatalogEntry> entries, NodeId source, int limit)
    {
        if (origin.Count + entries.Count > limit)
        {
            // Tombstones must not keep a new entry out. Do this before the watermark advances, so that the floor stays below it.
            RaiseFloor(origin, origin.Version);
        }

        if (from <= origin.Version && to > origin.Version)
        {
            foreach (CatalogEntry settled in origin.Advance(to))
            {
                rows.Keep(settled);
            }

            origin.MarkComplete();
            Touch(origin);
        }

        foreach (CatalogEntry entry in entries)
        {
            CatalogEntry? held = origin.Held(entry.Key);
            // Ignore entries up to the GC floor: their key may have been deleted by a tombstone that is already removed.
            if (held is null && (origin.LiveCount >= limit || entry.Version <= origin.GcFloor))
            {
                continue;
            }

            if (origin.Take(entry))
            {
                Note(origin, entry);
                rumors.TellEntry(origin, entry.Key, source);
            }
            else if (origin.IsSettled(entry))
            {
                // A newer floating entry hides this one, but the settled entry must be stored as well.
                rows.Keep(entry);
                Touch(origin);
            }
        }
    }

    /// <summary>Applies entries that float at a peer. They float here as well.</summary>
    /// <param name="mayDisplace">
    /// True if no active node can fill the gap. Then a later entry evicts the earliest one when
    /// the limit is reached. Otherwise excess entries are ignored until the gap is filled.
    /// </param>
    public void ApplyFloating(OriginState origin, List<CatalogEntry> entries, NodeId source, bool mayDisplace)
    {
        bool displaced = false;
        foreach (CatalogEntry entry in entries)
        {
            if (origin.Count >= WireLimits.EntriesPerOrigin && origin.Held(entry.Key) is null)
            {
                continue;
            }

            if (origin.TakeFloating(entry, mayDisplace, out CatalogEntry? gone))
            {
                displaced |= gone is not null;
                Note(origin, entry);
                rumors.TellEntry(origin, entry.Key, source);
            }
        }

        if (displaced)
        {
            _changed.RemoveAll(e => e.Origin == origin.Origin);
            Resync(origin.Origin);
        }
    }

    /// <summary>Discards the stored entries for a later epoch of which a peer holds only floating entries.</summary>
    public void StartOver(OriginState origin, ulong epoch)
    {
        foreach (CatalogEntry gone in origin.Settled)
        {
            rows.Drop(origin.Origin, gone.Key);
        }

        _changed.RemoveAll(e => e.Origin == origin.Origin);
        _stale.Remove(origin.Origin);
        origin.StartOver(epoch);
        Touch(origin);
        Resync(origin.Origin);
    }

    /// <summary>Removes the tombstones that the owner has removed.</summary>
    public void RaiseFloor(OriginState origin, ulong floor)
    {
        ulong before = origin.GcFloor;
        foreach (CatalogEntry gone in origin.RaiseFloor(floor))
        {
            rows.Drop(origin.Origin, gone.Key);
        }

        if (origin.GcFloor != before)
        {
            rows.Head(origin.Origin);
        }
    }

    /// <summary>Replaces all entries of an origin by complete content, for example from a snapshot.</summary>
    public void Replace(OriginState origin, ulong epoch, ulong version, ulong floor, List<CatalogEntry> entries)
    {
        HashSet<string> kept = [.. entries.Select(e => e.Key)];
        foreach (CatalogEntry gone in origin.Settled.Where(e => !kept.Contains(e.Key)))
        {
            rows.Drop(origin.Origin, gone.Key);
        }

        _changed.RemoveAll(e => e.Origin == origin.Origin);
        _stale.Remove(origin.Origin);
        origin.Replace(epoch, version, floor, entries);
        foreach (CatalogEntry entry in origin.Settled)
        {
            rows.Keep(entry);
        }

        Touch(origin);
        Resync(origin.Origin);
    }

    public void Remove(NodeId id)
    {
        if (!catalog.Remove(id))
        {
            return;
        }

        rows.DropOrigin(id);
        _changed.RemoveAll(e => e.Origin == id);
        _stale.Remove(id);
        turn.NoteChange();
        Resync(id);
    }

    /// <summary>
    /// Records a new entry. Floating entries are not written to disk, because each key has only one row.
    /// The floating entry would replace the settled one there, although the stored watermark claims that the settled one is present.
    /// </summary>
    public void Note(OriginState origin, CatalogEntry entry)
    {
        if (entry.Version <= origin.Version)
        {
            rows.Keep(entry);
        }

        Touch(origin);
        if (!origin.IsHidden)
        {
            _changed.Add(entry);
        }
    }

    /// <summary>Emits the database rows and the visible changes of this input, the rows first.</summary>
    public void Flush(bool durable = false)
    {
        rows.Flush(durable);
        if (_changed.Count > 0)
        {
            turn.Emit(new GossipEffect.CatalogChanged([.. _changed]));
            _changed.Clear();
        }
    }

    /// <summary>Returns the newest entry for each key.</summary>
    public static List<CatalogEntry> LatestPerKey(IEnumerable<CatalogEntry> entries) =>
        [.. entries.GroupBy(e => e.Key, StringComparer.Ordinal).Select(g => g.MaxBy(e => e.Version)!)];

    private TimeSpan HideAt(NodeId id) => (catalog.Find(id)?.StaleSince ?? turn.Now) + StaleMax;

    private void Touch(OriginState origin)
    {
        rows.Head(origin.Origin);
        Recount(origin);
    }

    private void Recount(OriginState origin)
    {
        catalog.Recount(origin);
        turn.NoteChange();
    }

    private void Resync(NodeId origin) => turn.Emit(new GossipEffect.CatalogResync(origin));
}
