using System.Net;
using System.Net.Sockets;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Overlay;

/// <summary>Two nodes with a strict reverse path filter have a further link. The same TCP connections live through each failure.</summary>
[Trait("Category", "long")]
public sealed class LinkTests(ITestOutputHelper output) : IDisposable
{
    private const string Filter = "net/ipv4/conf/eth0/rp_filter";

    private readonly List<(Socket Client, Socket Server)> _connections = [];

    [Fact]
    public Task Connections_survive_the_failure_of_the_LAN_and_of_the_link() => OwnLan.OnAsync(2, output, async lan =>
    {
        (LanNode a, LanNode b) = (lan.Nodes[0], lan.Nodes[1]);
        LinkSwitch link = await LinkSwitch.CreateAsync(lan, 1, lan.Nodes);
        Guest isolated = await StartAsync(lan);
        await SaysAsync(a, $"kctl set cluster --link {link.Subnet}", "doctor");
        KctlResult refused = await a.KctlAsync("set", "cluster", "--link", $"{a.Address}/24");
        Assert.Contains("advertised address", refused.Stderr, StringComparison.Ordinal);
        output.WriteLine((await a.KctlAsync("set", "cluster", "--link", link.Subnet)).Stdout);
        await CarriesAsync(lan, "eth1");
        await isolated.PingAsync(b.Address);
        await SaysAsync(a, $"{link.Subnet}: in-use, {link.AddressOf(b)} on eth1", "describe", "node", b.Name);

        await lan.FailAsync();
        await SaysAsync(a, "the advertised network has failed", "status");
        await CarriesAsync(lan, "eth1");
        await LoseAddressAsync(lan, a);
        await lan.HealAsync();

        // The switch of the link begins to drop large packets.
        await link.SetPortAsync(b, "mtu", "1300");
        await CarriesAsync(lan, "eth0");
        await SaysAsync(b, "probes of 1500 bytes through eth1 get no answer", "status");
        await SaysAsync(a, $"has changed from link {link.Subnet} to the advertised network", "events");
        await link.RepairAsync(b);
        await CarriesAsync(lan, "eth1");

        await PullWithoutDaemonsAsync(lan, link);
        await BlockTunnelsAsync(lan, a);
        (await b.KctlAsync("set", "cluster", "--link", "off")).OrThrow();
        await CarriesAsync(lan, "eth0");
        await Until.SeenAsync("the host is as before", async () =>
            await IpAsync(a, "rule") + await IpAsync(a, "route show table all") is var all
                && all.Contains("27492", StringComparison.Ordinal)
                ? all
                : Netns.ReadSysctl(a.Namespace, Filter) == "1" ? null : "the filter is loose");
        Assert.Empty(await IpAsync(a, "route show table local proto 107"));
    });

    [Fact]
    [Trait("Category", "slow")]
    public Task Both_nodes_leave_a_link_that_loses_packets() => OwnLan.OnAsync(2, output, async lan =>
    {
        const string Rules =
            "table inet mine { chain c { type filter hook prerouting priority 0; iifname eth1 numgen random mod 10 == 0 drop; }; }";
        (LanNode a, LanNode b) = (lan.Nodes[0], lan.Nodes[1]);
        LinkSwitch link = await LinkSwitch.CreateAsync(lan, 1, lan.Nodes);
        await StartAsync(lan);
        (await a.KctlAsync("set", "cluster", "--link", link.Subnet)).OrThrow();
        await CarriesAsync(lan, "eth1");

        Assert.Empty(await IpAsync(a, $"netns exec {a.Namespace} nft {Rules}"));

        await Until.SeenAsync(TimeSpan.FromMinutes(3), "the link is left", async () =>
            (await IpAsync(a, $"route get {b.Address}")).Contains("eth0", StringComparison.Ordinal) ? null : "not yet");
        await CarriesAsync(lan, "eth0");
        await SaysAsync(b, $"link {link.Subnet} loses packets", "status");
        await SaysAsync(a, "% of the probes through eth1 get no answer", "events");
    });

    public void Dispose()
    {
        foreach ((Socket client, Socket server) in _connections)
        {
            client.Dispose();
            server.Dispose();
        }
    }

    private static async Task<string> IpAsync(LanNode node, string arguments)
    {
        CommandResult result = await Command.RunAsync("ip", ["-n", node.Namespace, .. arguments.Split(' ')]);
        return result.Stdout + result.Stderr;
    }

