using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Vms.Health;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.Schedules;

/// <summary>Node B has made the latest backup with the schedule 'usb', and node A an older one with 'nas'.</summary>
public sealed class BackupReachTests
{
    private static readonly DateTimeOffset _start = new(2020, 3, 1, 0, 0, 0, TimeSpan.Zero), _made = _start.AddHours(2);
    private static readonly BackupSchedule _usb = ScheduleOf("usb"), _nas = ScheduleOf("nas");

    [Theory]
    [InlineData("one", true, 60, null)]
    [InlineData("two", false, 1, "kctl set schedule usb --node node-b")]
    [InlineData(null, false, 1, "kctl set schedule usb --node node-b")]
    [InlineData("one", false, 1, null)]
    [InlineData("one", false, 60, "kctl set schedule usb --node node-b")]
    public void Another_directory_or_a_stale_copy_is_a_finding(string? directory, bool hasBackup, int minutes, string? next)
    {
        ScheduleState state = StateOf(With(Sight(directory, hasBackup ? _made : null), MemberStatus.Alive));

        Assert.Equal(next, PlaceFindings.Of(state, _made.AddMinutes(minutes)).SingleOrDefault()?.Next?.Command);
        Assert.Equal(_made, state.LastSuccess);
    }

    [Theory]
    [InlineData("one", 0, false, "usb")]
    [InlineData("one", null, true, "usb")]
    [InlineData("one", null, false, "nas")]
    [InlineData("two", null, true, "nas")]
    [InlineData("two", 30, false, "usb")]
    [InlineData("two", 90, false, "nas")]
    [InlineData("two", -9000, false, "nas")]
    public void The_advice_names_the_latest_backup_that_a_survivor_has(string directory, int? minutesOlder, bool isStale, string schedule)
    {
        BackupSight sight = Sight(directory, minutesOlder is { } minutes ? _made.AddMinutes(-minutes) : null);
        CatalogSnapshot now = With(isStale ? sight with { Revision = 0 } : sight, MemberStatus.Dead);

        Assert.Equal($"kctl restore vm db --schedule {schedule}", RestoreAdvice.CommandFor(VmFact(1, "db"), now)?.Command);
    }

    [Fact]
    public void A_backup_that_only_a_dead_node_has_is_shown_as_unreachable()
    {
        ScheduleState state = StateOf(With(Sight("two", null), MemberStatus.Dead));

        VmBackups shown = BackupReports.Summarise(state).Vms.Single();
        Assert.Equal(("Unreachable", null, _made, null), (shown.State, shown.Latest, shown.Unreachable, state.LastSuccess));
        Finding finding = Assert.Single(PlaceFindings.Of(state, _made));
        Assert.Contains("in /mnt/usb; node node-b has made it", finding.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_reader_with_a_wrong_date_comes_after_others_that_have_a_backup()
    {
        var made = new BackupFact("usb", "db", "dead") { Made = _made, Sight = Sight("one", _made) };
        static BackupFact Reader(string node, DateTimeOffset? latest) => new("usb", "db", node) { Sight = Sight(node, latest) };
        BackupFact[] facts = [made, Reader("none", null), Reader("ahead", _made.AddYears(1)), Reader("right", _start)];
        HashSet<string> live = ["none", "ahead", "right"];

        Assert.Equal(["right", "ahead", "none"], BackupReach.Of(_usb, facts, made, [.. live], live).Readers.Select(r => r.Node));
    }

    [Fact]
    public void A_node_that_has_not_read_the_present_directory_counts_as_sharing_it() => Assert.All(
        [null, Sight("two", null) with { Place = _nas.Place }],
        sight => Assert.Equal(_made, StateOf(With(sight, MemberStatus.Dead)).LastSuccess));

    private static BackupSchedule ScheduleOf(string name) =>
        new(new CreateBackupRequest { Name = name, To = $"/mnt/{name}", At = "01:00", Nodes = ["node-b", "node-a"] }, _start);

    private static BackupSight Sight(string? directory, DateTimeOffset? latest) =>
        new(_usb.Place, (ulong)_made.ToUnixTimeMilliseconds()) { Directory = directory, Latest = latest };

    private static ScheduleState StateOf(CatalogSnapshot now) =>
        ScheduleState.Of(_usb, now.View, BackupSchedules.Live(now), _made.AddHours(1), TimeZoneInfo.Utc);

    private static CatalogEntry EntryOf(NodeId node, BackupFact fact) =>
        Entry(node, FactKeys.Backup(fact.Schedule, fact.Vm), FactKind.Backup, FactCodec.Encode(fact));

    private static CatalogSnapshot With(BackupSight? ofA, MemberStatus ofB) => Snapshot(
        [
            CurrentNode(A),
            CurrentNode(B),
            Vm(B, VmFact(1, "db")),
            Setting(A, _usb.Text, 1, BackupSchedule.SettingOf("usb")),
            Setting(A, _nas.Text, 2, BackupSchedule.SettingOf("nas")),
            EntryOf(A, new BackupFact("nas", "db", "node-a") { Made = _made.AddHours(-1) }),
            EntryOf(A, new BackupFact("usb", "db", "node-a") { Sight = ofA }),
            EntryOf(B, new BackupFact("usb", "db", "node-b") { Made = _made, Sight = Sight("one", _made) }),
        ],
        Member(A),
        Member(B, ofB));
}
