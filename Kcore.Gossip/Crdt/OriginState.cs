using System.Diagnostics;

namespace Kcore.Gossip;

/// <summary>
/// The entries of one origin that this node holds: for each key the one with the largest version. Entries up to the watermark are settled. An entry that
/// arrives while earlier versions are missing floats above the watermark. It is visible and part of the digest, and becomes settled when the gap is filled.
/// </summary>
public sealed class OriginState
{
    private readonly SortedDictionary<string, CatalogEntry> _settled = new(StringComparer.Ordinal);
    private readonly SortedSet<(ulong Version, string Key)> _versions = new(VersionOrder.Instance);
    private readonly FloatingEntries _floating = new();

    internal OriginState(NodeId origin, ulong epoch) => (Origin, Epoch) = (origin, epoch);

    public NodeId Origin { get; }

    public ulong Epoch { get; private set; }

    /// <summary>The watermark: this node holds every write up to this version.</summary>
    public ulong Version { get; private set; }

    /// <summary>Tombstones up to this version have been removed, see <see cref="OriginHead"/>.</summary>
    public ulong GcFloor { get; private set; }

    /// <summary>False until this node holds the sequence from its beginning or from a snapshot.</summary>
    public bool Complete { get; private set; }

    /// <summary>The owner has started a new epoch, but its snapshot has not arrived yet. The entries belong to the old epoch.</summary>
    public bool IsStale => StaleSince is not null;

    /// <summary>The origin has been stale for too long. Its entries are still stored, but no longer visible.</summary>
    public bool IsHidden { get; internal set; }

    public OriginHead Head => new(Origin, Epoch, Version, GcFloor, Complete);

    /// <summary>All visible entries in key order, including tombstones.</summary>
    public IEnumerable<CatalogEntry> Entries => IsHidden ? [] : AllHeld;

    /// <summary>All stored entries, visible or not.</summary>
    internal IEnumerable<CatalogEntry> AllHeld
    {
        get
        {
            foreach (CatalogEntry entry in _settled.Values)
            {
                if (_floating.Count == 0 || _floating.Find(entry.Key) is null)
                {
                    yield return entry;
                }
            }

            foreach (CatalogEntry entry in _floating.All)
            {
                yield return entry;
            }
        }
    }

    /// <summary>The sum of the hashes of all settled entries except tombstones.</summary>
    internal ulong Content { get; private set; }

    /// <summary>Entries up to the watermark, in key order.</summary>
    internal IEnumerable<CatalogEntry> Settled => _settled.Values;

    /// <summary>The number of entries, tombstones included.</summary>
    public int Count => _settled.Count + _floating.Count;

    /// <summary>The number of settled entries that are no tombstones.</summary>
    public int LiveCount => _settled.Count - Tombstones;

    /// <summary>The number of settled tombstones.</summary>
    internal int Tombstones { get; private set; }

    /// <summary>True if this node holds any entry. An origin that has written nothing is treated like an unknown one.</summary>
    internal bool IsKnown => Version > 0 || _floating.Count > 0;

    /// <summary>A digest of everything that determines the visible entries of this origin. Nodes with equal digests show equal entries.</summary>
    internal ulong HeadHash => IsKnown ? Digest.OfHead(Origin, Epoch, Version, Content, Surface) : 0;

    /// <summary>The digest that the sums of the catalog currently include for this origin.</summary>
    internal ulong CountedHash { get; set; }

    internal TimeSpan? StaleSince { get; set; }

    /// <summary>
    /// The latest epoch that any peer has mentioned. Possibly no node holds its entries, because its writer is gone or has given up the id.
    /// This node therefore reports the epoch to the owner, because only the owner can start a later one.
    /// </summary>
    internal ulong HeardEpoch { get; set; }

    /// <summary>An epoch later than the stored one that a peer has mentioned. 0 if there is none.</summary>
    internal ulong LaterEpoch => HeardEpoch > Epoch ? HeardEpoch : 0;

    /// <summary>Entries above the watermark.</summary>
    internal IReadOnlyCollection<CatalogEntry> Floating => _floating.All;

