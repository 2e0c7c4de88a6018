using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Vms.Schedules;

namespace Kcore.Daemon.Tests.Vms.Schedules;

/// <summary>What a schedule makes of renames, changes, cancellations and copies.</summary>
public sealed class ScheduleHistoryTests
{
    private static readonly DateTimeOffset _start = new(2027, 3, 1, 0, 0, 0, TimeSpan.Zero), _due = _start.AddHours(1);
    private static readonly BackupSchedule _nightly =
        new(new CreateBackupRequest { Name = "nightly", To = "/mnt/backup", At = "01:00", Nodes = ["node-a", "node-b"] }, _start);

    private static readonly BackupSchedule _copying = _nightly with { Spec = _nightly.Spec with { CopyTo = "sftp:far:/kcore" } };
    private static readonly BackupFact _made = new("nightly", "db", "node-b") { Instance = "i1", Made = _due, Count = 1 };

    private readonly HashSet<string> _live = ["node-a", "node-b"];
    private (string Name, string Instance) _vm = ("db", "i1");

    [Fact]
    public void A_failed_backup_is_repeated_at_once_when_the_VM_is_on_another_node()
    {
        _live.Remove("node-b");
        BackupFact failed = new("nightly", "db", "node-a") { Failed = _due, FailedOn = TestFacts.A.ToString() };

        Assert.Null(StateOf(_nightly, _due.AddMinutes(1), failed).Vms.Single().Node);
        Assert.Equal("node-a", StateOf(_nightly, _due.AddMinutes(1), failed with { FailedOn = TestFacts.B.ToString() }).Vms.Single().Node);
    }

    [Fact]
    public void A_renamed_VM_keeps_its_backups_and_a_new_VM_with_its_name_gets_none_of_them()
    {
        _vm = ("shop", "i1");
        VmBackupState renamed = StateOf(_nightly, _due.AddHours(1), _made).Vms.Single();
        Assert.Equal(("shop", _due, null), (renamed.Vm, renamed.Latest?.Made, renamed.Missing));

        _vm = ("db", "i2");
        VmBackupState other = StateOf(_nightly, _due.AddHours(1), _made).Vms.Single();
        Assert.Equal(("db", null, _due), (other.Vm, other.Latest, other.Missing));
    }

    [Fact]
    public void A_change_of_the_schedule_keeps_the_backups_that_are_due()
    {
        DateTimeOffset changed = _due.AddMinutes(10);
        var later = new BackupSchedule(_nightly.Spec with { At = "05:00" }, changed) { Owed = _nightly.DueAt(changed, TimeZoneInfo.Utc) };

        Assert.Equal("node-a", StateOf(later, changed.AddMinutes(1)).Vms.Single().Node);
        Assert.Null(StateOf(later, changed.AddMinutes(1), _made).Vms.Single().Missing);
    }

    [Fact]
    public void A_cancelled_backup_is_not_made_up_and_becomes_late()
    {
        var cancelled = new BackupFact("nightly", "db", "node-a") { Instance = "i1", Cancelled = _due.AddMinutes(1) };

        Assert.Null(StateOf(_nightly, _due.AddMinutes(2), cancelled).Vms.Single().Node);
        Assert.Empty(FindingsOf(_nightly, _due.AddMinutes(2), cancelled));
        Assert.Contains("is late for 1 of 1 VMs", Assert.Single(FindingsOf(_nightly, _due.AddHours(13), cancelled)), StringComparison.Ordinal);
        Assert.Equal("node-a", StateOf(_nightly, _due.AddDays(1), cancelled).Vms.Single().Node);
    }

    [Theory]
    [InlineData("01:00")]
    [InlineData("01:00,05:00,09:00,13:00,17:00,21:00")]
    public void A_backup_that_is_too_old_stays_a_finding_when_the_next_time_passes(string at)
    {
        BackupSchedule schedule = _nightly with { Spec = _nightly.Spec with { At = at } };

        Assert.Empty(FindingsOf(schedule, _due.AddHours(12), _made));
        Assert.All(Enumerable.Range(37, 48), hour => Assert.EndsWith(
            "whose latest backup is of 2027-03-01 01:00 UTC", Assert.Single(FindingsOf(schedule, _due.AddHours(hour), _made)), StringComparison.Ordinal));
    }

