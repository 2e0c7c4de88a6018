using Kcore.RealTests.Hosts;
using Kcore.TestKit;

namespace Kcore.RealTests.Networks;

/// <summary>The mesh with the WireGuard of the kernel. The switch cuts pairs of hosts, so that each kernel relays once.</summary>
public sealed class MeshTests(RealCluster cluster, ITestOutputHelper output) : RealTest(cluster, output)
{
    private const string Heal = "nft add table bridge cut; nft delete table bridge cut";

    private readonly Dictionary<RealHost, string> _guests = [];

    [Fact]
    public async Task Guests_reach_each_other_directly_and_through_a_relay_with_either_kernel()
    {
        await ChangeAsync(H1, "kctl set cluster --mesh on", "kctl set cluster --mesh off");
        foreach (RealHost host in Cluster.Hosts)
        {
            Assert.NotEmpty(await host.RunAsync("ip -oneline link show type wireguard"));
            Assert.Empty((await host.TryAsync("pgrep wireguard-go")).Stdout);
            _guests[host] = await CreateGuestAsync(host, $"on-{host.Name}", "private");
        }

        try
        {
            await TalkAsync(H1, H2, nextHop: H2);
            await CutAsync(H1, H2);
            await TalkAsync(H1, H2, nextHop: H3);
            await CutAsync(H2, H3);
            await TalkAsync(H2, H3, nextHop: H1);
        }
        finally
        {
            await Cluster.Lan.RunAsync(Heal);
        }

        await TalkAsync(H2, H3, nextHop: H3);
        await Cluster.HealthyAsync();
    }

    /// <summary>Replaces the previous cut.</summary>
    private Task<string> CutAsync(RealHost one, RealHost other) => Cluster.Lan.RunAsync($$"""
        {{Heal}}
        nft add table bridge cut
        nft add chain bridge cut forward '{ type filter hook forward priority 0; }'
        nft add rule bridge cut forward ip saddr {{one.Address}} ip daddr {{other.Address}} drop
        nft add rule bridge cut forward ip saddr {{other.Address}} ip daddr {{one.Address}} drop
        """);

    /// <summary>Waits until pings of the full size are answered, and leave their host as packets of WireGuard for the next hop.</summary>
    private async Task TalkAsync(RealHost from, RealHost to, RealHost nextHop)
    {
        const int Pings = 20;
        string ping = $"ip netns exec on-{from.Name} ping -i 0.2 -W 5 -M do -s 1342 {_guests[to]}";
        string large = $"src host {from.Address} and dst host {nextHop.Address} and udp dst port 51820 and greater 1400";
        await Until.SeenAsync(RealHost.Timeout, $"{from.Name} reaches {to.Name} by way of {nextHop.Name}", async () =>
        {
            await from.UntilAsync($"{ping} -c 1");
            string[] packets = await Cluster.Lan.CaptureAsync(large, () => from.RunAsync($"{ping} -c {Pings} | grep ' 0% packet loss'"));
            return packets.Length >= Pings ? null : $"{packets.Length} large packets";
        });
    }
}
