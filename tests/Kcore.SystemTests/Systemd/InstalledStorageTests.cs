using System.Security.Cryptography;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>The commands for storage and files with the package, where neither hypervisors nor the programs that read disks are root.</summary>
public sealed class InstalledStorageTests
{
    private const string Create = "kctl create vm --image /root/sector.raw --cpus 1 --memory 192 --disk 1 --firmware bios";

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(10);

    [Fact]
    public async Task Disks_reach_new_drives_and_never_a_place_where_their_VM_would_lose_them()
    {
        await using SystemdLan lan = await BootAsync(hasGuestFish: false);
        SystemdHost host = lan.Hosts[0];
        await HypervisorFiles.InstallAsync(host);
        await InstallAsync(host);

        await ReadNewDisksAsync(host);
        await UseNewDrivesAsync(host);
        await RefuseClosedStorageAsync(host);
        await RefuseEmptyMountPointsAsync(host);
        await lan.ThrowIfCrashedAsync();
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task A_file_returns_from_a_backup()
    {
        await using SystemdLan lan = await BootAsync(hasGuestFish: true);
        SystemdHost host = lan.Hosts[0];
        await InstallAsync(host);
        await RunAsync(host, $"""
            mkdir -p /root/guest/etc /root/guest/bin /root/fetched /srv/share
            echo 'LABEL=root / ext4 defaults' > /root/guest/etc/fstab
            echo 'of the guest' > /root/guest/etc/app.conf
            {Create} db --stopped
            mkfs.ext4 -q -F -L root -d /root/guest /var/lib/kcore-vm/vms/db/disk0.raw 32M
            kctl create schedule nightly --to /srv/share --new
            kctl backup vm db --schedule nightly --wait
            """);

        // The daemon reads the backups of a schedule, so its unit confines libguestfs.
        await RunAsync(host, "kctl restore file db /etc --schedule nightly --to /root/fetched");

        Assert.Equal("of the guest\n", await RunAsync(host, "cat /root/fetched/etc/app.conf"));
        await lan.ThrowIfCrashedAsync();
    }

    private static async Task ReadNewDisksAsync(SystemdHost host)
    {
        await RunAsync(host, $"mkdir /srv/share; {Create} one --stopped; kctl snapshot vm one");
        await RunAsync(host, $"{Create} two --stopped; kctl backup vm two --to /srv/share --new");

        // The daemon gives the disk back to the group only when it prepares a start.
        string closed = await RefusalAsync(host, "chmod 0 /var/lib/kcore-vm/vms/one/disk0.raw; kctl backup vm one --to /srv/share");
        Assert.Matches("qemu-nbd: .*Permission denied", closed);
    }

    private static async Task UseNewDrivesAsync(SystemdHost host)
    {
        await AddStorageAsync(host, "late", "/srv/late");
        await RunAsync(host, $"""
            {Create} db
            kctl attach disk db --size 16M --name data
            kctl stop vm db --force
            printf written | dd of=/var/lib/kcore-vm/vms/db/attached-data.raw conv=notrunc status=none
            kctl start vm db
            """);
        string process = await ProcessAsync(host);

        // One drive is mounted after the start of the VM, and two are configured after it.
        await RunAsync(host, "mount -t tmpfs -o mode=755,size=64m late /srv/late");
        await AddStorageAsync(host, "large", "/srv/hdd");
        await AddStorageAsync(host, "fast", "/srv/ssd");
        await RunAsync(host, "kctl move disk db data --storage late; test -f /srv/late/vms/db/attached-data.raw");
        await RunAsync(host, "kctl move disk db data --storage large");
        await RunAsync(host, "kctl attach disk db --size 16M --name log --storage fast");

        string open = await RunAsync(host, $"readlink /proc/{process}/fd/* | grep attached | sort");
        Assert.Equal("/srv/hdd/vms/db/attached-data.raw\n/srv/ssd/vms/db/attached-log.raw\n", open);
        await RunAsync(host, "kctl snapshot vm db --name moved; kctl backup vm db --to /srv/share");
        Assert.Equal(process, await ProcessAsync(host));

        await RunAsync(host, "kctl restore vm db --from /srv/share --as new --stopped; kctl rollback vm db/moved --force");
        await RunAsync(host, "kctl stop vm db --force; kctl start vm db");
        Assert.Equal("writtenwritten", await RunAsync(host, "head -q -c 7 /srv/hdd/vms/db/attached-data.raw /srv/hdd/vms/new/attached-data.raw"));
    }

    private static async Task RefuseClosedStorageAsync(SystemdHost host)
    {
        await RunAsync(host, "mkdir -m 700 /srv/usb");
        await AddStorageAsync(host, "usb", "/srv/usb/kcore");
        string[] commands =
        [
            "kctl move vm two --storage usb", "kctl move disk db data --storage usb", "kctl attach disk db --size 16M --storage usb",
            $"{Create} three --storage usb",
        ];
        foreach (string command in commands)
        {
            Assert.Contains("chmod o+x /srv/usb ", await RefusalAsync(host, command), StringComparison.Ordinal);
        }

        // The group is enough.
        await RunAsync(host, $"chgrp kcore-vm /srv/usb; chmod g+x /srv/usb; {commands[0]}; kctl start vm two");
    }

    private static async Task RefuseEmptyMountPointsAsync(SystemdHost host)
    {
        await RunAsync(host, "echo 'planned /srv/planned tmpfs mode=755,size=64m,nofail 0 0' >> /etc/fstab");
        await AddStorageAsync(host, "planned", "/srv/planned");
        string[] commands =
        [
            "kctl attach disk db --size 16M --storage planned", "kctl move disk db data --storage planned", $"{Create} three --storage planned",
        ];
        foreach (string command in commands)
        {
            Assert.Contains("Next: mount /srv/planned", await RefusalAsync(host, command), StringComparison.Ordinal);
        }

        Assert.Contains("probably not mounted", await RunAsync(host, "kctl get storage 2>&1"), StringComparison.Ordinal);
        Assert.Equal("", await RunAsync(host, "find /srv/planned -type f"));
        await RunAsync(host, $"mount /srv/planned; {string.Join("; ", commands)}");
    }

    private static Task<SystemdLan> BootAsync(bool hasGuestFish)
    {
        Skip.For(SystemdLan.WhyNot());
        RequiresVms.Hypervisor();
        return SystemdLan.BootAsync([DebianRelease.Bookworm], hasGuestFish: hasGuestFish);
    }

    private static async Task InstallAsync(SystemdHost host)
    {
        await InstalledCluster.InstallAsync(host, PackageFile.Find(), Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n");
        BootSector.WriteImage(host.PathOf("/root/sector.raw"));
        await Until.SeenAsync("the network 'default' exists", async () =>
            (await host.TryAsync("kctl", "describe", "network", "default")) is var shown && shown.ExitCode == 0 ? null : shown.ToString());
    }

    private static Task<string> AddStorageAsync(SystemdHost host, string name, string directory) => RunAsync(
        host, $"mkdir -p {directory}; sed -i 's|^storage:$|&\\n  {name}: {directory}|' /etc/kcore/kcored.yaml; systemctl restart kcored");

    private static async Task<string> ProcessAsync(SystemdHost host) =>
        (await RunAsync(host, "systemctl show --value --property=MainPID kcore-vm-db")).Trim();

    private static async Task<string> RunAsync(SystemdHost host, string script) =>
        (await host.TryAsync(["sh", "-euc", script], Timeout)).OrThrow().Stdout;

    private static async Task<string> RefusalAsync(SystemdHost host, string script)
    {
        CommandResult result = await host.TryAsync(["sh", "-euc", script], Timeout);
        Assert.True(result.ExitCode != 0, result.ToString());
        return result.Stderr;
    }
}
