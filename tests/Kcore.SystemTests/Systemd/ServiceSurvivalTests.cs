using System.Text.Json;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>systemd restarts the service after every kind of failure, and guests stay connected meanwhile.</summary>
[Collection(SharedHosts.Name)]
public sealed class ServiceSurvivalTests(InstalledCluster cluster) : HostsTest(cluster)
{
    private const string Unit = "kcored.service";
    private const string MeshUnit = "kcore-wireguard.service";
    private static readonly TimeSpan Timeout = Until.Timeout;

    [Fact]
    public async Task A_daemon_that_somebody_ends_by_hand_comes_back_and_a_hang_up_does_not_end_it()
    {
        SystemdHost host = Cluster.Hosts[2];
        string before = await PropertyAsync(host, "MainPID");

        await host.RunAsync("kill", "-HUP", before);
        await host.RunAsync("kctl", "get", "nodes");
        Assert.Equal(before, await PropertyAsync(host, "MainPID"));

        host.Crashes.Plan("0/SUCCESS");
        await host.RunAsync("kill", "-TERM", before);
        await RestartedAsync(host, before);
    }

    [Fact]
    public async Task A_killed_daemon_is_started_again_and_no_packet_is_lost()
    {
        NicInfo[] nics = await Cluster.GuestsAsync();
        SystemdHost host = Cluster.Hosts[1];
        string before = await PropertyAsync(host, "MainPID");
        int restarts = int.Parse(await PropertyAsync(host, "NRestarts"), System.Globalization.CultureInfo.InvariantCulture);
        string links = await host.RunAsync("ip", "-o", "link", "show", "group", InstalledCluster.DeviceGroup);

        PingReport pings = await InstalledCluster.PingWhileAsync(host, InstalledCluster.AddressOf(nics[0]), async () =>
        {
            host.Crashes.Plan("9/KILL");
            await host.RunAsync("kill", "-KILL", before);
            await RestartedAsync(host, before);
            await Cluster.AgreeAsync(Timeout);
        });

        Assert.True(pings.Lost.Count == 0, pings.ToString());
        Assert.Equal($"{restarts + 1}", await PropertyAsync(host, "NRestarts"));
        await NothingToDoAsync(host);
        Assert.Equal(links, await host.RunAsync("ip", "-o", "link", "show", "group", InstalledCluster.DeviceGroup));
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task A_daemon_that_hangs_is_replaced_by_the_watchdog_and_no_packet_is_lost()
    {
        NicInfo[] nics = await Cluster.GuestsAsync();
        SystemdHost host = Cluster.Hosts[1];
        const string DropIn = "/run/systemd/system/kcored.service.d/watchdog.conf";
        Directory.CreateDirectory(host.PathOf("/run/systemd/system/kcored.service.d"));
        await File.WriteAllTextAsync(host.PathOf(DropIn), "[Service]\nWatchdogSec=6\n");
        try
        {
            await host.RunAsync("systemctl", "daemon-reload");
            await host.RunAsync("systemctl", "restart", Unit);
            string before = await PropertyAsync(host, "MainPID");

            // The watchdog does not restart a healthy daemon.
            await Task.Delay(TimeSpan.FromSeconds(8));
            Assert.Equal(before, await PropertyAsync(host, "MainPID"));

            PingReport pings = await InstalledCluster.PingWhileAsync(host, InstalledCluster.AddressOf(nics[0]), async () =>
            {
                host.Crashes.Plan("6/ABRT");
                await host.RunAsync("kill", "-STOP", before);
                await RestartedAsync(host, before);
                await Cluster.AgreeAsync(Timeout);
            });
            Assert.True(pings.Lost.Count == 0, pings.ToString());
            Assert.Contains("Watchdog timeout", await host.JournalAsync(Unit), StringComparison.Ordinal);
        }
        finally
        {
            File.Delete(host.PathOf(DropIn));
            await host.RunAsync("systemctl", "daemon-reload");
            await host.RunAsync("systemctl", "restart", Unit);
        }
    }

    [Fact]
    public async Task A_mistake_in_the_configuration_is_named_and_not_tried_again_and_again()
    {
        await Cluster.GuestsAsync();
        SystemdHost host = Cluster.Hosts[2];
        string file = host.PathOf("/etc/kcore/kcored.yaml");
        string shipped = await File.ReadAllTextAsync(file);
        try
        {
            host.Crashes.Plan("2/INVALIDARGUMENT");
            await File.WriteAllTextAsync(file, shipped.Replace("cluster:\n", "cluster:\n  gosipPort: 7946\n", StringComparison.Ordinal));
            Assert.NotEqual(0, (await host.TryAsync("systemctl", "restart", Unit)).ExitCode);
            await Task.Delay(TimeSpan.FromSeconds(2));
            Assert.Equal("failed", await PropertyAsync(host, "ActiveState"));
            Assert.Contains("unknown setting 'cluster.gosipPort'", await host.JournalAsync(Unit), StringComparison.Ordinal);
        }
        finally
        {
            await File.WriteAllTextAsync(file, shipped);
            await host.RunAsync("systemctl", "restart", Unit);
        }

        await Cluster.AgreeAsync(Timeout);
        await NothingToDoAsync(host);
    }

    [Fact]
    public async Task A_host_that_lost_power_comes_back_with_its_leases_and_its_guests()
    {
        NicInfo[] nics = await Cluster.GuestsAsync();
        // Power off the leader. The other nodes must replace it, and it must recover its log.
        StatusReport status = JsonSerializer.Deserialize(
            (await Cluster.Hosts[0].TryAsync("kctl", "status", "-o", "json")).Stdout, ApiJson.Default.StatusReport)!;
        int index = Cluster.Hosts.ToList().FindIndex(host => host.Name == status.Consensus.Leader);
        Assert.True(index >= 0, $"no leader: {status.Consensus}");
        SystemdHost host = Cluster.Hosts[index];
        SystemdHost other = Cluster.Hosts[(index + 1) % 3];
        NicInfo tap = Nic(await host.RunAsync("kctl", "attach", "nic", "vm", "--network", "private", "-o", "json"));

        await host.PowerOffAsync();
        await host.PowerOnAsync(TimeSpan.FromSeconds(60));
        await Cluster.AgreeAsync(Timeout);

        // The daemon restores the TAP device with the same name by itself. The namespace belongs to the guest, so the guest must create it again.
        await Until.SeenAsync(Timeout, "the TAP is back on its bridge", async () =>
        {
            CommandResult link = await host.TryAsync("ip", "link", "show", "dev", tap.Device);
            return link.Stdout.Contains("master kbr-private", StringComparison.Ordinal) ? null : link.ToString();
        });
        await host.RunAsync("ip", "netns", "add", "guest");
        string address = InstalledCluster.AddressOf(nics[index]);
        await Until.SeenAsync(Timeout, "the guest has its interface again", async () =>
        {
            CommandResult seen = await host.InNetnsAsync("guest", "ip", "-o", "address", "show", "dev", "eth0");
            return seen.Stdout.Contains($" {address}/24 ", StringComparison.Ordinal) ? null : seen.ToString();
        });
        CommandResult ping = await other.InNetnsAsync("guest", "ping", "-c", "3", "-i", "0.1", "-W", "2", address);
        Assert.True(ping.ExitCode == 0, ping.ToString());

        NicInfo[] after = JsonSerializer.Deserialize(
            await host.RunAsync("kctl", "get", "nics", "-o", "json"), ApiJson.Default.ImmutableArrayNicInfo).ToArray();
        foreach (NicInfo expected in nics.Append(tap))
        {
            NicInfo seen = Assert.Single(after, nic => nic.Name == expected.Name);
            Assert.Equal((expected.Address, expected.Mac, expected.AttachmentId), (seen.Address, seen.Mac, seen.AttachmentId));
        }

        // New addresses can be allocated, and do not duplicate existing ones.
        NicInfo next = Nic(await other.RunAsync("kctl", "attach", "nic", "next", "--network", "private", "-o", "json"));
        Assert.DoesNotContain(next.Address, after.Select(nic => nic.Address));
        await other.RunAsync("kctl", "detach", "nic", "next", "--network", "private");
        await host.RunAsync("kctl", "detach", "nic", "vm", "--network", "private");
        await NothingToDoAsync(host);
    }

    [Fact]
    public async Task The_process_of_an_encrypted_network_is_a_unit_that_outlives_the_daemon_and_comes_back_whoever_ends_it()
    {
        await Cluster.GuestsAsync();
        SystemdHost host = Cluster.Hosts[1], other = Cluster.Hosts[2];
        await host.RunAsync(
            "kctl", "create", "network", "secret", "--gateway-ip", "10.252.0.1", "--type", "vxlan", "--encryption", "wireguard", "--wait", "--timeout", "50s");
        await Until.SeenAsync(Timeout, "the network on the other host", async () =>
            (await other.RunAsync("kctl", "get", "networks")) is var list && list.Contains("secret", StringComparison.Ordinal) ? null : list);
        string[] addresses = await Task.WhenAll(new[] { host, other }.Select(async h =>
        {
            await h.RunAsync("ip", "netns", "add", "secret");
            return InstalledCluster.AddressOf(Nic(await h.RunAsync("kctl", "attach", "nic", $"secret-{h.Name}", "--network", "secret", "--netns", "secret", "-o", "json")));
        }));
        await AnswersAsync();
        string first = await ProcessAsync();
        Assert.SkipWhen(first == "0", "this kernel has WireGuard of its own");

        foreach (string[] blow in (string[][])[["kill", "--signal=KILL", MeshUnit], ["restart", MeshUnit], ["stop", MeshUnit]])
        {
            string before = await ProcessAsync();
            await host.RunAsync(["systemctl", .. blow]);
            await Until.SeenAsync($"another process after systemctl {blow[0]}", async () =>
                await ProcessAsync() is var now && now != "0" && now != before ? null : now);
            await AnswersAsync();
        }

        // A new WireGuard process negotiates keys with each peer, and packets can be lost if both sides start at once. Wait until that is over, because
        // the next check must only find losses that the daemon causes.
        await Until.SeenAsync(TimeSpan.FromSeconds(30), "two hundred pings without a loss", async () =>
            await host.InNetnsAsync("secret", "ping", "-q", "-c", "200", "-i", "0.01", "-W", "1", addresses[1]) is var quiet && quiet.Stdout.Contains(" 0% packet loss", StringComparison.Ordinal) ? null : quiet.ToString());
        string kept = await ProcessAsync();
        PingReport pings = await InstalledCluster.PingWhileAsync(host, addresses[1], async () =>
        {
            await host.RunAsync("systemctl", "restart", Unit);
            await NothingToDoAsync(host);
        }, "secret");
        Assert.True(pings.Lost.Count == 0, $"{pings}\n{await host.JournalAsync(Unit)}");
        Assert.Equal(kept, await ProcessAsync());

        foreach (SystemdHost h in new[] { host, other })
        {
            await h.RunAsync("kctl", "detach", "nic", $"secret-{h.Name}", "--network", "secret");
            await h.RunAsync("ip", "netns", "delete", "secret");
        }

        await host.RunAsync("kctl", "delete", "network", "secret");
        await Until.SeenAsync(Timeout, "neither unit nor device of the mesh", async () =>
            await host.RunAsync("systemctl", "list-units", "--all", "--plain", "--no-legend", MeshUnit) + (await host.TryAsync("ip", "-o", "link", "show", "dev", "kwg0")).Stdout is { Length: > 0 } left ? left : null);

        Task<string> ProcessAsync() => PropertyAsync(host, "MainPID", MeshUnit);

        async Task AnswersAsync()
        {
            try
            {
                await Until.SeenAsync("guests answer through the mesh", async () =>
                    await host.InNetnsAsync("secret", "ping", "-c", "1", "-W", "1", addresses[1]) is { ExitCode: not 0 } ping ? ping.ToString() : null);
            }
            catch (NotInTimeException e)
            {
                throw new InvalidOperationException($"{e.Message}\n{await host.JournalAsync(MeshUnit)}\n{await host.JournalAsync(Unit)}", e);
            }
        }
    }

    private static NicInfo Nic(string json) => JsonSerializer.Deserialize(json, ApiJson.Default.NicInfo)!;

    private static async Task<string> PropertyAsync(SystemdHost host, string name, string unit = Unit) =>
        (await host.RunAsync("systemctl", "show", "-P", name, unit)).Trim();

    private static Task RestartedAsync(SystemdHost host, string before) =>
        Until.SeenAsync(Timeout, "systemd has started the daemon again", async () =>
        {
            string state = await host.RunAsync("systemctl", "show", "--property=ActiveState,SubState,MainPID", Unit);
            return state.Contains("SubState=running", StringComparison.Ordinal) && !state.Contains($"MainPID={before}\n", StringComparison.Ordinal)
                ? null
                : state;
        });

    private static Task NothingToDoAsync(SystemdHost host) =>
        Until.SeenAsync(Timeout, "an empty plan", async () =>
            await host.TryAsync("kctl", "plan") is { ExitCode: not 0 } plan ? plan.ToString() : null);
}
