using System.Collections.Immutable;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Tests.Persistence;
using Kcore.TestKit;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Events;

public sealed class EventLogTests : IDisposable
{
    private readonly TestDatabase _test = new();
    private readonly SteppedTime _time = new();

    [Fact]
    public async Task An_event_is_read_as_it_was_reported()
    {
        EventLog log = NewLog();
        _time.Advance(TimeSpan.FromTicks(12_345_678));

        log.Add(EventTypes.NetworkCreated, "network 'prod' created", "a", "prod", ("type", "vxlan"), ("cidr", "10.88.0.0/24"));
        await WrittenAsync(log, "NetworkCreated");

        EventInfo read = Assert.Single(log.Since(0, 10));
        Assert.Equal(("NetworkCreated", "network 'prod' created", "a", "prod", "node-a"), (read.Type, read.Message, read.Node, read.Network, read.Reporter));
        Assert.Equal("vxlan", read.Details["type"]);
        Assert.Equal(1, read.Sequence);
        Assert.Equal(0, read.Time.Ticks % TimeSpan.TicksPerMicrosecond);
        Assert.Equal(_time.GetUtcNow(), read.Time, TimeSpan.FromMicroseconds(1));
    }

    [Fact]
    public async Task Events_are_numbered_on_across_restarts_and_read_in_pages()
    {
        EventLog log = NewLog();
        log.Add(Named("One"), "1");
        log.Add(Named("Two"), "2");
        await WrittenAsync(log, "Two");
        _test.Reopen();
        log = NewLog();
        log.Add(Named("Three"), "3");
        await WrittenAsync(log, "Three");

        Assert.Equal([1L, 2L], log.Since(0, 2).Select(e => e.Sequence));
        Assert.Equal([3L], log.Since(2, 2).Select(e => e.Sequence));
        Assert.Empty(log.Since(3, 2));
    }

    [Fact]
    public async Task The_latest_events_are_read_also_those_of_one_VM()
    {
        EventLog log = NewLog();
        log.Add(EventTypes.VmStarted, "VM web runs", details: ("vm", "web"));
        log.Add(EventTypes.VmStarted, "VM web-01 runs", details: ("vm", "web-01"));
        log.Add(EventTypes.VmStopped, "VM web was shut down", details: ("vm", "web"));
        log.Add(EventTypes.NodeDrained, "node a takes no new NICs");
        await WrittenAsync(log, "NodeDrained");

        Assert.Equal([4L, 3L], log.Last(2, vm: null).Select(e => e.Sequence));
        Assert.Equal([3L, 1L], log.Last(10, "web").Select(e => e.Sequence));
    }

    [Fact]
    public async Task The_last_ten_thousand_events_are_kept()
    {
        const int Old = EventLog.Kept + 50;
        byte[] body = JsonSerializer.SerializeToUtf8Bytes(
            new EventInfo(0, _time.GetUtcNow(), "Old", null, "node-a", null, "old", ImmutableSortedDictionary<string, string>.Empty), ApiJson.Default.EventInfo);
        _test.Database.Write(c => SqlStatement.Run(
            c, "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < $0) INSERT INTO event (body) SELECT $1 FROM n", (long)Old, body));
        EventLog log = NewLog();

        log.Add(Named("New"), "new");
        await WrittenAsync(log, "New");

        List<EventInfo> all = log.Since(0, int.MaxValue);
        Assert.Equal(EventLog.Kept, all.Count);
        Assert.Equal(Old + 1, all[^1].Sequence);
        Assert.Equal("New", all[^1].Type);
    }

    [Fact]
    public async Task A_disk_that_fails_loses_events_and_not_the_loop()
    {
        EventLog log = NewLog();
        _test.Database.Write(c => SqlStatement.Run(c, "ALTER TABLE event RENAME TO hidden"));
        log.Add(Named("Lost"), "lost");
        using var stop = new CancellationTokenSource();
        Task running = log.RunAsync(stop.Token);
        Assert.False(running.IsFaulted);

        _test.Database.Write(c => SqlStatement.Run(c, "ALTER TABLE hidden RENAME TO event"));
        log.Add(Named("Kept"), "kept");
        await log.Latest.WhenAsync(t => t == "Kept", stop.Token).WaitAsync(TimeSpan.FromSeconds(30));
        Assert.Equal("Kept", log.Since(0, 10)[^1].Type);

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
    }

    [Fact]
    public async Task Routine_events_share_a_flush_but_no_reader_waits_for_them()
    {
        EventLog log = NewLog();
        using var stop = new CancellationTokenSource();
        long commits = _test.Database.Commits;
        log.AddRoutine(Named("First"), "1", "b");
        Task running = log.RunAsync(stop.Token);
        foreach (int number in Enumerable.Range(0, 49))
        {
            log.AddRoutine(EventTypes.MemberJoined, $"{number}", "b");
        }

        Assert.Equal(commits, _test.Database.Commits);
        Assert.Equal(50, log.Since(0, 100).Count);
        Assert.Equal(commits + 1, _test.Database.Commits);

        using (log.Follow())
        {
            log.AddRoutine(Named("Followed"), "f", "b");
            await log.Latest.WhenAsync(t => t == "Followed", stop.Token).WaitAsync(Until.Timeout);
        }

        log.AddRoutine(Named("Last"), "l", "b");
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
        Assert.Equal("Last", NewLog().Last(1, vm: null)[0].Type);
    }

    public void Dispose() => _test.Dispose();

    private static async Task WrittenAsync(EventLog log, string last)
    {
        using var stop = new CancellationTokenSource();
        Task running = log.RunAsync(stop.Token);
        await log.Latest.WhenAsync(t => t == last, stop.Token).WaitAsync(TimeSpan.FromSeconds(30));
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
    }

    private EventLog NewLog() => new(_test.Database, _time, "node-a", NullLogger.Instance);

    private static EventType Named(string name) => new("Tests", "", name);
}
