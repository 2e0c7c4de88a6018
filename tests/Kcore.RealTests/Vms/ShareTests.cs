using Kcore.RealTests.Hosts;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.RealTests.Vms;

/// <summary>Backups on the kernel's NFS server, which squashes root, and on Samba. h1 is the server, and h3 replaces h2.</summary>
[Collection(OwnHosts.Name)]
public sealed class ShareTests(ITestOutputHelper output)
{
    private const string Nfs = "nfs://10.69.0.1/srv/nfs", Smb = "'smb://office@10.69.0.1/backup$/my vms' --share-password-file password";
    private const string Password = "correct, horse%n$x";
    private const string BackUp = "kctl backup vm --all --schedule nfs --wait; kctl backup vm --all --schedule smb --wait";
    private const string Change = "dd if=/dev/urandom of=$(echo /var/lib/kcore-vm/vms/*/disk0.raw) bs=1M seek=1 count=2 conv=notrunc";
    private const string Sums = "md5sum /var/lib/kcore-vm/vms/*/disk0.raw | cut -c -32";
    private const string IsIdle = "kctl get schedules -o json | jq -e '., all(.state != \"Running\")'";

    [Fact]
    public async Task Schedules_survive_a_restart_and_the_death_of_their_servers_and_a_new_host_restores_from_the_URL()
    {
        Skip.For(RealCluster.WhyNot);
        string package = PackageFile.Find();
        RealImage trixie = await RealImage.PrepareAsync(DebianRelease.Trixie);
        HostQemu qemu = await HostQemu.ChooseAsync(trixie);
        await using RealLan lan = await RealLan.CreateAsync();
        RealHost nas = new(lan, qemu, trixie, 1), host = new(lan, qemu, trixie, 2), heir = new(lan, qemu, trixie, 3);
        await Task.WhenAll(ServeAsync(nas), InstallAsync(host, package));

        await CreateSchedulesAsync(host);
        await ListWhileUnmountingAsync(host);
        await PruneAsync(host, Nfs);
        await PruneAsync(host, Smb);

        // Without a lease, the client passes the locks of QEMU to the server.
        await nas.RunAsync("echo 'oplocks = no' >> /etc/samba/smb.conf; systemctl restart smbd");
        await PruneAsync(host, Smb);
        await nas.RunAsync("sed -i /oplocks/d /etc/samba/smb.conf");

        await RestartServersAsync(nas, host);
        await RebootWithoutServersAsync(lan, nas, host);
        await RunAsync(host, $"{Change}; kctl rename vm web shop; {BackUp}");
        await nas.RunAsync("ls -d /srv/nfs/shop '/srv/smb/my vms/shop'");
        await host.UntilAsync("! grep -r horse /run/kcore-shares /run/systemd/system && ! grep kcore-shares /proc/mounts");
        Assert.DoesNotContain("horse", await host.RunAsync("journalctl; kctl get tasks -o json"), StringComparison.Ordinal);
        string sum = await host.RunAsync(Sums);
        await host.CutPowerAsync();

        await InstallAsync(heir, package);
        await RunAsync(heir, $"kctl restore vm --all --from {Smb}; kctl restore vm shop --from {Nfs} --as second --stopped");
        Assert.Equal($"{sum}\n{sum}", await heir.RunAsync(Sums));
        await RunAsync(heir, BackUp.Replace("--all", "shop", StringComparison.Ordinal));
    }

    /// <summary>After a restart, NFS grants no locks during its grace period. The usual one would make the test longer.</summary>
    private static async Task ServeAsync(RealHost nas)
    {
        await nas.CreateAsync();
        await nas.RunAsync($"""
            useradd office
            install -d -o office '/srv/smb/my vms'
            printf '%s\n' '[backup$]' 'path = /srv/smb' 'read only = no' > /etc/samba/smb.conf
            printf '%s\n' '{Password}' '{Password}' | smbpasswd -sa office
            install -d -o nobody /srv/nfs
            mkdir /srv/nfs/.closed
            echo '/srv/nfs 10.69.0.0/24(rw,no_subtree_check)' > /etc/exports
            printf '%s\n' '[nfsd]' grace-time=30 lease-time=30 >> /etc/nfs.conf
            systemctl start smbd nfs-server
            """);
    }

    private static async Task InstallAsync(RealHost host, string package)
    {
        await host.CreateAsync();
        await host.ReceiveAsync(package, "kcore.deb");
        await host.RunAsync($"apt-get install -qq ./kcore.deb; echo '{Password}' > password");
        await host.UntilAsync("kctl describe network default");
    }

