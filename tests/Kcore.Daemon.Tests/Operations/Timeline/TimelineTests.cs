using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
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

    private static readonly NodeId[] Nodes = [A, B, C];

    /// <summary>None of them follows from another one, but they share nodes, VMs and kinds.</summary>
    private static readonly Fault[] Faults =
    [
        new("node node-b is dead", B, null),
        new("node node-c is dead", C, null),
        Failure(FindingKinds.BackupFailed.For("nightly@node-b", "no space") with { Vms = ["db"] }, node: null),
        Failure(FindingKinds.VmNotRunning.For("db", "VM db has failed") with { Vms = ["db"] }, "node-a"),
        Failure(FindingKinds.PassFailed.For("the kernel refuses"), "node-a"),
        Failure(FindingKinds.PassFailed.For("the kernel refuses"), "node-d"),
    ];

    private readonly List<EventInfo> _events = [];
    private IncidentRules _rules = new();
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
    public void Unrelated_incidents_that_overlap_each_have_a_row_with_their_start_and_their_duration()
    {
        for (int seed = 0; seed < 100; seed++)
        {
            var random = new Random(seed);
            Fault[] faults = [.. Faults];
            random.Shuffle(faults);

            // Two faults of one kind that begin together are one incident, so the starts are apart.
            (Fault Fault, int From, int To)[] plan =
                [.. faults.Take(random.Next(2, 4)).Select((fault, i) =>
                    (fault, (i * 60) + (5 * random.Next(6)), 200 + (5 * random.Next(40))))];
            (_seconds, _rules) = (0, new IncidentRules());
            _events.Clear();
            while (_seconds < 450)
            {
                Fault[] present = [.. plan.Where(step => _seconds >= step.From && _seconds < step.To).Select(step => step.Fault)];
                Run(seconds: 5, [.. present.Select(f => f.Dead).OfType<NodeId>()],
                    [.. present.Select(f => f.Finding).OfType<FindingInfo>()]);
            }

            Assert.Equal(
                plan.Select(step => (seed, step.Fault.Title, Noon.AddSeconds(step.From), (DateTimeOffset?)Noon.AddSeconds(step.To))),
                Lines(All).Select(line => (seed, line.Event.Message, line.Event.Time, line.Incident!.EndedAt)));
        }
    }

    [Fact]
    public void A_failed_backup_explains_only_failed_backups()
    {
        Run(seconds: 30, [], [Faults[2].Finding!]);
        Add(EventTypes.VmBackupFailed, "node-b", ("vm", "db"));
        Add(EventTypes.VmCrashed, "node-b", ("vm", "db"));

        Assert.Equal([1, null], Lines(All).Select(line => line.Incident?.Events.Length));
    }

    [Fact]
    public void A_dead_node_does_not_explain_that_another_one_fences_a_VM()
    {
        Run(seconds: 30, B);
        Add(EventTypes.VmTakenOver, "node-a", ("vm", "db"), ("from", "node-b"));
        Add(EventTypes.VmFenced, "node-a", ("vm", "db"));

        Assert.Equal([1, null], Lines(All).Select(line => line.Incident?.Events.Length));
    }

    [Fact]
    public void A_dead_node_explains_the_start_after_its_return_but_no_start_with_another_cause()
    {
        Run(seconds: 30, B);
        Add(EventTypes.VmStarted, "node-b", ("vm", "db"));
        Run(seconds: 60);
        Add(EventTypes.VmStarted, "node-b", ("vm", "db"));
        Add(EventTypes.VmCreated, "node-b", ("vm", "new"));
        Add(EventTypes.VmStarted, "node-b", ("vm", "new"));

        Assert.Equal([1, null, null, null], Lines(All).Select(line => line.Incident?.Events.Length));
    }

    [Fact]
    public void A_VM_inherits_neither_the_events_nor_the_incidents_of_an_earlier_one_with_its_name()
    {
        TimelineQuery ofDb = All with { Vm = "db" };
        Add(EventTypes.VmCreated, "node-a", ("vm", "db"));
        Run(seconds: 30, [], [Faults[3].Finding!]);
        Run(seconds: 60);
        Add(EventTypes.VmDeleted, "node-a", ("vm", "db"));
        Assert.Equal(3, Lines(ofDb).Length);

        Run(seconds: 5);
        Add(EventTypes.VmCreated, "node-b", ("vm", "db"));

        Assert.Equal("node-b", Assert.Single(Lines(ofDb)).Event.Reporter);
        Assert.Equal(4, Lines(All).Length);
    }

    [Fact]
    public void A_power_cut_of_all_hosts_is_one_incident_from_the_last_sign_of_life_to_the_last_start()
    {
        _seconds = 600;
        Add(EventTypes.HostStartedUncleanly, "node-a", ("since", $"{Noon.AddSeconds(-40):O}"));
        Add(EventTypes.HostStartedUncleanly, "node-b", ("since", $"{Noon:O}"));
        Run(seconds: 60, C);
        Add(EventTypes.HostStartedUncleanly, "node-c", ("since", $"{Noon.AddSeconds(-10):O}"));
        Add(EventTypes.VmStarted, "node-c", ("vm", "db"));
        Run(seconds: 60);

        TimelineEntry line = Assert.Single(Lines(All));

        Assert.Equal("power cut or crash of nodes node-a, node-b and node-c", line.Event.Message);
        Assert.Equal((Noon, Noon.AddSeconds(660), 4), (line.Event.Time, line.Incident!.EndedAt, line.Incident.Events.Length));
    }

    [Fact]
    public void The_start_of_one_host_belongs_to_its_loss_but_a_further_short_cut_does_not()
    {
        Run(seconds: 60, B);
        Add(EventTypes.HostStartedUncleanly, "node-b", ("since", $"{Noon.AddSeconds(-20):O}"));
        Run(seconds: 120);
        Add(EventTypes.HostStartedUncleanly, "node-b", ("since", $"{Noon.AddSeconds(170):O}"));

        Assert.Equal(["node node-b is dead", "power cut or crash of node node-b"], Lines(All).Select(line => line.Event.Message));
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

    private static Fault Failure(Finding finding, string? node)
    {
        FindingInfo info = FindingInfos.Of(finding, node);
        return new Fault(FindingTitles.TitleOf([info], "node-a"), null, info);
    }

    private TimelineEntry[] Lines(TimelineQuery query) => [.. TimelineFold.Of([.. TimelineEvents.Merged(_events)], query)];

    private void Add(EventType type, string reporter, params (string Key, string Value)[] details) => _events.Add(new EventInfo(
        _events.Count + 1, Noon.AddSeconds(_seconds), type.Name, null, reporter, null, type.Name,
        details.ToImmutableSortedDictionary(detail => detail.Key, detail => detail.Value, StringComparer.Ordinal)));

    private void Run(int seconds, params NodeId[] dead) => Run(seconds, dead, further: []);

    private void Run(int seconds, NodeId[] dead, FindingInfo[] further)
    {
        Member[] members = [.. Nodes.Select(node => Member(node, dead.Contains(node) ? MemberStatus.Dead : MemberStatus.Alive))];
        CatalogSnapshot now = Snapshot([Node(A), Node(B), Node(C)], members);
        ImmutableArray<FindingInfo> all =
            [.. members.Where(m => !m.IsActive).Select(m => FindingInfos.Of(ClusterFindings.Of(m), node: null)), .. further];
        var findings = FindingReport.Of(all, now, "node-a", _ => false);
        for (int end = _seconds + seconds; _seconds < end; _seconds += 5)
        {
            RecordedIncident[] open = [.. RecordedIncident.In(_events).Where(incident => incident.Until is null)];
            _rules.Next(findings, open, TimeSpan.FromSeconds(_seconds), Noon.AddSeconds(_seconds))
                .ForEach(change => Add(change.Type, "node-a", change.Incident.Details));
        }
    }

    /// <param name="Dead">The node that is lost. Null if the fault is <paramref name="Finding"/>.</param>
    private sealed record Fault(string Title, NodeId? Dead, FindingInfo? Finding);
}
