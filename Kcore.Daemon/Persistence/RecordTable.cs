using Kcore.Daemon.Reconciliation;
using Microsoft.Data.Sqlite;

namespace Kcore.Daemon.Persistence;

/// <summary>
/// Records of this node in the state database, with a snapshot of all of them. A change is stored durably before it is published.
/// </summary>
/// <typeparam name="TSet">The snapshot. A change that leaves it equal is not stored.</typeparam>
internal abstract class RecordTable<TSet>(StateDatabase database, TSet stored)
    where TSet : class
{
    public Published<TSet> Current { get; } = new(stored);

    /// <summary>Held during each change.</summary>
    protected Lock Turn { get; } = new();

    /// <summary>Reads the records of a table with the columns <c>id</c> and <c>body</c>. Leaves damaged ones out, because they must not prevent a start.</summary>
    /// <param name="read">Returns null for a damaged record.</param>
    protected static IEnumerable<T> Read<T>(StateDatabase database, string table, Func<byte[], byte[], T?> read)
        where T : class => database
        .Read(c => SqlStatement.Query(c, $"SELECT id, body FROM {table}", r => r.GetValue(0) is byte[] id && r.GetValue(1) is byte[] body ? read(id, body) : null))
        .OfType<T>();

    /// <summary>Makes a decision based on the current records and stores it, as one atomic step. Two concurrent calls can therefore not take the same name.</summary>
    /// <param name="decide">Returns what to change, or null to change nothing.</param>
    /// <param name="postpone">If given, it receives a change that cannot be stored, and the change is published nevertheless.</param>
    /// <exception cref="StorageException">Nothing was changed.</exception>
    protected T? Change<T>(Func<TSet, T?> decide, Func<TSet, T, TSet> apply, Action<SqliteConnection, T> store, Action<T>? postpone = null)
    {
        lock (Turn)
        {
            TSet before = Current.Current;
            if (decide(before) is not { } change)
            {
                return default;
            }

            TSet after = apply(before, change);
            if (!after.Equals(before))
            {
                try
                {
                    Write(c => store(c, change));
                }
                catch (StorageException) when (postpone is not null)
                {
                    postpone(change);
                }

                Current.Replace(after);
            }

            return change;
        }
    }

    /// <exception cref="StorageException">Nothing was stored.</exception>
    protected void Write(Action<SqliteConnection> store) => database.Write(store);
}
