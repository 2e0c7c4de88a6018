using System.Net;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Mesh;

internal enum NatKind
{
    /// <summary>All ports lead to one host, as in a cloud.</summary>
    OneToOne,

    /// <summary>A host has one outer port, and anybody may send to it.</summary>
    FullCone,

    /// <summary>A host has one outer port, which passes only packets from endpoints to which the host has sent.</summary>
    PortPreserving,

    /// <summary>A host has another outer port for each endpoint.</summary>
    RandomPort,
}

/// <summary>A NAT router without hairpinning. Only outgoing packets keep a mapping alive.</summary>
internal sealed class SimulatedRouter(MeshSimulation world, NatKind kind, TimeSpan timeout)
{
    private readonly Dictionary<(SimulatedHost Host, IPEndPoint? Remote), Mapping> _byHost = [];
    private readonly Dictionary<int, Mapping> _byPort = [];

    /// <summary>The entries that drop packets, each with the time of its last one.</summary>
    private Dictionary<(SimulatedHost Host, IPEndPoint Remote), TimeSpan> _stuck = [];

    public NatKind Kind => kind;

    public IPAddress Address { get; private set; } = IPAddress.None;

    public List<SimulatedHost> Hosts { get; } = [];

    /// <summary>Takes a new public address, and forgets all mappings.</summary>
    public void Reconnect()
    {
        world.Routers.Remove(Address);
        Address = world.NewAddress();
        world.Routers[Address] = this;
        _byHost.Clear();
        _byPort.Clear();
    }

    /// <summary>Replaces all mappings with entries that drop packets. Such an entry lasts as long as packets refresh it.</summary>
    public void GetStuck()
    {
        _stuck = _byPort.Values.SelectMany(mapping => mapping.Remotes.Keys, (mapping, remote) => (mapping.Host, remote))
            .ToDictionary(entry => entry, _ => world.Now);
        _byHost.Clear();
        _byPort.Clear();
    }

    public bool Drops(SimulatedHost host, IPEndPoint to)
    {
        bool isStuck = _stuck.TryGetValue((host, to), out TimeSpan usedAt) && IsRecent(usedAt);
        if (isStuck && !world.IsTracing)
        {
            _stuck[(host, to)] = world.Now;
        }

        return isStuck;
    }

    /// <summary>Returns the outer source of a packet.</summary>
    public IPEndPoint Translate(SimulatedHost host, IPEndPoint to)
    {
        if (kind == NatKind.OneToOne)
        {
            return new IPEndPoint(Address, SimulatedHost.Port);
        }

        (SimulatedHost, IPEndPoint?) key = (host, kind == NatKind.RandomPort ? to : null);
        Mapping? mapping = _byHost.GetValueOrDefault(key);
        bool isAlive = mapping is not null && IsRecent(mapping.UsedAt);
        if (world.IsTracing)
        {
            return isAlive ? mapping!.Outer : new IPEndPoint(Address, 0);
        }

        if (!isAlive)
        {
            _byPort.Remove(mapping?.Outer.Port ?? 0);
            mapping = new Mapping(host, new IPEndPoint(Address, FreePort()));
            _byHost[key] = _byPort[mapping.Outer.Port] = mapping;
        }

        mapping!.UsedAt = mapping.Remotes[to] = world.Now;
        return mapping.Outer;
    }

    /// <summary>Returns the host that gets an incoming packet, or null.</summary>
    public SimulatedHost? Admit(IPEndPoint source, int port)
    {
        if (kind == NatKind.OneToOne)
        {
            return port == SimulatedHost.Port ? Hosts[0] : null;
        }

        Mapping? mapping = _byPort.GetValueOrDefault(port);
        if (mapping is null || !IsRecent(mapping.UsedAt))
        {
            return null;
        }

        bool isExpected = mapping.Remotes.TryGetValue(source, out TimeSpan sentAt) && IsRecent(sentAt);
        return isExpected || kind == NatKind.FullCone ? mapping.Host : null;
    }

    private bool IsRecent(TimeSpan at) => world.Now - at < timeout;

    private int FreePort()
    {
        int port = kind == NatKind.RandomPort ? 0 : SimulatedHost.Port;
        while (port == 0 || _byPort.ContainsKey(port))
        {
            port = world.Random.Next(1024, 50000);
        }

        return port;
    }

    private sealed record Mapping(SimulatedHost Host, IPEndPoint Outer)
    {
        public TimeSpan UsedAt { get; set; }

        public Dictionary<IPEndPoint, TimeSpan> Remotes { get; } = [];
    }
}
