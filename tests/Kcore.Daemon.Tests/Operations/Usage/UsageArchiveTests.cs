using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Operations.Usage;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Tests.Persistence;

namespace Kcore.Daemon.Tests.Operations.Usage;

public sealed class UsageArchiveTests : IDisposable
{
    private static readonly DateTimeOffset Noon = new(2026, 1, 5, 12, 0, 0, TimeSpan.Zero);
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);

    private readonly TestDatabase _test = new();

    public void Dispose() => _test.Dispose();

    [Fact]
    public void The_last_hour_and_the_load_of_the_disks_survive_a_reboot()
    {
        var point = new GuestUsage("web", 1, 1, 0, 0, 0) { Disk = new DiskLoad(10, 20, 4, 2), CpuWait = 0.5 };
        (RecentUsage recent, UsageArchive archive) = (new(_test.Database), new(_test.Database));
        recent.Add(Noon, [point]);
        archive.Add(Noon, [point]);
        archive.Add(Noon, [point with { Disk = new DiskLoad(30, 0, 0, 0) }]);
        recent.Store();
        archive.Store();

        recent = new RecentUsage(_test.Reopen());
        recent.Load(Noon.AddMinutes(1));

        Assert.Equal([point, null, null, null, null], recent.Points.Select(figures => figures.FirstOrDefault()));
        GuestUsage average = new UsageArchive(_test.Database).Read("web", Noon, Day, UsageArchive.Slot)[^1];
        Assert.Equal(point with { Disk = new DiskLoad(20, 10, 2, 1) }, average);
    }

    [Fact]
    public void The_figures_of_another_node_fill_only_the_gaps()
    {
        (RecentUsage recent, UsageArchive archive) = (new(_test.Database), new(_test.Database));
        recent.Add(Noon, [Point("web", 1)]);
        archive.Add(Noon, [Point("web", 1)]);
        archive.Store();

        recent.Adopt([new(Noon.AddSeconds(-31), Point("web", 2)), new(Noon.AddSeconds(3), Point("web", 3))]);
        archive.Adopt([new(Noon.AddMinutes(-10), Point("web", 2)), new(Noon, Point("web", 3))]);

        Assert.Equal([2, null, 1], recent.Points.Select(figures => figures.FirstOrDefault()?.Cpu));
        Assert.Equal(
            [2, 1], archive.Since("web", Noon.AddHours(-1), Noon.AddMinutes(10)).Select(slot => slot.Point.Cpu).OrderDescending());
    }

    [Fact]
    public void The_averages_survive_a_restart_and_the_time_without_a_daemon_is_a_gap()
    {
        var archive = new UsageArchive(_test.Database);
        archive.Add(Noon, [Point("web", 1), Point("db", 9)]);
        archive.Add(Noon.AddMinutes(9), [Point("web", 3)]);
        archive.Add(Noon.AddMinutes(10), []);

        archive = new UsageArchive(_test.Reopen());
        archive.Add(Noon.AddMinutes(25), [Point("web", 6)]);

        ImmutableArray<GuestUsage> day = archive.Read("web", Noon.AddMinutes(25), Day, UsageArchive.Slot);
        Assert.Equal(144, day.Length);
        Assert.Equal([Point("web", 2), new GuestUsage("web", null, null, 0, 0, 0), Point("web", 6)], day.TakeLast(3));
        ImmutableArray<GuestUsage> week = archive.Read("web", Noon.AddHours(1), UsageArchive.Retention, TimeSpan.FromHours(1));
        Assert.Equal((168, Point("web", 4), 1), (week.Length, week[^2], week.Count(p => p.Cpu is not null)));
    }

    [Fact]
    public void The_figure_of_the_guest_is_the_average_of_the_points_that_have_one()
    {
        var archive = new UsageArchive(_test.Database);
        archive.Add(Noon, [Point("web", 1)]);
        archive.Add(Noon.AddMinutes(1), [Point("web", 1) with { GuestMemoryBytes = 100 }]);
        archive.Add(Noon.AddMinutes(2), [Point("web", 1) with { GuestMemoryBytes = 300 }]);
        archive.Add(Noon.AddMinutes(10), [Point("web", 1)]);
        archive.Add(Noon.AddMinutes(20), []);

        ImmutableArray<GuestUsage> day = new UsageArchive(_test.Reopen()).Read("web", Noon.AddMinutes(10), Day, UsageArchive.Slot);

        Assert.Equal([Point("web", 1) with { GuestMemoryBytes = 200 }, Point("web", 1)], day.TakeLast(2));
    }

    [Fact]
    public void Only_the_end_of_a_slot_writes_and_rows_older_than_a_week_are_deleted()
    {
        var archive = new UsageArchive(_test.Database);
        archive.Add(Noon, [Point("web", 1)]);
        archive.Add(Noon.AddMinutes(9), [Point("web", 1)]);
        Assert.Equal(0, Rows());
        for (int day = 1; day <= 20; day++)
        {
            archive.Add(Noon.AddDays(day), [Point($"vm-{day}", 1)]);
        }

        Assert.Equal(7, Rows());
    }

    [Fact]
    public void After_the_clock_was_set_back_the_newer_measurement_counts()
    {
        var archive = new UsageArchive(_test.Database);
        archive.Add(Noon, [Point("web", 1)]);
        archive.Add(Noon.AddHours(1), [Point("web", 2)]);
        Assert.Equal(Point("web", 1), archive.Read("web", Noon, Day, UsageArchive.Slot)[^1]);
        archive.Add(Noon, [Point("web", 3)]);
        archive.Add(Noon.AddMinutes(10), []);
        Assert.Equal(Point("web", 3), archive.Read("web", Noon, Day, UsageArchive.Slot)[^1]);
    }

    private static GuestUsage Point(string name, int load) => new(name, load, load * 1000, load * 10, load * 20, load * 30);

    private long Rows() => _test.Database.Read(c => SqlStatement.Query(c, "SELECT count(*) FROM usage", row => row.GetInt64(0)))[0];
}
