using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.HighAvailability;

namespace Kcore.Daemon.Tests.Platform;

public sealed class NetworkMountsTests
{
    private const ulong Device = 52;

    [Theory]
    [InlineData("nfs4 nas:/volume1/node-a rw,vers=4.2,clientaddr=192.168.1.10,addr=192.168.1.9", "nas 192.168.1.9")]
    [InlineData("nfs 192.168.1.9:/vms rw,vers=3,mountaddr=192.168.1.8,addr=192.168.1.9", "192.168.1.9")]
    [InlineData("nfs4 [fd00::9]:/vms rw,addr=fd00::9", "fd00::9")]
    [InlineData(@"cifs //NAS/my\040vms rw,addr=192.168.1.9", "NAS 192.168.1.9")]
    [InlineData("fuse.sshfs root@nas:/vms rw", "nas")]
    [InlineData("ext4 /dev/sda1 rw", "")]
    [InlineData("zfs tank/vms rw", "")]
    [InlineData("ceph 192.168.1.5:6789:/ rw", "")]
    public void Only_a_network_file_system_has_a_server(string mount, string expected) =>
        Assert.Equal(expected, string.Join(' ', ServerOf(mount)));

    [Theory]
    [InlineData("nfs4 nas:/a rw,addr=192.168.1.9", "nfs4 nas:/b rw,addr=192.168.1.9", "both on the NAS nas")]
    [InlineData("nfs4 nas:/a rw,addr=192.168.1.9", "cifs //nas.home.arpa/b rw,addr=192.168.1.9", "both on the NAS 192.168.1.9")]
    [InlineData("nfs4 nas:/a rw,addr=192.168.1.9", "cifs //NAS/b rw,addr=10.0.0.9", "both on the NAS nas")]
    [InlineData("nfs4 nas:/a rw,addr=192.168.1.9", "nfs4 other:/a rw,addr=192.168.1.8", null)]
    [InlineData("nfs4 nas:/a rw,addr=192.168.1.9", "ext4 /dev/sda1 rw", null)]
    [InlineData("ext4 /dev/sda1 rw", "ext4 /dev/sda1 rw", null)]
    [InlineData("ext4 /dev/sda1 rw", null, null)]
    [InlineData("nfs4 nas:/a rw,addr=192.168.1.9", null, "node b needs an upgrade")]
    public void A_disk_and_its_replica_must_not_depend_on_one_server(string disk, string? replica, string? expected)
    {
        string? doubt = DiskServers.Doubt(ServerOf(disk), replica is null ? null : ServerOf(replica), "b");
        Assert.Equal(expected is null, doubt is null);
        Assert.Contains(expected ?? "", doubt ?? "", StringComparison.Ordinal);
    }

    [Fact]
    public void The_server_is_found_among_other_mounts_and_optional_fields()
    {
        var random = new Random(1);
        for (int round = 0; round < 200; round++)
        {
            (uint Major, uint Minor)[] devices =
                [.. Enumerable.Range(0, 8).Select(i => ((uint)random.Next(3), (uint)((random.Next(30) * 8) + i)))];
            string[] lines =
            [
                .. devices.Select((device, i) => $"{i} 1 {device.Major}:{device.Minor} / /mnt/{i} rw "
                    + string.Concat(Enumerable.Repeat("shared:1 ", random.Next(3))) + $"- nfs nas{i}:/vms rw,addr=10.0.0.{i}"),
            ];
            int meant = random.Next(devices.Length);
            ulong fileSystem = ((ulong)devices[meant].Major << 32) | devices[meant].Minor;
            Assert.Equal($"nas{meant} 10.0.0.{meant}", string.Join(' ', NetworkMounts.ServerOf(fileSystem, lines)));
        }
    }

    private static string[] ServerOf(string mount) =>
        [.. NetworkMounts.ServerOf(Device, ["25 1 8:1 / / rw - ext4 /dev/sda1 rw", $"40 25 0:{Device} / /mnt/nas rw shared:9 - {mount}"])];
}
