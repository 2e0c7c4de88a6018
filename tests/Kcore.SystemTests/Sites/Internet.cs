using System.Text.Json.Nodes;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Sites;

internal enum Translation
{
    /// <summary>The internet routes the addresses of the LAN, as a company's network does.</summary>
    None,

    /// <summary>A home router. It keeps source ports if it can, and admits only answers.</summary>
    Masquerade,

    /// <summary>Like <see cref="Masquerade"/>, but each destination sees another source port.</summary>
    RandomPorts,

    /// <summary>A cloud. The public address leads to the host with the number <see cref="Router.FirstHost"/>.</summary>
    OneToOne,
}

/// <summary>A router with a switch, which is the bridge <c>lan</c>.</summary>
/// <param name="Subnet">The first three numbers of its LAN, for example 192.168.1.</param>
internal sealed record Router(string Namespace, string Subnet)
{
    public const int FirstHost = 10;

    public string Address => $"{Subnet}.254";
}

/// <summary>
/// A simulated internet: one namespace that routes between rented hosts and the routers of LANs. Tests take its public addresses from the
/// ranges for documentation (RFC 5737, RFC 3849). All namespaces are removed with the <see cref="NodeLan"/>.
/// </summary>
internal sealed class Internet
{
    private const string Gateway = "192.0.2.254", Gateway6 = "fe80::1";

    private readonly NodeLan _lan;

    /// <summary>For each namespace, the device of the internet that its packets pass.</summary>
    private readonly Dictionary<string, string> _lines = [];

    private readonly Dictionary<LanNode, Func<Task>> _connectors = [];
    private int _cables;

    private Internet(NodeLan lan, string netns) => (_lan, Namespace) = (lan, netns);

    public string Namespace { get; }

    public static async Task<Internet> CreateAsync(NodeLan lan)
    {
        var internet = new Internet(lan, await lan.AddNamespaceAsync("internet"));
        await ShellAsync(internet.Namespace, $"""
            sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0
            ip address add {Gateway}/32 dev lo
            ip route add blackhole default
            """);
        return internet;
    }

    /// <summary>Adds a node with public addresses of either family.</summary>
    public async Task<LanNode> AddRentedAsync(string name, params string[] addresses)
    {
        LanNode node = await _lan.AddUnconnectedNodeAsync(name, addresses[0]);
        _connectors[node] = () => ConnectAsync(node.Namespace, addresses);
        await _connectors[node]();
        return node;
    }

    public async Task<LanNode> AddBehindAsync(string name, Router router, int number = Router.FirstHost)
    {
        LanNode node = await _lan.AddUnconnectedNodeAsync(name, $"{router.Subnet}.{number}");
        _lines[node.Namespace] = _lines[router.Namespace];
        _connectors[node] = async () =>
        {
            await ShellAsync(router.Namespace, $"ip link add {NextCable()} up master lan type veth peer eth0 netns {node.Namespace}");
            await ShellAsync(node.Namespace, $"""
                ip address add {node.Address}/24 dev eth0
                ip link set eth0 up
                ip route add default via {router.Address}
                """);
        };
        await _connectors[node]();
        return node;
    }

    public async Task<Router> AddRouterAsync(string address, string subnet, Translation translation)
    {
        var router = new Router(await _lan.AddNamespaceAsync($"router-{address}"), subnet);
        await ShellAsync(router.Namespace, $"""
            ip link add lan address 02:6c:61:6e:00:02 up type bridge mcast_snooping 0
            ip address add {router.Address}/24 dev lan
            """);
        await ConnectAsync(router, address, translation);
        return router;
    }

