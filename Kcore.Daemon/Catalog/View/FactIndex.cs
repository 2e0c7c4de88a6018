using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.View;

/// <summary>Keeps the facts of one kind in a table with another key. Only changed facts are examined. Not thread-safe.</summary>
/// <param name="keyOf">Gets the origin and the fact. No two facts may have the same result.</param>
internal sealed class FactIndex<TKey, TFact>(Func<NodeId, TFact, TKey> keyOf)
    where TKey : notnull
    where TFact : class
{
    private KeyedTable<FactKey, object> _facts = KeyedTable<FactKey, object>.Empty;
    private KeyedTable<TKey, TFact> _index = KeyedTable<TKey, TFact>.Empty;

    /// <summary>Returns the same object as the last time if no fact has changed.</summary>
    public KeyedTable<TKey, TFact> Of(KeyedTable<FactKey, object> facts)
    {
        foreach (RowChange<FactKey, object> change in facts.ChangesSince(_facts))
        {
            if (change.Old is TFact old)
            {
                _index = _index.Without(keyOf(change.Key.Origin, old));
            }

            if (change.New is TFact fact)
            {
                _index = _index.With(keyOf(change.Key.Origin, fact), fact);
            }
        }

        _facts = facts;
        return _index;
    }
}
