namespace Kcore.SystemTests.Reach;

internal enum NetworkKind
{
    Vxlan,
    Nat,
    Bridge,
    Routed,
}

/// <param name="Hosts">The numbers of the hosts that have the network.</param>
internal sealed record Net(string Name, NetworkKind Kind, int[] Hosts)
{
    public bool HasNat { get; init; } = true;

    public bool IsIsolated { get; init; }

    /// <summary>The network has <c>--public-access</c>.</summary>
    public bool IsOpen { get; init; }

    public bool IsEncrypted { get; init; }

    public bool HasIpv6 { get; init; }
}

/// <summary>A guest or a pod. A machine without a network is outside of the cluster.</summary>
/// <param name="Host">The host of a guest. For a machine outside, the host by which it routes.</param>
internal sealed record Machine(string Name, Net? Network, int Host)
{
    public const string Neighbour = "neighbour", Stranger = "stranger";

    public bool IsIn(NetworkKind kind) => Network?.Kind == kind;

    public override string ToString() => Network is null ? $"{Name} (by host {Host})" : $"{Name} ({Network.Name} on host {Host})";
}

/// <param name="Party">A group, a guest, or one of the constants.</param>
/// <param name="Port">Null for all ports.</param>
internal sealed record Rule(string Party, int? Port)
{
    public const string Any = "any", Host = "host", Nas = "nas", LinkLocal = "link-local";

    public bool Covers(int port) => Port is null || Port == port;

    public override string ToString() => Port is null ? Party : $"{Party}:{Port}";
}

/// <param name="Allow">Null if the group limits no connections to its members.</param>
/// <param name="Outgoing">Null if it limits none from them.</param>
internal sealed record FirewallGroup(string Name, Machine[] Members, Rule[]? Allow, Rule[]? Outgoing);

internal sealed record Forward(int Port, Machine Guest, int GuestPort);

/// <summary>The address of the second NIC of the first host, to which the stranger is connected.</summary>
internal enum SecondNic
{
    Public,
    Private,
    WithoutAddress,
}

/// <summary>The ports of the services. Those of UDP differ from those of TCP, so a number is enough.</summary>
internal static class Ports
{
    public const int Ssh = 22, Web = 80, Datagrams = 4000;

    /// <summary>At all addresses of a host. Its firewall admits only the other hosts.</summary>
    public const int OfHost = 9100;

    /// <summary>Bound to the address of a gateway.</summary>
    public const int OfGateway = 8080;

    public const int Raft = 7947, Tunnels = 4789, Nfs = 2049;

    /// <summary>A service of the NAS that trusts the source ports below 1024 of the hosts.</summary>
    public const int Privileged = 514;

    public static bool IsUdp(int port) => port is Datagrams or Tunnels or Datagrams + Layout.ForwardOffset;
}

/// <summary>A cluster in an office, with its networks, guests and rules. It has no addresses, and follows from a seed.</summary>
internal sealed class Layout
{
    /// <summary>The port of a host is that of the guest plus this number.</summary>
    public const int ForwardOffset = 20_000;

    private static readonly int[] _guestPorts = [Ports.Ssh, Ports.Web, Ports.Datagrams];

    private readonly Random _random;

    public Layout(int seed)
    {
        _random = new Random(seed);
        Hosts = [.. Enumerable.Range(0, _random.Next(2, 4))];
        Firewalls = [.. Hosts.Where(_ => OneIn(2))];
        (UsesMesh, FiltersBridgedFrames, HasHostBridges) = (OneIn(4), OneIn(3), OneIn(2));
        SecondNic = Any(Enum.GetValues<SecondNic>());
        Networks = [.. MakeNetworks()];
        Guests = [.. MakeGuests()];
        Outsiders = [new Machine(Machine.Neighbour, null, Any(Hosts)), new Machine(Machine.Stranger, null, 0)];
        Groups = [.. MakeGroups()];
        Machine[] targets = [.. Guests.Where(CanHaveForwardedPorts)];
        Forwards = [.. _guestPorts.Where(_ => !OneIn(3)).Select(port => new Forward(port + ForwardOffset, Any(targets), port))];
    }

    public int[] Hosts { get; }

    /// <summary>The hosts whose firewall drops all new connections, except those of other hosts to <see cref="Ports.OfHost"/>.</summary>
    public int[] Firewalls { get; }

    public bool UsesMesh { get; }

    /// <summary>The hosts have br_netfilter.</summary>
    public bool FiltersBridgedFrames { get; }

