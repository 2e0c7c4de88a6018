using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Programs;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Kcore.Netlink;
using Kcore.Netlink.Packet;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>Sends and receives sealed probes at the WireGuard port, by IPv4 and IPv6. Not thread-safe.</summary>
internal sealed class ProbePort : IDisposable
{
    /// <summary>A flood must not keep the caller from its timers.</summary>
    private const int ReceivedAtOnce = 256;

    private const int BufferBytes = 4 << 20, RememberedMax = 4096;

    private readonly KeyRing _ring;
    private readonly ProbeSeal _seal;
    private readonly RouteSocket _kernel;
    private readonly Func<Underlay> _underlay;
    private readonly HomeNamespace _home;
    private readonly SharedPortSocket _ipv4;
    private readonly SharedPortSocket? _ipv6;

    /// <summary>A node that was away during a key rotation has only an older key.</summary>
    private readonly Dictionary<NodeId, uint> _keysOfPeers = [];

    /// <summary>The addresses from which probes with a valid seal have come, and the address to which the last one went.</summary>
    private readonly Dictionary<IPAddress, IPAddress> _senders = [];

    private Socket? _otherPort;

    /// <exception cref="NetlinkException">The process may not open raw sockets.</exception>
    public ProbePort(ushort port, KeyRing ring, Func<Underlay> underlay, HomeNamespace home)
    {
        (_ring, _underlay, _home) = (ring, underlay, home);
        _ipv4 = home.Run(() => Open(AddressFamily.InterNetwork, port));
        _ipv6 = Socket.OSSupportsIPv6 ? home.Run(() => Open(AddressFamily.InterNetworkV6, port)) : null;
        _kernel = home.OpenRoute();
        _seal = new ProbeSeal(ring);
    }

    /// <summary>Gets the sender of each probe whose key this node lacks.</summary>
    public Action<IPEndPoint>? OtherKey { get; init; }

    /// <summary>Gets the datagrams of <see cref="KeyMail"/>.</summary>
    public Action<SharedDatagram>? Mail { get; init; }

    public (SafeSocketHandle First, SafeSocketHandle? Second) Handles => (_ipv4.Socket.SafeHandle, _ipv6?.Socket.SafeHandle);

    public void Ask(IPEndPoint to, MeshProbe question)
    {
        if (!LeaksToProvider(to.Address))
        {
            Send(to, SourceFor(to.Address), Seal(question));
        }
    }

