using System.Collections.Immutable;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Tests.Vms.Running;

public sealed class VmUnitsTests
{
    [Theory]
    [InlineData(null, 90)]
    [InlineData(300, 300)]
    [InlineData(0, 1)]
    public void systemd_gives_a_guest_the_time_that_the_user_chose(int? chosen, int seconds)
    {
        var units = new VmUnits("/usr/sbin/kcored", VmDirectories.Usual);

        Assert.Contains($"TimeoutStopSec={seconds}", units.Vm(VmSample.Record with { IsWanted = false, StopSeconds = chosen }).ServiceLines);
        Assert.Contains("TimeoutStopSec=90", units.Vm(VmSample.Record with { StopSeconds = chosen }).ServiceLines);
    }

    [Fact]
    public void A_hypervisor_can_write_to_its_directory_in_each_storage()
    {
        VmDirectories directories = VmDirectories.Usual with { Storages = ImmutableSortedDictionary<string, string>.Empty.Add("fast", "/srv/ssd") };
        ImmutableArray<string> lines = new VmUnits("/usr/sbin/kcored", directories).Vm(VmSample.Record).ServiceLines;

        Assert.Contains("ReadWritePaths=-/srv/ssd/vms/web-01", lines);
        Assert.Contains("BindPaths=-/srv/ssd/vms/web-01", lines);
        Assert.Equal<string>(new VmUnits("/usr/sbin/kcored", VmDirectories.Usual).Tap(VmSample.Record).Arguments, new VmUnits("/usr/sbin/kcored", directories).Tap(VmSample.Record).Arguments);
    }

    [Fact]
    public void The_host_starts_a_VM_only_when_all_its_disks_are_mounted()
    {
        VmDirectories directories = VmDirectories.Usual with { Storages = ImmutableSortedDictionary<string, string>.Empty.Add("fast", "/srv/ssd") };
        VmDisk disk = new("data", 1 << 20, 0) { Storage = "fast" };
        VmRecord vm = VmSample.Record with { Disks = [disk, disk with { Name = "old", KeptAs = "web-01-old" }, disk with { Name = "lost", Storage = "gone" }] };

        Assert.Equal(
            ["ConditionPathExists=/var/lib/kcore-vm/vms/web-01/disk0.raw", "ConditionPathExists=/srv/ssd/vms/web-01/attached-data.raw"],
            new VmUnits("/usr/sbin/kcored", directories).Vm(vm).UnitLines.Where(l => l.StartsWith("ConditionPathExists=/", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData(VmRestart.OnFailure, true)]
    [InlineData(VmRestart.Never, true)]
    [InlineData(VmRestart.Always, false)]
    public void A_booting_host_skips_a_guest_that_has_powered_itself_off(object restart, bool isSkipped) => Assert.Equal(
        isSkipped,
        new VmUnits("/usr/sbin/kcored", VmDirectories.Usual)
            .Vm(VmSample.Record.With(s => s with { Restart = (VmRestart)restart })).UnitLines
            .Contains("ConditionPathExists=!/var/lib/kcore-vm/vms/web-01/powered-off", StringComparer.Ordinal));

    [Fact]
    public void A_hypervisor_sees_only_its_files_of_the_home_directories()
    {
        var directories = new VmDirectories("/home/me/a:b 50%", "/run/kcore-vm");
        string unit = UnitText.File(VmUnits.For("/usr/sbin/kcored", directories, new VmOptions { Qemu = "/home/me/qemu/bin/qemu", UefiCode = "/root/code.fd" }).Vm(VmSample.Record));

        Assert.Contains("\nProtectHome=tmpfs\n", unit, StringComparison.Ordinal);
        Assert.Contains("\nBindPaths=\"/home/me/a:b 50%%/vms/web-01\"\n", unit, StringComparison.Ordinal);
        Assert.Contains("\nTemporaryFileSystem=\"/home/me/a\\\\:b 50%%:ro\" \"/run/kcore-vm:ro\"\n", unit, StringComparison.Ordinal);
        Assert.DoesNotContain("BindPaths=-", unit, StringComparison.Ordinal);
        Assert.Contains("\nBindReadOnlyPaths=-/home/me/qemu\n", unit, StringComparison.Ordinal);
        Assert.Contains("\nBindReadOnlyPaths=-/root/code.fd\n", unit, StringComparison.Ordinal);
        Assert.Contains("\nConditionPathExists=/home/me/a:b 50%%/vms/web-01/disk0.raw\n", unit, StringComparison.Ordinal);
    }
}
