using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Persistence;

namespace Kcore.Daemon.Tasks;

/// <summary>
/// The tasks that have ended: those of this node, and those that other nodes have sent to it as a keeper of the timeline.
/// </summary>
/// <remarks>All methods can throw <see cref="StorageException"/>.</remarks>
internal sealed class TaskArchive(StateDatabase database)
{
    /// <summary>The number of tasks that are kept of all nodes together.</summary>
    private const long Kept = 5000;

    /// <summary>Keeps the last <see cref="TaskBoard.EndedMax"/> tasks of each node. Idempotent.</summary>
    public void Add(IReadOnlyCollection<TaskInfo> tasks)
    {
        database.Write(connection =>
        {
            SqlStatement.RunEach(
                connection,
                "INSERT OR REPLACE INTO task (id, node, body) VALUES ($0, $1, $2)",
                from task in tasks
                select new object[] { task.Id, task.Node, JsonSerializer.SerializeToUtf8Bytes(task, ApiJson.Default.TaskInfo) });
            SqlStatement.Run(
                connection,
                """
                DELETE FROM task WHERE rowid IN (
                    SELECT position FROM (
                        SELECT rowid AS position, ROW_NUMBER() OVER (ORDER BY rowid DESC) AS of_all,
                            ROW_NUMBER() OVER (PARTITION BY node ORDER BY rowid DESC) AS of_node FROM task)
                    WHERE of_all > $0 OR of_node > $1)
                """,
                Kept, (long)TaskBoard.EndedMax);
        });
    }

    /// <summary>Returns the tasks of a node in the order of their end.</summary>
    public List<TaskInfo> Of(string node) => database.Read(connection => SqlStatement.Query(
        connection, "SELECT body FROM task WHERE node = $0 ORDER BY rowid",
        row => JsonSerializer.Deserialize((byte[])row.GetValue(0), Replies.Json.TaskInfo)!, node));
}
