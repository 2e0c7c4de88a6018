using System.Collections;
using System.Diagnostics.CodeAnalysis;

namespace Kcore.Daemon.Reconciliation;

/// <summary>The change of one row of a table. A new row has no old value, and a removed row no new one.</summary>
internal readonly record struct RowChange<TKey, TValue>(TKey Key, TValue? Old, TValue? New)
    where TValue : class;

/// <summary>
/// An immutable table, ordered by key, that can list its changes since an earlier version. Versions share their unchanged rows,
/// so the effort depends on the number of changes, and not on the size. Strings are in ordinal order.
/// </summary>
/// <remarks>
/// The table is a treap (Seidel and Aragon, 1996). The priority of a row is the hash of its key. Two versions therefore have
/// the same shape apart from their changes, in whatever order these were made. The dictionaries of .NET cannot be compared in this way.
/// </remarks>
internal sealed class KeyedTable<TKey, TValue> : IReadOnlyDictionary<TKey, TValue>
    where TKey : notnull
    where TValue : class
{
    private static readonly IComparer<TKey> _order = StringComparer.Ordinal as IComparer<TKey> ?? Comparer<TKey>.Default;

    private readonly Row? _root;

    private KeyedTable(Row? root, int count) => (_root, Count) = (root, count);

    public static KeyedTable<TKey, TValue> Empty { get; } = new(null, 0);

    public int Count { get; }

    public bool IsEmpty => _root is null;

    public IEnumerable<TKey> Keys => this.Select(row => row.Key);

    public IEnumerable<TValue> Values => RowsFrom(_ => true).Select(row => row.Value);

    public TValue this[TKey key] => Find(key) ?? throw new KeyNotFoundException($"the table has no row {key}");

    /// <summary>If several values have the same key, the last one counts.</summary>
    public static KeyedTable<TKey, TValue> Of(IEnumerable<TValue> values, Func<TValue, TKey> keyOf)
    {
        Row[] rows = [.. values.Reverse().DistinctBy(keyOf).Select(value => new Row(keyOf(value), value)).OrderBy(row => row.Key, _order)];
        return rows.Length == 0 ? Empty : new(Build(rows), rows.Length);
    }

    /// <summary>Returns the value of a key, or null.</summary>
    public TValue? Find(TKey key)
    {
        Row? row = _root;
        while (row is not null)
        {
            int order = _order.Compare(key, row.Key);
            if (order == 0)
            {
                return row.Value;
            }

            row = order < 0 ? row.Left : row.Right;
        }

        return null;
    }

    public bool ContainsKey(TKey key) => Find(key) is not null;

    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        value = Find(key);
        return value is not null;
    }

    /// <summary>Returns the values of a range of keys, without a visit of the others.</summary>
    /// <param name="place">Negative for a key before the range, 0 for one in it, and positive for one after it.</param>
    public IEnumerable<TValue> Range(Func<TKey, int> place) =>
        RowsFrom(key => place(key) >= 0).TakeWhile(row => place(row.Key) == 0).Select(row => row.Value);

    /// <summary>Sets a row, or removes it if the value is null. Returns this table if that changes nothing.</summary>
    public KeyedTable<TKey, TValue> With(TKey key, TValue? value)
    {
        TValue? old = Find(key);
        if (EqualityComparer<TValue>.Default.Equals(old, value))
        {
            return this;
        }

        if (value is null)
        {
            return Count == 1 ? Empty : new(Remove(_root!, key), Count - 1);
        }

        return new(Set(_root, new Row(key, value)), old is null ? Count + 1 : Count);
    }

    public KeyedTable<TKey, TValue> Without(TKey key) => With(key, null);

    /// <summary>
    /// Returns the rows whose values differ, ordered by key. The other table can be any, but an unrelated one is read completely.
    /// </summary>
    public IReadOnlyList<RowChange<TKey, TValue>> ChangesSince(KeyedTable<TKey, TValue> earlier)
    {
        if (_root == earlier._root)
        {
            return [];
        }

        List<RowChange<TKey, TValue>> changes = [];
        Compare(earlier._root, _root, changes);
        return changes;
    }

    /// <summary>Returns the earlier table if both have equal rows, so that readers can compare references.</summary>
    public KeyedTable<TKey, TValue> OrSame(KeyedTable<TKey, TValue> earlier) =>
        Count == earlier.Count && ChangesSince(earlier).Count == 0 ? earlier : this;

    public IEnumerator<KeyValuePair<TKey, TValue>> GetEnumerator() =>
        RowsFrom(_ => true).Select(row => KeyValuePair.Create(row.Key, row.Value)).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <param name="isReached">False for the keys before the first wanted row, and true for all others.</param>
    private IEnumerable<Row> RowsFrom(Func<TKey, bool> isReached)
    {
        Stack<Row> pending = [];
        Row? row = _root;
        while (row is not null || pending.Count > 0)
        {
            if (row is null)
            {
                Row next = pending.Pop();
                yield return next;
                row = next.Right;
            }
            else if (isReached(row.Key))
            {
                pending.Push(row);
                row = row.Left;
            }
            else
            {
                row = row.Right;
            }
        }
    }

    private static Row? Build(ReadOnlySpan<Row> ordered)
    {
        if (ordered.IsEmpty)
        {
            return null;
        }

        int top = 0;
        for (int i = 1; i < ordered.Length; i++)
        {
            top = ordered[i].Priority > ordered[top].Priority ? i : top;
        }

        return ordered[top].Above(Build(ordered[..top]), Build(ordered[(top + 1)..]));
    }

    private static Row Set(Row? root, Row row)
    {
        if (root is null || row.Priority >= root.Priority)
        {
            (Row? left, _, Row? right) = Split(root, row.Key);
            return row.Above(left, right);
        }

        bool isBefore = _order.Compare(row.Key, root.Key) < 0;
        return isBefore ? root.Above(Set(root.Left, row), root.Right) : root.Above(root.Left, Set(root.Right, row));
    }

    private static Row? Remove(Row root, TKey key) => _order.Compare(key, root.Key) switch
    {
        < 0 => root.Above(Remove(root.Left!, key), root.Right),
        > 0 => root.Above(root.Left, Remove(root.Right!, key)),
        _ => Join(root.Left, root.Right),
    };

    /// <summary>All keys on the left must be lower than those on the right.</summary>
    private static Row? Join(Row? left, Row? right)
    {
        if (left is null || right is null)
        {
            return left ?? right;
        }

        bool isLeftOnTop = left.Priority >= right.Priority;
        return isLeftOnTop ? left.Above(left.Left, Join(left.Right, right)) : right.Above(Join(left, right.Left), right.Right);
    }

    /// <summary>Returns the rows before a key, its value, and the rows after it.</summary>
    private static (Row? Left, TValue? Value, Row? Right) Split(Row? root, TKey key)
    {
        if (root is null)
        {
            return default;
        }

        int order = _order.Compare(key, root.Key);
        if (order == 0)
        {
            return (root.Left, root.Value, root.Right);
        }

        (Row? left, TValue? value, Row? right) = Split(order < 0 ? root.Left : root.Right, key);
        return order < 0 ? (left, value, root.Above(right, root.Right)) : (root.Above(root.Left, left), value, right);
    }

    private static void Compare(Row? before, Row? now, List<RowChange<TKey, TValue>> changes)
    {
        if (before == now)
        {
            return;
        }

        bool isEarlierOnTop = now is null || before?.Priority >= now.Priority;
        TKey key = isEarlierOnTop ? before!.Key : now!.Key;
        (Row? oldLeft, TValue? old, Row? oldRight) = Split(before, key);
        (Row? newLeft, TValue? value, Row? newRight) = Split(now, key);
        Compare(oldLeft, newLeft, changes);
        if (!EqualityComparer<TValue>.Default.Equals(old, value))
        {
            changes.Add(new(key, old, value));
        }

        Compare(oldRight, newRight, changes);
    }

    /// <summary>A row, and the root of the rows below it.</summary>
    private sealed class Row(TKey key, TValue value, int priority, Row? left, Row? right)
    {
        // HashCode mixes the bits with a random seed. So neither consecutive keys nor chosen ones make the tree deep.
        public Row(TKey key, TValue value)
            : this(key, value, HashCode.Combine(key), null, null)
        {
        }

        public TKey Key => key;

        public TValue Value => value;

        public int Priority => priority;

        public Row? Left => left;

        public Row? Right => right;

        public Row Above(Row? newLeft, Row? newRight) =>
            newLeft == left && newRight == right ? this : new Row(key, value, priority, newLeft, newRight);
    }
}