    /// <summary>Asks an IPv4 endpoint from a new port. An answer to the question before is lost.</summary>
    public void AskFromOtherPort(IPEndPoint to, MeshProbe question)
    {
        _otherPort?.Dispose();
        _otherPort = _home.Run(() => new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp) { Blocking = false });
        try
        {
            _otherPort.SendTo(Seal(question), to);
        }
        catch (SocketException)
        {
            // The probe counts as lost.
        }
    }

    /// <summary>Sends a datagram of <see cref="KeyMail"/>.</summary>
    /// <param name="from">For an answer, the address to which the question has gone.</param>
    public void Post(IPEndPoint to, IPAddress? from, byte[] datagram)
    {
        if (KeyEnvelope.IsAnswer(datagram) || !LeaksToProvider(to.Address))
        {
            Send(to, from, datagram);
        }
    }

    /// <summary>Hands the waiting probes to a function, and sends the answers that it returns.</summary>
    public void Serve(Func<MeshProbe, IPEndPoint, MeshProbe?> receive)
    {
        Serve(_ipv4, receive);
        if (_ipv6 is not null)
        {
            Serve(_ipv6, receive);
        }

        if (_otherPort?.Available > 0)
        {
            ServeOtherPort(_otherPort, receive);
        }
    }

    public void Dispose()
    {
        _ipv4.Dispose();
        _ipv6?.Dispose();
        _otherPort?.Dispose();
        _kernel.Dispose();
        _seal.Dispose();
    }

    private static SharedPortSocket Open(AddressFamily family, ushort port)
    {
        var opened = SharedPortSocket.Open(family, port, ProbeSeal.Mark);
        opened.Socket.SetReceiveBuffer(BufferBytes);

        // Probes for a dead neighbour wait for ARP in this buffer, and must not block those for the others.
        opened.Socket.SetSendBuffer(BufferBytes);
        return opened;
    }

    private byte[] Seal(MeshProbe question)
    {
        uint known = question.To is null ? 0 : _keysOfPeers.GetValueOrDefault(question.To.Value);
        return _seal.Seal(question, _ring.Find(known) is null ? _ring.Active.KeyId : known);
    }

    /// <summary>
    /// Returns the address at which a peer has reached this host, or null for the kernel's choice. A firewall may pass only that one.
    /// </summary>
    private IPAddress? SourceFor(IPAddress peer)
    {
        IPAddress? called = _senders.GetValueOrDefault(peer);
        Underlay host = _underlay();
        return called is not null && (host.Addresses6.Contains(called) || host.Cards.Addresses.All.Contains(called)) ? called : null;
    }

    /// <summary>The port serves one answer, and is then closed.</summary>
    private void ServeOtherPort(Socket socket, Func<MeshProbe, IPEndPoint, MeshProbe?> receive)
    {
        byte[] datagram = new byte[ProbeSeal.BytesMax];
        EndPoint source = new IPEndPoint(IPAddress.Any, 0);
        int length = socket.ReceiveFrom(datagram, ref source);
        socket.Dispose();
        _otherPort = null;
        MeshProbe? probe = _seal.Open(datagram.AsSpan(0, length), out _);
        if (probe is { IsAnswer: true })
        {
            receive(probe, (IPEndPoint)source);
        }
    }

    private void Serve(SharedPortSocket socket, Func<MeshProbe, IPEndPoint, MeshProbe?> receive)
    {
        for (int i = 0; i < ReceivedAtOnce; i++)
        {
            SharedDatagram? datagram;
            try
            {
                datagram = socket.Receive();
            }
            catch (SocketException)
            {
                continue;
            }

            if (datagram is null)
            {
                return;
            }

            if (KeyMail.IsMail(datagram.Value.Payload.Span))
            {
                Mail?.Invoke(datagram.Value);
                continue;
            }

            MeshProbe? probe = _seal.Open(datagram.Value.Payload.Span, out uint keyId);
            if (probe is null)
            {
                if (_seal.HasOtherKey(datagram.Value.Payload.Span))
                {
                    OtherKey?.Invoke(datagram.Value.Source);
                }

                continue;
            }

            if (_keysOfPeers.Count >= RememberedMax || _senders.Count >= RememberedMax)
            {
                _keysOfPeers.Clear();
                _senders.Clear();
            }

            _keysOfPeers[probe.From.Node] = keyId;
            _senders[datagram.Value.Source.Address] = datagram.Value.Destination;
            MeshProbe? answer = receive(probe, datagram.Value.Source);
            if (answer?.UsesOtherPort == true)
            {
                SendFromOtherPort(datagram.Value.Source, datagram.Value.Destination, _seal.Seal(answer, keyId));
            }
            else if (answer is not null)
            {
                // A NAT router passes the answer only from the address to which the question has gone.
                Send(datagram.Value.Source, datagram.Value.Destination, _seal.Seal(answer, keyId));
            }
        }
    }

    /// <summary>
    /// Providers treat packets to private addresses as abuse, and the candidates of a node behind NAT have such addresses.
    /// A probe from a private address shows that the network routes it, as that of a company with public servers does.
    /// </summary>
    private bool LeaksToProvider(IPAddress to)
    {
        ValueList<string> publicNics = _underlay().Exposure.PublicNics;
        if (publicNics is [] || AddressScope.IsPublic(to) || MeshAddresses.IsRelayed(to) || _senders.ContainsKey(to))
        {
            return false;
        }

        RouteInfo? route = _kernel.FindRoute(to);
        return route is { Gateway: not null, LinkIndex: not null } && publicNics.Contains(_kernel.FindLink(route.LinkIndex.Value)?.Name);
    }

    private void SendFromOtherPort(IPEndPoint to, IPAddress from, byte[] datagram)
    {
        try
        {
            using Socket socket = _home.Run(() => new Socket(to.AddressFamily, SocketType.Dgram, ProtocolType.Udp) { Blocking = false });
            socket.Bind(new IPEndPoint(from, 0));
            socket.SendTo(datagram, to);
        }
        catch (SocketException)
        {
            // The peer then keeps its keepalive.
        }
    }

    private void Send(IPEndPoint to, IPAddress? from, byte[] datagram)
    {
        try
        {
            if (datagram.Length > 0)
            {
                (to.AddressFamily == AddressFamily.InterNetwork ? _ipv4 : _ipv6)?.Send(to, from, datagram);
            }
        }
        catch (SocketException)
        {
            // The probe counts as lost, as other packets to this endpoint would be.
        }
    }
}
