using Kcore.Transfers.Files;

namespace Kcore.Ctl.Tests;

public sealed class GuestMountTests
{
    private static readonly GuestDevices _devices = new(["disk0", "films", "data", "old-part2"], ["disk0", "data", "old-part2"])
    {
        Properties = [("/dev/sda15", "PART_ENTRY_UUID", "1111-aa"), ("/dev/sdb1", "LABEL", "data"), ("/dev/sdb1", "UUID", "2222")],
    };

    [Theory]
    [InlineData("PARTUUID=1111-aa", "/dev/sda15")]
    [InlineData("/dev/disk/by-partuuid/1111-aa", "/dev/sda15")]
    [InlineData("LABEL=\"data\"", "/dev/sdb1")]
    [InlineData("/dev/disk/by-uuid/2222", "/dev/sdb1")]
    [InlineData("UUID=data", null)]
    [InlineData("/dev/disk/by-id/virtio-data", "/dev/sdb")]
    [InlineData("/dev/disk/by-id/virtio-data-part1", "/dev/sdb1")]
    [InlineData("/dev/disk/by-id/virtio-old-part2", "/dev/sdc")]
    [InlineData("/dev/disk/by-id/virtio-films-part1", null)]
    [InlineData("/dev/vda2", "/dev/sda2")]
    [InlineData("/dev/vdc1", null)]
    [InlineData("nas:/export", null)]
    public void A_device_is_found_only_on_the_disk_that_the_guest_means(string source, string? expected) =>
        Assert.Equal(expected, _devices.Find(source));

    [Theory]
    [InlineData("virtio-scsi", "/dev/vda1", "/dev/sdb1")]
    [InlineData("ahci", "/dev/sda2", "/dev/sda2")]
    [InlineData("ahci", "/dev/sdb1", null)]
    [InlineData(null, "/dev/vda2", "/dev/sda2")]
    [InlineData(null, "/dev/sda2", null)]
    public void A_letter_counts_only_among_the_disks_with_its_driver(string? controller, string source, string? expected)
    {
        var vm = new Kcore.Contracts.CreateVmRequest { Name = "db", Controller = controller };
        var devices = new GuestDevices(["disk0", "data"], ["disk0", "data"]) { WithoutVirtioBlk = GuestDevices.WithoutVirtioBlkIn(vm) };

        Assert.Equal(expected, devices.Find(source));
    }

    [Fact]
    public void Any_later_letter_is_the_only_data_disk_unless_the_backup_omits_it()
    {
        Assert.Equal("/dev/sdb1", new GuestDevices(["disk0", "data"], ["disk0", "data"]).Find("/dev/vdc1"));
        Assert.Null(new GuestDevices(["disk0", "data"], ["disk0"]).Find("/dev/vdb1"));
    }

    [Fact]
    public void An_fstab_gives_the_lasting_file_systems_below_the_root()
    {
        FstabEntry[] entries = FstabEntry.BelowRoot(
            "# /dev/sda2 /old ext4\n#/dev/sda2 /old ext4\r\nPARTUUID=1 / ext4 rw 0 1\r\n\n"
            + "  UUID=2\t/srv/my\\040files/ btrfs noatime,subvol=@f\n"
            + "/dev/vdb /srv\nproc /proc proc\n/swap none swap sw\n/dev/sr0 /media/cdrom0 udf user,noauto\n"
            + "nas:/x /mnt/nas nfs noauto,x-systemd.automount\nbroken\n");

        Assert.Equal(["/srv", "/mnt/nas", "/srv/my files"], entries.Select(entry => entry.Point));
        Assert.Equal(["subvol=@f"], entries[^1].Subvolume);
    }
}
