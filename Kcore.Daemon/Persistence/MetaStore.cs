using System.Buffers.Binary;
using System.Text;
using Microsoft.Data.Sqlite;

namespace Kcore.Daemon.Persistence;

/// <summary>Stores single values of the node: its ids, its boot counter, its cluster, and the addresses of other members.</summary>
internal sealed class MetaStore(StateDatabase database)
{
    public string? Text(string key) => Blob(key) is { } value ? Encoding.UTF8.GetString(value) : null;

    public UInt128? Id(string key) => Blob(key) is { Length: 16 } value ? BinaryPrimitives.ReadUInt128BigEndian(value) : null;

    public ulong? Number(string key) => Blob(key) is { Length: 8 } value ? BinaryPrimitives.ReadUInt64BigEndian(value) : null;

    public void Set(params ReadOnlySpan<(string Key, object? Value)> values)
    {
        List<(string, byte[]?)> rows = Rows(values);
        database.Write(connection => Put(connection, rows));
    }

    /// <summary>Writes within the transaction of the caller.</summary>
    public static void Set(SqliteConnection connection, string key, string value) => Put(connection, Rows([(key, value)]));

    /// <summary>
    /// Deletes everything except the events and stores these values, in one transaction. Used when the disk was copied from another machine. The
    /// stored node id, cluster and NICs belong to that machine, which may still be running.
    /// </summary>
    public void StartAfresh(params ReadOnlySpan<(string Key, object? Value)> values)
    {
        List<(string, byte[]?)> rows = Rows(values);
        database.Write(connection =>
        {
            SqlStatement.Run(connection, "DELETE FROM meta");
            SqlStatement.Run(connection, "DELETE FROM contact");
            SqlStatement.Run(connection, "DELETE FROM entry");
            SqlStatement.Run(connection, "DELETE FROM origin");
            SqlStatement.Run(connection, "DELETE FROM attachment");
            SqlStatement.Run(connection, "DELETE FROM reserve");
            SqlStatement.Run(connection, "DELETE FROM vm");
            Put(connection, rows);
        });
    }

    /// <summary>Returns the addresses (<c>IP:PORT</c>) at which members were last seen.</summary>
    public List<string> Contacts() => database.Read(Contacts);

    public void SetContacts(IReadOnlyCollection<string> addresses) => database.Write(connection => SetContacts(connection, addresses));

    /// <summary>Writes only the difference, within the transaction of the caller.</summary>
    public static void SetContacts(SqliteConnection connection, IReadOnlyCollection<string> addresses)
    {
        List<string> stored = Contacts(connection);
        SqlStatement.RunEach(connection, "DELETE FROM contact WHERE address=$0", stored.Except(addresses, StringComparer.Ordinal).Select(Row));
        SqlStatement.RunEach(connection, "INSERT INTO contact (address) VALUES ($0)", addresses.Except(stored, StringComparer.Ordinal).Select(Row));

        static object[] Row(string address) => [address];
    }

    private static List<string> Contacts(SqliteConnection connection) =>
        SqlStatement.Query(connection, "SELECT address FROM contact ORDER BY address", r => r.GetString(0));

    private static List<(string Key, byte[]? Value)> Rows(ReadOnlySpan<(string Key, object? Value)> values)
    {
        var rows = new List<(string, byte[]?)>();
        foreach ((string key, object? value) in values)
        {
            rows.Add((key, Encode(value)));
        }

        return rows;
    }

    private static void Put(SqliteConnection connection, List<(string Key, byte[]? Value)> rows)
    {
        foreach ((string key, byte[]? value) in rows)
        {
            if (value is null)
            {
                SqlStatement.Run(connection, "DELETE FROM meta WHERE key=$0", key);
            }
            else
            {
                SqlStatement.Run(connection, "INSERT INTO meta (key, value) VALUES ($0, $1) ON CONFLICT (key) DO UPDATE SET value=excluded.value", key, value);
            }
        }
    }

    private byte[]? Blob(string key) =>
        database.Read(c => SqlStatement.Query(c, "SELECT value FROM meta WHERE key=$0", r => (byte[])r.GetValue(0), key)) is [var value] ? value : null;

    private static byte[]? Encode(object? value)
    {
        switch (value)
        {
            case null:
                return null;
            case string text:
                return Encoding.UTF8.GetBytes(text);
            case UInt128 id:
                byte[] wide = new byte[16];
                BinaryPrimitives.WriteUInt128BigEndian(wide, id);
                return wide;
            case ulong number:
                byte[] narrow = new byte[8];
                BinaryPrimitives.WriteUInt64BigEndian(narrow, number);
                return narrow;
            default:
                throw new ArgumentException($"no encoding for {value.GetType().Name}", nameof(value));
        }
    }
}
