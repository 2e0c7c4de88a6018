using System.Security.Cryptography;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>The bad days of <c>kctl cluster upgrade</c>, on two hosts without VMs. The command runs on the first one.</summary>
public sealed class UpgradeRepairTests
{
    private const string Package = InstalledCluster.PackageInHost, Settings = "/etc/kcore/kcored.yaml";

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    [Fact]
    public async Task A_broken_package_is_taken_back_and_a_host_without_a_daemon_gets_a_corrected_one()
    {
        await using SystemdLan lan = await InstallAsync();
        (SystemdHost first, SystemdHost second) = (lan.Hosts[0], lan.Hosts[1]);
        string version = await VersionAsync(second);
        await second.RunAsync("sh", "-c", $"echo '# edited' >> {Settings}");
        PackageVariant.PlanBrokenDaemon(lan);
        string broken = await PackageVariant.MakeAsync(first, Package, ".1", PackageVariant.BreakDaemon);
        string corrected = await PackageVariant.MakeAsync(first, Package, ".2", $"echo '# new' >> .{Settings}");

        CommandResult failed = await ClusterAsync(first, "upgrade", "--package", broken);

        Assert.Contains("journal: this build is broken", failed.Stderr, StringComparison.Ordinal);
        Assert.Contains($"node h2 runs version {version} again", failed.Stderr, StringComparison.Ordinal);
        Assert.Contains("this build is broken", await first.RunAsync("sh", "-c", failed.Stderr.Split("Next: ")[1]), StringComparison.Ordinal);
        Assert.Equal((4, version, version), (failed.ExitCode, await VersionAsync(first), await VersionAsync(second)));

        await second.RunAsync("sh", "-c", "cp --remove-destination /bin/false /usr/sbin/kcored; systemctl stop kcored");
        (await ClusterAsync(first, "upgrade", "--package", corrected)).OrThrow();

        Assert.Equal(($"{version}.2", $"{version}.2"), (await VersionAsync(first), await VersionAsync(second)));
        Assert.Equal("# new\n", await first.RunAsync("tail", "-n1", Settings));
        Assert.Equal("# edited\n", await second.RunAsync("tail", "-n1", Settings));
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task The_own_host_is_repaired_and_the_cluster_goes_back_to_the_kept_package()
    {
        await using SystemdLan lan = await InstallAsync();
        SystemdHost first = lan.Hosts[0];
        string version = await VersionAsync(first), later = await PackageVariant.MakeAsync(first, Package, ".1");
        (await ClusterAsync(first, "upgrade", "--package", later)).OrThrow();
        await first.RunAsync("sh", "-c", "cp --remove-destination /bin/false /usr/sbin/kcored; systemctl stop kcored");

        (await ClusterAsync(first, "upgrade", "--package", $"/var/lib/kcore/packages/kcore_{version}.deb")).OrThrow();

        foreach (SystemdHost host in lan.Hosts)
        {
            Assert.Equal((version, ""), (await VersionAsync(host), await host.RunAsync("dpkg", "--verify", "kcore")));
        }
    }

    [Fact]
    public async Task A_rolling_reboot_holds_the_lock_and_its_own_host_leaves_maintenance_mode_by_itself()
    {
        await using SystemdLan lan = await InstallAsync();
        (SystemdHost first, SystemdHost second) = (lan.Hosts[0], lan.Hosts[1]);

        Task<CommandResult> reboot = ClusterAsync(first, "reboot");
        Task ended = second.EndedAsync(Timeout);
        Assert.True(await Task.WhenAny(ended, reboot) == ended, reboot.IsCompleted ? $"{await reboot}" : "");
        CommandResult other = await first.TryAsync("sh", "-c", "flock --nonblock /run/kcore-upgrade.lock true || cat /run/kcore-upgrade.lock");
        Assert.StartsWith("process ", other.Stdout, StringComparison.Ordinal);
        await second.PowerOnAsync(Timeout);
        await first.EndedAsync(Timeout);
        await first.PowerOnAsync(Timeout);

        Assert.Contains("leaves maintenance mode by itself", (await reboot).Stderr, StringComparison.Ordinal);
        await Until.SeenAsync("no node is in maintenance mode, and the next boot ends none", async () =>
            await first.RunAsync("sh", "-c", "kctl get nodes; systemctl is-enabled kcore-refill || true") is var state
            && state.EndsWith("\ndisabled\n", StringComparison.Ordinal) && !state.Contains("drained", StringComparison.Ordinal) ? null : state);
    }

    private static async Task<SystemdLan> InstallAsync()
    {
        Skip.For(SystemdLan.WhyNot());
        SystemdLan lan = await SystemdLan.BootAsync(2);
        try
        {
            string key = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n";
            await RootLogin.AllowAsync(lan.Hosts[0], [.. lan.Hosts]);
            await Task.WhenAll(lan.Hosts.Select(async host =>
            {
                // The hosts reach no mirror, for which apt would wait.
                await host.RunAsync("sh", "-euc", "rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*; systemctl enable ssh");
                await InstalledCluster.InstallAsync(host, PackageFile.Find(), key);
            }));
            await Until.SeenAsync(Timeout, "two nodes", async () =>
                (await lan.Hosts[0].TryAsync("kctl", "get", "nodes")).Stdout is var nodes && nodes.Split("alive").Length == 3 ? null : nodes);
            return lan;
        }
        catch
        {
            await lan.DisposeAsync();
            throw;
        }
    }

    private static Task<CommandResult> ClusterAsync(SystemdHost host, params string[] words) =>
        host.TryAsync(["kctl", "cluster", .. words, "--timeout", "2m"], Timeout);

    /// <summary>Returns the version of the running daemon.</summary>
    private static async Task<string> VersionAsync(SystemdHost host) => (await host.RunAsync("kctl", "version")).Split("kcored ")[1].Split(' ')[0];
}
