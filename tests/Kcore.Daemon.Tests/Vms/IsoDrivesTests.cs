using System.Net.Sockets;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tests.Vms.Images;
using Kcore.Daemon.Tests.Vms.Monitors;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>ISO files in the CD drives of a VM, and its screen, with a real QEMU.</summary>
public sealed class IsoDrivesTests : IAsyncLifetime
{
    private ImageLab _lab = null!;

    public async ValueTask InitializeAsync() => _lab = await ImageLab.MakeAsync();

    public async ValueTask DisposeAsync() => await _lab.DisposeAsync();

    [Fact]
    public async Task The_running_guest_sees_a_change_of_its_drives_and_the_image_can_be_deleted()
    {
        VmDirectories directories = new(_lab.At("vm"), _lab.At("run"));
        var drives = new IsoDrives(directories, _lab.Store);
        VmRecord vm = VmSample.Record with { Os = GuestSystem.Linux };
        VmImage[] isos = [await IsoAsync("install.iso", 0xEF), await IsoAsync("drivers.iso", 1)];
        VmRecord with = vm with { Isos = await drives.FetchAsync(vm, [.. isos], null, default) };
        string[] paths = [.. drives.PathsOf(with).OfType<string>()];
        Assert.Equal(BootWays.Uefi, drives.BootWaysOf(with));
        _lab.Store.Delete("install.iso");
        Assert.All(paths, path => Assert.True(File.Exists(path)));

        Directory.CreateDirectory(directories.Runtime);
        await using QemuGuest guest = await QemuGuest.StartAsync(directories.Runtime, BootSector.ObeysPowerButton, launch => launch with { Os = GuestSystem.Linux, Isos = [paths[0]] });
        await using var monitor = (QmpMonitor)await guest.ConnectAsync();
        Assert.Equal([paths[0]], await FilesAsync(monitor));

        await drives.InsertAsync(with, [with.Isos[0]], monitor, default);
        Assert.Equal(paths, await FilesAsync(monitor));
        await drives.InsertAsync(vm, with.Isos, monitor, default);
        Assert.Empty(await FilesAsync(monitor));
        drives.DeleteUnused(vm, with.Isos);
        Assert.All(paths, path => Assert.False(File.Exists(path)));

        using var screen = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await screen.ConnectAsync(new UnixDomainSocketEndPoint(Path.Combine(guest.Launch.Sockets, VmSockets.Screen)));
        byte[] greeting = new byte[12];
        await screen.ReceiveAsync(greeting);
        Assert.Equal("RFB 003.008\n", Encoding.ASCII.GetString(greeting));
    }

    [Fact]
    public async Task The_image_of_a_disk_does_not_fit_into_a_drive()
    {
        string path = _lab.At("disk.raw");
        await File.WriteAllBytesAsync(path, ImageLab.Disk(1 << 20));
        var drives = new IsoDrives(new VmDirectories(_lab.At("vm"), _lab.At("run")), _lab.Store);
        RefusedException refusal = await Assert.ThrowsAsync<RefusedException>(
            () => drives.FetchAsync(VmSample.Record, [new VmImage(path, null, ImageLab.Self)], null, default));
        Assert.Equal((ErrorCode.InvalidArgument, true), (refusal.Problem.Code, refusal.Message.Contains("no ISO file", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task A_file_in_a_drive_is_found_without_its_original()
    {
        var drives = new IsoDrives(new VmDirectories(_lab.At("vm"), _lab.At("run")), _lab.Store);
        VmImage asked = await IsoAsync("install.iso", 0xEF);
        VmRecord vm = VmSample.Record with { Isos = await drives.FetchAsync(VmSample.Record, [asked], null, default) };
        File.Delete(asked.Asked);

        Assert.Equal(vm.Isos[0], drives.Find(vm, asked));
        Assert.Null(drives.Find(vm, asked with { Sha256 = new string('1', 64) }));
        Assert.Null(drives.Find(vm, asked with { Asked = "drivers.iso" }));
    }

    private async Task<VmImage> IsoAsync(string name, byte platform)
    {
        string path = _lab.At(name);
        await File.WriteAllBytesAsync(path, IsoFileTests.Make(platform, null));
        return new VmImage(path, null, ImageLab.Self);
    }

    /// <summary>Returns the files in the CD drives.</summary>
    private static async Task<string[]> FilesAsync(QmpMonitor monitor) =>
    [
        .. (await monitor.ExecuteAsync("query-block", null, default)).EnumerateArray()
            .Where(d => d.TryGetProperty("qdev", out var id) && id.GetString() is "cd0" or "cd1" && d.TryGetProperty("inserted", out _))
            .Select(d => d.GetProperty("inserted").GetProperty("image").GetProperty("filename").GetString()!),
    ];
}
