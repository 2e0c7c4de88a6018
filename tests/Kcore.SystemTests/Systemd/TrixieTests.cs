using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>The package on Debian 13: hosts form a cluster, all types of networks connect guests, and purging the package leaves nothing behind.</summary>
[Trait("Category", "slow")]
public sealed class TrixieTests(TrixieTests.TrixieCluster cluster) : PackageRemovalTests(cluster), IClassFixture<TrixieTests.TrixieCluster>
{
    [Fact]
    public async Task Lintian_finds_no_problem_in_the_package()
    {
        // lintian needs a current directory that exists in the host.
        CommandResult report = await Cluster.Hosts[2].TryAsync(
            ["sh", "-c", $"cd / && lintian --allow-root --display-info {InstalledCluster.PackageInHost}"], TimeSpan.FromMinutes(3));

        // Some overrides are only for the lintian of Debian 12.
        Assert.DoesNotContain(
            report.Stdout.Split('\n'), line => line.Contains(": kcore: ", StringComparison.Ordinal) && !line.Contains("unused-override", StringComparison.Ordinal));
        Assert.True(report.ExitCode == 0, report.ToString());
    }

    [Fact]
    public async Task The_hypervisor_of_Debian_runs_a_VM_that_answers()
    {
        string image = await RequiresVms.TinyAsync();
        SystemdHost host = Cluster.Hosts[1];
        await Cluster.GuestsAsync();
        File.Copy(image, host.PathOf("/root/tiny.raw"));

        // The network of this host needs no quorum. The other test may already have removed the only voter.
        VmSummary vm = JsonSerializer.Deserialize(
            await host.RunAsync("kctl", "create", "vm", "web-01", "--image", "/root/tiny.raw", "--cpus", "1", "--memory", "192", "--disk", "1", "-o", "json"),
            ApiJson.Default.VmReceipt)!.Vm;

        await Until.SeenAsync(TimeSpan.FromMinutes(2), "the VM answers its host", async () =>
            await host.TryAsync("ping", "-c", "1", "-W", "1", vm.Address!) is { ExitCode: not 0 } ping ? ping.ToString() : null);
    }

    public sealed class TrixieCluster : WatchedCluster
    {
        private protected override DebianRelease Release => DebianRelease.Trixie;
    }
}
