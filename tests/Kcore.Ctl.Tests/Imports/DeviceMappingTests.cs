using Kcore.Client;
using Kcore.Contracts;
using Kcore.TestKit.Imports;
using Kcore.Transfers.Imports;

namespace Kcore.Ctl.Tests.Imports;

public sealed class DeviceMappingTests
{
    private const string Config = Descriptions.Proxmox + Descriptions.ProxmoxDevices;

    private static readonly DeviceInfo Stick = Free("usb-10c4:ea60-A", DeviceInfo.Usb, "10c4:ea60", "1-2");
    private static readonly DeviceInfo Card = Free("pci-0000:01:00.0", DeviceInfo.Pci, "0000:01:00.0") with { Group = ["pci-0000:01:00.1"] };
    private static readonly DeviceInfo Sound = Free("pci-0000:01:00.1", DeviceInfo.Pci, "0000:01:00.1") with { Group = ["pci-0000:01:00.0"] };
    private static readonly DeviceInfo Drive = Free("disk-ata-RED_1", DeviceInfo.Disk, "/dev/disk/by-id/ata-RED_1", "/dev/sdb") with { HasData = true };
    private static readonly DeviceInfo[] All = [Stick, Card, Sound, Drive];

    [Fact]
    public void Free_devices_are_mapped_with_one_request_for_each_IOMMU_group() => Assert.All([Config, Descriptions.LibvirtWithDevices], text =>
    {
        ImportPlan plan = Plans.Of(text, devices: All);

        Assert.Equal([Stick.Id, Card.Id, Drive.Id], IdsOf(plan));
        Assert.Equal(2, plan.Request.Hardware!.Disks!.Value.Length);
        Assert.Equal([$"kctl detach device db {Card.Id}"], plan.Advises($"the node has {Card.Name}"));
        Assert.Empty(plan.Advises("as a virtio disk"));
    });

    [Fact]
    public void Without_a_list_each_device_has_a_line_and_a_command()
    {
        ImportPlan plan = Plans.Of(Config);

        Assert.Null(plan.Request.Devices);
        Assert.All(["usb0 (USB device 10c4:ea60)", "hostpci0 (PCI device 01:00)", "scsi2 (whole disk /dev/disk/by-id/ata-RED_1)"], plan.Lost.Says);
        Assert.Equal(
            ["kctl get devices", "kctl attach device db 10c4:ea60", "kctl attach device db ID", "kctl attach device db /dev/disk/by-id/ata-RED_1"],
            plan.Advises("lacks usb0 (USB device 10c4:ea60), hostpci0 (PCI device 01:00), scsi2"));
    }

    [Theory]
    [InlineData("usb0: 1-2")]
    [InlineData("usb0: mapping=zigbee")]
    [InlineData("hostpci0: mapping=gpu")]
    [InlineData("hostpci0: 01:00.0,mdev=nvidia-63")]
    [InlineData("hostpci0: 01:00.0;02:00.0")]
    [InlineData("scsi2: /dev/sdb")]
    public void An_uncertain_identity_is_not_mapped(string line)
    {
        ImportPlan plan = Plans.Of(Descriptions.Proxmox + line, devices: All);

        Assert.Null(plan.Request.Devices);
        Assert.Contains("kctl get devices", plan.Advises("The VM lacks"));
    }

    [Fact]
    public void Twins_busy_devices_and_controllers_with_data_are_not_mapped()
    {
        ImportPlan plan = Plans.Of(
            Config,
            devices: [Stick, Stick with { Id = "usb-B" }, Card, Sound with { HasData = true }, Drive with { State = DeviceInfo.Attached, Vm = "nas" }]);

        Assert.Null(plan.Request.Devices);
        Assert.All(["has 2 such devices", "access to other disks", "belongs to VM 'nas'"], plan.Lost.Says);
    }

    [Fact]
    public void The_user_maps_leaves_out_or_copies()
    {
        var choices = new ImportChoices
        {
            Devices = ImportChoices.Pairs("--device", ["usb0=none", "hostpci0=0000:01:00.1"]),
            Files = ImportChoices.Pairs("--file", ["scsi2=/dev/sdb"]),
        };

        ImportPlan plan = Plans.Of(Config, choices, [Stick, Sound with { HasData = true }, Drive]);

        Assert.Equal([Sound.Id], IdsOf(plan));
        Assert.Equal(3, plan.Request.Hardware!.Disks!.Value.Length);
    }

    [Theory]
    [InlineData("usb7=1-2", "does not have")]
    [InlineData("usb0=1-9", "no such device")]
    public void A_wrong_choice_is_refused(string choice, string cause) => Assert.Contains(
        cause,
        Assert.Throws<ProblemException>(() => Plans.Of(Config, new ImportChoices { Devices = ImportChoices.Pairs("--device", [choice]) }, All)).Message,
        StringComparison.Ordinal);

    [Theory]
    [InlineData("scsi1: /dev/disk/by-id/ata-RED_1", false)]
    [InlineData("sata1: /dev/disk/by-id/ata-RED_1", true)]
    [InlineData("sata1: /dev/disk/by-id/ata-RED_1-part2", false)]
    [InlineData("sata1: /dev/vg/data", false)]
    public void A_boot_disk_a_disk_in_the_backup_and_a_volume_are_copied(string line, bool isInBackup)
    {
        var vm = ForeignVm.Read(Descriptions.Proxmox + line);

        new ImportChoices().ApplyTo(vm, _ => isInBackup);

        Assert.Equal((2, 0), (vm.Disks.Count, vm.Devices.Count));
    }

    [Fact]
    public void Every_spelling_of_an_address_names_the_same_device()
    {
        for (int seed = 0; seed < 50; seed++)
        {
            var random = new Random(seed);
            string usb = $"{random.Next(65536):x4}:{random.Next(65536):x4}", pci = $"{random.Next(256):x2}:{random.Next(32):x2}.{random.Next(8)}";
            string lines = seed % 2 == 0
                ? $"usb0: {usb.ToUpperInvariant()}\nhostpci0: host={pci}"
                : $"usb0: host=0x{usb.Swap(":", ":0x")}\nhostpci0: 0000:{pci.ToUpperInvariant()}";
            DeviceInfo[] devices = [Free("usb-a", DeviceInfo.Usb, usb), Free($"pci-0000:{pci}", DeviceInfo.Pci, pci, $"0000:{pci}")];

            Assert.Equal(devices.Select(d => d.Id), IdsOf(Plans.Of(Descriptions.Proxmox + lines, devices: devices)));
        }
    }

    private static DeviceInfo Free(string id, string kind, params string[] aliases) =>
        new(id, kind, "node-a", $"model of {id}", DeviceInfo.Free) { Aliases = [.. aliases] };

    private static string[] IdsOf(ImportPlan plan) => [.. (plan.Request.Devices ?? []).Select(d => d.Id)];
}
