using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Netlink.Wireguard;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Mesh;

/// <summary>A packet inside the tunnel. To a relayed address, it is a UDP datagram between the WireGuard ports.</summary>
internal sealed record InnerPacket(IPAddress Source, IPAddress Destination, object Payload);

/// <param name="Inner">Null in a keepalive.</param>
internal sealed record WireguardPacket(WireguardKey From, WireguardKey To, InnerPacket? Inner);

/// <summary>A WireGuard device with routes, roaming, keepalives and allowed addresses, but without handshakes.</summary>
internal sealed class SimulatedDevice(MeshSimulation world, SimulatedHost host)
{
    private const int RelayPrefix = 18, WrappingsMax = 4;

    private readonly Dictionary<WireguardKey, Peer> _peers = [];
    private readonly Dictionary<(uint Base, int Prefix), Peer> _allowed = [];

    /// <summary>The address of this host in each relay range to which it has a route.</summary>
    private readonly Dictionary<uint, IPAddress> _ranges = [];

    private int _wrappings;

    /// <summary>All devices have this pair for <see cref="MeshPlan"/>, because a real one is slow to compute.</summary>
    public static MeshKey Pair { get; } = MeshKey.Make();

    public IPAddress? Address { get; private set; }

    /// <summary>Counts the changes of endpoints, by the daemon and by roaming.</summary>
    public int Version { get; private set; }

    public IEnumerable<Peer> Peers => _peers.Values;

    public Peer? PeerOf(WireguardKey key) => _peers.GetValueOrDefault(key);

    public WireguardInfo Read() => new(Pair.Secret, SimulatedHost.Port, [.. _peers.Values.Select(peer => peer.Info)]);

    public void Apply(MeshIntent mesh, WireguardChange change)
    {
        Address = mesh.Address;
        if (!mesh.Undecided.Contains(MeshAddresses.RelayRange))
        {
            _ranges.Clear();
        }

        foreach (IPAddress address in mesh.Further)
        {
            _ranges[RangeOf(address)] = address;
        }

        foreach (WireguardPeerChange wanted in change.Peers)
        {
            Apply(wanted);
        }
    }

    public void SendKeepalives()
    {
        foreach (Peer peer in _peers.Values)
        {
            if (world.Now >= peer.KeepaliveAt)
            {
                Encrypt(peer, inner: null);
            }
        }
    }

    public void Send(IPAddress to, object payload)
    {
        IPAddress? source = MeshAddresses.IsRelayed(to) ? _ranges.GetValueOrDefault(RangeOf(to)) : Address;
        if (source is not null)
        {
            Route(new InnerPacket(source, to, payload));
        }
    }

    public void Receive(WireguardPacket packet, IPEndPoint source)
    {
        Peer? peer = packet.To.Equals(host.Key) ? PeerOf(packet.From) : null;
        if (peer is null)
        {
            return;
        }

        if (!world.IsTracing)
        {
            peer.Received++;
            Move(peer, source, isRoaming: true);
        }

        InnerPacket? inner = packet.Inner;
        if (inner is null || OwnerOf(inner.Source) != peer)
        {
            return;
        }

        if (inner.Destination.Equals(Address))
        {
            host.ReceiveInside(inner);
            return;
        }

        IPAddress? own = _ranges.GetValueOrDefault(RangeOf(inner.Destination));
        if (inner.Destination.Equals(own))
        {
            host.Receive(inner.Payload, new IPEndPoint(inner.Source, SimulatedHost.Port));
        }
        else if (own is not null)
        {
            Route(inner);
        }
    }

    private static uint RangeOf(IPAddress address) => Ipv4.ToNumber(address) & Ipv4.Mask(RelayPrefix);

    private static (uint, int) KeyOf(IPNetwork range) => (Ipv4.ToNumber(range.BaseAddress), range.PrefixLength);

    private Peer? OwnerOf(IPAddress address) =>
        _allowed.GetValueOrDefault((Ipv4.ToNumber(address), 32)) ?? _allowed.GetValueOrDefault((RangeOf(address), RelayPrefix));

    private void Apply(WireguardPeerChange wanted)
    {
        WireguardKey key = WireguardKey.TryFrom(wanted.PublicKey.Span)!;
        Peer peer = _peers[key] = PeerOf(key) ?? new Peer(key);
        if (wanted.Remove || wanted.AllowedIps is not null)
        {
            foreach (IPNetwork range in peer.Info.AllowedIps)
            {
                _allowed.Remove(KeyOf(range));
            }

            peer.Info = peer.Info with { AllowedIps = wanted.AllowedIps ?? [] };
            foreach (IPNetwork range in peer.Info.AllowedIps)
            {
                _allowed[KeyOf(range)] = peer;
            }
        }

        if (wanted.Endpoint is not null)
        {
            Move(peer, wanted.Endpoint, isRoaming: false);
        }

        if (wanted.Keepalive is not null)
        {
            peer.Info = peer.Info with { Keepalive = wanted.Keepalive.Value };
            Encrypt(peer, inner: null);
        }

        if (wanted.Remove)
        {
            _peers.Remove(key);
        }
    }

    private void Move(Peer peer, IPEndPoint endpoint, bool isRoaming)
    {
        if (!endpoint.Equals(peer.Info.Endpoint))
        {
            peer.Info = peer.Info with { Endpoint = endpoint };
            Version++;
            world.NoteMove(host, peer.Key, isRoaming, endpoint);
        }
    }

    private void Route(InnerPacket inner)
    {
        Peer? peer = OwnerOf(inner.Destination);
        if (peer is not null)
        {
            Encrypt(peer, inner);
        }
    }

    private void Encrypt(Peer peer, InnerPacket? inner)
    {
        if (peer.Info.Endpoint is null)
        {
            return;
        }

        if (!world.IsTracing && peer.Info.Keepalive > 0)
        {
            peer.KeepaliveAt = world.Now + TimeSpan.FromSeconds(peer.Info.Keepalive);
        }

        peer.Sent += world.IsTracing ? 0u : 1u;
        if (++_wrappings > WrappingsMax)
        {
            world.Fail($"a loop of relays: {host} wraps a packet again and again, now for {peer.Info.Endpoint}");
        }

        host.Send(peer.Info.Endpoint, new WireguardPacket(host.Key, peer.Key, inner));
        _wrappings--;
    }

    internal sealed class Peer(WireguardKey key)
    {
        public WireguardKey Key => key;

        public WireguardPeerInfo Info { get; set; } = new(key.Bytes.ToArray(), Endpoint: null, [], Keepalive: 0, LastHandshake: null);

        public ulong Received { get; set; }

        public ulong Sent { get; set; }

        public WireguardPeerInfo Counted => Info with { ReceivedBytes = Received, SentBytes = Sent };

        public TimeSpan KeepaliveAt { get; set; } = TimeSpan.MaxValue;
    }
}
