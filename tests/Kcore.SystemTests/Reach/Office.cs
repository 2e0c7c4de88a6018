using System.Globalization;
using System.Net;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Reach;

/// <param name="Address6">Null without IPv6.</param>
internal sealed record Place(string Namespace, IPAddress Address, IPAddress? Address6 = null, IPAddress? Gateway = null);

/// <summary>
/// Builds a <see cref="Layout"/> of real daemons and namespaces. The rules exist before the guests, so they must always hold.
/// </summary>
internal sealed class Office(NodeLan lan, Layout layout) : IAsyncDisposable
{
    public static readonly IPAddress LinkLocal = IPAddress.Parse("169.254.7.7");

    private const int NeighbourNumber = 100, FirstLanGuest = 150, NasNumber = 200;

    /// <summary>Contains the subnets of all networks.</summary>
    private const string GuestRange = "10.128.0.0/9";

    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(3);

    private readonly Dictionary<Machine, Place> _places = [];
    private readonly Dictionary<Net, int> _vnis = [];
    private readonly List<CniContainer> _pods = [];

    public IReadOnlyList<LanNode> Nodes => lan.Nodes;

    public Place Nas { get; private set; } = null!;

    /// <summary>The namespace of the LAN's router, which also has the address <see cref="LinkLocal"/>.</summary>
    public string Router => lan.Switch;

    public Place this[Machine machine] => _places[machine];

    public IPAddress AddressOf(int host) => IPAddress.Parse(Nodes[host].Address);

    public int VniOf(Net network) => _vnis[network];

    public async Task BuildAsync()
    {
        await ShellAsync(Router, $"ip address add {LinkLocal}/32 dev lo");
        Nas = new Place(await lan.AddHostAsync("nas", NasNumber), InLan(NasNumber));
        await Task.WhenAll(layout.Hosts.Select(PrepareAsync));
        await AddOutsidersAsync();
        await FormClusterAsync();
        foreach (Net network in layout.Networks.Where(network => network.Name != "default"))
        {
            await CreateAsync(network);
        }

        await Task.WhenAll(layout.Groups.Select(CreateAsync));
        await SettleAsync();
        foreach (Machine guest in layout.Guests)
        {
            _places[guest] = guest.IsIn(NetworkKind.Routed) ? await StartPodAsync(guest) : await AttachAsync(guest);
        }

        await SettleAsync();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (CniContainer pod in _pods)
        {
            await pod.DisposeAsync();
        }
    }

    private static IPAddress InLan(int number) => new([10, 77, 0, (byte)number]);

    private static async Task ShellAsync(string netns, string script) => (await Netns.ExecAsync(netns, "sh", "-ec", script)).OrThrow();

    private async Task<KctlResult> KctlAsync(int host, string words) =>
        (await Nodes[host].KctlAsync(words.Split(' ', StringSplitOptions.RemoveEmptyEntries), _limit)).OrThrow();

    private async Task PrepareAsync(int host)
    {
        LanNode node = Nodes[host];
        await ShellAsync(node.Namespace, "sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0");
        Netns.Sysctl(node.Namespace, "net/bridge/bridge-nf-call-iptables", layout.FiltersBridgedFrames ? "1" : "0");
        Netns.Sysctl(node.Namespace, "net/bridge/bridge-nf-call-ip6tables", layout.FiltersBridgedFrames ? "1" : "0");
        if (layout.HasHostBridges)
        {
            await ShellAsync(node.Namespace, $"""
                ip address flush dev eth0
                ip link add br0 address 02:62:72:30:00:0{host} up type bridge mcast_snooping 0
                ip link set eth0 master br0
                ip address add {node.Address}/24 dev br0
                ip route add default via 10.77.0.254
                """);
        }
        else
        {
            await lan.AddCardAsync(node, "eth2");
        }

        if (layout.Firewalls.Contains(host))
        {
            await Netns.NftAsync(node.Namespace, $$"""
                table inet mine {
                  chain incoming {
                    type filter hook input priority 0; policy drop;
                    iif lo accept
                    ct state established,related accept
                    icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept
                    ip saddr { {{string.Join(", ", Nodes.Select(other => other.Address))}} } tcp dport {{Ports.OfHost}} accept
                  }
                }

                """);
        }
    }

    private async Task AddOutsidersAsync()
    {
        (Machine neighbour, Machine stranger) = (layout.Outsiders[0], layout.Outsiders[1]);
        _places[neighbour] = new Place(await lan.AddHostAsync(neighbour.Name, NeighbourNumber), InLan(NeighbourNumber));
        await ShellAsync(this[neighbour].Namespace, $"ip route add {GuestRange} via {AddressOf(neighbour.Host)}");

        const string Mac = "02:65:74:68:00:01";
        string subnet = layout.SecondNic == SecondNic.Private ? "172.20.0" : "203.0.113";
        _places[stranger] = new Place(await lan.AddNamespaceAsync(stranger.Name), IPAddress.Parse($"{subnet}.66"));
        await ShellAsync(Nodes[0].Namespace, $"""
            ip link add eth1 address {Mac} up type veth peer eth0 netns {this[stranger].Namespace}
            {(layout.SecondNic == SecondNic.WithoutAddress ? "" : $"ip address add {subnet}.20/24 dev eth1")}
            """);
        await ShellAsync(this[stranger].Namespace, $"""
            ip link set eth0 up
            ip address add {subnet}.66/24 dev eth0
            ip neighbour add {subnet}.20 dev eth0 lladdr {Mac}
            ip route add default via {subnet}.20
            """);
    }

