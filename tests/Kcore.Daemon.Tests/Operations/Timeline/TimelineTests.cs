using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Events;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Operations.Timeline;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Operations.Timeline;

public sealed class TimelineTests
{
    private static readonly DateTimeOffset Noon = new(2026, 1, 5, 12, 0, 0, TimeSpan.Zero);
    private static readonly TimelineQuery All = new(Limit: 100);

    private readonly List<EventInfo> _events = [];
    private readonly IncidentRules _rules = new();
    private int _seconds;

    [Fact]
    public void A_dead_node_is_one_line_with_its_duration_and_its_consequences()
    {
        Run(seconds: 30, B);
        Add(EventTypes.VmTakenOver, "node-a", ("vm", "db"), ("from", "node-b"));
        Add(EventTypes.VmCrashed, "node-c", ("vm", "other"));
        Add(EventTypes.VmDeleted, "node-b", ("vm", "old"), ("user", "maria"));
        Run(seconds: 90, B);
        Run(seconds: 60);

        TimelineEntry[] lines = Lines(All);

        Assert.Equal(["node node-b is dead", "VmDeleted", "VmCrashed"], lines.Select(line => line.Event.Message));
        Assert.Equal((Noon, Noon.AddMinutes(2)), (lines[0].Event.Time, lines[0].Incident!.EndedAt));
        Assert.Equal("VmTakenOver", Assert.Single(lines[0].Incident!.Events).Type);
        Assert.NotNull(Assert.Single(Lines(All with { Vm = "db" })).Incident);
        Assert.Equal("VmDeleted", Assert.Single(Lines(All with { User = "maria" })).Event.Type);
    }

    [Fact]
    public void What_has_happened_before_an_incident_is_not_its_consequence()
    {
        Add(EventTypes.VmCrashed, "node-b", ("vm", "db"));
        Run(seconds: 15);
        Add(EventTypes.ClusterJoined, "node-b");
        Run(seconds: 30, B);

        Assert.Equal(3, Lines(All).Length);
    }

    [Fact]
    public void A_short_silence_is_no_incident()
    {
        Run(seconds: 10, B);
        Run(seconds: 60);

        Assert.Empty(_events);
    }

    [Fact]
    public void A_node_that_stays_dead_hides_neither_a_second_one_nor_later_events()
    {
        Run(seconds: 3600, B);
        Add(EventTypes.VmStarted, "node-b", ("vm", "db"));
        Run(seconds: 30, B, C);

        Assert.Equal(["node node-b is dead", "node node-c is dead", "VmStarted"], Lines(All).Select(line => line.Event.Message));
    }

    [Fact]
    public void The_store_keeps_the_newest_events_once_and_finds_those_of_a_user()
    {
        using var test = new TestDatabase();
        var store = new TimelineStore(test.Database);
        for (; _seconds <= TimelineStore.Kept; _seconds++)
        {
            Add(EventTypes.VmChanged, "node-a", ("user", "root"), ("login", _seconds < 2 ? "maria" : "other"));
        }

        store.Add(_events, isOwn: false);
        store.Add(_events[..10], isOwn: false);

        store = new TimelineStore(test.Reopen());
        Assert.Equal(Noon.AddSeconds(1), Assert.Single(store.Last(All with { User = "maria" })).Time);
        Assert.Empty(store.After(position: 0, onlyOwn: true, limit: 1));
    }

    private TimelineEntry[] Lines(TimelineQuery query) => [.. TimelineFold.Of([.. TimelineEvents.Merged(_events)], query)];

    private void Add(EventType type, string reporter, params (string Key, string Value)[] details) => _events.Add(new EventInfo(
        _events.Count + 1, Noon.AddSeconds(_seconds), type.Name, null, reporter, null, type.Name,
        details.ToImmutableSortedDictionary(detail => detail.Key, detail => detail.Value, StringComparer.Ordinal)));

    private void Run(int seconds, params NodeId[] dead)
    {
        Member[] members =
            [.. new[] { A, B, C }.Select(node => Member(node, dead.Contains(node) ? MemberStatus.Dead : MemberStatus.Alive))];
        CatalogSnapshot now = Snapshot([Node(A), Node(B), Node(C)], members);
        ImmutableArray<FindingInfo> all =
            [.. members.Where(m => !m.IsActive).Select(m => FindingInfos.Of(ClusterFindings.Of(m), node: null))];
        var findings = FindingReport.Of(all, now, "node-a", _ => false);
        for (int end = _seconds + seconds; _seconds < end; _seconds += 5)
        {
            RecordedIncident[] open = [.. RecordedIncident.In(_events).Where(incident => incident.Until is null)];
            _rules.Next(findings, open, TimeSpan.FromSeconds(_seconds), Noon.AddSeconds(_seconds))
                .ForEach(change => Add(change.Type, "node-a", change.Incident.Details));
        }
    }
}