    /// <summary>The visible state beside the settled entries.</summary>
    internal Surface Surface => new(_floating.Sum, LaterEpoch, IsHidden);

    /// <summary>Limits how many entries of this origin are forwarded individually. Null until the first one is forwarded.</summary>
    internal Allowance? Rate { get; set; }

    /// <summary>Returns the visible entry of a key.</summary>
    public CatalogEntry? Find(string key) => IsHidden ? null : Held(key);

    /// <summary>Returns the stored entry of a key, visible or not.</summary>
    internal CatalogEntry? Held(string key) =>
        _floating.Find(key) ?? _settled.GetValueOrDefault(key);

    /// <summary>Returns the settled entries above a version, in version order.</summary>
    internal IEnumerable<CatalogEntry> After(ulong version)
    {
        if (version >= Version)
        {
            yield break;
        }

        foreach ((_, string key) in _versions.GetViewBetween((version + 1, ""), (ulong.MaxValue, "")))
        {
            yield return _settled[key];
        }
    }

    /// <summary>Returns all entries with this version. Only the Raft origin can have several.</summary>
    internal IReadOnlyList<CatalogEntry> At(ulong version) =>
        version > Version
            ? [.. _floating.All.Where(e => e.Version == version)]
            : [.. _versions.GetViewBetween((version, ""), (version + 1, "")).Select(v => _settled[v.Key])];

    /// <summary>
    /// Returns the largest version below the given one that still has an entry. All versions
    /// between them were overwritten, so a delta can start there without leaving a gap.
    /// </summary>
    internal ulong Predecessor(ulong version)
    {
        if (version <= 1)
        {
            return 0;
        }

        return Math.Max(GcFloor, _versions.GetViewBetween((0, ""), (version, "")).Max.Version);
    }

    /// <summary>Stores an entry unless a newer one with the same key exists. Returns true if the visible content changed.</summary>
    internal bool Take(CatalogEntry entry)
    {
        CatalogEntry? visible = Held(entry.Key);
        if (entry.Version > Version)
        {
            if (visible is not null && visible.Version >= entry.Version)
            {
                return false;
            }

            if (_floating.HasNoRoomFor(entry.Key))
            {
                return false;
            }

            _floating.Set(entry);
            return true;
        }

        return Settle(entry) && ReferenceEquals(Held(entry.Key), entry);
    }

    /// <summary>
    /// Stores an entry that floats at a peer. If there is no room and <paramref name="mayDisplace"/> is set, the earliest entry is evicted and returned.
    /// All nodes evict by the same order and therefore keep the same entries, whatever the order of arrival.
    /// </summary>
    internal bool TakeFloating(CatalogEntry entry, bool mayDisplace, out CatalogEntry? displaced)
    {
        displaced = null;
        if (entry.Version <= Version || Held(entry.Key)?.Version >= entry.Version)
        {
            return false;
        }

        if (_floating.HasNoRoomFor(entry.Key))
        {
            CatalogEntry earliest = _floating.Earliest();
            if (!mayDisplace || FloatingEntries.Order(entry, earliest) < 0)
            {
                return false;
            }

            _floating.Remove(earliest.Key);
            displaced = earliest;
        }

        _floating.Set(entry);
        return true;
    }

    /// <summary>Raises the watermark. Floating entries at or below it become settled and are returned.</summary>
    internal IReadOnlyList<CatalogEntry> Advance(ulong version)
    {
        if (version <= Version)
        {
            return [];
        }

        Version = version;
        if (_floating.Count == 0)
        {
            return [];
        }

        List<CatalogEntry> settled = [];
        foreach (CatalogEntry entry in _floating.All.Where(e => e.Version <= version).ToList())
        {
            _floating.Remove(entry.Key);
            if (Settle(entry))
            {
                settled.Add(entry);
            }
        }

        return settled;
    }

    /// <summary>True if this instance is the settled entry of its key.</summary>
    internal bool IsSettled(CatalogEntry entry) => _settled.TryGetValue(entry.Key, out CatalogEntry? held) && ReferenceEquals(held, entry);

