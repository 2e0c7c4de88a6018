using Microsoft.Data.Sqlite;

namespace Kcore.Daemon.Persistence;

/// <summary>Runs a statement with parameters. Values are bound as <c>$0</c>, <c>$1</c> and so on, never inserted into the text.</summary>
internal static class SqlStatement
{
    public static void Run(SqliteConnection connection, string sql, params ReadOnlySpan<object> values)
    {
        using SqliteCommand command = Prepare(connection, sql, values);
        command.ExecuteNonQuery();
    }

    /// <summary>Runs a statement once for each row and parses its text only once.</summary>
    /// <param name="connection">The database.</param>
    /// <param name="sql">The statement.</param>
    /// <param name="rows">The values of each row. All rows have the same number of values.</param>
    public static void RunEach(SqliteConnection connection, string sql, IEnumerable<object[]> rows)
    {
        SqliteCommand? command = null;
        try
        {
            foreach (object[] values in rows)
            {
                if (command is null)
                {
                    command = Prepare(connection, sql, values);
                    command.Prepare();
                }
                else
                {
                    for (int i = 0; i < values.Length; i++)
                    {
                        command.Parameters[i].Value = values[i];
                    }
                }

                command.ExecuteNonQuery();
            }
        }
        finally
        {
            command?.Dispose();
        }
    }

    public static List<T> Query<T>(SqliteConnection connection, string sql, Func<SqliteDataReader, T> row, params ReadOnlySpan<object> values)
    {
        using SqliteCommand command = Prepare(connection, sql, values);
        using SqliteDataReader reader = command.ExecuteReader();
        var rows = new List<T>();
        while (reader.Read())
        {
            rows.Add(row(reader));
        }

        return rows;
    }

    private static SqliteCommand Prepare(SqliteConnection connection, string sql, ReadOnlySpan<object> values)
    {
        SqliteCommand command = connection.CreateCommand();
#pragma warning disable CA2100 // Every caller passes a constant; the values are bound below.
        command.CommandText = sql;
#pragma warning restore CA2100
        for (int i = 0; i < values.Length; i++)
        {
            command.Parameters.AddWithValue($"${i}", values[i]);
        }

        return command;
    }
}
