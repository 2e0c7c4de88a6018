using Kcore.Gossip;

namespace Kcore.Daemon.Persistence;

/// <summary>
/// Collects changes of the stored catalog, so that one transaction writes them together. A later change replaces an earlier one of the same row. Even
/// with a slow disk, the batch therefore never grows larger than the catalog. The result is the same as if each change had been written separately
/// and in order.
/// </summary>
internal sealed class CatalogBatch
{
    private readonly HashSet<NodeId> _removedOrigins = [];
    private readonly HashSet<EntryKey> _removed = [];
    private readonly Dictionary<EntryKey, CatalogEntry> _entries = [];
    private readonly Dictionary<NodeId, OriginHead> _heads = [];
    private bool _durable;

    public bool IsEmpty => _removedOrigins.Count == 0 && _removed.Count == 0 && _entries.Count == 0 && _heads.Count == 0;

    /// <summary>Adds changes that happened after all changes in the batch.</summary>
    public void Add(GossipEffect.Persist changes)
    {
        _durable |= changes.Durable;
        foreach (NodeId origin in changes.RemovedOrigins)
        {
            // The store first deletes the removed origins with all their rows. Older changes of this origin are therefore no longer needed.
            _removedOrigins.Add(origin);
            _heads.Remove(origin);
            foreach (EntryKey key in _entries.Keys.Where(k => k.Origin == origin).ToList())
            {
                _entries.Remove(key);
            }

            _removed.RemoveWhere(k => k.Origin == origin);
        }

        foreach (EntryKey key in changes.Removed)
        {
            _entries.Remove(key);
            _removed.Add(key);
        }

        foreach (CatalogEntry entry in changes.Entries)
        {
            _entries[new EntryKey(entry.Origin, entry.Key)] = entry;
        }

        foreach (OriginHead head in changes.Heads)
        {
            _heads[head.Origin] = head;
        }
    }

    public GossipEffect.Persist ToPersist() => new(_durable, [.. _heads.Values], [.. _entries.Values], [.. _removed], [.. _removedOrigins]);
}
