using Kcore.Daemon.Tests.Vms.Drivers;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms.Monitors;

public sealed class CloudHypervisorMonitorTests : IDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-ch-").FullName;

    private VmCommand Command => CloudHypervisorCommand.For(Launches.Web with { Sockets = _directory }, Launches.Full);

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task A_guest_that_ignores_the_first_press_of_the_power_button_obeys_the_next()
    {
        await using CloudHypervisorMock mock = await CloudHypervisorMock.StartAsync(Command, ignoredPresses: 1);
        await using IVmMonitor monitor = await ConnectAsync();

        await monitor.PressPowerButtonAsync(CancellationToken.None);
        Assert.Equal(new GuestReport(GuestState.Running, null, "Cloud Hypervisor 53.0"), await monitor.ReportAsync(CancellationToken.None));
        await monitor.PressPowerButtonAsync(CancellationToken.None);
        Assert.Equal(GuestState.Off, (await monitor.ReportAsync(CancellationToken.None)).State);
        Assert.False(File.Exists(Path.Combine(_directory, VmSockets.GuestOff)));
        await monitor.PressPowerButtonAsync(CancellationToken.None);

        Assert.True(File.Exists(Path.Combine(_directory, VmSockets.GuestOff)));
        Assert.Equal(GuestEnd.Unknown, await monitor.Ended.WaitAsync(Timeout));
        await Assert.ThrowsAsync<IOException>(() => monitor.ReportAsync(CancellationToken.None));
    }

    [Fact]
    public async Task A_paused_guest_is_resumed_and_a_running_one_refuses()
    {
        await using CloudHypervisorMock mock = await CloudHypervisorMock.StartAsync(Command);
        await using IVmMonitor monitor = await ConnectAsync();
        mock.State = "Paused";

        Assert.Equal(GuestState.Paused, (await monitor.ReportAsync(CancellationToken.None)).State);
        await monitor.ContinueAsync(CancellationToken.None);

        Assert.Equal(GuestState.Running, (await monitor.ReportAsync(CancellationToken.None)).State);
        MonitorRefusedException refusal = await Assert.ThrowsAsync<MonitorRefusedException>(() => monitor.ContinueAsync(CancellationToken.None));
        Assert.Contains("405", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_boot_disk_grows()
    {
        await using CloudHypervisorMock mock = await CloudHypervisorMock.StartAsync(Command);
        await using IVmMonitor monitor = await ConnectAsync();

        await monitor.ResizeDiskAsync(VmDisk.Boot, 40L << 30, CancellationToken.None);
        Assert.Equal(40L << 30, mock.Disks["disk0"]);
        Assert.Equal(0, mock.Disks["seed"]);
    }

    [Fact]
    public async Task Without_a_process_there_is_no_connection() => await Assert.ThrowsAsync<IOException>(ConnectAsync);

    private Task<IVmMonitor> ConnectAsync() => VmMonitors.ConnectAsync(
        HypervisorKind.CloudHypervisor, Path.Combine(_directory, VmSockets.PowerOf(HypervisorKind.CloudHypervisor)), TimeProvider.System, CancellationToken.None);
}
