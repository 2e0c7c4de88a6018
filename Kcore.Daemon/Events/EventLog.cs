using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using System.Threading.Channels;
using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Events;

/// <summary>
/// Stores the last <see cref="Kept"/> events of this node on disk, for users and scripts (<c>kctl events</c>). Adding an event returns immediately;
/// this loop writes it.
/// </summary>
internal sealed partial class EventLog(StateDatabase database, TimeProvider time, string reporter, ILogger logger) : IFindingSource
{
    /// <summary>Number of events that are kept.</summary>
    public const int Kept = 10_000;

    private const int Queued = 4096;

    /// <summary>How long routine events are collected, so that one flush stores many of them.</summary>
    private static readonly TimeSpan Collecting = TimeSpan.FromSeconds(10);

    // Events are not essential. If they arrive faster than the disk can store them, the oldest waiting ones are dropped.
    private readonly Channel<EventInfo> _queue = Channel.CreateBounded<EventInfo>(
        new BoundedChannelOptions(Queued) { FullMode = BoundedChannelFullMode.DropOldest });

    private readonly Channel<bool> _urged = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly Lock _storing = new();
    private ImmutableArray<Action<EventInfo>> _observers = [];
    private int _followers;
    private string? _fault;

    public IEnumerable<Finding> Findings => _fault is { } fault
        ? [FindingKinds.EventsNotStored.For(
            $"events cannot be stored, so their list lacks the latest ones: {fault}", Remedy.Run("df"))]
        : [];

    /// <summary>Type of the latest stored event. It is replaced after each batch, which wakes readers that follow the events.</summary>
    public Published<string> Latest { get; } = new("");

    public EventActors Actors { get; } = new(time);

    public void Add(
        EventType type, string message, string? node = null, string? network = null,
        params ReadOnlySpan<(string Key, string Value)> details)
    {
        Enqueue(type, message, node, network, details);
        _urged.Writer.TryWrite(true);
    }

    /// <summary>
    /// Adds an event of a kind that all members record at the same time. It is stored with the next other event or after some seconds.
    /// Readers get it at once.
    /// </summary>
    public void AddRoutine(
        EventType type, string message, string node, string? network = null, params ReadOnlySpan<(string Key, string Value)> details)
    {
        Enqueue(type, message, node, network, details);
        if (Volatile.Read(ref _followers) > 0)
        {
            _urged.Writer.TryWrite(true);
        }
    }

    /// <summary>Stores all events at once until the result is disposed, because the caller waits for changes of <see cref="Latest"/>.</summary>
    public IDisposable Follow()
    {
        Interlocked.Increment(ref _followers);
        return new Follower(this);
    }

    /// <summary>Passes each further event to a function, before it is stored. The function must not block.</summary>
    public void Observe(Action<EventInfo> observer) => ImmutableInterlocked.Update(ref _observers, all => all.Add(observer));

    private void Enqueue(EventType type, string message, string? node, string? network, ReadOnlySpan<(string Key, string Value)> details)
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
        EventInfo item = ShownUrl.In(new EventInfo(0, now, type.Name, node, reporter, network, message, more.ToImmutable()));
        _queue.Writer.TryWrite(item);
        foreach (Action<EventInfo> observer in _observers)
        {
            observer(item);
        }
    }

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        try
        {
            while (await _queue.Reader.WaitToReadAsync(stoppingToken))
            {
                if (!_urged.Reader.TryPeek(out _))
                {
                    await FirstOf.WaitAsync(over => [_urged.Reader.WaitToReadAsync(over).AsTask()], Collecting, time, stoppingToken);
                }

                _urged.Reader.TryRead(out _);
                Store();
            }
        }
        finally
        {
            Store();
        }
    }

    /// <summary>Writes the waiting events.</summary>
    private void Store()
    {
        using Lock.Scope one = _storing.EnterScope();
        List<EventInfo> batch = [];
        while (batch.Count < Queued && _queue.Reader.TryRead(out EventInfo? item))
        {
            batch.Add(item);
        }

        if (batch.Count == 0)
        {
            return;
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
    }

    /// <summary>Returns events after a sequence number, oldest first and at most <paramref name="limit"/>.</summary>
    public List<EventInfo> Since(long sequence, int limit) => Read("WHERE sequence > $0 ORDER BY sequence LIMIT $1", sequence, (long)limit);

    /// <summary>Returns the last events, newest first.</summary>
    /// <param name="limit">Maximum number of events.</param>
    /// <param name="vm">Only events of the VM with this name. Null means all.</param>
    public List<EventInfo> Last(int limit, string? vm) => vm is null
        ? Read("ORDER BY sequence DESC LIMIT $0", (long)limit)
        : Read("WHERE instr(body, $1) > 0 ORDER BY sequence DESC LIMIT $0", (long)limit, Encoding.UTF8.GetBytes($"\"vm\":\"{JsonEncodedText.Encode(vm)}\""));

    /// <summary>Returns the events that name a VM, newest first.</summary>
    public List<EventInfo> OfAllVms() => Read("WHERE instr(body, $0) > 0 ORDER BY sequence DESC", "\"vm\":"u8.ToArray());

    private List<EventInfo> Read(string which, params object[] values)
    {
        Store();
        return database.Read(connection => SqlStatement.Query(connection, $"SELECT sequence, body FROM event {which}", Decode, values));
    }

    private static EventInfo Decode(SqliteDataReader row) =>
        JsonSerializer.Deserialize((byte[])row.GetValue(1), ApiJson.Default.EventInfo)! with { Sequence = row.GetInt64(0) };

    private void Write(List<EventInfo> batch)
    {
        database.Write(connection =>
        {
            SqlStatement.RunEach(
                connection,
                "INSERT INTO event (body) VALUES ($0)",
                batch.Select(item => new object[] { JsonSerializer.SerializeToUtf8Bytes(item, ApiJson.Default.EventInfo) }));
            SqlStatement.Run(connection, "DELETE FROM event WHERE sequence <= (SELECT MAX(sequence) FROM event) - $0", (long)Kept);
        });
        Latest.Replace(batch[^1].Type);
    }

    private sealed class Follower(EventLog log) : IDisposable
    {
        public void Dispose() => Interlocked.Decrement(ref log._followers);
    }

    private static partial class Log
    {
        [LoggerMessage(1301, LogLevel.Warning, "{Count} events could not be stored, and further events are lost until this is repaired: {Cause}")]
        public static partial void NotWritten(ILogger logger, int count, string cause);
    }
}
