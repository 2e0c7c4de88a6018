using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.View;

/// <summary>Identifies a fact in the catalog.</summary>
internal readonly record struct FactKey(NodeId Origin, string Key) : IComparable<FactKey>
{
    public int CompareTo(FactKey other) => Origin == other.Origin ? string.CompareOrdinal(Key, other.Key) : Origin.CompareTo(other.Origin);
}

/// <summary>The change of one fact. A new fact has no old value, and a deleted one no new value.</summary>
internal readonly record struct FactChange(FactKind Kind, FactKey Key, object? Old, object? New);

/// <summary>
/// The decoded facts of all origins, with a table for each kind. A table stays the same object until one of its facts changes.
/// NICs and VMs are stored as <see cref="HostedNic"/> and <see cref="HostedVm"/>.
/// </summary>
internal sealed class FactTables
{
    private readonly KeyedTable<int, KeyedTable<FactKey, object>> _kinds;

    private FactTables(KeyedTable<int, KeyedTable<FactKey, object>> kinds) => _kinds = kinds;

    public static FactTables None { get; } = new(KeyedTable<int, KeyedTable<FactKey, object>>.Empty);

    /// <summary>The kinds of which there are facts.</summary>
    public IEnumerable<FactKind> Kinds => _kinds.Keys.Select(kind => (FactKind)kind);

    public KeyedTable<FactKey, object> this[FactKind kind] => _kinds.Find((int)kind) ?? KeyedTable<FactKey, object>.Empty;

    /// <summary>Returns the facts of one kind and origin, ordered by key.</summary>
    public IEnumerable<object> Of(FactKind kind, NodeId origin) => this[kind].Range(key => key.Origin.CompareTo(origin));

    /// <summary>Applies the change of an entry. An entry that does not count (<see cref="FactReader"/>) is treated as deleted.</summary>
    public FactTables With(CatalogEntry? old, CatalogEntry? entry)
    {
        FactTables tables = old is not null && old.Kind != entry?.Kind ? Set(old, null) : this;
        return entry is null ? tables : tables.Set(entry, Read(entry));
    }

    public IEnumerable<FactKind> KindsChangedSince(FactTables earlier) =>
        _kinds.ChangesSince(earlier._kinds).Select(row => (FactKind)row.Key);

    /// <summary>Returns the changes since any earlier state, so a reader that has missed some views loses none.</summary>
    public IEnumerable<FactChange> ChangesSince(FactTables earlier) =>
        from kind in KindsChangedSince(earlier)
        from row in this[kind].ChangesSince(earlier[kind])
        select new FactChange(kind, row.Key, row.Old, row.New);

    private FactTables Set(CatalogEntry entry, object? fact)
    {
        KeyedTable<FactKey, object> before = this[(FactKind)entry.Kind];
        KeyedTable<FactKey, object> now = before.With(new FactKey(entry.Origin, entry.Key), fact);
        if (now == before)
        {
            return this;
        }

        return new FactTables(_kinds.With(entry.Kind, now.IsEmpty ? null : now));
    }

    private static object? Read(CatalogEntry entry) => FactReader.Read(entry) switch
    {
        NicFact nic => new HostedNic(entry.Origin, nic),
        VmFact vm => new HostedVm(entry.Origin, vm),
        var other => other,
    };
}
