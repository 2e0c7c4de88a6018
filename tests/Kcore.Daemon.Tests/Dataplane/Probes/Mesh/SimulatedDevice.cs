using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Netlink.Wireguard;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Mesh;

/// <summary>A packet inside the tunnel. To a relayed address, it is a UDP datagram between the WireGuard ports.</summary>
internal sealed record InnerPacket(IPAddress Source, IPAddress Destination, object Payload);

/// <param name="Inner">Null in a keepalive.</param>
internal sealed record WireguardPacket(WireguardKey From, WireguardKey To, InnerPacket? Inner, TimeSpan? SessionAt);

/// <summary>A WireGuard device with routes, roaming, keepalives and allowed addresses. Handshakes only count as packets.</summary>
internal sealed class SimulatedDevice(MeshSimulation world, SimulatedHost host)
{
    private const int RelayPrefix = 18, WrappingsMax = 4;
    private const uint KeepaliveBytes = 32, DataBytes = 128;

    /// <summary>REKEY_AFTER_TIME and KEEPALIVE_TIMEOUT of WireGuard's paper.</summary>
    private static readonly TimeSpan SessionTime = TimeSpan.FromSeconds(120), PassiveKeepalive = TimeSpan.FromSeconds(10);

    private readonly Dictionary<WireguardKey, Peer> _peers = [];
    private readonly Dictionary<(uint Base, int Prefix), Peer> _allowed = [];

    /// <summary>The address of this host in each relay range to which it has a route.</summary>
    private readonly Dictionary<uint, IPAddress> _ranges = [];

    private HashSet<IPAddress> _addresses = [];
    private int _wrappings;

    /// <summary>All devices have this pair for <see cref="MeshPlan"/>, because a real one is slow to compute.</summary>
    public static MeshKey Pair { get; } = MeshKey.Make();

    public IPAddress? Address { get; private set; }

    /// <summary>Counts the changes of endpoints, by the daemon and by roaming.</summary>
    public int Version { get; private set; }

    public IEnumerable<Peer> Peers => _peers.Values;

    public Peer? PeerOf(WireguardKey key) => _peers.GetValueOrDefault(key);

    public WireguardInfo Read() => new(Pair.Secret, SimulatedHost.Port, [.. _peers.Values.Select(peer => peer.Counted)]);

    public void Apply(MeshIntent mesh, WireguardChange change)
    {
        Address = mesh.Address;
        _addresses = [mesh.Address, .. mesh.Further.Where(address => !MeshAddresses.IsRelayed(address))];
        if (!mesh.Undecided.Contains(MeshAddresses.RelayRange))
        {
            _ranges.Clear();
        }

        foreach (IPAddress address in mesh.Further.Where(MeshAddresses.IsRelayed))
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
            if (world.Now >= peer.KeepaliveAt || world.Now >= peer.AnswerAt)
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
            peer.Received += packet.Inner is null ? KeepaliveBytes : DataBytes;
            peer.AnswerAt ??= packet.Inner is null ? null : world.Now + PassiveKeepalive;
            peer.SessionAt = packet.SessionAt > peer.SessionAt || peer.SessionAt is null ? packet.SessionAt : peer.SessionAt;
            Move(peer, source, isRoaming: true);
        }

        InnerPacket? inner = packet.Inner;
        if (inner is null || OwnerOf(inner.Source) != peer)
        {
            return;
        }

        if (_addresses.Contains(inner.Destination))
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
            peer.KeepaliveAt = null;
        }

        if (wanted.Keepalive > 0)
        {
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

        if (!world.IsTracing)
        {
            NoteSent(peer, inner is null ? KeepaliveBytes : DataBytes);
        }

        if (++_wrappings > WrappingsMax)
        {
            world.Fail($"a loop of relays: {host} wraps a packet again and again, now for {peer.Info.Endpoint}");
        }

        host.Send(peer.Info.Endpoint, new WireguardPacket(host.Key, peer.Key, inner, peer.SessionAt));
        _wrappings--;
    }

    private void NoteSent(Peer peer, uint bytes)
    {
        peer.KeepaliveAt = peer.Info.Keepalive > 0 ? world.Now + TimeSpan.FromSeconds(peer.Info.Keepalive) : null;
        peer.AnswerAt = null;
        peer.Sent += bytes;
        if (peer.SessionAt is null || world.Now - peer.SessionAt >= SessionTime)
        {
            peer.SessionAt = world.Now;
            world.Packets += 2;
        }
    }

    internal sealed class Peer(WireguardKey key)
    {
        public WireguardKey Key => key;

        public WireguardPeerInfo Info { get; set; } = new(key.Bytes.ToArray(), Endpoint: null, [], Keepalive: 0, LastHandshake: null);

        public ulong Received { get; set; }

        public ulong Sent { get; set; }

        public WireguardPeerInfo Counted => Info with
        {
            ReceivedBytes = Received,
            SentBytes = Sent,
            LastHandshake = Received == 0 ? null : DateTimeOffset.UnixEpoch + SessionAt,
        };

        public TimeSpan? KeepaliveAt { get; set; }

        /// <summary>When received data gets a keepalive, unless another packet has been sent by then.</summary>
        public TimeSpan? AnswerAt { get; set; }

        public TimeSpan? SessionAt { get; set; }
    }
}
