using Kcore.RealTests.Hosts;
using Kcore.TestKit;

namespace Kcore.RealTests.Vms;

/// <summary>Backups and pruning where a share is no POSIX file system. h1 serves Samba and NFS 3, and takes over when h2 dies.</summary>
[Collection(OwnHosts.Name)]
public sealed class ShareFaultTests(ITestOutputHelper output)
{
    /// <summary>Windows reserves this name, so Samba lists the folder under another one.</summary>
    private const string Vm = "prn";
    private const string Disk = $"/var/lib/kcore-vm/vms/{Vm}/disk0.raw";
    private const string Smb = "smb://office@10.69.0.1/backup --share-password-file password", Nfs = "nfs://10.69.0.1/srv/nfs/url";

    /// <summary>A mount of the user, with the locks of NFS 3.</summary>
    private const string Mounted = "/mnt/nfs", Mount = $"mkdir -p {Mounted}; mount -o vers=3 10.69.0.1:/srv/nfs/mounted {Mounted}";
    private const string Change = $"dd if=/dev/urandom of={Disk} bs=64K seek=16 count=2 conv=notrunc,fsync status=none";

    [Fact]
    public async Task Pruning_survives_open_files_on_Samba_a_missing_lock_manager_and_a_dead_host_on_NFS_3()
    {
        Skip.For(RealCluster.WhyNot);
        string package = PackageFile.Find();
        RealImage trixie = await RealImage.PrepareAsync(DebianRelease.Trixie);
        HostQemu qemu = await HostQemu.ChooseAsync(trixie);
        await using RealLan lan = await RealLan.CreateAsync();
        RealHost nas = new(lan, qemu, trixie, 1), host = new(lan, qemu, trixie, 2);
        await Task.WhenAll(InstallAsync(nas, package), InstallAsync(host, package));
        await Task.WhenAll(ServeAsync(nas), RunAsync(host, $"""
            head -c 1M /dev/urandom > disk.raw
            kctl create vm {Vm} --image ./disk.raw --firmware bios --cpus 1 --memory 160 --disk 16M --stopped
            systemctl start rpc-statd
            """));

        await PruneOpenFilesAsync(host);
        await PruneWithoutLockManagerAsync(nas, host);
        await DieWhilePruningAsync(nas, host);
    }

    private static string BackUp(string place) => $"kctl backup vm {Vm} --to {place} --keep-last 1";

    private static string Prune(string place) =>
        $"{Change}; {BackUp(place)} -o json | jq -e '.[] | ., .notMerged == null and .damaged == null'";

    private static string Compare(string place, string copy) =>
        $"kctl restore vm {Vm} --from {place} --as {copy} --stopped; cmp {Disk} /var/lib/kcore-vm/vms/{copy}/disk0.raw";

    private static async Task InstallAsync(RealHost host, string package)
    {
        await host.CreateAsync();
        await host.ReceiveAsync(package, "kcore.deb");
        await host.RunAsync("apt-get install -qq ./kcore.deb; echo Secret-1 > password");
        await host.UntilAsync("kctl describe network default");
    }

    /// <summary>The lock manager is not registered at first.</summary>
    private Task ServeAsync(RealHost nas) => RunAsync(nas, """
        useradd office
        install -d -o office /srv/smb
        printf '%s\n' '[backup]' 'path = /srv/smb' 'read only = no' > /etc/samba/smb.conf
        cat password password | smbpasswd -sa office
        install -d -o nobody /srv/nfs/url /srv/nfs/mounted
        echo '/srv/nfs 10.69.0.0/24(rw,no_subtree_check)' > /etc/exports
        printf '%s\n' '[nfsd]' vers4=n vers4.0=n vers4.1=n vers4.2=n grace-time=10 >> /etc/nfs.conf
        modprobe lockd
        sysctl -q fs.nfs.nlm_grace_period=10
        systemctl start smbd rpc-statd nfs-server
        for version in 1 3 4; do rpcinfo -d nlockmgr $version; done
        """);

