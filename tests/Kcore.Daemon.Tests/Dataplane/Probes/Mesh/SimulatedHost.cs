using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Mesh;

/// <summary>What a node has published. The higher version wins.</summary>
internal sealed record CatalogRow(int Version, MeshMember Member, bool IsRemoved = false);

/// <summary>The background traffic. It carries the catalog, which therefore spreads only through tunnels that work.</summary>
internal sealed record GossipPacket(SimulatedHost From, CatalogRow?[] Catalog, bool IsAnswer);

/// <summary>A host with its addresses, its disk, its kernel and its daemon.</summary>
internal sealed class SimulatedHost(MeshSimulation world, int index)
{
    public const ushort Port = 51820;

    public int Index => index;

    public NodeId Id { get; } = new((UInt128)world.Random.NextInt64());

    public IPAddress MeshAddress { get; } = MeshAddresses.In(MeshAddresses.DefaultRange, Ipv4.ToAddress((uint)index + 1));

    /// <summary>The time for one way between this host and the middle of the internet.</summary>
    public TimeSpan Latency { get; } = world.Between(1, 40);

    public SimulatedRouter? Router { get; init; }

    /// <summary>True if the host accepts only datagrams from the endpoints to which it has sent. These entries never expire.</summary>
    public bool HasFirewall { get; set; }

    /// <summary>The range of the mesh, as far as this host knows.</summary>
    public IPNetwork Range { get; set; } = MeshAddresses.DefaultRange;

    public IPAddress? Address4 { get; set; }

    public IPAddress? Address6 { get; init; }

    public WireguardKey Key { get; set; } = world.NewKey();

    /// <summary>Stored, so it outlives a reboot. It has a row for each index, and is replaced instead of changed.</summary>
    public CatalogRow?[] Catalog { get; set; } = [];

    /// <summary>Null while the host is off.</summary>
    public SimulatedDevice? Device { get; private set; }

    /// <summary>Null while the daemon is stopped.</summary>
    public SimulatedDaemon? Daemon { get; private set; }

    public ValueList<IPEndPoint> Own => [.. new[] { Address4, Address6 }.OfType<IPAddress>().Select(own => new IPEndPoint(own, Port))];

    public CatalogRow FirstRow => new(1, new MeshMember(Id, MeshAddress, new WireguardEndpoint(Key, Port), Own));

    /// <summary>Starts the daemon, and the host if it is off.</summary>
    public void Start()
    {
        if (Device is null)
        {
            SimulatedDevice device = Device = new SimulatedDevice(world, this);
            world.Repeat(TimeSpan.FromSeconds(1), () => Device == device, device.SendKeepalives);
            world.Repeat(world.GossipPause, () => Device == device, Gossip);
        }

        Daemon = new SimulatedDaemon(world, this, Device);
        Daemon.Start();
    }

    public void StopDaemon() => Daemon = null;

    public void PowerOff() => (Daemon, Device) = (null, null);

    /// <summary>Sends a datagram from the WireGuard port.</summary>
    public void Send(IPEndPoint to, object payload)
    {
        if (MeshAddresses.IsRelayed(to.Address) || Range.Contains(to.Address))
        {
            Device?.Send(to.Address, payload);
        }
        else
        {
            world.Transmit(this, to, payload);
        }
    }

    /// <summary>Takes a datagram at the WireGuard port.</summary>
    public void Receive(object payload, IPEndPoint source)
    {
        if (payload is WireguardPacket packet)
        {
            Device?.Receive(packet, source);
        }
        else if (!HasFirewall || payload is not MeshProbe { IsAnswer: true, UsesOtherPort: true })
        {
            Daemon?.Receive((MeshProbe)payload, source);
        }
    }

    public void ReceiveInside(InnerPacket packet)
    {
        if (packet.Payload is MeshProbe)
        {
            Receive(packet.Payload, new IPEndPoint(packet.Source, Port));
            return;
        }

        if (packet.Payload is not GossipPacket gossip)
        {
            world.NoteArrival(this);
            return;
        }

        Daemon?.Merge(gossip);
        if (!gossip.IsAnswer)
        {
            Device?.Send(packet.Source, new GossipPacket(this, Catalog, IsAnswer: true));
        }
    }

    public override string ToString() =>
        $"host {index} ({Router?.Kind.ToString() ?? "no NAT"} {Router?.Address}, {Own}{(Daemon is null ? ", stopped" : "")})";

    private void Gossip()
    {
        IPAddress? to = Catalog[index] is null
            ? Daemon?.Finder.Greetings.FirstOrDefault()?.From.Address
            : Catalog[world.Random.Next(Catalog.Length)]?.Member.Address;
        if (to is not null)
        {
            Device!.Send(MeshAddresses.Moved(to, Range), new GossipPacket(this, Catalog, IsAnswer: false));
        }
    }
}
