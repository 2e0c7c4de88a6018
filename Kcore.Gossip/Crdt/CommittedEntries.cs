namespace Kcore.Gossip;

/// <summary>
/// The live entries of the Raft origin according to this node's own log.
/// The origin itself also takes entries from peers, whose copy may lack some.
/// </summary>
internal sealed class CommittedEntries(uint epoch)
{
    private readonly Dictionary<string, CatalogEntry> _live = new(StringComparer.Ordinal);

    public uint Epoch => epoch;

    /// <summary>The log index of these entries.</summary>
    public ulong Index { get; private set; }

    /// <inheritdoc cref="OriginState.Content"/>
    public ulong Content { get; private set; }

    public IEnumerable<CatalogEntry> Live => _live.Values;

    /// <summary>Applies the changes of the log up to an index.</summary>
    public void Advance(ulong index, List<CatalogEntry> changes)
    {
        Index = index;
        foreach (CatalogEntry entry in changes)
        {
            if (_live.Remove(entry.Key, out CatalogEntry? old))
            {
                Content = unchecked(Content - old.Hash);
            }

            if (!entry.IsTombstone)
            {
                _live[entry.Key] = entry;
                Content = unchecked(Content + entry.Hash);
            }
        }
    }
}
