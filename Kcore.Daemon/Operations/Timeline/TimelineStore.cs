using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Microsoft.Data.Sqlite;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>The events of the timeline that this node has: its own, and those that other nodes have sent.</summary>
/// <remarks>All methods can throw <see cref="StorageException"/>.</remarks>
internal sealed class TimelineStore(StateDatabase database)
{
    /// <summary>The number of events that are kept.</summary>
    public const int Kept = 20_000;

    /// <summary>Replaced after each write.</summary>
    public Published<object> Written { get; } = new(new object());

    /// <summary>Idempotent.</summary>
    public void Add(IReadOnlyCollection<EventInfo> events, bool isOwn)
    {
        database.Write(connection =>
        {
            SqlStatement.RunEach(
                connection,
                """
                INSERT OR IGNORE INTO timeline (time, reporter, sequence, is_own, is_incident, vm, user, login, body)
                VALUES ($0, $1, $2, $3, $4, $5, $6, $7, $8)
                """,
                events.Select(e => RowOf(e, isOwn)));
            SqlStatement.Run(
                connection,
                "DELETE FROM timeline WHERE rowid IN (SELECT rowid FROM timeline ORDER BY time DESC LIMIT -1 OFFSET $0)",
                (long)Kept);
        });
        Written.Replace(new object());
    }

    /// <summary>Returns the sequence number of the last event of this node, or zero.</summary>
    public long LastOwnSequence() => database.Read(connection =>
        SqlStatement.Query(connection, "SELECT IFNULL(MAX(sequence), 0) FROM timeline WHERE is_own", row => row.GetInt64(0)))[0];

    /// <summary>Returns events in the order in which this node has stored them.</summary>
    public List<(long Position, EventInfo Event)> After(long position, bool onlyOwn, int limit) => database.Read(connection =>
        SqlStatement.Query(
            connection,
            "SELECT body, position FROM timeline WHERE position > $0 AND (is_own OR NOT $1) ORDER BY position LIMIT $2",
            row => (row.GetInt64(1), Decode(row)),
            position, onlyOwn, (long)limit));

    /// <summary>Returns the latest events that match, without those of incidents.</summary>
    public List<EventInfo> Last(TimelineQuery query) => database.Read(connection =>
    {
        List<string> vms =
            query.SelectsVms ? SqlStatement.Query(connection, "SELECT DISTINCT vm FROM timeline", row => row.GetString(0)) : [];
        return SqlStatement.Query(
            connection,
            """
            SELECT body FROM timeline WHERE NOT is_incident AND (NOT $0 OR vm IN (SELECT value FROM json_each($1)))
                AND $2 IN ('', user, login) ORDER BY time DESC LIMIT $3
            """,
            Decode,
            query.SelectsVms, new JsonArray([.. vms.Where(vm => vm != "" && query.Selects(vm)).Select(vm => (JsonNode)vm)]).ToJsonString(),
            query.User ?? "", (long)query.Limit);
    });

    public List<EventInfo> LastOfIncidents(int limit) => database.Read(connection =>
        SqlStatement.Query(connection, "SELECT body FROM timeline WHERE is_incident ORDER BY time DESC LIMIT $0", Decode, (long)limit));

    private static object[] RowOf(EventInfo e, bool isOwn) =>
    [
        e.Time.UtcTicks, e.Reporter, e.Sequence, isOwn, e.Detail(RecordedIncident.IdKey) is not null,
        e.Detail("vm") ?? "", e.Detail("user") ?? "", e.Detail("login") ?? "",
        JsonSerializer.SerializeToUtf8Bytes(e, ApiJson.Default.EventInfo),
    ];

    private static EventInfo Decode(SqliteDataReader row) => JsonSerializer.Deserialize((byte[])row.GetValue(0), Replies.Json.EventInfo)!;
}
