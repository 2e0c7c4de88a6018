using Kcore.Daemon.Tests.Vms.Monitors;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms.Running;

public sealed class InstallerKeysTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-keys-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task Only_a_new_Windows_VM_with_an_empty_disk_gets_the_key_for_which_its_boot_loader_waits()
    {
        VmRecord vm = VmSample.Record with { Os = GuestSystem.Windows, Isos = [new VmImage("/srv/win.iso", null, null)] };
        string empty = Path.Combine(_directory, "empty.raw");
        await File.WriteAllBytesAsync(empty, new byte[4096]);
        await using QemuGuest guest = await QemuGuest.StartAsync(_directory, BootSector.WaitsForKey, launch => launch with { Os = GuestSystem.Windows });
        await using var monitor = (QmpMonitor)await guest.ConnectAsync();
        Task<bool> PressAsync(VmRecord record, string disk, int minutes = 0) =>
            InstallerKeys.PressAsync(record, disk, TimeSpan.FromMinutes(minutes), monitor, CancellationToken.None);

        Assert.False(await PressAsync(vm, guest.Launch.Disk));
        Assert.False(await PressAsync(vm, empty, minutes: 2));
        Assert.False(await PressAsync(vm with { Isos = [] }, empty));
        Assert.False(await PressAsync(vm with { Os = GuestSystem.Linux }, empty));

        // A key can disturb the BIOS while it resets the keyboard. It reads the disk only afterwards.
        await Until.SeenAsync("the BIOS reads the disk", async () =>
            (await monitor.ExecuteAsync("query-blockstats", null, CancellationToken.None)).EnumerateArray()
                .Any(drive => drive.GetProperty("stats").GetProperty("rd_bytes").GetInt64() > 0) ? null : "not yet");
        await Until.SeenAsync(TimeSpan.FromSeconds(60), "the guest reads a key and switches itself off", async () =>
        {
            await PressAsync(vm, empty);
            return monitor.Ended.IsCompleted ? null : "it waits";
        });

        Assert.Equal(GuestEnd.PoweredOff, await monitor.Ended);
    }
}
