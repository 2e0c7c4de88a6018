using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Dataplane.Probes.Mesh;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Mesh;

/// <summary>Hosts, routers and the internet between them, in simulated time. A seed repeats a run exactly.</summary>
internal sealed partial class MeshSimulation
{
    private const double Loss = 0.005;

    private readonly PriorityQueue<Action, (TimeSpan At, long Order)> _events = new();
    private readonly Dictionary<IPAddress, SimulatedHost> _publicHosts = [];
    private readonly HashSet<(int, int)> _cuts = [];
    private readonly HashSet<(int, int)> _tunnelCuts = [];
    private readonly int _seed;
    private TimeSpan _cpuFreeAt;
    private long _order;
    private uint _addresses;

    /// <summary>Starts a cluster. The first hosts are public and dual-stack, and the others are of any kind.</summary>
    /// <param name="isLan">True if all other hosts are at one switch.</param>
    public MeshSimulation(int seed, int size, int servers, bool isLan = false)
    {
        _seed = seed;
        Random = new Random(seed);
        SimulatedRouter? office = isLan ? NewRouter(NatKind.PortPreserving) : null;
        while (Hosts.Count < size)
        {
            _ = office is null || Hosts.Count < servers ? AddHost(isServer: Hosts.Count < servers) : AddHost(office, hasIpv6: false);
        }

        Seeds = [.. Hosts.Take(servers).SelectMany(server => server.Own)];

        // The last row is for a node that joins.
        CatalogRow?[] catalog = [.. Hosts.Select(host => host.FirstRow), null];
        Hosts.ForEach(host => host.Catalog = catalog);
        StartAll();
    }

    public Random Random { get; }

    public TimeSpan Now { get; private set; }

    public TimeSpan GossipPause { get; } = TimeSpan.FromMilliseconds(500);

    public List<SimulatedHost> Hosts { get; } = [];

    public Dictionary<IPAddress, SimulatedRouter> Routers { get; } = [];

    /// <summary>The endpoints in the join token.</summary>
    public ValueList<IPEndPoint> Seeds { get; }

    /// <summary>The number of questions that all nodes have sent.</summary>
    public long Questions { get; set; }

    /// <summary>The number of packets that all hosts have sent: probes, gossip, keepalives and handshakes.</summary>
    public long Packets { get; set; }

    /// <summary>The time for which each packet that arrives occupies the one CPU of all hosts. With zero, no packet waits.</summary>
    public TimeSpan CpuPerPacket { get; init; }

    /// <summary>How long a packet that arrives now waits for the CPU.</summary>
    public TimeSpan Backlog => _cpuFreeAt > Now ? _cpuFreeAt - Now : TimeSpan.Zero;

    /// <summary>True while a test follows a packet. It then arrives at once, is not lost, and changes nothing.</summary>
    public bool IsTracing { get; private set; }

    public TimeSpan Between(int millisecondsMin, int millisecondsMax) =>
        TimeSpan.FromMicroseconds(Random.Next(millisecondsMin * 1000, millisecondsMax * 1000));

    public T AnyOf<T>(IEnumerable<T> items) => Random.GetItems<T>([.. items], 1)[0];

    public IPAddress NewAddress() => Ipv4.ToAddress(Ipv4.ToNumber(IPAddress.Parse("203.0.113.0")) + ++_addresses);

    public WireguardKey NewKey()
    {
        byte[] bytes = new byte[WireguardKey.ByteCount];
        Random.NextBytes(bytes);
        return WireguardKey.TryFrom(bytes)!;
    }

    public void After(TimeSpan delay, Action action) => _events.Enqueue(action, (Now + delay, _order++));

    /// <summary>Repeats an action while the condition holds. Like a real timer, it is a little late each time.</summary>
    public void Repeat(TimeSpan pause, Func<bool> condition, Action action)
    {
        After(pause * Random.NextDouble(), Step);

        void Step()
        {
            if (condition())
            {
                action();
                After(pause + Between(0, 3), Step);
            }
        }
    }

    public void Run(TimeSpan duration)
    {
        TimeSpan end = Now + duration;
        while (_events.TryPeek(out _, out (TimeSpan At, long) next) && next.At <= end)
        {
            Now = next.At;
            _events.Dequeue()();
        }

        Now = end;
    }

    public void StartAll() => Hosts.ForEach(host => After(Between(0, 2000), host.Start));

    /// <summary>Adds a host that is off and has no catalog. All offices have the same private addresses.</summary>
    public SimulatedHost AddHost(bool isServer)
    {
        int kind = isServer ? 0 : Random.Next(20);
        bool isIpv6Only = kind is 2 or 3;
        bool hasIpv6 = isServer || isIpv6Only || Random.Next(6) == 0;
        SimulatedRouter? router = kind switch
        {
            < 4 => null,
            < 6 => NewRouter(NatKind.OneToOne),
            < 8 => NewRouter(NatKind.FullCone),
            < 12 => NewRouter(NatKind.PortPreserving),
            < 15 => NewRouter(NatKind.RandomPort),
            _ => AnyOf(Routers.Values.Where(shared => shared.Kind != NatKind.OneToOne).DefaultIfEmpty())
                ?? NewRouter(NatKind.PortPreserving),
        };
        SimulatedHost host = AddHost(router, hasIpv6);
        if (router is null && !isIpv6Only)
        {
            GiveNewAddress(host);
        }

        return host;
    }

