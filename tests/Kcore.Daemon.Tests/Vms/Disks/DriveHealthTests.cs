using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;

namespace Kcore.Daemon.Tests.Vms.Disks;

public sealed class DriveHealthTests
{
    private const string State = "/var/lib/kcore";

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly DriveReading Device = new("sda1", 100);
    private static readonly DriveHealth Healthy = new DriveHealth().AfterProbe(TimeSpan.Zero, null, Device);

    [Fact]
    public void A_drive_hangs_when_it_has_completed_nothing_for_the_limit()
    {
        DriveHealth late = Healthy.AfterWait(DriveHealth.HangLimit - Second, Device);

        Assert.Null(late.Fault);
        Assert.Null(late.AfterProbe(DriveHealth.HangLimit, null, Device).AfterWait(Second, Device).Fault);
        Assert.True(late.AfterWait(Second, Device).IsFailing);
        Assert.True(late.AfterWait(Second, device: null).IsFailing);
    }

    [Fact]
    public void A_drive_that_completes_other_writes_is_only_slow()
    {
        DriveHealth health = Healthy;
        for (int second = 0; second < 600; second++)
        {
            health = health.AfterWait(Second, Device with { Progress = Device.Progress + (second / 30) });
            Assert.Null(health.Fault);
        }
    }

    [Fact]
    public void Only_three_errors_in_a_row_are_a_fault()
    {
        static DriveHealth After(params string?[] errors) => errors.Aggregate(Healthy, (health, e) => health.AfterProbe(Second, e, null));

        Assert.True(After("EIO", "EIO", null, "EIO", "EIO") is { Fault: null, IsSuspect: true });
        Assert.True(After("EIO", "EIO", "EIO") is { Fault: "fails (EIO)", IsFailing: true, IsSuspect: false, Device.Name: "sda1" });
    }

    [Fact]
    public void A_drive_that_returns_stops_failing_at_once_and_loses_its_fault_after_the_probation()
    {
        TimeSpan back = TimeSpan.FromMinutes(5);
        DriveHealth returned = Healthy.AfterWait(DriveHealth.HangLimit, Device).AfterProbe(back, null, Device);

        Assert.False(returned.IsFailing);
        Assert.NotNull(returned.AfterProbe(back + DriveHealth.Probation - Second, null, Device).Fault);
        Assert.Null(returned.AfterProbe(back + DriveHealth.Probation, null, Device).Fault);
    }

    [Fact]
    public void A_fault_is_limited_to_storages_unless_all_VMs_need_the_drive_or_it_hangs()
    {
        DriveHealth dead = Enumerable.Range(0, 3).Aggregate(Healthy, (health, _) => health.AfterProbe(Second, "EIO", null));
        DriveHealth hanging = Healthy.AfterWait(DriveHealth.HangLimit, Device);
        KeyValuePair<string, string>[] storages = [new("archive", "/a"), new("fast", "/b"), new("old", "/a")];

        Assert.Null(DriveWatch.FactOf([], State, storages));
        Assert.Equal("archive,old", DriveWatch.FactOf([new("/a", dead)], State, storages)!.Storages);
        Assert.Null(DriveWatch.FactOf([new("/a", dead), new("/var/lib/kcore-vm", dead)], State, storages)!.Storages);
        Assert.Null(DriveWatch.FactOf([new("/a", hanging)], State, storages)!.Storages);
    }

    [Fact]
    public void The_fact_tells_whether_the_node_can_still_vote()
    {
        DriveHealth hanging = Healthy.AfterWait(DriveHealth.HangLimit, Device);

        Assert.True(DriveWatch.FactOf([new("/var/lib/kcore-vm", hanging)], State, [])!.SystemDriveWorks);
        Assert.False(DriveWatch.FactOf([new(State, hanging), new("/var/lib/kcore-vm", hanging)], State, [])!.SystemDriveWorks);
    }

    [Fact]
    public void A_drive_with_two_directories_is_named_once()
    {
        DriveHealth hanging = Healthy.AfterWait(DriveHealth.HangLimit, Device);

        Assert.Equal("the drive sda1 of /a and /b does not answer", DriveWatch.Describe([new("/a", hanging), new("/b", hanging)]));
    }
}
