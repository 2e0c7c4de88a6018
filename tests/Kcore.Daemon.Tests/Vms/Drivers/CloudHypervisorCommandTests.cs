using FsCheck;
using FsCheck.Fluent;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tests.Vms.Monitors;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms.Drivers;

public sealed class CloudHypervisorCommandTests
{
    [Fact]
    public void The_command_line_follows_from_the_VM() => Assert.Equal(
        [
            "--api-socket", "path=/run/kcore-vm/web-01/control",
            "--cpus", "boot=2",
            "--memory", "size=512M",
            "--firmware", "/usr/share/cloud-hypervisor/CLOUDHV.fd",
            "--disk", "path=/var/lib/kcore-vm/web-01/disk0.raw,image_type=raw,id=disk0", "path=/var/lib/kcore-vm/web-01/seed.iso,image_type=raw,readonly=on,id=seed",
            "--net", "tap=tap-0b9d9f06,mac=52:54:00:0b:9d:9f",
            "--serial", "socket=/run/kcore-vm/web-01/console",
            "--console", "off",
            "--no-shutdown",
        ],
        CloudHypervisorCommand.For(Launches.Web with { Firmware = Launches.Full.CloudHypervisorFirmware }, Launches.Full).Arguments.ToArray());

    [Fact]
    public void A_VM_without_a_network_has_no_such_option() =>
        Assert.DoesNotContain("--net", CloudHypervisorCommand.For(Launches.Web with { Nics = [] }, Launches.Full).Arguments);

    [Theory]
    [InlineData(51, false, "uuid=")]
    [InlineData(52, true, "uuid=")]
    [InlineData(53, true, "system_uuid=")]
    public void Each_version_gets_the_options_that_it_knows(int version, bool outlivesGuest, string uuid)
    {
        HostCapabilities host = Launches.Full with { CloudHypervisor = new InstalledProgram("/c", new Version(version, 0)) };

        string[] arguments = [.. CloudHypervisorCommand.For(Launches.Web with { Identity = MachineIdentity.New() }, host).Arguments];

        Assert.Equal(outlivesGuest, arguments.Contains("--no-shutdown", StringComparer.Ordinal));
        Assert.StartsWith(uuid, arguments[Array.IndexOf(arguments, "--platform") + 1], StringComparison.Ordinal);
    }

    [Fact]
    public void A_version_that_guesses_formats_is_refused()
    {
        HostCapabilities old = Launches.Full with { CloudHypervisor = new InstalledProgram("/c", new Version(50, 2)) };

        Assert.Contains("51.0 or later", Assert.Throws<RefusedException>(() => CloudHypervisorCommand.For(Launches.Web, old)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_path_arrives_as_it_is_or_is_refused() =>
        Prop.ForAll(ArbMap.Default.ArbFor<NonNull<string>>(), raw =>
        {
            string path = "/" + raw.Get;
            try
            {
                VmCommand command = CloudHypervisorCommand.For(Launches.Web with { Disk = path }, Launches.Full);
                Dictionary<string, string> disk = CloudHypervisorMock.Read(command)["--disk"].First();
                Assert.Equal(path, disk["path"]);
                Assert.Equal(3, disk.Count);
            }
            catch (RefusedException)
            {
                Assert.True(path.IndexOfAny(['"', '[', ']']) >= 0 || char.IsWhiteSpace(path[^1]));
            }
        }).QuickCheckThrowOnFailure();
}
