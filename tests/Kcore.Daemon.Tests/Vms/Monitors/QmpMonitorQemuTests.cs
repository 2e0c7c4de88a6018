using System.Text;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms.Monitors;

/// <summary>Tests QMP with a real QEMU. The guests need no operating system.</summary>
public sealed class QmpMonitorQemuTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-qemu-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task A_guest_is_asked_switched_off_and_says_why_it_ended()
    {
        // Older versions of Kcore started VMs without a version in the machine type.
        await using QemuGuest guest = await QemuGuest.StartAsync(_directory, BootSector.ObeysPowerButton, launch => launch with { Machine = null });
        await using IVmMonitor control = await guest.ConnectAsync();
        await using IVmMonitor power = await guest.ConnectAsync(VmSockets.Power);

        GuestReport[] reports = await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => control.ReportAsync(CancellationToken.None)));
        Assert.All(reports, report => Assert.Equal(GuestState.Running, report.State));
        Assert.Matches(@"^QEMU \d+\.\d+\.\d+$", reports[0].Version);

        HostCapabilities host = await new CapabilityProbe(new VmOptions(), TimeProvider.System).ReadAsync(CancellationToken.None);
        Assert.Equal(host.Machines!.Newest, await control.MachineAsync(CancellationToken.None));

        // A guest ignores the power button until it has enabled it, so the test may have to press it again.
        await Until.SeenAsync(TimeSpan.FromSeconds(60), "the guest switches itself off", async () =>
        {
            if (!power.Ended.IsCompleted)
            {
                try
                {
                    await power.PressPowerButtonAsync(CancellationToken.None);
                }
                catch (IOException)
                {
                    // The guest has just ended.
                }
            }

            return control.Ended.IsCompleted ? null : "it runs";
        });

        Assert.Equal(GuestEnd.PoweredOff, await control.Ended);
        Assert.Equal(0, await guest.ExitCodeAsync());
        await Assert.ThrowsAsync<IOException>(() => control.ReportAsync(CancellationToken.None));
    }

    [Fact]
    public async Task The_power_button_wakes_a_guest_that_has_suspended_itself()
    {
        await using QemuGuest guest = await QemuGuest.StartAsync(_directory, BootSector.Suspends, launch => launch with { HasDirectIo = false });
        await using var monitor = (QmpMonitor)await guest.ConnectAsync();
        await QemuGuest.ReportsAsync(monitor, GuestState.Paused);
        using (var disk = new FileStream(guest.Launch.Disk, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
        {
            disk.Write(BootSector.ObeysPowerButton);
        }

        await monitor.PressPowerButtonAsync(CancellationToken.None);

        await QemuGuest.ReportsAsync(monitor, GuestState.Running);
        Assert.False(await monitor.TryWakeAsync(CancellationToken.None));
    }

    [Fact]
    public async Task A_disk_grows_while_the_guest_runs_and_a_signal_ends_it()
    {
        await using QemuGuest guest = await QemuGuest.StartAsync(_directory, BootSector.ObeysPowerButton);
        await using IVmMonitor monitor = await guest.ConnectAsync();
        using (FileStream disk = File.OpenWrite(guest.Launch.Disk))
        {
            disk.SetLength(2 * QemuGuest.DiskBytes);
        }

        await monitor.ResizeDiskAsync(VmDisk.Boot, 2 * QemuGuest.DiskBytes, CancellationToken.None);

        Assert.Equal(2 * QemuGuest.DiskBytes, new FileInfo(guest.Launch.Disk).Length);
        MonitorRefusedException refusal =
            await Assert.ThrowsAsync<MonitorRefusedException>(() => monitor.ResizeDiskAsync(VmDisk.Boot, -1, CancellationToken.None));
        Assert.Contains("QEMU refused", refusal.Message, StringComparison.Ordinal);
        guest.End();
        Assert.Equal(GuestEnd.Stopped, await monitor.Ended);
        Assert.Equal(0, await guest.ExitCodeAsync());
    }

    [Fact]
    public async Task After_a_panic_QEMU_ends_with_an_error_so_that_the_VM_is_started_again()
    {
        await using QemuGuest guest = await QemuGuest.StartAsync(_directory, BootSector.Panics);

        Assert.NotEqual(0, await guest.ExitCodeAsync());
    }

    [Fact]
    public async Task Sixty_four_processors_and_UEFI_start_and_firmware_output_is_logged()
    {
        HostCapabilities host = await new CapabilityProbe(new VmOptions(), TimeProvider.System).ReadAsync(CancellationToken.None);
        Assert.SkipWhen(host.Uefi is null, "needs UEFI firmware (./dev setup installs it)");
        string variables = Path.Combine(_directory, "vars.fd");
        File.Copy(host.Uefi!.Variables, variables);
        await using (QemuGuest guest = await QemuGuest.StartAsync(
            _directory,
            BootSector.ObeysPowerButton,
            launch => launch with { Cpus = 64, MemoryBytes = 8L << 30, Firmware = host.Uefi.Code, FirmwareVariables = variables }))
        {
            await using IVmMonitor monitor = await guest.ConnectAsync();
            await QemuGuest.ReportsAsync(monitor, GuestState.Running);
        }

        await using QemuGuest bios = await QemuGuest.StartAsync(_directory, new byte[512]);
        await Until.SeenAsync(TimeSpan.FromSeconds(60), "the BIOS says that nothing boots", async () =>
        {
            string log = File.Exists(bios.Launch.ConsoleLog) ? await File.ReadAllTextAsync(bios.Launch.ConsoleLog, Encoding.Latin1) : "";
            return log.Contains("No bootable device", StringComparison.Ordinal) ? null : log;
        });
    }

    [Fact]
    public async Task A_full_host_disk_stops_the_guest_until_there_is_room()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "mounting a small file system needs root");
        string small = Path.Combine(_directory, "small");
        Directory.CreateDirectory(small);
        await Command.OutputAsync("mount", "-t", "tmpfs", "-o", "size=1m", "kcore-test", small);
        try
        {
            await using QemuGuest guest = await QemuGuest.StartAsync(small, BootSector.FillsDisk);
            await using (IVmMonitor first = await guest.ConnectAsync())
            {
                await QemuGuest.ReportsAsync(first, GuestState.DiskFull);
            }

            // A daemon that connects later, and has not received the event, must find the same reason.
            await using IVmMonitor monitor = await guest.ConnectAsync();
            await QemuGuest.ReportsAsync(monitor, GuestState.DiskFull);

            await Command.OutputAsync("mount", "-o", "remount,size=16m", small);
            await monitor.ContinueAsync(CancellationToken.None);

            Assert.Equal(GuestEnd.PoweredOff, await monitor.Ended.WaitAsync(TimeSpan.FromSeconds(60)));
        }
        finally
        {
            await Command.OutputAsync("umount", "--lazy", small);
        }
    }
}