    private SimulatedHost AddHost(SimulatedRouter? router, bool hasIpv6)
    {
        var host = new SimulatedHost(this, Hosts.Count)
        {
            Router = router,
            Address4 = router is null ? null : Ipv4.ToAddress(Ipv4.ToNumber(IPAddress.Parse("192.168.1.10")) + (uint)router.Hosts.Count),
            Address6 = hasIpv6 ? IPAddress.Parse($"2001:db8::{Hosts.Count + 1}") : null,
            Catalog = new CatalogRow?[Hosts.Count + 1],
        };
        Hosts.Add(host);
        router?.Hosts.Add(host);
        if (host.Address6 is not null)
        {
            _publicHosts[host.Address6] = host;
        }

        return host;
    }

    /// <summary>Changes the public IPv4 address of a host, or that of its router.</summary>
    public void GiveNewAddress(SimulatedHost host)
    {
        if (host.Router is not null)
        {
            host.Router.Reconnect();
            return;
        }

        _publicHosts.Remove(host.Address4 ?? IPAddress.None);
        host.Address4 = NewAddress();
        _publicHosts[host.Address4] = host;
        host.Daemon?.Observe();
    }

    /// <summary>Drops all packets that go directly between two hosts.</summary>
    public void Cut(SimulatedHost a, SimulatedHost b) => _cuts.UnionWith([(a.Index, b.Index), (b.Index, a.Index)]);

    /// <summary>Drops only the packets of WireGuard that go directly from one host to another.</summary>
    public void CutTunnel(SimulatedHost from, SimulatedHost to) => _tunnelCuts.Add((from.Index, to.Index));

    public void Heal()
    {
        _cuts.Clear();
        _tunnelCuts.Clear();
    }

    /// <summary>A new port gets a new mapping, so only a cut stops this question or its answer. It reaches only public hosts.</summary>
    public void AskFromOtherPort(SimulatedHost from, IPEndPoint to, MeshProbe question)
    {
        SimulatedHost? target = _publicHosts.GetValueOrDefault(to.Address);
        if (target is null || from.Router is null || _cuts.Contains((from.Index, target.Index)))
        {
            return;
        }

        After(from.Latency + target.Latency, () =>
        {
            MeshProbe? answer = target.Daemon?.Finder.Receive(question, new IPEndPoint(from.Router.Address, 1000), Now);
            if (answer is not null)
            {
                After(from.Latency + target.Latency, () => from.Receive(answer, to));
            }
        });
    }

    /// <summary>Occupies the CPU.</summary>
    public void Stall(TimeSpan duration) => _cpuFreeAt = Now + Backlog + duration;

    public void Transmit(SimulatedHost from, IPEndPoint to, object payload)
    {
        bool isIpv6 = to.AddressFamily == AddressFamily.InterNetworkV6;
        IPAddress? own = isIpv6 ? from.Address6 : from.Address4;
        if (own is null || from.Router?.Drops(from, to) == true)
        {
            return;
        }

        Packets += IsTracing ? 0 : 1;
        SimulatedRouter? router = Routers.GetValueOrDefault(to.Address);
        bool isLocal = !isIpv6 && IsInOffice(to.Address);
        SimulatedHost? target =
            isLocal ? from.Router?.Hosts.Find(host => to.Address.Equals(host.Address4)) : _publicHosts.GetValueOrDefault(to.Address);
        IPEndPoint source =
            isIpv6 || isLocal || from.Router is null ? new IPEndPoint(own, SimulatedHost.Port) : from.Router.Translate(from, to);
        SimulatedHost? near = target ?? router?.Hosts[0];
        if (near is null || (router is not null && router == from.Router))
        {
            return;
        }

        if (IsTracing)
        {
            Arrive();
        }
        else if (Random.NextDouble() >= Loss)
        {
            After(isLocal ? TimeSpan.FromMilliseconds(1) : from.Latency + near.Latency, Arrive);
        }

        void Arrive()
        {
            SimulatedHost? receiver = router is null ? target : router.Admit(source, to.Port);
            if (receiver is null || _cuts.Contains((from.Index, receiver.Index)))
            {
                return;
            }

            if (payload is WireguardPacket && _tunnelCuts.Contains((from.Index, receiver.Index)))
            {
                return;
            }

            if (IsTracing || CpuPerPacket == TimeSpan.Zero)
            {
                receiver.Receive(payload, source);
                return;
            }

            Stall(CpuPerPacket);
            After(Backlog, () => receiver.Receive(payload, source));
        }
    }

    private static bool IsInOffice(IPAddress address) =>
        address.AddressFamily == AddressFamily.InterNetwork && Ipv4.ToNumber(address) >> 24 == 192;

    private SimulatedRouter NewRouter(NatKind kind)
    {
        var router = new SimulatedRouter(this, kind, timeout: Between(30_000, 120_000));
        router.Reconnect();
        return router;
    }
}
