using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using System.Threading.Channels;
using Kcore.Contracts;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Storage.Events;

/// <summary>
/// Stores the last <see cref="Kept"/> events of this node on disk, for users and scripts (<c>kctl events</c>). Adding an event returns immediately;
/// this loop writes it.
/// </summary>
internal sealed partial class EventLog(StateDatabase database, TimeProvider time, string reporter, ILogger logger) : IFindingSource
{
    /// <summary>Number of events that are kept.</summary>
    public const int Kept = 10_000;

    private const int Queued = 4096;

    // Events are not essential. If they arrive faster than the disk can store them, the oldest waiting ones are dropped.
    private readonly Channel<EventInfo> _queue = Channel.CreateBounded<EventInfo>(
        new BoundedChannelOptions(Queued) { SingleReader = true, FullMode = BoundedChannelFullMode.DropOldest });

    private string? _fault;

    public IEnumerable<Finding> Findings => _fault is { } fault
        ? [new Finding("events", Severity.Warning, $"events cannot be stored, so kctl events lacks the latest ones: {fault}", "df")]
        : [];

    /// <summary>Type of the latest stored event. It is replaced after each batch, which wakes readers that follow the events.</summary>
    public Published<string> Latest { get; } = new("");

    public EventActors Actors { get; } = new(time);

    public void Add(string type, string message, string? node = null, string? network = null, params ReadOnlySpan<(string Key, string Value)> details)
    {
        ImmutableSortedDictionary<string, string>.Builder more = ImmutableSortedDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);
        foreach ((string key, string value) in details)
        {
            more[key] = value;
        }

        if (Actors.Of(type, more.GetValueOrDefault("vm")) is { } actor)
        {
            (more["user"], more["userNode"], more["via"]) = (actor.User, actor.Node, actor.Via);
            if (actor.Login is { } login)
            {
                more["login"] = login;
            }
        }

        // The API shows times in RFC 3339 with microseconds, so cut off smaller units.
        DateTimeOffset now = time.GetUtcNow();
        now = new DateTimeOffset(now.Ticks - (now.Ticks % TimeSpan.TicksPerMicrosecond), TimeSpan.Zero);
        _queue.Writer.TryWrite(new EventInfo(0, now, type, node, reporter, network, message, more.ToImmutable()));
    }

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        var batch = new List<EventInfo>();
        while (await _queue.Reader.WaitToReadAsync(stoppingToken))
        {
            while (batch.Count < 256 && _queue.Reader.TryRead(out EventInfo? item))
            {
                batch.Add(item);
            }

            try
            {
                Write(batch);
                _fault = null;
            }
            catch (StorageException e)
            {
                // Log each cause once. Otherwise every batch would repeat the warning until the disk works again.
                if (_fault != e.Message)
                {
                    _fault = e.Message;
                    Log.NotWritten(logger, batch.Count, e.Message);
                }
            }

            batch.Clear();
        }
    }

    /// <summary>Returns events after a sequence number, oldest first and at most <paramref name="limit"/>.</summary>
    public List<EventInfo> Since(long sequence, int limit) => Read("WHERE sequence > $0 ORDER BY sequence LIMIT $1", sequence, (long)limit);

    /// <summary>Returns the last events, newest first.</summary>
    /// <param name="limit">Maximum number of events.</param>
    /// <param name="vm">Only events of the VM with this name. Null means all.</param>
    public List<EventInfo> Last(int limit, string? vm) => vm is null
        ? Read("ORDER BY sequence DESC LIMIT $0", (long)limit)
        : Read("WHERE instr(body, $1) > 0 ORDER BY sequence DESC LIMIT $0", (long)limit, Encoding.UTF8.GetBytes($"\"vm\":\"{JsonEncodedText.Encode(vm)}\""));

    private List<EventInfo> Read(string which, params object[] values) => database.Read(connection => SqlStatement.Query(
        connection, $"SELECT sequence, body FROM event {which}", r => JsonSerializer.Deserialize((byte[])r.GetValue(1), ApiJson.Default.EventInfo)! with { Sequence = r.GetInt64(0) }, values));

    private void Write(List<EventInfo> batch)
    {
        database.Write(connection =>
        {
            foreach (EventInfo item in batch)
            {
                SqlStatement.Run(connection, "INSERT INTO event (body) VALUES ($0)", JsonSerializer.SerializeToUtf8Bytes(item, ApiJson.Default.EventInfo));
            }

            SqlStatement.Run(connection, "DELETE FROM event WHERE sequence <= (SELECT MAX(sequence) FROM event) - $0", (long)Kept);
        });
        Latest.Replace(batch[^1].Type);
    }

    private static partial class Log
    {
        [LoggerMessage(1301, LogLevel.Warning, "{Count} events could not be stored, and further events are lost until this is repaired: {Cause}")]
        public static partial void NotWritten(ILogger logger, int count, string cause);
    }
}