    /// <summary>The address of each host is on a bridge. Otherwise the LAN's guests use a further NIC.</summary>
    public bool HasHostBridges { get; }

    public SecondNic SecondNic { get; }

    public Net[] Networks { get; }

    /// <summary>Includes the pods.</summary>
    public Machine[] Guests { get; }

    public Machine[] Outsiders { get; }

    public FirewallGroup[] Groups { get; }

    public Forward[] Forwards { get; }

    public static IReadOnlyList<int> GuestPorts => _guestPorts;

    public override string ToString() => string.Join('\n',
    [
        $"{Hosts.Length} hosts, firewalls on [{string.Join(' ', Firewalls)}], mesh {UsesMesh}, br_netfilter {FiltersBridgedFrames}, "
            + $"host bridges {HasHostBridges}, second NIC {SecondNic}, {Outsiders[0]}",
        .. Networks.Select(n => $"{n} on [{string.Join(' ', n.Hosts)}]"),
        .. Groups.Select(
            g => $"group {g.Name} [{string.Join(' ', g.Members.Select(m => m.Name))}] {Text(g.Allow)} out {Text(g.Outgoing)}"),
        .. Forwards.Select(forward => forward.ToString()),
    ]);

    private static string Text(Rule[]? rules) => rules is null ? "unlimited" : $"[{string.Join<Rule>(' ', rules)}]";

    private static bool CanHaveForwardedPorts(Machine guest) =>
        guest.Network is { Kind: NetworkKind.Vxlan or NetworkKind.Nat, IsIsolated: false, Name: not "default" };

    private IEnumerable<Net> MakeNetworks()
    {
        foreach (int host in Hosts)
        {
            yield return new Net("default", NetworkKind.Nat, [host]);
        }

        yield return Overlay("private", Hosts);
        int lacking = Any(Hosts);
        int[] most = [.. Hosts.Where(host => host != lacking)];
        Net[] further =
        [
            Overlay("second", OneIn(2) ? Hosts : most),
            Overlay("vault", OneIn(2) ? Hosts : most) with { IsIsolated = true, IsOpen = false },
            new Net("lab", NetworkKind.Nat, [Any(Hosts)]) { HasIpv6 = OneIn(2) },
            new Net("lan", NetworkKind.Bridge, Hosts),
            new Net("pods", NetworkKind.Routed, Hosts) { IsOpen = OneIn(4) },
        ];
        foreach (Net network in further.Where(_ => !OneIn(3)))
        {
            yield return network;
        }
    }

    private Net Overlay(string name, int[] hosts) =>
        new(name, NetworkKind.Vxlan, hosts) { HasNat = !OneIn(5), IsOpen = OneIn(4), IsEncrypted = OneIn(4), HasIpv6 = OneIn(2) };

    private IEnumerable<Machine> MakeGuests() =>
        from network in Networks
        from number in Enumerable.Range(0, network.Name == "default" ? 1 : 2)
        let host = Any(network.Hosts)
        select new Machine($"{network.Name}-{host}{(char)('a' + number)}", network, host);

    private IEnumerable<FirewallGroup> MakeGroups()
    {
        Machine[] named = [.. Guests.Where(guest => !guest.IsIn(NetworkKind.Routed))];
        string[] groups = ["red", "green", "blue"];
        foreach (string name in groups)
        {
            Rule[]? allow = OneIn(4) ? null : Rules(Machine.Neighbour);
            yield return new FirewallGroup(name, Members(), allow, OneIn(3) ? Rules(Rule.Nas) : null);
        }

        Rule[] lifting =
            [new(Rule.Nas, OneIn(2) ? null : Ports.Nfs), new(Rule.Host, OneIn(2) ? null : Ports.OfHost), new(Rule.LinkLocal, 80)];
        yield return new FirewallGroup("trusted", Members(), null, [new(Rule.Any, null), .. lifting.Where(_ => OneIn(2))]);

        Machine[] Members() => [.. _random.GetItems(named, _random.Next(1, 4)).Distinct()];

        Rule[] Rules(string outside) => [.. Enumerable.Range(0, _random.Next(4)).Select(_ => NewRule(outside)).Distinct()];

        Rule NewRule(string outside) => new(Any([Any(groups), Any(named).Name, outside, Rule.Any]), OneIn(5) ? null : Any(_guestPorts));
    }

    private bool OneIn(int count) => _random.Next(count) == 0;

    private T Any<T>(T[] choices) => choices[_random.Next(choices.Length)];
}
