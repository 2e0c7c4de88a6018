using System.Security.Cryptography;
using System.Text.RegularExpressions;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>
/// Kcore does not disturb Docker, libvirt's default network, a WireGuard server, dnsmasq and another VXLAN tunnel on the same host, from the
/// installation to the purge. Not tested: VMs of libvirt (a namespace is on their bridge instead), and the kernel modules of WireGuard and
/// br_netfilter.
/// </summary>
public sealed partial class NeighbourTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task Docker_libvirt_WireGuard_dnsmasq_and_another_VXLAN_work_all_the_time_and_the_purged_host_is_as_before()
    {
        Skip.For(SystemdLan.WhyNot());
        await using SystemdLan lan = await SystemdLan.BootAsync(2);
        SystemdHost host = lan.Hosts[0], peer = lan.Hosts[1];
        await Neighbours.StartAsync(host, peer);
        await HostDump.SettledAsync(command => host.TryAsync(command));
        await using ServiceWatch watch = Neighbours.Watch(host, peer);
        string before = await LookAsync(host);

        string key = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n";

        // The administrator of this host has set "firewall: report", and runs the suggested commands.
        const string Report = "/etc/systemd/system/kcored.service.d/firewall.conf";
        Directory.CreateDirectory(host.PathOf("/etc/systemd/system/kcored.service.d"));
        await File.WriteAllTextAsync(host.PathOf(Report), "[Service]\nEnvironment=KCORE_NODE__FIREWALL=report\n");
        await Task.WhenAll(lan.Hosts.Select(h => InstalledCluster.InstallAsync(h, PackageFile.Find(), key)));
        await UseAsync(host, peer);
        await host.RunAsync("rm", Report);
        CommandResult purged = await host.TryAsync(["dpkg", "--purge", "kcore"], TimeSpan.FromMinutes(1));
        Assert.True(purged.ExitCode == 0, purged.ToString());
        foreach (string rule in ((string[])["default", "plain", "secret", "inside"]).SelectMany(RulesOf))
        {
            await host.RunAsync("sh", "-c", $"iptables -D {rule}");
        }

        string failures = await watch.FailuresAsync();
        Assert.True(failures.Length == 0, failures);
        await Until.SeenAsync(Timeout, "the host is as it was", async () => HostDump.Difference(before, await LookAsync(host)));
    }

    /// <summary>Does what an administrator does, including the commands that <c>kctl status</c> shows.</summary>
    private static async Task UseAsync(SystemdHost host, SystemdHost peer)
    {
        await SaysAsync(host, "2 alive");
        await AllowAsync(host, "default");

        await host.RunAsync("kctl", "create", "network", "secret", "--type", "vxlan", "--gateway-ip", "10.84.0.1", "--encryption", "wireguard");
        await SaysAsync(host, $"UDP {Neighbours.WireguardPort} is in use by wireguard-go", "set wireguardPort: 51821");
        await host.RunAsync("sed", "-i", "s/^ *#wireguardPort:.*/  wireguardPort: 51821/", "/etc/kcore/kcored.yaml");
        await host.RunAsync("systemctl", "restart", "kcored.service");

        await host.RunAsync("kctl", "create", "network", "plain", "--type", "vxlan", "--gateway-ip", "10.83.0.1", "--wait", "--timeout", "30s");
        await host.RunAsync("kctl", "create", "network", "inside", "--type", "nat", "--gateway-ip", "10.82.0.1", "--publish", "8080:web:80", "--wait", "--timeout", "30s");
        await AllowAsync(host, "plain", "secret", "inside");
        await AttachAsync(host, "web", "inside");
        foreach (string network in (string[])["plain", "secret"])
        {
            await AttachAsync(host, $"{network}-1", network);
            string address = await AttachAsync(peer, $"{network}-2", network);
            await ReachesAsync(host, $"{network}-1", address);
        }

        await ReachesAsync(host, "web", peer.Address.ToString());
        await SaysAsync(host, "Health:    ok");
    }

    private static string[] RulesOf(string network) =>
        [$"DOCKER-USER -i kbr-{network} -j ACCEPT", $"DOCKER-USER -o kbr-{network} -j ACCEPT"];

    private static async Task AllowAsync(SystemdHost host, params string[] networks)
    {
        string[] commands = [.. networks.SelectMany(RulesOf).Select(rule => $"iptables -I {rule}")];
        await Until.SeenAsync(Timeout, "kctl doctor lists the commands", async () =>
        {
            string report = (await host.TryAsync("kctl", "doctor")).Stdout;
            return commands.All(command => report.Contains(command, StringComparison.Ordinal)) ? null : report;
        });
        await host.RunAsync("sh", "-ec", string.Join('\n', commands));
    }

    /// <summary>Attaches a NIC to a namespace of the same name.</summary>
    /// <returns>Its address.</returns>
    private static async Task<string> AttachAsync(SystemdHost host, string name, string network)
    {
        await host.RunAsync("ip", "netns", "add", name);
        string said = await host.RunAsync("kctl", "attach", "nic", name, "--network", network, "--netns", name);
        return said.Split('\n').First(l => l.StartsWith("Address:", StringComparison.Ordinal)).Split(' ')[^1].Split('/')[0];
    }

    private static Task ReachesAsync(SystemdHost host, string netns, string address) => Until.SeenAsync(Timeout, $"{netns} reaches {address}", async () =>
        await host.InNetnsAsync(netns, "ping", "-c", "1", "-W", "1", address) is { ExitCode: not 0 } ping ? ping.ToString() : null);

    private static Task SaysAsync(SystemdHost host, params string[] words) => Until.SeenAsync(Timeout, $"kctl status says {string.Join(" and ", words)}", async () =>
        (await host.TryAsync("kctl", "status")).Stdout is var said && words.All(w => said.Contains(w, StringComparison.Ordinal)) ? null : said);

    private static async Task<string> LookAsync(SystemdHost host)
    {
        await host.RunAsync("udevadm", "settle");
        string state = await HostDump.TakeAsync(command => host.TryAsync(command)) + await host.RunAsync("ss", "-Hlntup");

        return Passing().Replace(state, "");
    }

    /// <summary>
    /// Matches state that changes by itself: the age of learned addresses, the spanning tree of libvirt's bridge, and the queue lengths of sockets.
    /// </summary>
    [GeneratedRegex(@" stale|ageing_time \d+|topology_change\w* \d|(?<=UNCONN|LISTEN) +\d+ +\d+", RegexOptions.None, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Passing();
}
