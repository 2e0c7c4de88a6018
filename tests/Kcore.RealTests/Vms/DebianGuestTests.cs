using System.Globalization;
using Kcore.RealTests.Hosts;
using Kcore.TestKit.Vms;
using Xunit.Sdk;

namespace Kcore.RealTests.Vms;

/// <summary>Debian as a guest, with its own drivers and the guest agent of QEMU. One test does all steps, because this guest needs minutes to boot.</summary>
public sealed class DebianGuestTests(RealCluster cluster, ITestOutputHelper output) : RealTest(cluster, output)
{
    /// <summary>The agent runs this hook before a freeze, as it runs those of databases.</summary>
    private const string SlowFreeze = """
        printf '%s\n' '#!/bin/sh' '[ $1 = thaw ] || sleep 25' | install /dev/stdin /usr/local/sbin/slow-freeze
        mkdir -p /etc/qemu
        printf '%s\n' '[general]' fsfreeze-hook=/usr/local/sbin/slow-freeze > /etc/qemu/qemu-ga.conf
        systemctl restart qemu-guest-agent
        """;

    private const string UserData = """
        printf '%s\n' '#cloud-config' 'disable_root: false' "ssh_authorized_keys: [$(cat .ssh/id_ed25519.pub)]" 'runcmd: [echo >> /first-boots]' > user-data
        """;

    private const string Identity = "cat /etc/ssh/ssh_host_ed25519_key.pub; wc -l /first-boots";

    [Fact]
    public async Task The_guest_can_write_after_a_slow_freeze_returns_free_memory_and_gets_another_key()
    {
        GuestImage debian = await GuestImages.DebianAsync();
        await H1.ReceiveAsync(debian.Path ?? throw SkipException.ForSkip(debian.MissingBecause!), "debian");
        await H1.RunAsync(UserData);
        string address = await CreateVmAsync("debian", "--image /root/debian --cpus 1 --memory 1024 --disk 2G --user-data user-data");
        string InGuest(string script) => $"timeout 120 ssh root@{address} sh -e <<'GUEST'\n{script}\nGUEST";
        await H1.UntilAsync(InGuest(SlowFreeze));

        string backup = await ChangeAsync(H1, "mkdir /srv/backup; kctl backup vm debian --to /srv/backup --new", "rm -r /srv/backup");
        await H1.RunAsync(InGuest("touch /written; sync /written"));
        Assert.Contains("file systems complete", backup, StringComparison.Ordinal);

        Assert.NotEqual(Guid.Empty, Guid.Parse(await H1.RunAsync(InGuest("cat /sys/class/dmi/id/product_uuid"))));

        string resident = $"awk '$1 == \"VmRSS:\" {{ print int($2 / 1024) }}' /proc/{PidOf("debian")}/status";
        await H1.RunAsync(InGuest("mount -t tmpfs -o size=600M none /mnt; fallocate --length 512M /mnt/file"));
        int full = int.Parse(await H1.RunAsync(resident), CultureInfo.InvariantCulture);
        await H1.RunAsync(InGuest("umount /mnt"));
        string freed = await H1.UntilAsync($"now=$({resident}); echo $now; ((now < {full} - 400))", TimeSpan.FromMinutes(2));
        Output.WriteLine($"After the guest had freed 512 MiB, its hypervisor went from {full} MiB to {freed} MiB.");

        string before = await H1.RunAsync(InGuest(Identity));
        await ChangeAsync(H1, "ssh-keygen -q -t ed25519 -N '' -f new-key", "rm new-key new-key.pub");
        await H1.RunAsync("kctl set vm debian --ssh-key new-key.pub --password secret; kctl restart vm debian");
        string WithKey(string key, string user, string command) =>
            $"timeout 120 ssh -o BatchMode=yes -o IdentitiesOnly=yes -i {key} {user}@{address} '{command}'";
        await H1.UntilAsync(WithKey("new-key", "debian", "cloud-init status --wait"), TimeSpan.FromMinutes(7));
        Assert.Equal(before, await H1.RunAsync(WithKey("new-key", "root", Identity)));
        Assert.StartsWith("debian P ", await H1.RunAsync(WithKey("new-key", "root", "passwd --status debian")), StringComparison.Ordinal);
        foreach (string user in (string[])["debian", "root"])
        {
            Assert.Contains("Permission denied", (await H1.TryAsync(WithKey(".ssh/id_ed25519", user, "true") + " 2>&1")).Stdout, StringComparison.Ordinal);
        }
    }
}