    /// <summary>Removes the tombstones up to the owner's GC floor and returns them.</summary>
    internal IReadOnlyList<CatalogEntry> RaiseFloor(ulong floor)
    {
        floor = Math.Min(floor, Version);
        if (floor <= GcFloor)
        {
            return [];
        }

        GcFloor = floor;
        List<CatalogEntry> gone =
            [.. _versions.GetViewBetween((0, ""), (floor + 1, "")).Select(v => _settled[v.Key]).Where(e => e.IsTombstone)];
        foreach (CatalogEntry entry in gone)
        {
            Unsettle(entry);
        }

        return gone;
    }

    internal bool HasTombstoneUpTo(ulong version) =>
        version > GcFloor && _versions.GetViewBetween((0, ""), (version + 1, "")).Any(v => _settled[v.Key].IsTombstone);

    /// <summary>Returns the lowest GC floor that leaves at most this many tombstones. The origin must have more.</summary>
    internal ulong FloorLeaving(int tombstones) =>
        _versions.Reverse().Where(v => _settled[v.Key].IsTombstone).ElementAt(tombstones).Version;

    internal void MarkComplete() => Complete = true;

    /// <summary>Switches to another epoch. Only allowed while no entry is stored.</summary>
    internal void Restart(ulong epoch)
    {
        Debug.Assert(Count == 0 && Version == 0, "the origin still has entries");
        Epoch = epoch;
    }

    /// <summary>Replaces all entries by a complete snapshot of the same or a later epoch.</summary>
    internal void Replace(ulong epoch, ulong version, ulong gcFloor, IEnumerable<CatalogEntry> entries)
    {
        Debug.Assert(epoch >= Epoch, "the epoch must not decrease");
        List<CatalogEntry> ahead = epoch == Epoch ? [.. _floating.All.Where(e => e.Version > version)] : [];
        Clear();
        Epoch = epoch;
        Version = version;
        GcFloor = gcFloor;
        foreach (CatalogEntry entry in entries)
        {
            Settle(entry);
        }

        foreach (CatalogEntry entry in ahead)
        {
            Take(entry);
        }

        StaleSince = null;
        IsHidden = false;
        Complete = true;
    }

    /// <summary>Discards all entries and switches to a later epoch. Used when no node holds settled entries of that epoch.</summary>
    internal void StartOver(ulong epoch)
    {
        Debug.Assert(epoch > Epoch, "the epoch must not decrease");
        Clear();
        Epoch = epoch;
        Version = 0;
        GcFloor = 0;
        StaleSince = null;
        IsHidden = false;
        Complete = false;
    }

    internal void Restore(OriginHead head)
    {
        Epoch = head.Epoch;
        Version = head.Version;
        GcFloor = head.GcFloor;
        Complete = head.Complete;
    }

    private void Clear()
    {
        _settled.Clear();
        _versions.Clear();
        _floating.Clear();
        Content = 0;
        Tombstones = 0;
    }

    private bool Settle(CatalogEntry entry)
    {
        if (_settled.TryGetValue(entry.Key, out CatalogEntry? held))
        {
            if (held.Version >= entry.Version)
            {
                return false;
            }

            Unsettle(held);
        }

        _settled[entry.Key] = entry;
        _versions.Add((entry.Version, entry.Key));
        Content = unchecked(Content + (entry.IsTombstone ? 0 : entry.Hash));
        Tombstones += entry.IsTombstone ? 1 : 0;
        return true;
    }

    private void Unsettle(CatalogEntry entry)
    {
        _settled.Remove(entry.Key);
        _versions.Remove((entry.Version, entry.Key));
        Content = unchecked(Content - (entry.IsTombstone ? 0 : entry.Hash));
        Tombstones -= entry.IsTombstone ? 1 : 0;
    }

    private sealed class VersionOrder : IComparer<(ulong Version, string Key)>
    {
        public static readonly VersionOrder Instance = new();

        public int Compare((ulong Version, string Key) x, (ulong Version, string Key) y)
        {
            int order = x.Version.CompareTo(y.Version);
            return order != 0 ? order : string.CompareOrdinal(x.Key, y.Key);
        }
    }
}
