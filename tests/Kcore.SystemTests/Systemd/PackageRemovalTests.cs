using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>Removing the package leaves guests connected. Purging it removes everything that Kcore created, and nothing else.</summary>
public abstract class PackageRemovalTests(WatchedCluster cluster) : HostsTest(cluster)
{
    [Fact]
    public async Task Removal_leaves_guests_connected_and_purge_leaves_the_host_as_before_byte_for_byte()
    {
        SystemdHost host = Cluster.Hosts[0];
        NicInfo[] nics = await Cluster.GuestsAsync();

        // One network of each further kind. The overlay and the network 'default' exist already.
        string[][] networks =
        [
            ["inside", "--type", "nat", "--gateway-ip", "10.82.0.1", "--publish", "8080:web:80"],
            ["office", "--type", "bridge", "--gateway-ip", "10.83.0.1", "--uplink", "eth1"],
            ["secret", "--type", "vxlan", "--gateway-ip", "10.84.0.1", "--encryption", "wireguard"],
        ];
        foreach (string[] network in networks)
        {
            await host.RunAsync(["kctl", "create", "network", .. network, "--wait", "--timeout", "50s"]);
            await host.RunAsync("kctl", "attach", "nic", "vm", "--network", network[0]);
        }

        PingReport pings = await InstalledCluster.PingWhileAsync(host, InstalledCluster.AddressOf(nics[2]), async () =>
        {
            CommandResult removed = await host.TryAsync(["dpkg", "--remove", "kcore"], TimeSpan.FromMinutes(1));
            Assert.True(removed.ExitCode == 0, removed.ToString());
            Assert.Contains("keep forwarding", removed.Stdout, StringComparison.Ordinal);
            Assert.NotEqual(0, (await host.TryAsync("systemctl", "is-active", "kcored.service")).ExitCode);
            Assert.False(File.Exists(host.PathOf("/usr/sbin/kcored")));
        });
        Assert.True(pings.Lost.Count == 0, pings.ToString());
        Assert.True(File.Exists(host.PathOf("/etc/kcore/cluster.key")));
        Assert.Contains("master kbr-office", await host.RunAsync("ip", "-o", "link", "show", "dev", "eth1"), StringComparison.Ordinal);
        Assert.Equal("active\n", await host.RunAsync("systemctl", "is-active", "kcore-wireguard.service"));

        CommandResult purged = await host.TryAsync(["dpkg", "--purge", "kcore"], TimeSpan.FromMinutes(1));
        Assert.True(purged.ExitCode == 0, purged.ToString());
        await Until.SeenAsync("the host is as it was", async () =>
            HostDump.Difference(((WatchedCluster)Cluster).Before, await WatchedCluster.LookAsync(host)));

        // Guests on the other two hosts still reach each other.
        CommandResult ping = await Cluster.Hosts[1].InNetnsAsync(
            "guest", "ping", "-c", "3", "-i", "0.1", "-W", "2", InstalledCluster.AddressOf(nics[2]));
        Assert.True(ping.ExitCode == 0, ping.ToString());
    }
}

/// <summary>The same test runs on Debian 13 in <see cref="TrixieTests"/>.</summary>
[Trait("Category", "slow")]
public sealed class BookwormRemovalTests(WatchedCluster cluster) : PackageRemovalTests(cluster), IClassFixture<WatchedCluster>;
