using System.Security.Cryptography;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>Running VMs move between hosts with different versions of Debian and its QEMU.</summary>
[Trait("Category", "slow")]
public sealed class MixedReleaseTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);

    [Fact]
    public async Task A_running_VM_moves_from_Debian_12_to_13_and_is_refused_by_the_older_hypervisor()
    {
        Skip.For(SystemdLan.WhyNot());
        string image = await RequiresVms.TinyAsync();
        await using SystemdLan lan = await SystemdLan.BootAsync([DebianRelease.Bookworm, DebianRelease.Trixie]);
        SystemdHost older = lan.Hosts[0], newer = lan.Hosts[1];

        // The image of Debian 13 contains its hypervisor.
        await HypervisorFiles.InstallAsync(older);
        string key = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n";
        foreach (SystemdHost host in lan.Hosts)
        {
            await InstalledCluster.InstallAsync(host, PackageFile.Find(), key);
        }

        await Until.SeenAsync(Timeout, "both hosts are one cluster", async () =>
            (await older.TryAsync("kctl", "get", "nodes")) is var nodes && nodes.Stdout.Split('\n').Count(l => l.Contains("alive", StringComparison.Ordinal)) == 2 ? null : nodes.ToString());
        await older.RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1", "--wait");
        File.Copy(image, older.PathOf("/root/tiny.raw"));
        await RunAsync(older, "kctl", "create", "vm", "web-01", "--network", "private", "--image", "/root/tiny.raw", "--cpus", "1", "--memory", "192", "--disk", "1");
        await BootedOnceAsync(older);

        await RunAsync(older, "kctl", "move", "vm", "web-01", "--to", newer.Name);
        await RunsOnAsync(newer);

        CommandResult refused = await older.TryAsync(["kctl", "move", "vm", "web-01", "--to", older.Name], Timeout);
        Assert.True(refused.ExitCode != 0 && refused.Stderr.Contains("is older than", StringComparison.Ordinal), refused.ToString());
        await RunsOnAsync(newer);
    }

    /// <summary>Checks that the guest answers on this host, and has not booted again.</summary>
    private static async Task RunsOnAsync(SystemdHost host)
    {
        VmDetail vm = JsonSerializer.Deserialize(await host.RunAsync("kctl", "describe", "vm", "web-01", "-o", "json"), ApiJson.Default.VmDetail)!;
        Assert.Equal((host.Name, "Running"), (vm.Summary.Node, vm.Summary.State));
        await host.RunAsync("ping", "-c", "3", "-W", "5", vm.Summary.Address!);
        await BootedOnceAsync(host);
    }

    private static Task BootedOnceAsync(SystemdHost host) => Until.SeenAsync(Timeout, "the guest has booted once", async () =>
        await host.RunAsync("kctl", "console", "vm", "web-01", "--log") is var log && log.Split('\n').Count(l => l.StartsWith(TestVm.ReadyLine, StringComparison.Ordinal)) == 1 ? null : log);

    private static async Task<string> RunAsync(SystemdHost host, params string[] command) => (await host.TryAsync(command, Timeout)).OrThrow().Stdout;
}
