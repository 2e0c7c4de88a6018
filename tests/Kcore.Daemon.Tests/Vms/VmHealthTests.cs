using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Vms.Health;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Tests.Vms;

public sealed class VmHealthTests
{
    private const long Gibibyte = 1L << 30;

    [Theory]
    [InlineData(11, 50, null)]
    [InlineData(10, 50, "90 % full: 10 GiB are free and the disks of the VMs may grow by 50 GiB")]
    [InlineData(4, 50, "50 GiB; VMs pause")]
    [InlineData(3, 50, "50 GiB; free space now")]
    [InlineData(1, 0, null)]
    public void A_host_disk_that_guests_may_fill_is_told_in_time(int freeOfHundred, int growth, string? finding)
    {
        string? found = VmHealth.Space("/var/lib/kcore-vm", 100 * Gibibyte, freeOfHundred * Gibibyte, () => growth * Gibibyte);

        Assert.Equal(finding is null, found is null);
        Assert.Contains(finding ?? "", found ?? "", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(nameof(VmState.Failed), null, 0, "VM web-01 is Failed: it should run")]
    [InlineData(nameof(VmState.Failed), "the hypervisor ended unexpectedly", 0, "VM web-01 is Failed: the hypervisor ended unexpectedly")]
    [InlineData(nameof(VmState.Paused), "the disk of the host is full", 0, "VM web-01 is Paused: the disk of the host is full")]
    [InlineData(nameof(VmState.Running), "its hypervisor does not answer", 0, "VM web-01 is Running: its hypervisor does not answer")]
    [InlineData(nameof(VmState.Running), null, 100, null)]
    [InlineData(nameof(VmState.Starting), "its networks are not ready yet", 59, null)]
    [InlineData(nameof(VmState.Starting), "its networks are not ready yet", 60, "VM web-01 is Starting: its networks are not ready yet")]
    [InlineData(nameof(VmState.Stopped), "its unit was stopped on the host", 60, "VM web-01 is Stopped: its unit was stopped on the host")]
    [InlineData(nameof(VmState.Moving), null, 1000, null)]
    [InlineData(nameof(VmState.Creating), null, 1000, null)]
    public void A_VM_that_does_not_run_as_wanted_is_a_failure(string state, string? reason, int seconds, string? expected)
    {
        var status = new VmStatus(Enum.Parse<VmState>(state), reason) { Since = DateTimeOffset.UnixEpoch };

        Finding? finding = VmHealth.Trouble(VmSample.Record, status, DateTimeOffset.UnixEpoch.AddSeconds(seconds));

        Assert.Equal(expected, finding?.Text);
        Assert.Equal(expected is null ? null : "kctl describe vm web-01", finding?.Next?.Command);
    }

    [Fact]
    public void A_VM_that_is_off_on_request_or_restarts_is_no_finding()
    {
        var status = new VmStatus(VmState.Stopped) { Since = DateTimeOffset.UnixEpoch };
        DateTimeOffset later = DateTimeOffset.UnixEpoch.AddHours(1);

        Assert.Null(VmHealth.Trouble(VmSample.Record with { IsWanted = false }, status, later));
        Assert.Null(VmHealth.Trouble(VmSample.Record with { IsRestarting = true }, status, later));
        Assert.NotNull(VmHealth.Trouble(VmSample.Record, status, later));
    }

    [Fact]
    public void A_failure_of_a_replica_is_not_called_a_failure_of_its_VM()
    {
        var status = new VmStatus(VmState.Failed) { Reason = "the file system of /data is probably not mounted" };

        Finding? finding = VmHealth.Trouble(VmSample.Record with { Phase = VmPhase.Standby }, status, DateTimeOffset.UnixEpoch);

        Assert.Equal("the replica of VM web-01 cannot be kept here: the file system of /data is probably not mounted", finding?.Text);
    }

    [Fact]
    public void A_VM_whose_next_start_cannot_be_prepared_is_a_warning()
    {
        var status = new VmStatus(VmState.Running) { NextStartProblem = "the disk of the host is full" };

        Finding? finding = VmHealth.Trouble(VmSample.Record, status, DateTimeOffset.UnixEpoch);

        Assert.Equal(Severity.Warning, finding?.Severity);
        Assert.Contains("VM web-01 cannot be prepared, so a reboot may start it as it was: the disk of the host is full", finding?.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void VMs_that_may_use_more_memory_than_the_host_has_left_are_told_with_the_numbers()
    {
        Assert.Null(VmHealth.Memory(3, 12 * Gibibyte, 8 * Gibibyte, 8 * Gibibyte));
        Assert.StartsWith(
            "3 VMs have 12 GiB of memory and may use 8 GiB more than now, but only 7 GiB are available on this host",
            VmHealth.Memory(3, 12 * Gibibyte, 8 * Gibibyte, 7 * Gibibyte),
            StringComparison.Ordinal);
    }
}
