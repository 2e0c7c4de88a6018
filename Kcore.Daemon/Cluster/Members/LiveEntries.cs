using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Members;

/// <summary>
/// The entries of the catalog without tombstones, by origin and key. The object stays the same until one of them changes.
/// </summary>
internal sealed class LiveEntries
{
    private LiveEntries(KeyedTable<NodeId, KeyedTable<string, CatalogEntry>> origins, int count) => (Origins, Count) = (origins, count);

    public static LiveEntries None { get; } = new(KeyedTable<NodeId, KeyedTable<string, CatalogEntry>>.Empty, 0);

    /// <summary>The origins with at least one entry.</summary>
    public KeyedTable<NodeId, KeyedTable<string, CatalogEntry>> Origins { get; }

    public int Count { get; }

    public IEnumerable<CatalogEntry> All => Origins.Values.SelectMany(origin => origin.Values);

    public static LiveEntries Of(IEnumerable<CatalogEntry> entries) =>
        entries.GroupBy(entry => entry.Origin).Aggregate(None, (all, origin) => all.With(origin.Key, TableOf(origin)));

    /// <param name="entries">The entries of one origin.</param>
    public static KeyedTable<string, CatalogEntry> TableOf(IEnumerable<CatalogEntry> entries) =>
        KeyedTable<string, CatalogEntry>.Of(entries, entry => entry.Key);

    public KeyedTable<string, CatalogEntry> From(NodeId origin) => Origins.Find(origin) ?? KeyedTable<string, CatalogEntry>.Empty;

    /// <summary>Replaces all entries of an origin.</summary>
    public LiveEntries With(NodeId origin, KeyedTable<string, CatalogEntry> entries)
    {
        KeyedTable<string, CatalogEntry> before = From(origin);
        if (entries.OrSame(before) == before)
        {
            return this;
        }

        return new LiveEntries(Origins.With(origin, entries.IsEmpty ? null : entries), Count - before.Count + entries.Count);
    }
}
