using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Tests.Vms.Devices;
using Kcore.Daemon.Tests.Vms.Monitors;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms.Drivers;

/// <summary>The options for devices of the host. The layer real has guests that use such devices.</summary>
public sealed class PassedDevicesTests : IDisposable
{
    private static readonly VmDevice Stick = new(DeviceInfo.Usb, "usb-1", "stick", "1-1") { Port = 15 };
    private static readonly VmDevice Card = new(DeviceInfo.Pci, "pci-1", "card", "0000:01:00.0") { Port = 2 };

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-passed-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    /// <summary>This machine has no device to spare, so files stand in for the disks, and an emulated device for the card.</summary>
    [Theory]
    [InlineData(null)]
    [InlineData("i440fx")]
    [InlineData("q35")]
    public async Task QEMU_accepts_the_places_of_a_card_with_two_functions_and_of_nine_disks(string? machine)
    {
        VmHardware? hardware = machine is null ? null
            : HardwareRequest.Check(new VmHardware { Machine = machine, Disks = [new("disk0", "virtio-blk") { PciAddress = "0a" }] }).Fixed;
        VmDevice Disk(int i) => new(DeviceInfo.Disk, $"disk-{i}", "disk", BootSector.WriteImage(Path.Combine(_directory, $"whole{i}")))
        {
            Serial = $"S,{i}",
            HasData = true,
            SectorBytes = 512,
            PhysicalSectorBytes = 4096,
        };
        VmDevice[] disks = [.. Enumerable.Range(0, 9).Select(Disk)];
        string[] options =
            [.. PassedDevices.Arguments(Launches.Web with { Hardware = hardware, Devices = [Stick, Card, Card with { Place = "0000:01:00.1" }, .. disks] })];
        Assert.Equal([true, true, false], ((VmDevice[])[Card, disks[8], disks[0] with { Place = "/dev/other" }]).Select(d => PassedDevices.IsIn(options, d)));

        await using QemuGuest guest = await QemuGuest.StartAsync(
            _directory,
            BootSector.ObeysPowerButton,
            launch => launch with { Machine = null, Hardware = hardware, HasPorts = true },
            [.. options.Select(StandIn)]);
        await using var monitor = (QmpMonitor)await guest.ConnectAsync();

        Assert.Superset(
            new HashSet<string> { "host-xhci", "host-pci1", "host-pci2", "host-disk11" }, (await GuestDevices.ListAsync(monitor, default)).ToHashSet());
        JsonElement serial = await monitor.ExecuteAsync("qom-get", new() { ["path"] = "/machine/peripheral/host-disk11", ["property"] = "serial" }, default);
        Assert.Equal("S,8", serial.GetString());
    }

    [Fact]
    public async Task QEMU_receives_the_descriptor_of_a_file_and_keeps_none_if_it_is_no_USB_device()
    {
        await using QemuGuest guest = await QemuGuest.StartAsync(
            _directory, BootSector.ObeysPowerButton, launch => launch with { HasPorts = true, Devices = [Stick] });
        await using var monitor = (QmpMonitor)await guest.ConnectAsync();
        string file = BootSector.WriteImage(Path.Combine(Directory.CreateDirectory(Path.Combine(_directory, "001")).FullName, "004"));
        string?[] Open() => [.. new DirectoryInfo($"/proc/{guest.Hypervisor.Pid}/fd").GetFileSystemInfos().Select(descriptor => descriptor.LinkTarget)];

        JsonElement added = await monitor.ExecuteAsync("add-fd", [], default, file: file);
        Assert.Contains(file, Open());
        await monitor.ExecuteAsync("remove-fd", new() { ["fdset-id"] = added.GetProperty("fdset-id").GetInt64() }, default);

        await Assert.ThrowsAsync<MonitorRefusedException>(() => GuestUsb.PlugAsync(monitor, file, default));
        Assert.Equal(0, (await monitor.ExecuteAsync("query-fdsets", null, default)).EnumerateArray().Sum(set => set.GetProperty("fds").GetArrayLength()));
    }

    [Theory]
    [InlineData("none", false, "rombar=0")]
    [InlineData("a.rom", true, "romfile=/usr/local/share/kcore/roms/a.rom,x-igd-opregion=on")]
    public void A_guest_that_has_a_card_with_other_options_still_has_the_card(string rom, bool hasOpregion, string text)
    {
        VmDevice card = Card with { Rom = rom, HasOpregion = hasOpregion };

        string[] options = [.. PassedDevices.Arguments(Launches.Web with { Devices = [card] })];

        Assert.StartsWith($"vfio-pci,host={Card.Place},{text},id=host-pci0,", options[^1], StringComparison.Ordinal);
        Assert.Equal(
            (true, false, true),
            (PassedDevices.HasOptions(options, card), PassedDevices.HasOptions(options, Card), PassedDevices.IsIn(options, Card)));
    }

    [Fact]
    public async Task Only_a_guest_with_a_card_gets_the_address_bits_of_the_host_up_to_those_of_the_narrowest_IOMMU()
    {
        new DeviceTree(_directory).Put("", ("dmar0/intel-iommu/cap", "8d2078c106f0466"), ("dmar1/intel-iommu/cap", "d2008c40660462"));
        HostCapabilities host = Launches.Full with { IommuBits = CapabilityProbe.IommuBitsIn(_directory) };
        VmLaunch launch = Launches.Web with { Hypervisor = HypervisorKind.QemuKvm, HasPorts = true, Devices = [Card] };
        string[] options = PassedDevices.AddressBits(launch, host);
        Assert.Empty(PassedDevices.AddressBits(launch with { Devices = [Stick] }, host));
        Assert.Equal(options, QemuCommand.For(launch, host).Arguments.TakeLast(options.Length));

        await using QemuGuest guest = await QemuGuest.StartAsync(_directory, BootSector.ObeysPowerButton, same => same, [.. options]);
        await using var monitor = (QmpMonitor)await guest.ConnectAsync();

        string? cpu = (await monitor.ExecuteAsync("query-cpus-fast", null, default))[0].GetProperty("qom-path").GetString();
        JsonElement bits = await monitor.ExecuteAsync("qom-get", new() { ["path"] = cpu, ["property"] = "host-phys-bits-limit" }, default);
        Assert.Equal(39, bits.GetInt32());
    }

    [Fact]
    public void The_target_of_a_migration_gets_no_USB_controller_that_the_guest_has_lost()
    {
        VmLaunch launch = Launches.Web with { HasPorts = true };

        Assert.Equal(
            QemuCommand.For(launch, Launches.Full).Arguments.ToArray(),
            HotPlug.WithoutDevices(QemuCommand.For(launch with { Devices = [Stick] }, Launches.Full).Arguments).ToArray());
    }

    private static string StandIn(string option) => option.StartsWith("vfio-pci", StringComparison.Ordinal)
        ? $"virtio-rng-pci,{option.Split(',', 3)[2]}"
        : option.Replace("host_device", "file", StringComparison.Ordinal).Replace("\"direct\":true", "\"direct\":false", StringComparison.Ordinal);
}
