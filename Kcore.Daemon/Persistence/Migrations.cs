using System.Text.Json;
using Kcore.Contracts;
using Microsoft.Data.Sqlite;

namespace Kcore.Daemon.Persistence;

/// <summary>
/// Converts the database of any release. Each step runs once, and the table <c>meta</c> records its name. The last release must still be
/// able to use the result. A step must also accept its own result, because <see cref="MetaStore.StartAfresh"/> deletes the record.
/// </summary>
internal static class Migrations
{
    private const string KeyPrefix = "migration/";

    /// <summary>In the order in which they run. The names are stored.</summary>
    private static readonly (string Name, Action<SqliteConnection> Convert)[] Steps =
    [
        ("vms", Sql("CREATE TABLE IF NOT EXISTS vm (id BLOB PRIMARY KEY, body BLOB NOT NULL) WITHOUT ROWID")),
        ("reserve", Sql(
            """
            CREATE TABLE IF NOT EXISTS reserve (
                network BLOB NOT NULL, address INTEGER NOT NULL, grant_index INTEGER NOT NULL, holder BLOB NOT NULL,
                use INTEGER NOT NULL, attachment BLOB NOT NULL, PRIMARY KEY (network, address)) WITHOUT ROWID
            """)),
        ("usage", Sql(
            """
            CREATE TABLE IF NOT EXISTS usage (
                slot INTEGER NOT NULL, guest TEXT NOT NULL, cpu REAL NOT NULL, memory INTEGER NOT NULL,
                received REAL NOT NULL, sent REAL NOT NULL, dropped REAL NOT NULL, PRIMARY KEY (slot, guest)) WITHOUT ROWID;
            CREATE TABLE IF NOT EXISTS guest_memory (
                slot INTEGER NOT NULL, guest TEXT NOT NULL, used INTEGER NOT NULL, PRIMARY KEY (slot, guest)) WITHOUT ROWID;
            CREATE TABLE IF NOT EXISTS guest_load (
                slot INTEGER NOT NULL, guest TEXT NOT NULL, read REAL NOT NULL, written REAL NOT NULL, operations REAL NOT NULL,
                queue REAL NOT NULL, cpu_wait REAL, PRIMARY KEY (slot, guest)) WITHOUT ROWID;
            CREATE TABLE IF NOT EXISTS usage_recent (time INTEGER PRIMARY KEY, body BLOB NOT NULL)
            """)),
        ("timeline", Sql(
            """
            CREATE TABLE IF NOT EXISTS timeline (
                position INTEGER PRIMARY KEY AUTOINCREMENT, time INTEGER NOT NULL, reporter TEXT NOT NULL, sequence INTEGER NOT NULL,
                is_own INTEGER NOT NULL, is_incident INTEGER NOT NULL, vm TEXT NOT NULL, user TEXT NOT NULL, login TEXT NOT NULL,
                body BLOB NOT NULL, UNIQUE (time, reporter, sequence))
            """)),
        ("events-without-credentials", RemoveCredentialsFromEvents),
        ("tasks", Sql("CREATE TABLE IF NOT EXISTS task (id TEXT NOT NULL UNIQUE, node TEXT NOT NULL, body BLOB NOT NULL)")),
    ];

    /// <summary>Runs the missing steps in one transaction. Writes nothing if none is missing.</summary>
    /// <exception cref="StorageException">Nothing was converted.</exception>
    public static void Run(StateDatabase database)
    {
        var meta = new MetaStore(database);
        var missing = Array.FindAll(Steps, step => meta.Text(KeyPrefix + step.Name) is null);
        if (missing is [])
        {
            return;
        }

        database.Write(connection =>
        {
            foreach ((string name, Action<SqliteConnection> convert) in missing)
            {
                convert(connection);
                MetaStore.Set(connection, KeyPrefix + name, "done");
            }
        });
    }

    /// <summary>Versions up to 0.2.0 stored URLs with their credentials.</summary>
    private static void RemoveCredentialsFromEvents(SqliteConnection connection)
    {
        List<object[]> rows = SqlStatement.Query<object[]>(
            connection, "SELECT body, sequence FROM event WHERE instr(body, $0) > 0",
            row => [Shown((byte[])row.GetValue(0)), row.GetInt64(1)], "://"u8.ToArray());
        SqlStatement.RunEach(connection, "UPDATE event SET body=$0 WHERE sequence=$1", rows);

        static byte[] Shown(byte[] body) => JsonSerializer.SerializeToUtf8Bytes(
            ShownUrl.In(JsonSerializer.Deserialize(body, ApiJson.Default.EventInfo)!), ApiJson.Default.EventInfo);
    }

    private static Action<SqliteConnection> Sql(string statements) => connection => SqlStatement.Run(connection, statements);
}