    /// <summary>Mounts the shares as another node would, and locks the backups of the VM until the unit <c>other</c> stops.</summary>
    private static async Task LockAsync(RealHost nas)
    {
        await nas.RunAsync($"""
            mkdir -p /mnt/nfs /mnt/smb
            mount {nas.Address}:/srv/nfs /mnt/nfs
            PASSWD='{Password}' mount.cifs '//{nas.Address}/backup$/my vms' /mnt/smb -o username=office
            systemd-run --collect --unit other --service-type notify -p NotifyAccess=all -p TimeoutSec=7min \
              -p 'ExecStopPost=umount /mnt/nfs /mnt/smb' \
              sh -ec 'exec 3<> /mnt/nfs/web/lock 4<> /mnt/smb/web/lock; flock 3; flock 4; systemd-notify --ready; exec sleep infinity'
            """);
    }

    /// <summary>Leaves both schedules with mounted shares, in a backup that waits for the lock.</summary>
    private static async Task HoldBackupsAsync(RealHost nas, RealHost host)
    {
        await LockAsync(nas);
        await host.RunAsync(BackUp.Replace(" --wait", "", StringComparison.Ordinal));
        await host.UntilAsync("kctl get tasks -o json | tee /dev/stderr | grep -c 'another command uses' | grep -x 2");
    }

    private async Task CreateSchedulesAsync(RealHost host)
    {
        // The VM stays off, so the test can change and compare its disk. No time of the schedules comes during the test.
        await RunAsync(host, $"""
            head -c 4M /dev/zero > empty.raw
            kctl create vm web --image ./empty.raw --firmware bios --cpus 1 --memory 160 --disk 16M --stopped
            kctl create schedule nfs --to {Nfs} --check --at $(date -d -1hour +%H:00)
            kctl create schedule smb --to {Smb} --check --at $(date -d -1hour +%H:00)
            {BackUp}
            """);

        await RefusedAsync(host, $"kctl set schedule nfs --to {Nfs}/missing", "No such file or directory");
        await RefusedAsync(host, $"kctl set schedule nfs --to {Nfs}/.closed", "root_squash");
    }

    /// <summary>A helper of umount(8) holds the unmount until the next job has asked for the share.</summary>
    private async Task ListWhileUnmountingAsync(RealHost host)
    {
        await host.UntilAsync("! grep kcore-shares /proc/mounts");
        await RunAsync(host, $"""
            cat > /sbin/umount.cifs <<'TEXT'
            #!/bin/sh
            rm "$0"
            until systemctl list-jobs | grep -q kcore-share-; do sleep 0.5; done
            exec umount --internal-only "$@"
            TEXT
            chmod +x /sbin/umount.cifs
            kctl backup list --from {Smb}
            while [ -e /sbin/umount.cifs ]; do sleep 0.2; done
            kctl backup list --from {Smb}
            """);
    }

    private async Task PruneAsync(RealHost host, string share)
    {
        string backUp = $"{Change}; kctl backup vm web --to {share} --keep-last 1 -o json";
        await RunAsync(host, $"{backUp}; {backUp} | jq -e '.[] | ., .notMerged == null and .backups == 2'");
    }

    private async Task RestartServersAsync(RealHost nas, RealHost host)
    {
        await HoldBackupsAsync(nas, host);
        await RefusedAsync(host, "echo wrong horse | kctl set schedule smb --share-password-file -", "Permission denied");
        await nas.RunAsync("systemctl restart smbd nfs-server; systemctl stop other");
        await host.UntilAsync(IsIdle);
        await RunAsync(host, $"{Change}; {BackUp}");
    }

    private async Task RebootWithoutServersAsync(RealLan lan, RealHost nas, RealHost host)
    {
        await HoldBackupsAsync(nas, host);
        await lan.RunAsync($"ip link set {nas.Name}eth0 nomaster");
        await RunAsync(host, "kctl start vm web; kctl stop vm web --force; grep kcore-shares /proc/mounts");

        await host.RebootAsync();

        await host.UntilAsync("kctl get schedules -o json | jq -e '., all(.state == \"Failed\")'");
        await RunAsync(host, "kctl get schedules; journalctl --boot -1 --lines 40");
        await RefusedAsync(host, "kctl backup list web --schedule smb", "cannot be mounted");
        await lan.RunAsync($"ip link set {nas.Name}eth0 master switch");
        await nas.UntilAsync("systemctl stop other");
        await host.UntilAsync(IsIdle);
    }

    private async Task RunAsync(RealHost host, string script) => output.WriteLine(await host.RunAsync($"exec 2>&1; date\n{script}"));

    private async Task RefusedAsync(RealHost host, string command, string reason)
    {
        CommandResult result = await host.TryAsync(command);
        output.WriteLine(result.Stderr);
        Assert.NotEqual(0, result.ExitCode);
        Assert.Contains(reason, result.Stderr, StringComparison.Ordinal);
    }
}