    [Fact]
    public void The_times_of_a_schedule_are_those_of_its_zone_on_every_node()
    {
        BackupSchedule tokyo = _nightly with { Spec = _nightly.Spec with { At = "01:00,13:00", TimeZone = "Asia/Tokyo" } };

        Assert.Equal((_start.AddHours(4), _start.AddHours(16)), tokyo.Around(_start.AddHours(5), TimeZoneInfo.Utc));
        Assert.Equal(tokyo.Spec.At, BackupSchedule.Parse(tokyo.Text)?.Spec.At);
    }

    [Fact]
    public void The_node_of_the_latest_backup_copies_it_and_another_one_if_it_is_dead()
    {
        DateTimeOffset now = _due.AddMinutes(5);
        BackupFact copied = _made with { Repository = _copying.Repository, Copied = _due };
        Assert.Null(StateOf(_nightly, now, _made).Vms.Single().Copy.Node);
        Assert.Equal("node-b", StateOf(_copying, now, _made).Vms.Single().Copy.Node);
        Assert.Equal((null, _due), (StateOf(_copying, now, copied).Vms.Single().Copy.Node, StateOf(_copying, now, copied).LastCopy));

        BackupSchedule elsewhere = _copying with { Spec = _copying.Spec with { CopyTo = "sftp:other:/kcore" } };
        Assert.Equal(("node-b", null), (StateOf(elsewhere, now, copied).Vms.Single().Copy.Node, StateOf(elsewhere, now, copied).LastCopy));
        _live.Remove("node-b");
        Assert.Equal("node-a", StateOf(_copying, now, _made).Vms.Single().Copy.Node);
    }

    [Fact]
    public void A_failed_copy_is_a_finding_and_is_repeated_after_an_hour_or_a_change()
    {
        DateTimeOffset failedAt = _due.AddMinutes(5), soon = failedAt.AddMinutes(2);
        BackupFact failed = _made with { Repository = _copying.Repository, CopyFailed = failedAt, CopyFailure = "the repository has another password" };

        Assert.Equal(
            "schedule 'nightly': the offsite copy to sftp:far:/kcore failed on node node-b, and there is no complete offsite copy: "
                + "the repository has another password",
            Assert.Single(FindingsOf(_copying, soon, failed)));
        Assert.Null(StateOf(_copying, soon, failed).Vms.Single().Copy.Node);
        Assert.Equal("node-b", StateOf(_copying, failedAt + ScheduleState.Retry, failed).Vms.Single().Copy.Node);
        Assert.Equal("node-b", StateOf(_copying with { Since = failedAt.AddMinutes(1) }, soon, failed).Vms.Single().Copy.Node);
    }

    [Fact]
    public void A_copy_that_never_ends_is_a_finding()
    {
        BackupFact stuck = _made with { Made = _due.AddDays(3), Repository = _copying.Repository, Copied = _due };

        Assert.Equal(
            "schedule 'nightly': the offsite copy to sftp:far:/kcore is late, and the last complete offsite copy is of 2027-03-01 01:00 UTC",
            Assert.Single(FindingsOf(_copying, _due.AddDays(3).AddHours(1), stuck)));
    }

    private string[] FindingsOf(BackupSchedule schedule, DateTimeOffset now, params BackupFact[] facts) =>
        [.. BackupReports.FindingsOf(StateOf(schedule, now, facts), "node-a", now).Select(finding => finding.Text)];

    private ScheduleState StateOf(BackupSchedule schedule, DateTimeOffset now, params BackupFact[] facts)
    {
        VmFact vm = TestFacts.VmFact(1, _vm.Name) with { CreatedAt = _start.AddDays(-1).ToUnixTimeMilliseconds(), Instance = _vm.Instance };
        CatalogView view = CatalogViewBuilder.Build(
        [
            TestFacts.Vm(TestFacts.A, vm),
            .. from fact in facts
               let origin = fact.Node == "node-a" ? TestFacts.A : TestFacts.B
               select TestFacts.Entry(origin, FactKeys.Backup(fact.Schedule, fact.Vm), FactKind.Backup, FactCodec.Encode(fact)),
        ]);
        return ScheduleState.Of(schedule, view, _live, now, TimeZoneInfo.Utc);
    }
}
