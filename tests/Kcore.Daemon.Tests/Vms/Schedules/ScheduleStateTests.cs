using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Transfers.Backups;
using Kcore.Transfers.Store;

namespace Kcore.Daemon.Tests.Vms.Schedules;

public sealed class ScheduleStateTests
{
    private static readonly DateTimeOffset _start = new(2027, 3, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly BackupSchedule _nightly = new(new CreateBackupRequest { Name = "nightly", To = "/mnt/backup", At = "01:00", Nodes = ["node-a", "node-b", "node-c"] }, _start);
    private static readonly TimeZoneInfo _berlin = TimeZoneInfo.FromSerializedString(
        "Berlin;60;Berlin;Berlin;Berlin;[01:01:0001;12:31:9999;60;[0;02:00:00;3;5;0;];[0;03:00:00;10;5;0;];];");

    private static readonly MadeBackup _made = new("web-01", "/b/x.qcow2", 5, 5, DiskConsistency.Crash, null, null) { Backups = 3, TotalBytes = 9 };

    private readonly HashSet<string> _live = ["node-a", "node-b", "node-c"];

    [Fact]
    public void The_first_live_node_makes_the_backups_when_they_are_due()
    {
        Assert.Null(NodeFor(_start.AddMinutes(59)));
        Assert.Equal("node-a", NodeFor(_start.AddHours(1)));

        _live.Remove("node-a");
        Assert.Equal("node-b", NodeFor(_start.AddHours(1)));
    }

    [Fact]
    public void After_a_failure_the_next_node_continues_and_after_an_hour_the_first_tries_again()
    {
        DateTimeOffset due = _start.AddHours(1);
        BackupFact[] failed = [.. _nightly.Nodes.Select(node => new BackupFact("nightly", "web-01", node) { Failed = due.AddMinutes(1), Failure = "the disk is full" })];

        Assert.Equal("node-b", NodeFor(due.AddMinutes(2), failed[0]));
        Assert.Equal("node-c", NodeFor(due.AddMinutes(2), failed[..2]));
        Assert.Null(NodeFor(due.AddMinutes(2), failed));
        Assert.Equal("node-a", NodeFor(due.AddMinutes(61), failed));
        Assert.Null(NodeFor(due.AddMinutes(2), failed[0], failed[1] with { Failed = null, Made = due.AddMinutes(1) }));
    }

    [Fact]
    public void A_backup_that_was_missed_is_made_up_but_not_one_before_the_schedule_or_the_VM_existed()
    {
        Assert.Equal("node-a", NodeFor(_start.AddDays(3).AddHours(-1), new BackupFact("nightly", "web-01", "node-a") { Made = _start.AddHours(1) }));
        Assert.Null(StateOf(_nightly with { Since = _start.AddHours(2) }, _start.AddHours(3)).Vms.Single().Missing);
        Assert.Null(ScheduleState.Of(_nightly, ViewOf(_start.AddHours(2)), _live, _start.AddHours(3), TimeZoneInfo.Utc).Vms.Single().Missing);
    }

    [Fact]
    public void A_requested_backup_is_made_also_of_a_VM_that_the_schedule_leaves_out()
    {
        BackupSchedule other = _nightly with { Spec = _nightly.Spec with { Vms = ["db-01"] } };
        var request = new BackupFact("nightly", "web-01", "node-c") { Requested = _start.AddMinutes(1) };

        Assert.Equal("node-a", StateOf(other, _start.AddMinutes(2), request).Vms.Single(v => v.Vm == "web-01").Node);
        Assert.Null(StateOf(other, _start.AddMinutes(2), request with { Made = _start.AddMinutes(1) }).Vms.Single(v => v.Vm == "web-01").Node);
    }

    [Fact]
    public void A_requested_backup_merges_nothing_and_a_regular_one_only_those_of_its_schedule()
    {
        BackupSchedule weekly = _nightly with { Spec = _nightly.Spec with { KeepDaily = 7 } };
        var request = new BackupFact("nightly", "web-01", "node-a") { Made = _start.AddHours(1), Requested = _start.AddHours(14) };
        BackupJob JobAt(int hour) => ScheduledBackups.JobOf(weekly, StateOf(weekly, _start.AddHours(hour), request).Vms.Single());

        Assert.True(JobAt(14) is { Directory: "/mnt/backup", Vms: ["web-01"], Series: null, Keep: null });
        Assert.Equal(("nightly", new Retention(7, 0, 0)), (JobAt(25).Series, JobAt(25).Keep));
    }

    [Fact]
    public void Damaged_backups_are_published_as_a_failure_beside_the_new_backup()
    {
        MadeBackup made = _made with { Damaged = "/b/x.qcow2 is truncated" };

        BackupFact fact = ScheduledBackups.Made(made, _start, _start.AddHours(1), null)(new BackupFact("nightly", "web-01", "node-a"));

        Assert.Equal((_start, "the new backup is intact, but older ones are damaged: /b/x.qcow2 is truncated"), (fact.Made, fact.Failure));
    }

    [Fact]
    public void A_node_whose_clock_was_years_ahead_does_not_stop_or_repeat_backups()
    {
        DateTimeOffset due = _start.AddHours(1), wrong = _start.AddYears(8);
        var ahead = new BackupFact("nightly", "web-01", "node-b") { Made = wrong };

        Assert.Equal("node-a", NodeFor(due, ahead));
        Assert.Null(NodeFor(due.AddMinutes(2), ahead, new BackupFact("nightly", "web-01", "node-a") { Made = due }));
        Assert.Equal("node-a", NodeFor(due, new BackupFact("nightly", "web-01", "node-a") { Failed = wrong, Failure = "the disk is full" }));
    }

    [Fact]
    public void A_request_from_a_node_whose_clock_is_ahead_causes_one_backup()
    {
        var request = new BackupFact("nightly", "web-01", "node-c") { Requested = _start.AddMinutes(5) };

        Assert.Null(NodeFor(_start.AddMinutes(4), request));
        Assert.Equal("node-a", NodeFor(_start.AddMinutes(5), request));
        Assert.Null(NodeFor(_start.AddMinutes(6), request, new BackupFact("nightly", "web-01", "node-a") { Made = _start.AddMinutes(5) }));
    }

    [Theory]
    [InlineData(400, 0)]
    [InlineData(0, 400)]
    [InlineData(400, 400)]
    public void A_schedule_or_VM_that_is_dated_in_the_future_gets_one_backup_each_night(int scheduleDays, int vmDays)
    {
        BackupSchedule schedule = _nightly with { Since = _start.AddDays(scheduleDays), Owed = _start.AddDays(scheduleDays - 1) };
        var made = new BackupFact("nightly", "web-01", "node-a") { Made = _start.AddHours(1) };
        VmBackupState At(int hour, params BackupFact[] facts) =>
            ScheduleState.Of(schedule, ViewOf(_start.AddDays(vmDays), facts), _live, _start.AddHours(hour), TimeZoneInfo.Utc).Vms.Single();

        Assert.Equal(("node-a", null, "node-a"), (At(1).Node, At(24, made).Node, At(25, made).Node));
        Assert.Equal(_start.AddHours(25), At(90, made).Overdue);
    }

    [Theory]
    [InlineData(400)]
    [InlineData(-400)]
    public void A_request_is_served_at_once_and_once_whatever_its_date_is(int days)
    {
        DateTimeOffset now = _start.AddHours(5);
        var made = new BackupFact("nightly", "web-01", "node-a") { Made = _start.AddHours(1), MadeSerial = 1 };
        var request = new BackupFact("nightly", "web-01", "node-c") { Requested = now.AddDays(days), RequestSerial = 2 };
        ulong next = BackupOrder.NextSerial(ViewOf(_start, made, request));

        Assert.Equal("node-a", NodeFor(now, made, request));
        Assert.Equal("node-b", NodeFor(now, made with { Failed = now }, request));
        Assert.Null(NodeFor(now, made with { Made = now, MadeSerial = next }, request));
        Assert.Null(NodeFor(now, made with { Cancelled = now, CancelSerial = next }, request));
    }

    [Theory]
    [InlineData(400, 0)]
    [InlineData(0, -400)]
    public void The_backup_that_was_made_last_is_the_latest_and_is_copied_whatever_the_dates_are(int firstDays, int lastDays)
    {
        BackupSchedule copied = _nightly with { Spec = _nightly.Spec with { CopyTo = "local:/far" } };
        var first = new BackupFact("nightly", "web-01", "node-a") { Made = _start.AddDays(firstDays), Repository = copied.Repository };
        BackupFact last = first with { Node = "node-b", Made = _start.AddDays(lastDays), MadeSerial = 2 };
        first = first with { Copied = first.Made, MadeSerial = 1 };

        VmBackupState vm = StateOf(copied, _start, first, last).Vms.Single();

        Assert.Equal(("node-b", "node-b"), (vm.Latest?.Node, vm.Copy.Node));
        Assert.Null(StateOf(copied, _start, first, last with { Copied = last.Made }).Vms.Single().Copy.Node);
        Assert.Null(StateOf(copied, _start, first with { Deleted = last.Made }, last).Vms.Single().Copy.Missing);
    }

    [Theory]
    [InlineData(25, "another repository")]
    [InlineData(36, null)]
    [InlineData(-36, null)]
    public void The_warning_of_a_copy_outlasts_the_next_run_and_then_ends(int hours, string? warning)
    {
        var fact = new BackupFact("nightly", "web-01", "node-a") { CopyWarned = _start, CopyWarning = "another repository" };

        Assert.Equal(warning, StateOf(_nightly, _start.AddHours(hours), fact).CopyWarning);
    }

    [Fact]
    public void A_backup_that_is_dated_in_the_future_hides_no_failure()
    {
        var fact = new BackupFact("nightly", "web-01", "node-a") { Made = _start.AddYears(1), Failed = _start.AddHours(1) };

        Assert.Single(StateOf(_nightly, _start.AddHours(1), fact).Failures);
    }

    /// <summary>Nodes fail and end at random for 20 days. The one that is responsible makes the backup, or fails.</summary>
    [Trait("Category", "long")]
    [Fact]
    public void Every_night_has_one_backup_while_at_least_one_node_can_make_it()
    {
        for (int seed = 1; seed <= 25; seed++)
        {
            var random = new Random(seed);
            Dictionary<string, BackupFact> facts = [];
            List<DateTimeOffset> made = [];
            for (DateTimeOffset now = _start; now < _start.AddDays(20); now += TimeSpan.FromMinutes(10))
            {
                // One node always works.
                string healthy = _nightly.Nodes[now.DayOfYear % 3];
                _live.Clear();
                _live.UnionWith(_nightly.Nodes.Where(n => n == healthy || random.Next(3) > 0));
                if (NodeFor(now, [.. facts.Values]) is { } node)
                {
                    bool works = node == healthy || random.Next(2) == 0;
                    BackupFact last = facts.GetValueOrDefault(node) ?? new BackupFact("nightly", "web-01", node);
                    facts[node] = works ? last with { Made = now, Failed = null } : last with { Failed = now, Failure = "it failed" };
                    if (works)
                    {
                        made.Add(now);
                    }
                }
            }

            Assert.True(made.Select(m => m.AddHours(-1).Date).Distinct().Count() == 20 && made.Count == 20, $"seed {seed}: {string.Join(", ", made)}");
        }
    }

    [Theory]
    [InlineData("01:00")]
    [InlineData("02:30")]
    [InlineData("23:59")]
    public void There_is_one_time_for_each_day_also_when_the_clocks_change(string at)
    {
        BackupSchedule schedule = _nightly with { Spec = _nightly.Spec with { At = at } };
        HashSet<DateTimeOffset> times = [];
        DateTimeOffset first = new(2026, 12, 31, 23, 0, 0, TimeSpan.Zero);
        for (DateTimeOffset now = first; now < first.AddDays(365); now += TimeSpan.FromMinutes(20))
        {
            (DateTimeOffset last, DateTimeOffset next) = schedule.Around(now, _berlin);
            Assert.True(last <= now && now < next && next - last <= TimeSpan.FromHours(25), $"{last} {now} {next}");
            times.Add(next);
        }

        Assert.Equal(times.Count, times.Select(t => TimeZoneInfo.ConvertTime(t, _berlin).Date).Distinct().Count());
        Assert.InRange(times.Count, 365, 366);
    }

    [Fact]
    public void Findings_name_the_node_and_the_reason_and_how_many_VMs_have_no_backup()
    {
        DateTimeOffset due = _start.AddHours(1);
        var failed = new BackupFact("nightly", "web-01", "node-a") { Failed = due.AddMinutes(1), Failure = "/mnt/backup does not exist", Remedy = "mkdir /mnt/backup" };
        Finding there = Assert.Single(BackupReports.FindingsOf(StateOf(_nightly, due.AddMinutes(2), failed), "node-a", due.AddMinutes(2)));
        Assert.Equal("schedule 'nightly': the backup of VM 'web-01' failed on node node-a: /mnt/backup does not exist", there.Text);
        Assert.Equal("mkdir /mnt/backup", there.Next?.Command);

        // Another node has made the backup. The failure of the first one remains until it works again.
        BackupFact made = new("nightly", "web-01", "node-b") { Made = due.AddMinutes(2), Count = 1 };
        Finding elsewhere = Assert.Single(BackupReports.FindingsOf(StateOf(_nightly, due.AddMinutes(3), failed, made), "node-b", due.AddMinutes(3)));
        Assert.Equal("kctl describe schedule nightly", elsewhere.Next?.Command);
        Assert.Equal((Severity.Failure, Severity.Warning), (there.Severity, elsewhere.Severity));
        Assert.Empty(BackupReports.FindingsOf(StateOf(_nightly, due.AddMinutes(3), made), "node-b", due.AddMinutes(3)));

        Assert.Contains("is late for 1 of 1 VMs", Assert.Single(BackupReports.FindingsOf(StateOf(_nightly, due.AddHours(13)), "node-a", due.AddHours(13))).Text, StringComparison.Ordinal);
        _live.Clear();
        Assert.Contains("none of its nodes is up: node-a, node-b, node-c", Assert.Single(BackupReports.FindingsOf(StateOf(_nightly, due), "node-d", due)).Text, StringComparison.Ordinal);
    }

    [Fact]
    public void The_remedy_of_a_failed_backup_keeps_its_button()
    {
        DateTimeOffset ended = _start.AddHours(2);
        Remedy start = Remedy.Start("web-01") with { Command = "reworded", RunsAnywhere = false };
        var problem = new Problem(ErrorCode.FailedPrecondition, "it is stopped", [], start);
        BackupFact failed = ScheduledBackups.Failed(problem, ended, host: null)(new BackupFact("nightly", "web-01", "node-a"));
        var entry = TestFacts.Entry(TestFacts.A, "b", FactKind.Backup, FactCodec.Encode(failed));
        Assert.True(FactCodec.TryDecode(entry, out BackupFact? read));

        Assert.Equivalent(start, Assert.Single(BackupReports.FindingsOf(StateOf(_nightly, ended, read), "node-a", ended)).Next);
    }

    [Fact]
    public void The_result_of_a_backup_is_published()
    {
        var before = new BackupFact("nightly", "web-01", "node-a") { Made = _start, Count = 2, Failed = _start, Failure = "old", Remedy = "old" };
        DateTimeOffset begun = _start.AddHours(1), ended = _start.AddHours(2);

        BackupFact made = ScheduledBackups.Made(_made, begun, ended, null)(before);
        Assert.Equal(new BackupFact("nightly", "web-01", "node-a") { Made = begun, Bytes = 5, Count = 3, TotalBytes = 9 }, made);

        var problem = new Problem(ErrorCode.InvalidArgument, "/mnt/backup does not exist", [], Remedy.Run("mkdir /mnt/backup"));
        BackupFact failed = ScheduledBackups.Failed(problem, ended, host: null)(before);
        Assert.Equal(before with { Failed = ended, Failure = "/mnt/backup does not exist", Remedy = "mkdir /mnt/backup" }, failed);
    }

    [Fact]
    public void A_schedule_limits_and_checks_its_backups_and_a_failed_check_is_a_finding()
    {
        DateTimeOffset due = _start.AddHours(1), later = due.AddMinutes(5);
        BackupSchedule careful = _nightly with { Spec = _nightly.Spec with { Limit = "100M", Check = true, Boot = true } };
        VmBackupState vm = StateOf(careful, due).Vms.Single();
        Assert.Equal(100 << 20, ScheduledBackups.JobOf(careful, vm).Limit);

        var check = new Problem(ErrorCode.FailedPrecondition, "it did not boot", [], Remedy.ListVms);
        BackupFact fact = ScheduledBackups.Made(_made, due, later, check)(new BackupFact("nightly", "web-01", "node-a"));

        ScheduleState state = StateOf(careful, later, fact);
        Assert.Null(state.Vms.Single().Missing);
        Assert.EndsWith(
            "its check has failed: it did not boot", Assert.Single(BackupReports.FindingsOf(state, "node-a", later)).Text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_schedule_without_a_live_node_is_a_finding_before_a_backup_is_due()
    {
        _live.Clear();
        ScheduleState state = StateOf(_nightly, _start);

        Assert.Equal(
            "kctl set schedule nightly --node node-d", Assert.Single(BackupReports.FindingsOf(state, "node-d", _start)).Next?.Command);
        Assert.Equal("Failed", BackupReports.Summarise(state).State);
    }

    [Theory]
    [InlineData(1, 2, "node-b")]
    [InlineData(1, 26, null)]
    [InlineData(-1, 2, null)]
    public void The_last_backup_of_a_deleted_VM_is_copied_while_it_is_new(int madeHour, int hour, string? node)
    {
        BackupSchedule copied = _nightly with { Spec = _nightly.Spec with { CopyTo = "local:/far" } };
        var last = new BackupFact("nightly", "gone", "node-b") { Made = _start.AddHours(madeHour) };

        Assert.Equal(node, StateOf(copied, _start.AddHours(hour), last).Vms.Single(vm => vm.Vm == "gone").Copy.Node);
    }

    [Fact]
    public void The_values_of_a_restore_cannot_become_other_paths_and_none_is_ignored()
    {
        var request = new RestoreBackupRequest { Vm = "web-01", Backup = "20261222T010000Z", Stopped = true };

        Assert.True(BackupRestore.OrderOf(new("/b"), request).Restore is { Origin.From: "/b", Vms: ["web-01"], Backup: "20261222T010000Z", IsStopped: true });
        RestoreBackupRequest[] wrong =
        [
            request with { Backup = "../db/20261222T010000Z" }, request with { Vm = "../db" },
            request with { Disk = "data" }, request with { AttachTo = "db" },
            request with { Limit = "1K" },
        ];
        Assert.All(wrong, other => Assert.Throws<Daemon.Catalog.RefusedException>(() => BackupRestore.OrderOf(new("/b"), other)));
    }

    private static CatalogView ViewOf(DateTimeOffset created, params BackupFact[] facts) => CatalogViewBuilder.Build(
    [
        TestFacts.Vm(TestFacts.A, TestFacts.VmFact(1, "web-01") with { CreatedAt = created.ToUnixTimeMilliseconds() }),
        .. facts.Select(f => TestFacts.Entry(
            f.Node switch { "node-a" => TestFacts.A, "node-b" => TestFacts.B, _ => TestFacts.C }, FactKeys.Backup(f.Schedule, f.Vm), FactKind.Backup, FactCodec.Encode(f))),
    ]);

    private ScheduleState StateOf(BackupSchedule schedule, DateTimeOffset now, params BackupFact[] facts) =>
        ScheduleState.Of(schedule, ViewOf(_start.AddDays(-1), facts), _live, now, TimeZoneInfo.Utc);

    private string? NodeFor(DateTimeOffset now, params BackupFact[] facts) => StateOf(_nightly, now, facts).Vms.Single().Node;
}
