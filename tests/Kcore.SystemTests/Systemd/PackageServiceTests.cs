using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>The package on three hosts: they form one cluster without further configuration, and connect guests.</summary>
[Collection(SharedHosts.Name)]
public sealed partial class PackageServiceTests(InstalledCluster cluster) : HostsTest(cluster)
{
    [Fact]
    public async Task The_service_reports_its_readiness_and_has_a_watchdog()
    {
        foreach (SystemdHost host in Cluster.Hosts)
        {
            string properties = await host.RunAsync(
                "systemctl", "show", "kcored.service", "--property=Type,ActiveState,UnitFileState,WatchdogUSec,KillMode");
            Assert.True(
                properties.Split('\n', StringSplitOptions.RemoveEmptyEntries).ToHashSet(StringComparer.Ordinal).SetEquals(
                [
                    "Type=notify", "ActiveState=active", "UnitFileState=enabled", "WatchdogUSec=30s", "KillMode=process",
                ]),
                properties + await host.JournalAsync("kcored.service"));
        }
    }

    [Fact]
    public async Task The_daemon_reports_the_version_of_the_package()
    {
        SystemdHost host = Cluster.Hosts[0];
        string version = await host.RunAsync("dpkg-query", "--show", "--showformat=${Version}", "kcore");
        Assert.Equal(version + "\n", await host.RunAsync("kcored", "--version"));
        Assert.Contains($"kcored {version} on node {host.Name}\n", await host.RunAsync("kctl", "version"), StringComparison.Ordinal);
        Assert.Matches(@"\nruntime \.NET \d+\.\d+\.\d+\n$", await host.RunAsync("kctl", "version"));
    }

    [Fact]
    public async Task The_manual_is_installed_with_all_files_that_it_links_to()
    {
        const string Manual = "/usr/share/doc/kcore";
        SystemdHost host = Cluster.Hosts[0];
        string[] installed = (await host.RunAsync("find", Manual, "-type", "f")).Split('\n', StringSplitOptions.RemoveEmptyEntries);
        IEnumerable<string> expected = Directory.GetFiles(Path.Combine(Repository.Root, "docs"), "*", SearchOption.AllDirectories)
            .Select(file => Path.GetRelativePath(Repository.Root, file))
            .Append("README.md");
        Assert.All(expected, file => Assert.Contains($"{Manual}/{file}", installed));

        foreach (string page in installed.Where(file => file.EndsWith(".md", StringComparison.Ordinal)))
        {
            foreach (Match link in RelativeLink().Matches(await File.ReadAllTextAsync(host.PathOf(page))).Cast<Match>())
            {
                string target = Path.GetFullPath(link.Groups["path"].Value, Path.GetDirectoryName(page)!);
                Assert.True(Path.Exists(host.PathOf(target)), $"{page} links to {target}, which the package does not have");
            }
        }
    }

    [Fact]
    public async Task Kubernetes_finds_the_plugin_in_its_own_directory() =>
        Assert.Equal(await Cluster.Hosts[0].RunAsync("realpath", "-e", "/usr/lib/cni/kcore"),
            await Cluster.Hosts[0].RunAsync("realpath", "-e", "/opt/cni/bin/kcore"));

