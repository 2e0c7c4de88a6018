using System.Net.NetworkInformation;
using System.Text.Json;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms.Drivers;

/// <summary>Devices that a guest can get while it runs.</summary>
public sealed class HotPlugTests
{
    private static readonly VmLaunchNic Backup = new("tap-0b9d9f07", PhysicalAddress.Parse("52:54:00:0b:9d:a0"), 1500) { Port = 9, Id = "nic-backup" };
    private static readonly PluggedDisk Data = new("disk-data", 3, "/srv/a,b/attached-data.raw", "data", HasDirectIo: true);

    [Fact]
    public void A_VM_of_an_older_version_keeps_its_devices_and_their_addresses()
    {
        VmCommand command = QemuCommand.For(Launches.Web, Launches.Full);

        // QEMU gives each device of this list the next free address.
        Assert.Equal(
            [
                "virtio-blk-pci,drive=disk0,id=disk0,bootindex=1,werror=enospc,rerror=report",
                "virtio-blk-pci,drive=seed,id=seed",
                "virtio-net-pci,netdev=nic0,mac=52:54:00:0b:9d:9f,host_mtu=1450,romfile=",
                "virtio-rng-pci",
                "pvpanic",
                "virtio-serial-pci",
                "virtserialport,chardev=agent,name=org.qemu.guest_agent.0",
            ],
            command.After("-device"));
    }

    [Fact]
    public void Ports_and_data_disks_follow_all_other_devices_at_fixed_addresses()
    {
        VmCommand plain = QemuCommand.For(Launches.Web, Launches.Full);
        VmCommand command = QemuCommand.For(Launches.Web with { HasPorts = true, PluggedDisks = [Data] }, Launches.Full);

        Assert.Equal<string>(plain.Arguments, command.Arguments[..plain.Arguments.Length]);
        string[] added = command.After("-device")[plain.After("-device").Length..];
        Assert.Equal(VmRecord.Ports + 1, added.Length);
        Assert.Equal("pcie-root-port,id=port0,bus=pcie.0,addr=0x18.0,multifunction=on,chassis=1,io-reserve=0", added[0]);
        Assert.Equal("pcie-root-port,id=port15,bus=pcie.0,addr=0x19.7,multifunction=on,chassis=16,io-reserve=0", added[15]);
        Assert.Equal("virtio-blk-pci,bus=port3,drive=disk-data,id=disk-data,serial=data,werror=enospc,rerror=report", added[16]);
        Assert.Equal(Data.Path, JsonElement.Parse(command.After("-blockdev")[^1]).GetProperty("file").GetProperty("filename").GetString());
    }

    [Fact]
    public void A_NIC_with_a_port_is_the_same_device_at_the_start_and_later()
    {
        VmCommand command = QemuCommand.For(Launches.Web with { HasPorts = true, Nics = [Backup, .. Launches.Web.Nics] }, Launches.Full);
        Assert.Equal(["tap,id=nic0,ifname=tap-0b9d9f06,script=no,downscript=no,vhost=on", "tap,id=nic-backup,ifname=tap-0b9d9f07,script=no,downscript=no,vhost=on"], command.After("-netdev"));
        Assert.Equal("virtio-net-pci,bus=port9,netdev=nic-backup,id=nic-backup,mac=52:54:00:0b:9d:a0,host_mtu=1500,romfile=", command.After("-device")[^1]);
        Assert.Equal(
            """{"type":"tap","id":"nic-backup","ifname":"tap-0b9d9f07","script":"no","downscript":"no","vhost":true}""", HotPlug.Backend(Backup, HotPlug.HasVhost(command.Arguments)).ToJsonString());
        Assert.Contains("\"host_mtu\":1500", HotPlug.Device(Backup).ToJsonString(), StringComparison.Ordinal);
    }

    [Fact]
    public void A_running_guest_moves_without_the_devices_that_it_had_at_its_start()
    {
        VmLaunch launch = Launches.Web with { HasPorts = true };
        VmLaunch with = launch with { PluggedDisks = [Data, Data with { Id = "disk-2", Port = 4 }], Nics = [.. launch.Nics, Backup] };
        Assert.Equal<string>(QemuCommand.For(launch, Launches.Full).Arguments, HotPlug.WithoutDevices(QemuCommand.For(with, Launches.Full).Arguments));
    }
}
