namespace Kcore.Gossip;

/// <summary>
/// Writes the changes that Raft has committed into the catalog, under the pseudo-origin <see cref="NodeId.Raft"/>.
/// Every node that applies the log computes the same entries. All other nodes receive them by gossip.
/// A committed entry is never dropped here. The leader of the log limits their number before the commit.
/// </summary>
internal sealed class ClusterOrigin(NodeId self, CatalogState catalog, Replica replica, TombstoneDisposal tombstones)
{
    /// <summary>Null unless this core has received the complete content and every change since.</summary>
    private CommittedEntries? _committed;

    public void Put(GossipInput.PutCluster put)
    {
        catalog.AppliesLog = true;
        OriginState origin = catalog.GetOrAdd(NodeId.Raft, put.ClusterEpoch);
        if (put.ClusterEpoch < origin.Epoch)
        {
            return;
        }

        List<CatalogEntry> entries = EntriesOf(put);
        bool isWhole = put.FromIndex == 0;
        bool isNewEpoch = put.ClusterEpoch > origin.Epoch;
        if (!isWhole && isNewEpoch)
        {
            // Unsafe recovery has truncated the log at FromIndex. Discard what older epochs wrote after it.
            Replace(origin, put, Replica.LatestPerKey([.. origin.Settled.Where(e => e.Version <= put.FromIndex), .. entries]));
        }
        else if (!isWhole)
        {
            // Do this also if a peer has sent these versions already, because a node of 0.3.0 omits new keys while its origin is full.
            replica.Apply(origin, put.FromIndex, put.ToIndex, entries, source: self, limit: int.MaxValue);
        }
        else if (isNewEpoch || put.ToIndex > origin.Version)
        {
            Replace(origin, put, entries);
        }

        // The log is authoritative. A stored or received copy can be ahead of it, so compare whenever both are at the same index.
        Remember(put, entries);
        if (_committed is not null && _committed.Index == origin.Version && _committed.Content != origin.Content)
        {
            Replace(origin, put, [.. _committed.Live]);
        }

        tombstones.Trim(origin);
    }

    private static List<CatalogEntry> EntriesOf(GossipInput.PutCluster put)
    {
        List<CatalogEntry> entries = [];
        foreach (LocalWrite write in put.Writes)
        {
            OwnOrigin.ThrowIfOutOfBounds(write);
            ulong version = write.Version == 0 ? put.ToIndex : write.Version;
            EntryFlags flags = write.Tombstone ? EntryFlags.Tombstone : default;
            entries.Add(CatalogEntry.Create(NodeId.Raft, write.Key, version, write.Kind, flags, write.Value));
        }

        return Replica.LatestPerKey(entries);
    }

    /// <summary>The entries lack old tombstones. The GC floor must cover those, or peers could reintroduce deleted keys.</summary>
    private void Replace(OriginState origin, GossipInput.PutCluster put, List<CatalogEntry> entries) =>
        replica.Replace(origin, put.ClusterEpoch, put.ToIndex, put.ToIndex, entries);

    private void Remember(GossipInput.PutCluster put, List<CatalogEntry> entries)
    {
        if (put.FromIndex == 0)
        {
            _committed = new CommittedEntries(put.ClusterEpoch);
        }
        else if (_committed?.Epoch != put.ClusterEpoch || _committed.Index != put.FromIndex)
        {
            _committed = null;
        }

        _committed?.Advance(put.ToIndex, entries);
    }
}
