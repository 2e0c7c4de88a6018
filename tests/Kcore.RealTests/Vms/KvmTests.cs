using Kcore.RealTests.Hosts;
using Kcore.TestKit.Vms;

namespace Kcore.RealTests.Vms;

/// <summary>VMs with KVM and vhost. Each test takes one guest through several steps, because a guest of an emulated host needs a minute to boot.</summary>
public sealed class KvmTests(RealCluster cluster, ITestOutputHelper output) : RealTest(cluster, output)
{
    [Fact]
    public async Task A_VM_with_KVM_and_vhost_moves_from_btrfs_on_Debian_12_to_an_older_processor_on_Debian_13_while_it_runs()
    {
        const string Model = "grep -m 1 -P '^model\\t' /proc/cpuinfo";
        Assert.NotEqual(await H1.RunAsync(Model), await H2.RunAsync(Model));
        Output.WriteLine(await H1.UntilAsync("{ kctl doctor || true; } | grep 'because h2 cannot run'"));
        string address = await CreateVmAsync("mover", "--image tiny --cpus 2 --memory 192 --disk 1G");
        await AssertAcceleratedAsync(H1, "mover");
        await GetAsync(H1, address, "cgi-bin/fill?4");
        string boot = await BootIdAsync(address);

        await H1.RunAsync("kctl move vm mover --to h2");

        await AssertAcceleratedAsync(H2, "mover");
        Assert.StartsWith("Nehalem-v", await H2.RunAsync("kctl describe vm mover -o json | jq -r .cpuType"), StringComparison.Ordinal);
        string[] cpu = (await H2.RunAsync($"tr '\\0' '\\n' < /proc/{PidOf("mover")}/cmdline | grep '^Nehalem-v'")).Trim().Split(',');
        Assert.Contains("avx2=on", cpu);
        Assert.DoesNotContain("aes=on", cpu);
        Assert.Equal(boot, await BootIdAsync(address));
        await Cluster.HealthyAsync();
    }

    [Fact]
    public async Task A_VM_returns_with_its_data_after_a_reboot_and_after_a_power_cut()
    {
        string address = await CreateVmAsync("lasting");
        await WriteAsync("lasting", address, "before-reboot");

        await H1.RebootAsync();
        await ReadAsync(H1, address, "before-reboot");

        await GetAsync(H1, address, "cgi-bin/disk?data=before-cut");
        await H1.CutPowerAsync();
        await H1.PowerOnAsync();
        await ReadAsync(H1, address, "before-cut");
        await Cluster.HealthyAsync();
    }

    [Fact]
    public async Task A_backup_on_NFS_restores_the_data()
    {
        await ChangeAsync(
            H3,
            $"install -d -o nobody /srv/share; systemctl start nfs-server; exportfs -o rw,no_subtree_check {H1.Address}:/srv/share",
            "systemctl stop nfs-server");
        await ChangeAsync(H1, $"mkdir -p /mnt/share; mount -t nfs4 {H3.Address}:/srv/share /mnt/share", "umount /mnt/share");
        string address = await CreateVmAsync("saved");
        await WriteAsync("saved", address, "first");
        await H1.RunAsync("kctl backup vm saved --to /mnt/share");
        await GetAsync(H1, address, "cgi-bin/disk?data=second");

        await H1.RunAsync("kctl backup vm saved --to /mnt/share; kctl delete vm saved --force; kctl restore vm saved --from /mnt/share");

        await ReadAsync(H1, address, "second");
    }

    /// <summary>With O_DIRECT, btrfs of Linux 6.1 stores a wrong checksum if the guest changes a buffer during the write.</summary>
    [Fact]
    public async Task A_disk_on_btrfs_is_written_through_the_page_cache()
    {
        const int Direct = 0x4000;
        await ChangeAsync(H1, "kctl create vm cached --network private --image tiny --cpus 1 --memory 192 --disk 1G", "kctl delete vm cached --force");

        string flags = await H1.UntilAsync($$"""
            cd /proc/{{PidOf("cached")}}
            for file in $(find fd -lname '*/disk0.raw' -printf '%f '); do awk '$1 == "flags:" { print $2 }' fdinfo/$file; done | grep .
            """);

        Assert.All(flags.Split('\n'), octal => Assert.Equal(0, Convert.ToInt32(octal, 8) & Direct));
    }

    [Theory]
    [InlineData("h1")]
    [InlineData("h2")]
    public async Task A_hypervisor_reaches_only_its_own_VM(string name)
    {
        RealHost host = Cluster.Hosts.Single(h => h.Name == name);

        // This boot sector halts the processor. Without one, the BIOS would keep the host busy while it tries to boot from the network.
        await host.RunAsync(@"{ printf '\xfa\xf4'; head -c 508 /dev/zero; printf '\x55\xaa'; } > halts; truncate --size 1M halts");
        foreach (string vm in (string[])["own", "other", "off"])
        {
            await ChangeAsync(
                host,
                $"kctl create vm {vm} --network private --image /root/halts --firmware bios --cpus 1 --memory 192 {(vm == "off" ? "--stopped" : "")}",
                $"kctl delete vm {vm} --force");
        }

        Assert.Equal(Confinement.Expected, await host.RunAsync(Confinement.Script("own", "other", "off")));
    }

    internal static async Task AssertAcceleratedAsync(RealHost host, string vm)
    {
        string files = await host.RunAsync($"find /proc/{PidOf(vm)}/fd -type l -printf '%l\\n'");
        Assert.Contains("anon_inode:kvm-vm", files, StringComparison.Ordinal);
        Assert.Contains("/dev/vhost-net", files, StringComparison.Ordinal);
    }

    private static async Task ReadAsync(RealHost from, string address, string expected) =>
        Assert.Equal($"64 MiB: {expected}", await GetAsync(from, address, "cgi-bin/disk?data"));

    /// <summary>Gives the VM the disk <c>data</c>, and lets the guest write and flush a text there.</summary>
    private async Task WriteAsync(string vm, string address, string text)
    {
        await H1.RunAsync($"kctl attach disk {vm} --name data --size 64M");
        await H1.UntilAsync($"curl --silent --max-time 60 'http://{address}/cgi-bin/disk?data={text}' | grep {text}");
    }

    private async Task<string> BootIdAsync(string address) => (await GetAsync(H3, address, "cgi-bin/observe")).Split(' ')[0];
}