    /// <summary>Connects a router that already has its LAN.</summary>
    public async Task ConnectAsync(Router router, string address, Translation translation)
    {
        const string OnlyAnswers = """
            chain own { type filter hook input priority 0; iifname eth0 ct state new drop; }
            chain others { type filter hook forward priority 0; iifname eth0 ct state new drop; }
            """;
        await ConnectAsync(router.Namespace, address);
        Netns.Sysctl(router.Namespace, "net/ipv4/ip_forward", "1");
        if (translation == Translation.None)
        {
            await ShellAsync(Namespace, $"ip route add {router.Subnet}.0/24 via {address} dev {_lines[router.Namespace]} onlink");
            return;
        }

        string outgoing = translation == Translation.RandomPorts ? "masquerade random" : "masquerade";
        string incoming = translation == Translation.OneToOne
            ? $"chain incoming {{ type nat hook prerouting priority -100; iifname eth0 dnat to {router.Subnet}.{Router.FirstHost}; }}"
            : OnlyAnswers;
        await Netns.NftAsync(router.Namespace, $$"""
            table ip router {
              chain outgoing { type nat hook postrouting priority 100; oifname eth0 {{outgoing}}; }
              {{incoming}}
            }

            """);
    }

    /// <summary>Gives a namespace the NIC eth0 as providers configure it: single addresses and an on-link gateway.</summary>
    public async Task ConnectAsync(string netns, params string[] addresses)
    {
        string line = _lines[netns] = NextCable();
        await ShellAsync(Namespace, $"ip link add {line} up type veth peer eth0 netns {netns}; ip address add {Gateway6}/64 dev {line}");
        await ShellAsync(netns, "sysctl -qw net.ipv6.conf.eth0.accept_dad=0; ip link set eth0 up");
        foreach (string address in addresses)
        {
            await AssignAsync(netns, address);
        }
    }

    /// <summary>Connects a node again, after <see cref="NodeLan.CutPowerAsync"/>.</summary>
    public Task ReconnectAsync(LanNode node) => _connectors[node]();

    /// <summary>Replaces the public address of a router, which then forgets its connections.</summary>
    public async Task RenumberAsync(Router router, string address)
    {
        await ShellAsync(Namespace, $"ip -4 route flush dev {_lines[router.Namespace]}");
        await ShellAsync(router.Namespace, "ip -4 address flush dev eth0");
        await AssignAsync(router.Namespace, address);
    }

    /// <summary>Replaces the rules of nft(8) for all packets that cross the internet. Without rules, everything passes.</summary>
    public Task FilterAsync(params string[] rules) => ReplaceTableAsync("firewall", priority: 0, rules);

    /// <summary>Captures the packets on the line of each host and each router.</summary>
    public CanaryWatch Watch() => CanaryWatch.Start(Namespace, _lines.Values.Distinct());

    /// <summary>Counts the bytes that pass straight between two nodes during an action, and returns the lesser direction.</summary>
    public async Task<long> BytesBetweenAsync(LanNode one, LanNode other, Func<Task> action)
    {
        string first = _lines[one.Namespace], second = _lines[other.Namespace];
        string[] counters = [$"iifname {first} oifname {second} counter", $"iifname {second} oifname {first} counter"];
        await ReplaceTableAsync("traffic", priority: 1, counters);
        await action();
        CommandResult table = await Netns.ExecAsync(Namespace, "nft", "--json", "list", "table", "inet", "traffic");
        return JsonNode.Parse(table.OrThrow().Stdout)!["nftables"]!.AsArray()
            .SelectMany(item => item!["rule"]?["expr"]?.AsArray() ?? [])
            .Min(expression => (long?)expression!["counter"]?["bytes"]) ?? 0;
    }

    private static async Task ShellAsync(string netns, string script) => (await Netns.ExecAsync(netns, "sh", "-ec", script)).OrThrow();

    /// <summary>No name is used twice, because the kernel removes the devices of a deleted namespace only after a while.</summary>
    private string NextCable() => $"cable{++_cables}";

    private async Task AssignAsync(string netns, string address)
    {
        bool isIpv6 = address.Contains(':', StringComparison.Ordinal);
        string route = isIpv6 ? $"{Gateway6} dev eth0" : $"{Gateway} dev eth0 onlink";
        await ShellAsync(netns, $"ip address add {address} dev eth0; ip route replace default via {route}");
        await ShellAsync(Namespace, $"ip route replace {address} dev {_lines[netns]}");
    }

    private Task ReplaceTableAsync(string name, int priority, string[] rules) => Netns.NftAsync(Namespace, $$"""
        add table inet {{name}}
        delete table inet {{name}}
        table inet {{name}} {
          chain forward {
            type filter hook forward priority {{priority}}
            {{string.Join('\n', rules)}}
          }
        }

        """);
}
