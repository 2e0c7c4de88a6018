using Kcore.TestKit;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>At a boot, systemd starts VMs without the daemon, so only real units show that they wait for the log.</summary>
public sealed class AbandonedVmUnitTests(VmHosts cluster) : HostsTest(cluster), IClassFixture<VmHosts>
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(5);

    [Trait("Category", "slow")]
    [Fact]
    public async Task A_host_that_boots_starts_its_VMs_except_one_that_was_given_up()
    {
        (SystemdHost lost, SystemdHost survivor) = (Cluster.Hosts[0], Cluster.Hosts[1]);
        BootSector.WriteImage(lost.PathOf("/root/sector.raw"));
        await Cluster.AgreeAsync(Limit);
        await UntilAsync(survivor, "test $(kctl get nodes | grep -c -e voter -e leader) = 3");
        await lost.RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1", "--wait");
        foreach (string vm in (string[])["db", "web"])
        {
            await lost.RunAsync(["kctl", .. TestVm.CreateWords(vm, "private", "/root/sector.raw", "--firmware", "bios")]);
        }

        await Cluster.AgreeAsync(Limit);
        await lost.PowerOffAsync();
        await UntilAsync(survivor, "curl --silent --fail --unix-socket /run/kcore/kcored.sock --request POST http://kcored/v1/vms/db/abandon");

        await lost.PowerOnAsync(Limit);

        await UntilAsync(lost, "systemctl is-active kcore-vm-web && kctl get disks | grep db-");
        Assert.DoesNotContain("Started ", await lost.RunAsync("journalctl", "--boot", "--unit", "kcore-vm-db"), StringComparison.Ordinal);
    }

    private static Task<TimeSpan> UntilAsync(SystemdHost host, string script) =>
        Until.SeenAsync(Limit, script, async () => await host.TryAsync("sh", "-c", script) is { ExitCode: not 0 } failed ? failed.ToString() : null);
}