    [Fact]
    public async Task The_socket_is_for_the_group_and_the_state_for_root()
    {
        SystemdHost host = Cluster.Hosts[0];
        Assert.Equal("root kcore 660\n", await host.RunAsync("stat", "-c", "%U %G %a", "/run/kcore/kcored.sock"));
        Assert.Equal("root 700\n", await host.RunAsync("stat", "-c", "%U %a", "/var/lib/kcore"));
        Assert.Equal("root 600\n", await host.RunAsync("stat", "-c", "%U %a", "/etc/kcore/cluster.key"));

        // Connect as the user nobody, first without and then with the group kcore.
        const int PermissionDenied = 5;
        CommandResult refused = await host.TryAsync("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "kctl", "get", "networks");
        Assert.True(refused.ExitCode == PermissionDenied, refused.ToString());
        Assert.EndsWith("\nNext: sudo kctl get networks\n", refused.Stderr, StringComparison.Ordinal);
        await host.RunAsync("setpriv", "--reuid=65534", "--regid=65534", "--groups=kcore", "kctl", "get", "networks");
    }

    [Fact]
    public async Task Nodes_with_one_key_find_each_other_and_their_guests_reach_each_other()
    {
        NicInfo[] nics = await Cluster.GuestsAsync();

        Assert.Equal(["10.250.0.2/24", "10.250.0.3/24", "10.250.0.4/24"], nics.Select(nic => nic.Address));
        foreach (SystemdHost host in Cluster.Hosts)
        {
            foreach (NicInfo nic in nics)
            {
                CommandResult ping = await host.InNetnsAsync("guest", "ping", "-c", "3", "-i", "0.1", "-W", "2", InstalledCluster.AddressOf(nic));
                Assert.True(ping.ExitCode == 0, ping.ToString());
            }
        }
    }

    [Fact]
    public async Task A_network_card_that_networkd_manages_stays_in_the_bridge_when_networkd_starts()
    {
        const string Settings = "/etc/systemd/network/10-lan.network";
        SystemdHost host = Cluster.Hosts[1];
        await Cluster.AgreeAsync(TimeSpan.FromSeconds(30));
        await host.RunAsync("ip", "link", "add", "eth1", "type", "veth", "peer", "name", "far1");
        await host.RunAsync("ip", "link", "set", "far1", "up");
        Directory.CreateDirectory(Path.GetDirectoryName(host.PathOf(Settings))!);
        await File.WriteAllTextAsync(host.PathOf(Settings), "[Match]\nName=eth1\n[Network]\nLinkLocalAddressing=no\n");
        try
        {
            await host.RunAsync("systemctl", "start", "systemd-networkd.service");
            await Until.SeenAsync("networkd manages the card", async () =>
                (await host.RunAsync("networkctl", "--no-pager", "status", "eth1")) is var said && said.Contains(Settings, StringComparison.Ordinal) ? null : said);
            await host.RunAsync(
                "kctl", "create", "network", "office", "--type", "bridge", "--gateway-ip", "10.85.0.1", "--uplink", "eth1", "--wait", "--timeout", "50s");

            await host.RunAsync("systemctl", "restart", "systemd-networkd.service");
            await Until.SeenAsync("networkd has configured the card again", async () =>
                (await host.RunAsync("networkctl", "--no-pager", "status", "eth1")) is var said && said.Contains("(configured)", StringComparison.Ordinal) ? null : said);
            Assert.Contains("master kbr-office", await host.RunAsync("ip", "-o", "link", "show", "dev", "eth1"), StringComparison.Ordinal);

            // If networkd had removed the card from the bridge, the data plane would have repaired and reported it.
            Assert.DoesNotContain("kbr-office", string.Join('\n', (await host.RunAsync("kctl", "events")).Split('\n').Where(l => l.Contains("Drift", StringComparison.Ordinal))), StringComparison.Ordinal);
            await host.RunAsync("kctl", "delete", "network", "office");
            await Until.SeenAsync("the drop-in is gone", async () =>
                (await host.RunAsync("find", "/run/systemd/network", "-name", "kcore-*")) is { Length: > 0 } left ? left : null);
        }
        finally
        {
            await host.TryAsync("systemctl", "stop", "systemd-networkd.socket", "systemd-networkd.service");
            File.Delete(host.PathOf(Settings));
            await host.RunAsync("ip", "link", "delete", "eth1");
        }
    }

    [Fact]
    public async Task The_journal_knows_who_changed_what_and_how_serious_a_line_is()
    {
        await Cluster.GuestsAsync();

        string told = await Cluster.Hosts[0].RunAsync("journalctl", "--unit=kcored", "--priority=info..info", "--output=cat", "--no-pager");

        Assert.Matches(@"POST /v1/networks by pid \d+ uid 0 gid 0: 200\n", told);
    }

    [Fact]
    public async Task Every_command_answers_on_every_host_and_a_deleted_network_leaves_no_device()
    {
        await Cluster.GuestsAsync();
        SystemdHost first = Cluster.Hosts[0];
        await Task.WhenAll(Cluster.Hosts.Select(EmptyPlanAsync));
        string[] before = await Task.WhenAll(Cluster.Hosts.Select(OurDevicesAsync));
        await first.RunAsync("kctl", "create", "network", "second", "--gateway-ip", "10.251.0.1", "--type", "vxlan", "--wait");
        Assert.Contains("NetworkCreated", await first.RunAsync("kctl", "events"), StringComparison.Ordinal);
        foreach (SystemdHost host in Cluster.Hosts)
        {
            await host.RunAsync("kctl", "attach", "nic", $"vm-{host.Name}", "--network", "second");
            await host.RunAsync("kctl", "status");
            Assert.Contains("second", await host.RunAsync("kctl", "get", "networks"), StringComparison.Ordinal);
            Assert.Contains(host.Name, await host.RunAsync("kctl", "get", "nodes"), StringComparison.Ordinal);
            Assert.Contains($"vm-{host.Name}", await host.RunAsync("kctl", "get", "nics", "--network", "second"), StringComparison.Ordinal);
            Assert.Contains("10.251.0.1", await host.RunAsync("kctl", "describe", "network", "second"), StringComparison.Ordinal);
            Assert.Contains("eth0", await host.RunAsync("kctl", "describe", "node"), StringComparison.Ordinal);
            // Every node records its own actions as events.
            Assert.Contains($"NIC vm-{host.Name} on second has 10.251.0.", await host.RunAsync("kctl", "events"), StringComparison.Ordinal);
            Assert.Contains("second", (await host.RunAsync("kctl", "get", "networks", "-o", "name")).Split('\n'));

            // udev has processed every device of Kcore and changed none. Otherwise the plan would revert the change.
            await host.RunAsync("udevadm", "settle");
            foreach (string device in await DevicesAsync(host))
            {
                Assert.Contains(
                    "/systemd/network/50-kcore.link\n",
                    await host.RunAsync("udevadm", "info", "--query=property", $"/sys/class/net/{device}"),
                    StringComparison.Ordinal);
            }

            await EmptyPlanAsync(host);
            Assert.DoesNotMatch("DriftRepaired.*second", await host.RunAsync("kctl", "events"));
        }

        foreach (SystemdHost host in Cluster.Hosts)
        {
            await host.RunAsync("kctl", "detach", "nic", $"vm-{host.Name}", "--network", "second");
        }

        await first.RunAsync("kctl", "delete", "network", "second");
        for (int i = 0; i < before.Length; i++)
        {
            SystemdHost host = Cluster.Hosts[i];
            string expected = before[i];
            await Until.SeenAsync($"the devices on {host.Name} as before", async () =>
                await OurDevicesAsync(host) is var seen && string.Equals(seen, expected, StringComparison.Ordinal) ? null : seen);
        }
    }

    [Theory]
    [InlineData("kbr-probe", "bridge")]
    [InlineData("kb-8dd1fe39", "bridge")]
    [InlineData("vxlan15999", "vxlan", "id", "15999", "dstport", "4789")]
    [InlineData("kv-8dd1fe39", "veth")]
    [InlineData("tap-0123abcd", "veth")]
    public async Task Udev_does_not_change_devices_with_our_names(string device, params string[] kind)
    {
        SystemdHost host = Cluster.Hosts[2];
        await host.RunAsync(["ip", "link", "add", device, "type", .. kind]);
        try
        {
            await host.RunAsync("udevadm", "settle");
            string properties = await host.RunAsync("udevadm", "info", "--query=property", $"/sys/class/net/{device}");
            Assert.Contains("/systemd/network/50-kcore.link\n", properties, StringComparison.Ordinal);
            // 1 means the random MAC of the kernel (NET_ADDR_RANDOM). A MAC set by udev would be 3 (NET_ADDR_SET).
            Assert.Equal("1\n", await host.RunAsync("cat", $"/sys/class/net/{device}/addr_assign_type"));
        }
        finally
        {
            await host.RunAsync("ip", "link", "delete", device);
        }
    }

    [Fact]
    public async Task Networkd_does_not_configure_our_devices_even_if_a_wildcard_matches_them()
    {
        SystemdHost host = Cluster.Hosts[2];
        await File.WriteAllTextAsync(
            host.PathOf("/etc/systemd/network/90-wildcard.network"),
            "[Match]\nName=kbr-* other-*\n\n[Network]\nAddress=192.0.2.1/24\nLinkLocalAddressing=no\nConfigureWithoutCarrier=yes\n");
        await host.RunAsync("systemctl", "start", "systemd-networkd.service");
        try
        {
            await host.RunAsync("ip", "link", "add", "kbr-probe", "type", "bridge");
            await host.RunAsync("ip", "link", "add", "other-probe", "type", "bridge");
            await Until.SeenAsync("networkd configures the bridge that is not ours", async () =>
                await host.RunAsync("ip", "-4", "-o", "address", "show", "dev", "other-probe") is { Length: > 0 } ? null : "no address");
            Assert.Equal("", await host.RunAsync("ip", "-4", "-o", "address", "show", "dev", "kbr-probe"));
            Assert.Contains("unmanaged", await host.RunAsync("networkctl", "--no-legend", "list", "kbr-probe"), StringComparison.Ordinal);
        }
        finally
        {
            await host.TryAsync("ip", "link", "delete", "kbr-probe");
            await host.TryAsync("ip", "link", "delete", "other-probe");
            await host.RunAsync("systemctl", "stop", "systemd-networkd.service", "systemd-networkd.socket");
        }
    }

    [Fact]
    public async Task A_nic_without_a_namespace_is_a_tap_on_the_bridge()
    {
        await Cluster.GuestsAsync();
        SystemdHost host = Cluster.Hosts[2];
        NicInfo nic = await TapAsync(host, "web-01");
        // The device name is derived from the names of the NIC and the network.
        Assert.Equal("tap-0b9d9f06", nic.Device);
        Assert.Contains("tun type tap", await host.RunAsync("ip", "-d", "link", "show", "dev", nic.Device), StringComparison.Ordinal);
        Assert.Contains("master kbr-private", await host.RunAsync("ip", "link", "show", "dev", nic.Device), StringComparison.Ordinal);
        await host.RunAsync("kctl", "detach", "nic", "web-01", "--network", "private");
        Assert.NotEqual(0, (await host.TryAsync("ip", "link", "show", "dev", nic.Device)).ExitCode);
    }

    [Fact]
    public async Task Restarting_and_reinstalling_the_daemon_loses_no_packet()
    {
        NicInfo[] nics = await Cluster.GuestsAsync();
        SystemdHost host = Cluster.Hosts[0];
        string before = await host.RunAsync("systemctl", "show", "-P", "MainPID", "kcored.service");
        PingReport pings = await InstalledCluster.PingWhileAsync(host, InstalledCluster.AddressOf(nics[1]), async () =>
        {
            await host.RunAsync("systemctl", "restart", "kcored.service");
            await Cluster.AgreeAsync(TimeSpan.FromSeconds(30));
            (await host.TryAsync(["dpkg", "--install", "/root/kcore.deb"], TimeSpan.FromMinutes(2))).OrThrow();
            await Cluster.AgreeAsync(TimeSpan.FromSeconds(30));
        });
        Assert.NotEqual(before, await host.RunAsync("systemctl", "show", "-P", "MainPID", "kcored.service"));
        Assert.True(pings.Lost.Count == 0, pings.ToString());
        await EmptyPlanAsync(host);
    }

    private static Task<string> OurDevicesAsync(SystemdHost host) =>
        host.RunAsync("ip", "-o", "link", "show", "group", InstalledCluster.DeviceGroup);

    private static async Task<string[]> DevicesAsync(SystemdHost host) =>
        [.. (await OurDevicesAsync(host)).Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => line.Split([':', '@'])[1].Trim())];

    [GeneratedRegex(@"\]\((?<path>[^():# ]+)[#)]", RegexOptions.None, matchTimeoutMilliseconds: 10_000)]
    private static partial Regex RelativeLink();

    private static Task EmptyPlanAsync(SystemdHost host) =>
        Until.SeenAsync($"an empty plan on {host.Name}", async () =>
            await host.TryAsync("kctl", "plan") is { ExitCode: not 0 } plan ? plan.ToString() : null);

    private static async Task<NicInfo> TapAsync(SystemdHost host, string name) =>
        System.Text.Json.JsonSerializer.Deserialize(
            await host.RunAsync("kctl", "attach", "nic", name, "--network", "private", "-o", "json"),
            ApiJson.Default.NicInfo)!;
}