    private static Socket SocketIn(string netns) =>
        Netns.Run(netns, () => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));

    private Task<TimeSpan> SaysAsync(LanNode node, string text, params string[] command) => Until.SeenAsync(text, async () =>
    {
        string said = (await node.KctlAsync(command)).Stdout;
        if (!string.Join(' ', said.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries)).Contains(text, StringComparison.Ordinal))
        {
            return said;
        }

        output.WriteLine(said);
        return null;
    });

    /// <returns>A guest of an isolated network on the first node.</returns>
    private async Task<Guest> StartAsync(NodeLan lan)
    {
        (LanNode a, LanNode b) = (lan.Nodes[0], lan.Nodes[1]);
        foreach (LanNode node in lan.Nodes)
        {
            Assert.True(Netns.Sysctl(node.Namespace, "net/ipv4/conf/all/rp_filter", "1") && Netns.Sysctl(node.Namespace, Filter, "1"));
            node.Start(new DaemonSettings { Mdns = false, Join = [a.Address] });
        }

        await NodeLan.OneClusterAsync(lan.Nodes, Until.Timeout);
        await ConnectAsync(a.Namespace, b.Namespace, b.Address);
        foreach ((string encryption, string subnet) in new[] { ("none", "10.250.1"), ("wireguard", "10.250.2") })
        {
            TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "n-" + encryption, subnet, "--encryption", encryption);
            (Guest one, Guest other) = (await network.AttachAsync(a, encryption + "-a"), await network.AttachAsync(b, encryption + "-b"));
            await ConnectAsync(one.Namespace, other.Namespace, other.Address);
        }

        return await (await TestNetwork.CreateAsync(lan, lan.Nodes, "apart", "10.250.3", "--isolated")).AttachAsync(a, "apart");
    }

    /// <summary>The probes would pass this firewall.</summary>
    private async Task BlockTunnelsAsync(NodeLan lan, LanNode node)
    {
        const string Rules = "table inet mine { chain c { type filter hook input priority 0; iifname eth1 udp dport 4789 drop; }; }";
        Assert.Empty(await IpAsync(node, $"netns exec {node.Namespace} nft {Rules}"));
        await CarriesAsync(lan, "eth0");
        await SaysAsync(node, "firewall drops traffic of the cluster on eth1", "status", "-o", "wide");
        Assert.Empty(await IpAsync(node, $"netns exec {node.Namespace} nft delete table inet mine"));

        // Without the LAN, the link needs no probation.
        await lan.FailAsync();
        await CarriesAsync(lan, "eth1");
        await lan.HealAsync();
    }

    /// <summary>As under systemd-networkd, the address goes with the carrier. The host then also boots in this state.</summary>
    private async Task LoseAddressAsync(NodeLan lan, LanNode node)
    {
        Assert.Empty(await IpAsync(node, "link set eth0 down") + await IpAsync(node, "address flush dev eth0"));
        await CarriesAsync(lan, "eth1");
        await SaysAsync(node, $"no link on node {node.Name}", "status");
        await node.KillAsync();
        Assert.Empty(await IpAsync(node, "route flush table 27492") + await IpAsync(node, "route flush table local proto 107"));
        node.Start(node.Settings);
        await CarriesAsync(lan, "eth1");
        await NodeLan.OneClusterAsync(lan.Nodes, Until.Timeout);
        Assert.Empty(await IpAsync(node, "link set eth0 up") + await IpAsync(node, $"address add {node.Address}/24 dev eth0"));
    }

    private async Task PullWithoutDaemonsAsync(NodeLan lan, LinkSwitch link)
    {
        await Task.WhenAll(lan.Nodes.Select(node => node.TerminateAsync()));
        await CarriesAsync(lan, "eth1");
        await Task.WhenAll(lan.Nodes.Select(node => link.SetPortAsync(node, "down")));
        await CarriesAsync(lan, "eth0");
        foreach (LanNode node in lan.Nodes)
        {
            node.Start(node.Settings);
        }

        await SaysAsync(lan.Nodes[1], "eth1 is switched off or has no carrier", "status");
        await Task.WhenAll(lan.Nodes.Select(link.RepairAsync));
        await CarriesAsync(lan, "eth1");
    }

    private async Task ConnectAsync(string from, string to, string address)
    {
        using Socket listener = SocketIn(to);
        listener.Bind(new IPEndPoint(IPAddress.Parse(address), 0));
        listener.Listen();
        Socket client = SocketIn(from);
        await client.ConnectAsync(listener.LocalEndPoint!).WaitAsync(Until.Timeout);
        _connections.Add((client, await listener.AcceptAsync().WaitAsync(Until.Timeout)));
    }

    /// <summary>Waits until both nodes route through a NIC, and sends data through all connections.</summary>
    private async Task CarriesAsync(NodeLan lan, string nic)
    {
        foreach ((LanNode from, LanNode to) in lan.Nodes.Zip(lan.Nodes.Reverse()))
        {
            await Until.SeenAsync($"{from.Name} uses {nic}", async () =>
                await IpAsync(from, $"route get {to.Address}") is var route && route.Contains(nic, StringComparison.Ordinal)
                    ? null
                    : route);
        }

        using var limit = new CancellationTokenSource(Until.Timeout);
        byte[] data = new byte[8000];
        foreach ((Socket client, Socket server) in _connections)
        {
            await using var stream = new NetworkStream(server);
            await client.SendAsync(data, limit.Token);
            await stream.ReadExactlyAsync(data, limit.Token);
        }
    }
}
