using System.Collections.Frozen;
using System.Collections.Immutable;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>The published keys of all nodes, for code that encrypts messages to them. The whole set is replaced at once.</summary>
internal sealed class PeerKeys
{
    private FrozenDictionary<NodeId, KeyHolding> _stated = FrozenDictionary<NodeId, KeyHolding>.Empty;
    private ImmutableArray<OriginEntries> _origins;

    // The keys that each origin states, and the facts in which they were found.
    private Dictionary<NodeId, (ImmutableArray<CatalogEntry> Entries, KeyHolding? Holding)> _found = [];

    public FrozenDictionary<NodeId, KeyHolding> Stated => Volatile.Read(ref _stated);

    public bool Holds(NodeId node, uint keyId) => Stated.TryGetValue(node, out KeyHolding? holding) && holding.Holds(keyId);

    /// <summary>Reads what the nodes have published. Only for <see cref="KeyLoop"/>.</summary>
    public void Read(GossipView view)
    {
        if (view.Origins == _origins)
        {
            return;
        }

        _origins = view.Origins;
        Dictionary<NodeId, (ImmutableArray<CatalogEntry> Entries, KeyHolding? Holding)> found = new(_origins.Length);
        bool isSame = _origins.Length == _found.Count;
        foreach (OriginEntries origin in _origins)
        {
            bool isKnown = _found.TryGetValue(origin.Origin, out (ImmutableArray<CatalogEntry> Entries, KeyHolding? Holding) last);
            KeyHolding? holding = last.Entries == origin.Entries ? last.Holding : HoldingOf(origin.Entries, isKnown ? last : ([], null));
            found[origin.Origin] = (origin.Entries, holding);
            isSame &= isKnown && ReferenceEquals(holding, last.Holding);
        }

        _found = found;
        if (!isSame)
        {
            Volatile.Write(
                ref _stated, found.Where(s => s.Value.Holding is not null).ToFrozenDictionary(s => s.Key, s => s.Value.Holding!));
        }
    }

    /// <summary>Reads only the facts that have changed. An origin can have tens of thousands.</summary>
    private static KeyHolding? HoldingOf(ImmutableArray<CatalogEntry> entries, (ImmutableArray<CatalogEntry> Entries, KeyHolding? Holding) last)
    {
        var change = new ListChange<CatalogEntry>(last.Entries, entries);
        KeyHolding? holding = last.Holding;
        foreach (CatalogEntry old in change.Old)
        {
            holding = old.Kind == KeyHolding.Kind ? null : holding;
        }

        foreach (CatalogEntry entry in change.New)
        {
            holding = KeyHolding.Read(entry) ?? holding;
        }

        return holding;
    }
}
