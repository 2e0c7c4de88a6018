using Kcore.Daemon.Reconciliation;
using Microsoft.Data.Sqlite;

namespace Kcore.Daemon.Persistence;

/// <summary>
/// The embedded database for the catalog, local attachments and events. It is one file with one connection. A committed transaction is on disk when
/// the call returns (WAL, synchronous=FULL). The Raft log is stored separately.
/// </summary>
internal sealed class StateDatabase : IDisposable
{
    /// <summary>
    /// The limit of SQLite's page cache, which events fill within hours. The daemon reads most rows only at its start, so a larger cache
    /// would save nothing.
    /// </summary>
    public const int CacheKibibytes = 2048;

    /// <summary>A release refuses a higher number, so a failed upgrade could not go back. <see cref="Migrations"/> need none.</summary>
    private const int SchemaVersion = 1;

    private readonly Lock _turn = new();
    private readonly SqliteConnection _connection;
    private long _commits;

    private StateDatabase(SqliteConnection connection) => _connection = connection;

    /// <summary>The transactions that were committed, each with a flush.</summary>
    public long Commits => Volatile.Read(ref _commits);

    /// <exception cref="StorageException">The file cannot be opened, is not a database, or was written by a newer version.</exception>
    public static StateDatabase Open(string path)
    {
        SqliteLibrary.Bind();
        var connection = new SqliteConnection(new SqliteConnectionStringBuilder { DataSource = path, Pooling = false }.ConnectionString);
        try
        {
            connection.Open();
            var database = new StateDatabase(connection);
            database.Prepare(path);
            Migrations.Run(database);
            return database;
        }
        catch (SqliteException e)
        {
            connection.Dispose();
            throw new StorageException($"{path}: {e.Message}", e);
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    /// <summary>Runs statements as one durable transaction.</summary>
    /// <exception cref="StorageException">The transaction failed and changed nothing.</exception>
    public void Write(Action<SqliteConnection> statements)
    {
        lock (_turn)
        {
            try
            {
                Execute("BEGIN IMMEDIATE");
                try
                {
                    statements(_connection);
                    Execute("COMMIT");
                    _commits++;
                }
                catch
                {
                    RollBack();
                    throw;
                }
            }
            catch (SqliteException e)
            {
                throw new StorageException($"the state database refused a write: {e.Message}", e);
            }
        }
    }

    /// <summary>Runs queries. Their result must not use the connection after this call.</summary>
    /// <exception cref="StorageException">The database could not be read.</exception>
    public T Read<T>(Func<SqliteConnection, T> query)
    {
        lock (_turn)
        {
            try
            {
                return query(_connection);
            }
            catch (SqliteException e)
            {
                throw new StorageException($"the state database could not be read: {e.Message}", e);
            }
        }
    }

    public void Dispose()
    {
        lock (_turn)
        {
            _connection.Dispose();
        }
    }

    /// <summary>
    /// Rolls the transaction back. If the disk is full or fails, SQLite has already done so (lang_transaction.html, "Response To Errors Within A
    /// Transaction"). The error of the second rollback is then ignored.
    /// </summary>
    private void RollBack()
    {
        try
        {
            Execute("ROLLBACK");
        }
        catch (SqliteException)
        {
            // SQLite has already rolled back. The caller receives the original exception.
        }
    }

    private void Prepare(string path)
    {
        Execute("PRAGMA journal_mode=WAL");
        Execute("PRAGMA synchronous=FULL");
        Execute("PRAGMA wal_autocheckpoint=512");

        // A negative size is in KiB instead of pages.
        Execute($"PRAGMA cache_size=-{CacheKibibytes}");
        using SqliteCommand version = _connection.CreateCommand();
        version.CommandText = "PRAGMA user_version";
        long found = (long)version.ExecuteScalar()!;
        if (found > SchemaVersion)
        {
            throw new StorageException($"{path}: written by a newer version of Kcore (schema {found}, this one knows {SchemaVersion})");
        }

        if (found == 0)
        {
            Execute("BEGIN IMMEDIATE");
            Execute(
                """
                CREATE TABLE meta (key TEXT PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID;
                CREATE TABLE origin (
                    origin BLOB PRIMARY KEY, epoch INTEGER NOT NULL, version INTEGER NOT NULL,
                    gc_floor INTEGER NOT NULL, complete INTEGER NOT NULL) WITHOUT ROWID;
                CREATE TABLE entry (
                    origin BLOB NOT NULL, key TEXT NOT NULL, raw BLOB NOT NULL, PRIMARY KEY (origin, key)) WITHOUT ROWID;
                CREATE TABLE contact (address TEXT PRIMARY KEY) WITHOUT ROWID;
                CREATE TABLE attachment (id BLOB PRIMARY KEY, body BLOB NOT NULL) WITHOUT ROWID;
                CREATE TABLE event (sequence INTEGER PRIMARY KEY AUTOINCREMENT, body BLOB NOT NULL);
                """);
            Execute($"PRAGMA user_version={SchemaVersion}");
            Execute("COMMIT");
        }
    }

    private void Execute(string sql)
    {
        using SqliteCommand command = _connection.CreateCommand();
        command.CommandText = sql;
        command.ExecuteNonQuery();
    }
}

/// <summary>The state database failed. The message contains the reason.</summary>
internal sealed class StorageException(string message, Exception? inner = null) : ObstacleException(message, inner);