    /// <summary>
    /// The second client has a connection of its own. It reads the backup that is merged, and opens the new one when the merge begins.
    /// The kernel lacks the module for UTF-8.
    /// </summary>
    private Task PruneOpenFilesAsync(RealHost host) => RunAsync(host, $$"""
        echo 'install nls_utf8 /bin/false' > /etc/modprobe.d/nls.conf
        {{BackUp(Smb)}}
        mkdir /mnt/other tools
        PASSWD=Secret-1 mount.cifs //10.69.0.1/backup /mnt/other -o ro,nosharesock,closetimeo=0,actimeo=0,username=office
        cat > tools/qemu-img <<'TEXT'
        #!/bin/sh
        if [ "$1" = check ] && mkdir /run/opened 2> /dev/null; then
          systemd-run --quiet --unit reader --service-type notify -p NotifyAccess=all bash -ec \
            'for file in /mnt/other/{{Vm}}/*.qcow2 /mnt/other/{{Vm}}/*.sums; do exec {fd}< "$$file"; done
             systemd-notify --ready; exec sleep infinity'
        fi
        exec /usr/bin/qemu-img "$@"
        TEXT
        chmod +x tools/qemu-img

        # A server may refuse the merge. It must lose nothing.
        {{Change}}
        PATH=$PWD/tools:$PATH {{BackUp(Smb)}}
        systemctl is-active reader
        {{Compare(Smb, "while-open")}}
        systemctl stop reader
        umount /mnt/other
        {{Prune(Smb)}}
        {{Compare(Smb, "after-close")}}
        kctl backup list --from {{Smb}} -o json | jq -e '., map(.vm) == ["{{Vm}}"]'
        """);

    private async Task PruneWithoutLockManagerAsync(RealHost nas, RealHost host)
    {
        await RunAsync(host, $"""
            {BackUp(Nfs)}
            {Prune(Nfs)}
            {Mount}
            systemd-run --unit hanging -p KillSignal=KILL {BackUp(Mounted)}
            """);
        await host.UntilAsync("journalctl --unit hanging | grep 'does not answer a lock request'");
        await host.RunAsync($"systemctl stop hanging || true; umount --lazy {Mounted}");
        await nas.RunAsync("systemctl restart nfs-server; rpcinfo -p | grep nlockmgr");
    }

    /// <summary>A merge of a real disk takes minutes. These two wait at their first program.</summary>
    private async Task DieWhilePruningAsync(RealHost nas, RealHost host)
    {
        await RunAsync(host, $"""
            {Mount}
            {BackUp(Mounted)}
            {Change}
            printf '%s\n' '#!/bin/sh' '[ "$1" != check ] || exec sleep infinity' 'exec /usr/bin/qemu-img "$@"' > tools/qemu-img
            systemd-run --setenv PATH=$PWD/tools:$PATH {BackUp(Nfs)}
            systemd-run --setenv PATH=$PWD/tools:$PATH {BackUp(Mounted)}
            """);
        await host.UntilAsync("pgrep --count --full --exact 'sleep infinity' | grep -x 2");
        string sum = await host.RunAsync($"md5sum < {Disk}");
        await host.CutPowerAsync();

        await RunAsync(nas, $"""
            {Mount}
            kctl restore vm {Vm} --from {Nfs} --stopped 2>&1 | tee restore.log
            grep 'process [0-9]* on {host.Name}' restore.log
            {Compare(Mounted, "from-mount")}
            """);
        Assert.Equal(sum, await nas.RunAsync($"md5sum < {Disk}"));
        await RunAsync(nas, $"""
            {Prune(Nfs)}
            {Prune(Mounted)}
            {Compare(Mounted, "pruned")}
            test -z "$(find /srv/nfs -name '*.kcore-lock' -o -name expired-merge -o -name '*.yaml' -empty)"
            """);
    }

    private async Task RunAsync(RealHost host, string script) => output.WriteLine(await host.RunAsync($"exec 2>&1; date\n{script}"));
}