    private async Task FormClusterAsync()
    {
        DaemonSettings settings = new()
        {
            Mdns = false,
            DefaultNetwork = true,
            Extra = ["--firewall", "manage", "--advertise", layout.HasHostBridges ? "br0" : "eth0"],
        };
        Nodes[0].Start(settings);
        await Nodes[0].AnswersAsync(_limit);
        foreach (LanNode node in Nodes.Skip(1))
        {
            node.Start(settings with { Join = [Nodes[0].Address] });
        }

        await NodeLan.OneClusterAsync(Nodes, _limit);
        if (layout.UsesMesh)
        {
            await KctlAsync(0, "set cluster --mesh on");
        }
    }

    private async Task CreateAsync(Net network)
    {
        int number = 230 + Array.IndexOf(layout.Networks, network);
        (bool IsSet, string Flag)[] flags =
        [
            (network.Kind == NetworkKind.Bridge, $"--type bridge --all-nodes {(layout.HasHostBridges ? "" : "--uplink eth2")}"),
            (network.Kind == NetworkKind.Routed, $"--type routed --pod-cidr 10.{number}.0.0/16"),
            (network.Kind == NetworkKind.Vxlan, $"--type vxlan --gateway-ip 10.{number}.0.1"),
            (network.Kind == NetworkKind.Nat, $"--gateway-ip 10.{number}.0.1"),
            (!network.HasNat, "--no-outbound-nat"),
            (network.IsIsolated, "--isolated"),
            (network.IsOpen, "--public-access"),
            (network.IsEncrypted, "--encryption wireguard"),
            (network.HasIpv6, "--ipv6"),
            .. layout.Forwards.Where(forward => forward.Guest.Network == network)
                .Select(forward => (true, $"--publish {forward.Port}:{forward.Guest.Name}:{PortText(forward.GuestPort)}")),
        ];
        int first = network.Hosts[0];
        await KctlAsync(first, $"create network {network.Name} {string.Join(' ', flags.Where(f => f.IsSet).Select(f => f.Flag))} --wait");
        if (network.Kind == NetworkKind.Vxlan)
        {
            _vnis[network] = (await Nodes[first].DescribeNetworkAsync(network.Name)).Vni!.Value;
            foreach (int host in layout.Hosts.Except(network.Hosts))
            {
                await KctlAsync(first, $"delete network {network.Name} --target-node {Nodes[host].Name}");
            }
        }
    }

    private Task CreateAsync(FirewallGroup group)
    {
        string members = string.Join(' ', group.Members.Select(member => $"--member {member.Name}"));
        return KctlAsync(0, $"create group {group.Name} {members} {Flags("--allow", group.Allow)} {Flags("--outgoing", group.Outgoing)}");

        string Flags(string flag, Rule[]? rules) =>
            rules is [] ? $"{flag} none" : string.Join(' ', (rules ?? []).Select(r => $"{flag} {Text(r)}"));
    }

    private string Text(Rule rule)
    {
        string party = rule.Party switch
        {
            Machine.Neighbour => InLan(NeighbourNumber).ToString(),
            Rule.Nas => Nas.Address.ToString(),
            Rule.LinkLocal => LinkLocal.ToString(),
            _ => rule.Party,
        };
        return rule.Port is null ? party : $"{party}:{PortText(rule.Port.Value)}";
    }

    private static string PortText(int port) => string.Create(CultureInfo.InvariantCulture, $"{port}{(Ports.IsUdp(port) ? "/udp" : "")}");

    private async Task<Place> AttachAsync(Machine machine)
    {
        Guest guest = await lan.AttachAsync(Nodes[machine.Host], machine.Network!.Name, machine.Name);
        if (!machine.IsIn(NetworkKind.Bridge))
        {
            IPAddress? address6 = guest.Nic.Ipv6Address is null ? null : IPAddress.Parse(guest.Nic.Ipv6Address.Split('/')[0]);
            return new Place(guest.Namespace, IPAddress.Parse(guest.Address), address6, IPAddress.Parse(guest.Nic.Gateway));
        }

        IPAddress address = InLan(FirstLanGuest + Array.IndexOf(layout.Guests, machine));
        await ShellAsync(guest.Namespace, $"""
            ip address add {address}/24 dev eth0
            ip route replace default via 10.77.0.254
            ip route add {GuestRange} via {AddressOf(machine.Host)}
            """);
        return new Place(guest.Namespace, address);
    }

    private async Task<Place> StartPodAsync(Machine machine)
    {
        // The plugin host-local keeps the addresses of all hosts in one directory of this machine, by the name of the configuration.
        LanNode node = Nodes[machine.Host];
        string configuration =
            $$"""{"cniVersion":"1.0.0","name":"{{node.Namespace}}","type":"kcore","network":"{{machine.Network!.Name}}"}""";
        CniContainer pod = await CniContainer.StartAsync(node, machine.Name, configuration);
        _pods.Add(pod);
        return new Place(pod.Namespace, IPAddress.Parse(pod.Address));
    }

    private async Task SettleAsync()
    {
        await NodeLan.OneClusterAsync(Nodes, _limit);
        foreach (LanNode node in Nodes)
        {
            await Until.SeenAsync(_limit, $"nothing is left to do on {node.Name}", async () =>
            {
                KctlResult plan = await node.KctlAsync("plan");
                return plan.ExitCode == 0 ? null : plan.ToString();
            });
        }
    }
}
