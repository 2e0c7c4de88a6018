using System.Diagnostics;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Members;

/// <summary>
/// Caches the live facts of each origin, ordered by key. An update changes few facts of one origin. Without the cache, the gossip thread would go through all
/// facts and answer the next probe late. Not thread-safe.
/// </summary>
internal sealed class ShownEntries(CatalogState catalog, NodeId self)
{
    // The origins whose cached facts are outdated, with the changed entries. Null if all may have changed.
    private readonly Dictionary<NodeId, List<CatalogEntry>?> _changed = catalog.Origins.ToDictionary(o => o.Origin, _ => (List<CatalogEntry>?)null);
    private KeyedTable<string, CatalogEntry> _own = KeyedTable<string, CatalogEntry>.Empty;
    private LiveEntries _all = LiveEntries.None;

    /// <summary>Invalidates the cached facts of an origin.</summary>
    public void Void(NodeId origin) => _changed[origin] = null;

    /// <summary>Invalidates the cached fact with the key of an entry.</summary>
    public void Void(CatalogEntry entry)
    {
        if (!_changed.TryGetValue(entry.Origin, out List<CatalogEntry>? entries))
        {
            _changed[entry.Origin] = entries = [];
        }

        entries?.Add(entry);
    }

    /// <summary>The current facts of this node.</summary>
    public KeyedTable<string, CatalogEntry> Own => _own = Current(self, _own);

    /// <summary>The number of cached facts of all origins.</summary>
    public int Count => _all.Count;

    /// <summary>Returns the facts of all origins. For this node, uses the given facts.</summary>
    public LiveEntries All(KeyedTable<string, CatalogEntry> own)
    {
        _all = _all.With(self, own);
        foreach (NodeId origin in _changed.Keys.Where(o => o != self).ToArray())
        {
            _all = _all.With(origin, Current(origin, _all.From(origin)));
        }

        Debug.Assert(
            _all.All.Where(e => e.Origin != self).SequenceEqual(
                catalog.Entries.Where(e => !e.IsTombstone && e.Origin != self).OrderBy(e => e.Origin).ThenBy(e => e.Key, StringComparer.Ordinal)),
            "a visible change that the core did not tell");
        return _all;
    }

    private KeyedTable<string, CatalogEntry> Current(NodeId id, KeyedTable<string, CatalogEntry> cached)
    {
        if (!_changed.Remove(id, out List<CatalogEntry>? changed))
        {
            return cached;
        }

        OriginState? origin = catalog.Find(id);
        if (changed is null)
        {
            return LiveEntries.TableOf((origin?.Entries ?? []).Where(e => !e.IsTombstone)).OrSame(cached);
        }

        foreach (CatalogEntry entry in changed)
        {
            CatalogEntry? now = origin?.Find(entry.Key);
            cached = cached.With(entry.Key, now is { IsTombstone: false } ? now : null);
        }

        return cached;
    }
}
