using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Vms.Drivers;
using Kcore.Daemon.Vms.Devices;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Vms.Devices;

/// <summary>From the files of the kernel to the devices of a VM.</summary>
public sealed class HostDevicesTests : IDisposable
{
    private const string Sata = "0000:00:17.0", Nic = "0000:03:00.0", Stick = "10c4:ea60";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("kcore-devices-");
    private readonly DeviceTree _host;
    private readonly VmRecord _vm = VmSample.Record;

    public HostDevicesTests() => _host = new DeviceTree(_folder.FullName);

    private ImmutableArray<HostDevice> Present => new HostDevices(_host.Files, hasUnits: true).Read();

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData("/proc/1/mountinfo", "25 1 101:1 / /srv rw - ext4 /dev/root rw", "the host has mounted sda1 on /srv")]
    [InlineData("/proc/self/mountinfo", "25 1 0:31 / /pool rw shared:1 - bcachefs /dev/sdz:/dev/sda rw", "the host has mounted sda on /pool")]
    [InlineData("/proc/swaps", "/dev/sda1\t\tpartition\t100\t0\t-2", "the host uses sda1 as swap space")]
    [InlineData("DISK/sda1/holders/md0", "", "the host uses sda1 for md0 (LVM, RAID or encryption)")]
    [InlineData("/sys/fs/btrfs/1234/devices/sda", "", "the host uses sda for btrfs")]
    [InlineData("/proc/spl/kstat/zfs/tank/state", "ONLINE", "the host uses sda1 for the ZFS pool tank")]
    [InlineData("/etc/fstab", "#UUID=12-ab /old ext4\n\nUUID=12-ab\t/backup ext4 noauto", "/etc/fstab of the host has sda1 for /backup")]
    [InlineData("/etc/fstab", "LABEL=\"my\\040disk\" /backup ext4", "/etc/fstab of the host has sda1 for /backup")]
    [InlineData("/etc/fstab", "/dev/sda\n/dev/sda /backup ext4", "/etc/fstab of the host has sda for /backup")]
    public void A_disk_that_the_host_uses_is_refused_and_so_is_its_controller(string file, string text, string use)
    {
        string disk = _host.Disk("sda", _host.Card(Sata, "0106", "8086:a352", group: 1), "S1", "ata-Disk_S1");
        const string Links = "S:disk/by-uuid/12-ab\nS:disk/by-label/my\\x20disk\n";
        _host.Put("/run/udev/data", ("b101:1", Links + "E:ID_FS_TYPE=zfs_member\nE:ID_FS_LABEL=tank"));
        Assert.All(List(), device => Assert.Equal(DeviceInfo.Free, device.State));

        _host.Put("", (file.Replace("DISK", disk, StringComparison.Ordinal), text));

        Assert.Equal([use, use], List().Select(device => device.Reason));
        Assert.EndsWith(use, Refusal(_vm, "disk-ata-Disk_S1").Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_controller_of_a_mounted_NVMe_disk_is_refused_although_the_disk_is_not_below_it()
    {
        const string Subsystem = "/sys/devices/virtual/nvme-subsystem/nvme-subsys0";
        _host.Link($"{Subsystem}/nvme0", $"{_host.Card(Nic, "0108", "144d:a808", group: 1)}/nvme/nvme0");
        _host.Disk("nvme0n1", Subsystem, "S1", "nvme-eui.01", "nvme-Disk_S1_1", "nvme-Disk_S1");
        _host.Put("/proc/1", ("mountinfo", "25 1 101:1 / / rw - ext4 /dev/nvme0n1p1 rw"));

        Assert.Equal([($"pci-{Nic}", DeviceInfo.Unavailable), ("disk-nvme-Disk_S1", DeviceInfo.Unavailable)], List().Select(d => (d.Id, d.State)));
    }

    [Theory]
    [InlineData("/proc/net/route", "eth0\t00000000\t0100000A", "the host has an address on eth0")]
    [InlineData("/proc/net/if_inet6", "20010db8000000000000000000000001 02 40 00 80     eth0", "the host has an address on eth0")]
    [InlineData("NIC/upper_vmbr0", "", "the host uses eth0 for vmbr0")]
    [InlineData("/proc/net/if_inet6", "fe800000000000000000000000000001 02 40 20 80     eth0", null)]
    public void A_NIC_that_the_host_uses_is_refused_with_its_whole_IOMMU_group(string file, string text, string? use)
    {
        string nic = _host.Interface("eth0", _host.Card(Nic, "0200", "8086:1521", group: 1));
        _host.Card("0000:03:00.1", "0200", "8086:1521", group: 1);

        _host.Put("", (file.Replace("NIC", nic, StringComparison.Ordinal), text));

        Assert.Equal([use, use is null ? null : $"it shares its IOMMU group with pci-{Nic}, and {use}"], List().Select(device => device.Reason));
    }

    [Fact]
    public void A_VM_gets_and_loses_a_whole_IOMMU_group_and_other_cards_keep_their_slots()
    {
        _host.Card("0000:00:01.0", "0604", "8086:1901", group: 1);
        _host.Card("0000:01:00.0", "0300", "10de:1c82", group: 1);
        _host.Card("0000:01:00.1", "0403", "10de:0fb9", group: 1);
        _host.Card(Nic, "0200", "8086:1533", group: 2);

        VmRecord vm = Attach(Attach(_vm, "01:00.1"), "0x8086:0x1533");

        Assert.Equal([("pci-0000:01:00.0", 0), ("pci-0000:01:00.1", 0), ($"pci-{Nic}", 1)], vm.Devices.Select(d => (d.Id, d.Port)));
        Assert.Equal(vm, Attach(vm, "10DE:1C82"));
        Assert.Equal(vm, VmJson.Read(VmJson.Write(vm)));
        Assert.Equal([true, true, false], new DeviceChoice(Present, [], "a").Detach(vm, "0000:01:00.0").Vm.Devices.Select(d => d.IsLeaving));
        Assert.Equal([false, false, true], new DeviceChoice(Present, [], "a").Apply(vm, [new("01:00.1")]).Devices.Select(d => d.IsLeaving));
    }

    [Fact]
    public void A_start_notices_another_card_at_the_address_and_a_larger_group()
    {
        string card = _host.Card(Nic, "0200", "8086:1533", group: 2);
        _host.Interface("eth1", card, "02:00:00:00:00:01");
        VmRecord vm = Attach(_vm, Nic);
        string? Obstacle() => DeviceInventory.Of(Present, [vm]).StartObstacle(vm.Name, vm.Devices);
        Assert.Null(Obstacle());

        _host.Interface("eth1", card, "02:00:00:00:00:02");
        Assert.Contains("with the id 02:00:00:00:00:02 instead of 02:00:00:00:00:01", Obstacle(), StringComparison.Ordinal);

        _host.Interface("eth1", card, "02:00:00:00:00:01");
        _host.Card("0000:04:00.0", "0c03", "1b21:1142", group: 2);
        Assert.Contains("pci-0000:04:00.0 (USB controller 1b21:1142) is now in the same IOMMU group", Obstacle(), StringComparison.Ordinal);

        _host.Card(Nic, "0108", "144d:a808", group: 3);
        Assert.Contains("another device is in its place: disk controller 144d:a808", Obstacle(), StringComparison.Ordinal);
    }

    [Fact]
    public void Without_an_IOMMU_a_card_is_refused_and_the_advice_depends_on_the_firmware()
    {
        _host.Card(Nic, "0200", "8086:1533", group: null);
        var host = new HostDevices(_host.Files, hasUnits: true);

        Assert.Equal("kctl doctor", Refusal(_vm, Nic).Next);
        Assert.StartsWith("switch on VT-d", host.IommuAdvice, StringComparison.Ordinal);
        _host.Put("/sys/firmware/acpi/tables", ("DMAR", ""));
        Assert.StartsWith("add intel_iommu=on", host.IommuAdvice, StringComparison.Ordinal);
        _host.Card(Nic, "0200", "8086:1533", group: 1);
        Assert.Null(host.IommuAdvice);
    }

    [Fact]
    public void A_stick_with_a_serial_number_is_found_at_another_port_but_no_other_stick_is()
    {
        _host.Usb("1-1", Stick, "A 1");
        VmRecord vm = Attach(_vm, Stick);
        string? Node() => DeviceInventory.Of(Present, [vm]).Find(vm.Devices[0])?.Node;
        Assert.Equal(($"usb-{Stick}-A_1", "/dev/bus/usb/001/001"), (vm.Devices[0].Id, Node()));

        _host.Usb("1-1", Stick, "B");
        Assert.Null(Node());

        _host.Usb("1-2.3", Stick, "A 1");
        Assert.Equal("/dev/bus/usb/001/003", Node());
    }

    [Fact]
    public void Two_sticks_with_one_serial_number_are_told_apart_by_their_ports()
    {
        _host.Usb("1-1", Stick, "0001");
        VmRecord first = Attach(_vm, Stick), second = _vm with { Id = 2, Name = "second" };
        _host.Usb("1-2", Stick, "0001");

        Assert.Equal(ErrorCode.InvalidArgument, Refusal(second, Stick, first).Code);
        Assert.Equal($"kctl detach device {first.Name} usb-{Stick}-0001", Refusal(second, "1-1", first).Next);
        second = Attach(second, $"usb-{Stick}@1-2", first);
        _host.Unplug("1-1");

        DeviceInventory inventory = DeviceInventory.Of(Present, [first, second]);
        Assert.Equal([null, "1-2"], inventory.Assigned.Select(a => inventory.Find(a.Device)?.Device.Place));
    }

    [Fact]
    public void A_disk_and_its_controller_exclude_each_other_and_a_kernel_name_is_refused_with_the_id()
    {
        _host.Disk("sda", _host.Card(Sata, "0106", "8086:a352", group: 1), "S1", "wwn-0x50", "ata-Disk_S1");
        VmRecord other = _vm with { Id = 2, Name = "nas" };

        Assert.Contains("VM 'nas' has disk-ata-Disk_S1", Refusal(_vm, Sata, Attach(other, "/dev/disk/by-id/wwn-0x50")).Message, StringComparison.Ordinal);
        Assert.Contains($"VM 'nas' has pci-{Sata}", Refusal(_vm, "ata-Disk_S1", Attach(other, Sata)).Message, StringComparison.Ordinal);
        Assert.Equal($"kctl attach device {_vm.Name} disk-ata-Disk_S1", Refusal(_vm, "/dev/sda").Next);
    }

    [Fact]
    public void The_unit_allows_only_the_devices_of_its_VM_and_names_them_for_the_check()
    {
        _host.Disk("sda", "/sys/devices/platform/ata", "S1", "ata-Disk_S1");
        _host.Card(Nic, "0200", "8086:1533", group: 2);
        _host.Usb("1-1", Stick, "A");
        VmRecord vm = Attach(Attach(Attach(_vm, "ata-Disk_S1"), Nic), Stick);
        var units = new VmUnits("/usr/sbin/kcored", VmDirectories.Usual);

        string[] added = [.. UnitText.File(units.Vm(vm)).Split('\n').Except(UnitText.File(units.Vm(_vm)).Split('\n'), StringComparer.Ordinal)];

        Assert.Equal(
            ["DeviceAllow=/dev/disk/by-id/ata-Disk_S1 rw", "DeviceAllow=/dev/vfio/vfio rw", "DeviceAllow=char-vfio rw"],
            added.Where(line => line.StartsWith("DeviceAllow", StringComparison.Ordinal)));
        Assert.Contains(@"After=dev-disk-by\x2did-ata\x2dDisk_S1.device", added);
        Assert.Contains($"ExecStopPost=+/usr/sbin/kcored vm-release {vm.Name}", added);
        Assert.Equal(2, added.Single(line => line.StartsWith("ExecStartPre", StringComparison.Ordinal)).Split("--vm-device").Length - 1);
        Assert.Contains("TimeoutStopSec=60", units.Vm(vm with { IsWanted = false, StopSeconds = 0 }).ServiceLines);
        Assert.All(vm.Devices, device => Assert.Equal(device, VmDevice.Read(device.Write())));
    }

    [Fact]
    public void A_card_that_vfio_does_not_take_is_returned_to_the_host()
    {
        string card = _host.Card(Nic, "0200", "8086:1533", group: 2);
        _host.Put("/sys/bus/pci", ("drivers_probe", ""), ("drivers/igb/unbind", ""));
        _host.Link($"{card}/driver", "/sys/bus/pci/drivers/igb");
        string note = new VmDirectories(_folder.FullName, Path.Combine(_folder.FullName, "run")).TakenDevices("web");
        var claim = new DeviceClaim(_host.Files, note);

        Assert.Contains("vfio-pci does not take it", claim.Take("web", Attach(_vm, Nic).Devices, SystemUser.Root), StringComparison.Ordinal);
        Assert.Equal(("vfio-pci", Nic), (_host.Files.Text($"{card}/driver_override"), _host.Files.Text("/sys/bus/pci/drivers/igb/unbind")));

        claim.Return();
        Assert.Null(_host.Files.Text($"{card}/driver_override"));
        Assert.False(File.Exists(note));
    }

    [Fact]
    public async Task A_card_stays_with_vfio_after_a_stop_and_returns_when_it_is_detached_from_the_renamed_VM()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "giving a file to root needs root");
        string card = _host.Card(Nic, "0107", "1000:0097", group: 2), unbind = _host.Files.PathOf("/sys/bus/pci/drivers/sas/unbind");
        string probe = _host.Files.PathOf("/sys/bus/pci/drivers_probe");
        _host.Put("", ("sys/bus/pci/drivers/vfio-pci/unbind", ""), ("sys/bus/pci/drivers/sas/bind", ""), ("dev/vfio/2", ""));
        _host.Link($"{card}/driver", "/sys/bus/pci/drivers/sas");
        DeviceClaim ClaimOf(string vm) => new(_host.Files, Path.Combine(_folder.FullName, vm + ".devices"));

        // The pipes hold each write until this stand-in for the kernel has done its part.
        await Command.OutputAsync("mkfifo", unbind, probe);
        Task kernel = Command.OutputAsync(
            "sh", "-c", $"cat {unbind}; ln -sfn ../../../bus/pci/drivers/vfio-pci {_host.Files.PathOf(card)}/driver; cat {probe}");
        Assert.Null(ClaimOf("nas").Take("nas", Attach(_vm, Nic).Devices, SystemUser.Root));
        await kernel;
        File.Delete(probe);
        _host.Put("/sys/bus/pci", ("drivers_probe", ""));

        ClaimOf("nas").Return();
        Assert.Equal("vfio-pci", _host.Files.Text($"{card}/driver_override"));
        ClaimOf("files").ReturnCard(Nic);
        Assert.Equal((null, Nic), (_host.Files.Text($"{card}/driver_override"), _host.Files.Text("/sys/bus/pci/drivers_probe")));
    }

    [Theory]
    [InlineData("0600", null, DeviceInfo.Free)]
    [InlineData("0600", "k10temp", DeviceInfo.Unavailable)]
    [InlineData("0601", null, DeviceInfo.Unavailable)]
    public void Only_a_host_bridge_without_a_driver_may_be_in_the_group_of_a_card(string code, string? driver, string state)
    {
        string bridge = _host.Card("0000:00:03.0", code, "1022:1482", group: 1);
        _host.Card(Nic, "0302", "10de:20b5", group: 1);
        if (driver is not null)
        {
            _host.Link($"{bridge}/driver", $"/sys/bus/pci/drivers/{driver}");
        }

        Assert.Equal(state, Assert.Single(List()).State);
    }

    [Theory]
    [InlineData("0300", "host-port0")]
    [InlineData("0200", "host-port1")]
    public void Functions_in_separate_groups_share_a_slot_only_in_a_graphics_card(string code, string bus)
    {
        _host.Card("0000:03:00.0", code, "1002:731f", group: 1);
        _host.Card("0000:03:00.1", "0403", "1002:ab38", group: 2);

        IEnumerable<string> options = PassedDevices.Arguments(Launches.Web with { Devices = Attach(Attach(_vm, "03:00.1"), Nic).Devices });

        Assert.Contains($"host={Nic},id=host-pci1,bus={bus},addr=00.0", string.Join(' ', options), StringComparison.Ordinal);
    }

    [Fact]
    public void A_port_means_whatever_is_in_it_except_the_stick_of_another_VM()
    {
        _host.Usb("1-1", "1a6e:089a", null);
        _host.Usb("1-2", Stick, "A");
        VmRecord vm = Attach(_vm, "1-1"), other = Attach(_vm with { Id = 2, Name = "other" }, Stick, vm);
        string? ModelOf(VmRecord owner) => DeviceInventory.Of(Present, [vm, other]).Find(owner.Devices[0])?.Device.Model;

        _host.Usb("1-1", "18d1:9302", null);
        Assert.Equal("18d1:9302", ModelOf(vm));
        Assert.Equal(vm, Attach(_vm, vm.Devices[0].Id));
        Assert.Equal($"kctl detach device {vm.Name} usb@1-1", Refusal(other, "18d1:9302", vm).Next);

        _host.Unplug("1-2");
        _host.Usb("1-1", Stick, "A");
        Assert.Equal((null, Stick), (ModelOf(vm), ModelOf(other)));
        Assert.True(new DeviceChoice(Present, [other], "a").Detach(vm, "usb@1-1").Vm.Devices[0].IsLeaving);
    }

    [Fact]
    public void No_text_of_a_device_gets_into_its_id_or_its_name_unfiltered()
    {
        const string Characters = "aZ09 -_:.@,\"'\\$%;\t\u001bäこ/";
        var random = new Random(68);
        for (int round = 0; round < 100; round++)
        {
            string text = random.GetString(Characters, random.Next(200));
            _host.Put(_host.Usb("1-1", Stick, text), ("product", text));

            VmDevice device = Assert.Single(Present).Device;

            Assert.Matches("^[A-Za-z0-9_.:@-]{1,100}$", device.Id);
            Assert.Matches("^[ -~]{1,80}$", device.Name);
            Assert.Equal(device.Id, Assert.Single(Attach(_vm, device.Id).Devices).Id);
        }
    }

    private DeviceInfo[] List() => DeviceInventory.Of(Present, []) is var inventory ? [.. inventory.Unassigned.Select(d => inventory.Describe(d, "a"))] : [];

    private VmRecord Attach(VmRecord vm, string text, params ImmutableArray<VmRecord> others) => new DeviceChoice(Present, others, "a").Attach(vm, text).Vm;

    private Problem Refusal(VmRecord vm, string text, params ImmutableArray<VmRecord> others) =>
        Assert.Throws<RefusedException>(() => Attach(vm, text, others)).Problem;
}
