using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>
/// Guests on the LAN of a host with a single network card: the address of the host moves to a bridge.
/// </summary>
public sealed class HostBridgeTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Timeout = Until.Timeout;
    private static readonly string Create = $"kctl create network lan --type bridge --gateway-ip {SystemdLan.Router}/24", Move = $"{Create} --move-host-ip";

    [Fact]
    public async Task The_host_stays_reachable_on_the_bridge_and_returns_to_its_card_without_a_confirmation()
    {
        Skip.For(SystemdLan.WhyNot());
        const string Package = "/root/kcore.deb";
        await using SystemdLan lan = await SystemdLan.BootAsync(2);
        SystemdHost host = lan.Hosts[0], client = lan.Hosts[1];
        File.Copy(PackageFile.Find(), host.PathOf(Package));
        CommandResult installed = await host.TryAsync(["dpkg", "--install", Package], TimeSpan.FromMinutes(2));
        Assert.True(installed.ExitCode == 0, installed.ToString());
        await Until.SeenAsync(Timeout, "the node is in a cluster", async () => await host.TryAsync("kctl", "get", "networks") is { ExitCode: not 0 } not ? not.ToString() : null);
        string before = await ConfigurationAsync(host);

        // Another device has the name of the bridge.
        await host.RunAsync("ip", "link", "add", "kbr-lan", "type", "bridge");
        Assert.Contains("has a device kbr-lan already", (await host.TryAsync("sh", "-c", Move)).Stderr, StringComparison.Ordinal);
        Assert.Equal(before, await ConfigurationAsync(host));
        await host.RunAsync("ip", "link", "delete", "kbr-lan");

        // The address moves there and back while the client pings every 10 ms.
        Task<CommandResult> pings = client.TryAsync(["ping", "-n", "-q", "-i", "0.01", "-c", "7500", host.Address.ToString()], TimeSpan.FromMinutes(3));
        string created = await host.RunAsync("sh", "-c", Move);
        Assert.Contains("kctl confirm", created, StringComparison.Ordinal);
        Assert.Contains("kbr-lan", await host.RunAsync("ip", "-o", "address", "show", "to", host.Address.ToString()), StringComparison.Ordinal);
        await host.RunAsync("ip", "netns", "add", "guest");
        await host.RunAsync("kctl", "attach", "nic", "guest", "--network", "lan", "--netns", "guest");
        await host.RunAsync("ip", "-n", "guest", "address", "add", $"{SystemdLan.AddressOf(90)}/{SystemdLan.PrefixLength}", "dev", "eth0");
        Assert.Equal(0, (await client.TryAsync("ping", "-n", "-c", "3", "-W", "2", SystemdLan.AddressOf(90).ToString())).ExitCode);
        await host.RunAsync("kctl", "detach", "nic", "guest", "--network", "lan");

        CommandResult answered = await pings;
        output.WriteLine(answered.Stdout);
        Assert.Contains(" 0% packet loss", System.Text.RegularExpressions.Regex.Replace(answered.Stdout, @" 0\.\d+% packet", " 0% packet", default, TimeSpan.FromSeconds(1)), StringComparison.Ordinal);
        await Until.SeenAsync(Timeout, "the configuration is as before", async () => await ConfigurationAsync(host) is var now && now == before ? null : now);
        await Until.SeenAsync(Timeout, "the network is gone", async () => (await host.RunAsync("kctl", "get", "networks")).Contains("lan", StringComparison.Ordinal) ? "it is there" : null);

        // With a confirmation the address stays, also after a reboot, and returns with the deletion of the network.
        // Each request follows a deletion so quickly that the earlier bridge may still exist, or is just being created.
        await host.RunAsync("sh", "-ec", $"{Create} --uplink none; for round in 1 2 3; do kctl delete network lan; {Move}; kctl confirm; done");
        await host.PowerOffAsync();
        await host.PowerOnAsync(TimeSpan.FromMinutes(1));
        await Until.SeenAsync(TimeSpan.FromSeconds(60), "the address is on the bridge again", async () =>
            (await host.TryAsync("ip", "-o", "address", "show", "to", host.Address.ToString())).Stdout is var now && now.Contains("kbr-lan", StringComparison.Ordinal) ? null : now);
        Assert.Equal(0, (await client.TryAsync("ping", "-n", "-c", "3", "-W", "2", host.Address.ToString())).ExitCode);

        // A new network with the same name does not keep the address on the bridge.
        await host.RunAsync("sh", "-ec", $"kctl delete network lan; {Create} --uplink none");
        await Until.SeenAsync(Timeout, "the configuration is as before", async () => await ConfigurationAsync(host) is var now && now == before ? null : now);
        await host.RunAsync("kctl", "wait", "network", "lan");
    }

    private static async Task<string> ConfigurationAsync(SystemdHost host) =>
        await host.RunAsync("ip", "-o", "-4", "address", "show", "dev", "eth0") + await host.RunAsync("ip", "route", "show", "dev", "eth0");
}
