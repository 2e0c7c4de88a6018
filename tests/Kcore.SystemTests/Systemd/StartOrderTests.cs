using Kcore.TestKit;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>systemd starts other VMs without the daemon, so only real units show that a VM waits after a reboot.</summary>
public sealed class StartOrderTests(VmHosts cluster) : HostsTest(cluster), IClassFixture<VmHosts>
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(5);

    private SystemdHost Host => Cluster.Hosts[0];

    [Trait("Category", "slow")]
    [Fact]
    public async Task After_a_reboot_a_renamed_VM_waits_until_a_VM_of_another_host_answers()
    {
        SystemdHost other = Cluster.Hosts[1];
        GuestImage tiny = await GuestImages.TinyAsync();
        Skip.For(tiny.MissingBecause);
        File.Copy(tiny.Path!, other.PathOf("/root/tiny.img"));
        BootSector.WriteImage(Host.PathOf("/root/sector.raw"));
        await UntilAsync("kctl status");
        await Host.RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1", "--wait");
        await other.RunAsync(["kctl", .. TestVm.CreateWords("db", "private", "/root/tiny.img", "--firmware", "bios", "--stopped")]);
        await Host.RunAsync(["kctl", .. TestVm.CreateWords("old", "private", "/root/sector.raw", "--firmware", "bios")]);
        await Host.RunAsync("sh", "-ec", "kctl stop vm old; kctl rename vm old app; kctl start vm app; kctl set vm app --after db --after-timeout 1h");

        await Host.ShutDownAsync("reboot", Limit);
        await Host.PowerOnAsync(Limit);

        await UntilAsync("kctl describe vm app | grep 'waits until'");
        Assert.Equal("inactive\n", (await Host.TryAsync("systemctl", "is-active", "kcore-vm-app")).Stdout);
        Assert.DoesNotContain("-old.", await Host.RunAsync("systemctl", "list-unit-files", "kcore-*"), StringComparison.Ordinal);
        await other.RunAsync("kctl", "start", "vm", "db");
        await UntilAsync("systemctl is-active kcore-vm-app");
    }

    private Task<TimeSpan> UntilAsync(string script) =>
        Until.SeenAsync(Limit, script, async () => await Host.TryAsync("sh", "-c", script) is { ExitCode: not 0 } failed ? failed.ToString() : null);
}
