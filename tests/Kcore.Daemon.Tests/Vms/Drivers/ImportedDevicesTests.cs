using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Tests.Vms.Monitors;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.TestKit;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms.Drivers;

/// <summary>The command lines of imported VMs, most of them with the real QEMU.</summary>
[Trait("Category", "long")]
public sealed class ImportedDevicesTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-imported-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("i440fx", "ide", null)]
    [InlineData("i440fx", "ahci", "07")]
    [InlineData("i440fx", "virtio-blk", "0a")]
    [InlineData("i440fx", "virtio-scsi", "05")]
    [InlineData("i440fx", "lsi", "05")]
    [InlineData("i440fx", "megasas", "05")]
    [InlineData("q35", "ahci", null)]
    [InlineData("q35", "pvscsi", "05")]
    [InlineData("q35", "mptsas", "05")]
    public async Task A_guest_boots_from_the_controller(string machine, string controller, string? address)
    {
        var disk =
            new DiskHardware("disk0", controller) { PciAddress = address, Serial = "S 1", Wwn = controller == "virtio-blk" ? null : "F000c50015ea71ad" };
        await using QemuGuest guest = await StartAsync("a", new VmHardware { Machine = machine, Disks = [disk] });
        await using IVmMonitor monitor = await guest.ConnectAsync();
        await BootedAsync(guest);
    }

    [Fact]
    public async Task All_models_migrate_and_accept_their_last_target()
    {
        var hardware = new VmHardware
        {
            Machine = "i440fx",
            Disks =
            [
                new("disk0", "ide"), new("second", "ide") { Unit = 1 },
                .. DeviceModels.Controllers.Select((c, i) =>
                    new DiskHardware(c.Name, c.Name) { PciAddress = c.Name == "ide" ? null : $"{i + 3:x}", Target = c.Targets - 1, Unit = c.Units - 1 }),
            ],
        };
        string[] nics = [.. DeviceModels.Nics.SelectMany(nic => (string[])["-device", $"{nic.Driver},romfile="])];
        string uri = $"unix:{_directory}/memory";
        await using QemuGuest source = await StartAsync("a", hardware, nics), target = await StartAsync("b", hardware, [.. nics, "-incoming", uri]);
        await using QmpMonitor sender = (QmpMonitor)await source.ConnectAsync(), receiver = (QmpMonitor)await target.ConnectAsync();
        await BootedAsync(source);

        await sender.ExecuteAsync("migrate", new JsonObject { ["uri"] = uri }, CancellationToken.None);

        await QemuGuest.ReportsAsync(receiver, GuestState.Running);
    }

    [Fact]
    public async Task The_buses_of_Proxmox_keep_their_numbers()
    {
        var hardware = new VmHardware
        {
            Bridges =
            [
                .. Enumerable.Range(1, 4).Select(i => new PciBridge("pci-bridge", $"1e/{i}")), new("dmi-to-pci-bridge", "1e"),
                .. Enumerable.Range(0, 4).Select(i => new PciBridge("pcie-root-port", $"1c.{i}")),
            ],
            Disks = [new("disk0", "virtio-scsi") { PciAddress = "1e/1/5" }],
        };
        Dictionary<string, int> buses = await BusesAsync(hardware);
        Assert.Equal((6, 10), (buses["at-1e_0-01_0-05_0"], buses["balloon"]));
    }

    [Fact]
    public async Task The_buses_of_libvirt_keep_their_numbers()
    {
        var hardware = new VmHardware
        {
            Bridges = [.. Enumerable.Range(0, 14).Select(i => new PciBridge("pcie-root-port", $"{2 + (i / 8)}.{i % 8}")), new("pcie-to-pci-bridge", "3.5/0")],
            Disks = [new("disk0", "virtio-blk") { PciAddress = "2.3/0" }],
        };
        Dictionary<string, int> buses = await BusesAsync(hardware);
        Assert.Equal((4, 16), (buses["disk0"], buses["balloon"]));
    }

    [Theory]
    [InlineData(null, "7.2")]
    [InlineData("pc-i440fx-9.2+pve1", "7.2")]
    [InlineData("pc-i440fx-5.1+pve0", "2.12")]
    [InlineData("pc-i440fx-1.0", "2.9")]
    [InlineData("pc-i440fx-jammy", "7.2")]
    public void The_nearest_machine_type_is_of_the_same_family(string? asked, string version)
    {
        var machines = new QemuMachines("pc-q35-7.2", ["pc-q35-7.2", "pc-q35-5.1", "pc-i440fx-7.2", "pc-i440fx-2.9", "pc-i440fx-2.12", "pc-i440fx-1.4"]);
        HostCapabilities host = (Launches.Full with { Machines = machines }).For(new VmHardware { Machine = "i440fx" });
        Assert.Equal("pc-i440fx-" + version, host.Machines!.Nearest(asked));
    }

    /// <summary>The firmware writes to the screen, so only the boot sector writes to the console.</summary>
    private static Task<TimeSpan> BootedAsync(QemuGuest guest) =>
        Until.SeenAsync("the guest has booted", () => Task.FromResult(new FileInfo(guest.Launch.ConsoleLog).Length > 0 ? null : "its console is empty"));

    private static IEnumerable<JsonElement> DevicesOn(JsonElement bus) => bus.GetProperty("devices").EnumerateArray()
        .SelectMany(device => device.TryGetProperty("pci_bridge", out JsonElement bridge) ? DevicesOn(bridge) : [device]);

    /// <summary>Returns the numbers that the firmware has given to the buses, by the ids of their devices.</summary>
    private async Task<Dictionary<string, int>> BusesAsync(VmHardware hardware)
    {
        await using QemuGuest guest = await StartAsync("a", hardware);
        await using var monitor = (QmpMonitor)await guest.ConnectAsync();
        await BootedAsync(guest);
        return DevicesOn((await monitor.ExecuteAsync("query-pci", null, CancellationToken.None))[0])
            .Select(device => (Id: device.GetProperty("qdev_id").ToString(), Bus: device.GetProperty("bus").GetInt32()))
            .Where(device => device.Id.Length > 0)
            .ToDictionary(StringComparer.Ordinal);
    }

    private Task<QemuGuest> StartAsync(string name, VmHardware asked, params string[] further)
    {
        string folder = Directory.CreateDirectory(Path.Combine(_directory, name)).FullName;
        VmHardware hardware = HardwareRequest.Check(asked).Fixed;
        PluggedDisk Data(DiskHardware disk, int port) =>
            new(VmDisk.NodePrefix + disk.Name, port, BootSector.WriteImage(Path.Combine(folder, disk.Name)), disk.Name, HasDirectIo: false,
                Hardware: hardware);
        VmLaunch Imported(VmLaunch launch) => launch with
        {
            Machine = null,
            Hardware = hardware,
            Identity = MachineIdentity.New(),
            Os = GuestSystem.Linux,
            HasPorts = true,
            PluggedDisks = [.. hardware.Disks!.Value.Where(d => d.Name != VmDisk.Boot).Select(Data)],
        };
        return QemuGuest.StartAsync(folder, BootSector.ObeysPowerButton, Imported, further);
    }
}
