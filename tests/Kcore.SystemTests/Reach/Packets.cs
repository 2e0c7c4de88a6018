using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Reach;

/// <summary>
/// Runs the services of an <see cref="Office"/>, and sends packets to them. Each packet carries the number of its attempt.
/// </summary>
internal sealed class Packets(Office office, Layout layout) : IDisposable
{
    /// <summary>How long a packet gets. Attempts that must succeed are repeated, so this time only has to show most leaks.</summary>
    private static readonly TimeSpan _roundTime = TimeSpan.FromSeconds(1.5);

    private readonly List<Socket> _listeners = [];
    private readonly ConcurrentDictionary<(int Attempt, string Namespace), IPEndPoint> _arrived = new();
    private readonly CancellationTokenSource _end = new();
    private int _rounds;

    public void Listen()
    {
        foreach (Machine guest in layout.Guests)
        {
            Listen(office[guest].Namespace, IPAddress.IPv6Any, [.. Layout.GuestPorts]);
        }

        foreach (int host in layout.Hosts)
        {
            string netns = office.Nodes[host].Namespace;
            Listen(netns, IPAddress.IPv6Any, Ports.OfHost);
            IEnumerable<IPAddress?> gateways = layout.Guests.Where(g => g.Host == host).Select(g => office[g].Gateway);
            foreach (IPAddress gateway in gateways.OfType<IPAddress>().Distinct())
            {
                Listen(netns, gateway, Ports.OfGateway);
            }
        }

        Listen(office.Nas.Namespace, IPAddress.IPv6Any, Ports.Web, Ports.Nfs, Ports.Privileged);
        Listen(office.Router, Office.LinkLocal, Ports.Web);
    }

    /// <summary>Makes all these attempts at once.</summary>
    public async Task SendAsync(IEnumerable<(int Number, Attempt Attempt)> attempts)
    {
        _rounds++;
        (int Number, Attempt Attempt, Socket Socket)[] ready =
        [
            .. attempts.GroupBy(a => a.Attempt.From).SelectMany(same => Netns.Run(
                office[same.Key].Namespace, () => same.Select(a => (a.Number, a.Attempt, Open(a.Attempt))).ToArray())),
        ];
        using CancellationTokenSource limit = new(_roundTime);
        await Task.WhenAll([Task.Delay(_roundTime), .. ready.Select(a => SendAsync(a.Number, a.Attempt, a.Socket, limit.Token))]);
    }

    /// <summary>
    /// True if the target has accepted a packet of the attempt. Another guest can have the same address on its own host.
    /// </summary>
    public bool HasArrived(int number, Attempt attempt)
    {
        if (!_arrived.TryGetValue((number, NamespaceOf(attempt)), out IPEndPoint? sender))
        {
            return false;
        }

        bool isHost = layout.Hosts.Any(host => office.AddressOf(host).Equals(sender.Address.MapToIPv4()));
        return attempt.To switch
        {
            Target.Nas { Port: Ports.Nfs } => isHost,
            Target.Nas { Port: Ports.Privileged } => isHost && sender.Port < 1024,
            _ => true,
        };
    }

    public IPAddress AddressOf(Attempt attempt) => attempt.To switch
    {
        Target.Guest guest => guest.IsIpv6 ? office[guest.Machine].Address6! : office[guest.Machine].Address,
        Target.Forwarded port => office.AddressOf(port.Host),
        Target.Node host => office.AddressOf(host.Number),
        Target.Tunnel tunnel => office.AddressOf(tunnel.Machine.Host),
        Target.Gateway => office[attempt.From].Gateway!,
        Target.Nas => office.Nas.Address,
        _ => Office.LinkLocal,
    };

    public void Dispose()
    {
        _end.Cancel();
        _listeners.ForEach(listener => listener.Dispose());
        _end.Dispose();
    }

    private string NamespaceOf(Attempt attempt) => attempt.To switch
    {
        Target.Guest guest => office[guest.Machine].Namespace,
        Target.Tunnel tunnel => office[tunnel.Machine].Namespace,
        Target.Forwarded port => office[port.Forward.Guest].Namespace,
        Target.Node host => office.Nodes[host.Number].Namespace,
        Target.Gateway => office.Nodes[attempt.From.Host].Namespace,
        Target.Nas => office.Nas.Namespace,
        _ => office.Router,
    };

    private static Socket NewSocket(AddressFamily family, int port) => Ports.IsUdp(port)
        ? new Socket(family, SocketType.Dgram, ProtocolType.Udp)
        : new Socket(family, SocketType.Stream, ProtocolType.Tcp);

    private void Listen(string netns, IPAddress address, params int[] ports)
    {
        foreach (int port in ports)
        {
            Socket socket = Netns.Run(netns, () => NewSocket(address.AddressFamily, port));
            _listeners.Add(socket);
            if (address.AddressFamily == AddressFamily.InterNetworkV6)
            {
                socket.DualMode = true;
            }

            socket.Bind(new IPEndPoint(address, port));
            _ = Ports.IsUdp(port) ? ReceiveAsync(socket, netns) : AcceptAsync(socket, netns);
        }
    }

    private async Task ReceiveAsync(Socket socket, string netns)
    {
        byte[] number = new byte[sizeof(int)];
        while (true)
        {
            SocketReceiveFromResult got = await socket.ReceiveFromAsync(number, new IPEndPoint(IPAddress.IPv6Any, 0), _end.Token);
            _arrived[(BitConverter.ToInt32(number), netns)] = (IPEndPoint)got.RemoteEndPoint;
        }
    }

    private async Task AcceptAsync(Socket listener, string netns)
    {
        listener.Listen();
        while (true)
        {
            _ = ReadAsync(await listener.AcceptAsync(_end.Token));
        }

        async Task ReadAsync(Socket connection)
        {
            await using NetworkStream stream = new(connection, ownsSocket: true);
            byte[] number = new byte[sizeof(int)];
            var sender = (IPEndPoint)connection.RemoteEndPoint!;
            await stream.ReadExactlyAsync(number, _end.Token);
            _arrived[(BitConverter.ToInt32(number), netns)] = sender;
        }
    }

    private Socket Open(Attempt attempt)
    {
        // SOL_IP and IP_TRANSPARENT, with which a socket can send from any address.
        const int Level = 0, Transparent = 19;
        Socket socket = NewSocket(AddressOf(attempt).AddressFamily, attempt.To.Port);
        if (attempt.Forged is not null)
        {
            socket.SetRawSocketOption(Level, Transparent, BitConverter.GetBytes(1));
            socket.Bind(
                new IPEndPoint(attempt.Forged is Machine victim ? office[victim].Address : office.AddressOf((int)attempt.Forged), 0));
        }
        else if (attempt.To.Port == Ports.Privileged)
        {
            socket.Bind(new IPEndPoint(IPAddress.Any, 600 + _rounds));
        }

        return socket;
    }

    private async Task SendAsync(int number, Attempt attempt, Socket socket, CancellationToken token)
    {
        using (socket)
        {
            try
            {
                await socket.ConnectAsync(AddressOf(attempt), attempt.To.Port, token);
                if (attempt.To.Port == Ports.Raft)
                {
                    _arrived[(number, NamespaceOf(attempt))] = (IPEndPoint)socket.LocalEndPoint!;
                    return;
                }

                await socket.SendAsync(
                    attempt.To is Target.Tunnel tunnel ? Enclosed(number, tunnel) : BitConverter.GetBytes(number), token);
            }
            catch (Exception e) when (e is SocketException or OperationCanceledException)
            {
                // The attempt has failed.
            }
        }
    }

    /// <summary>
    /// Returns a VXLAN header (RFC 7348) and a broadcast frame. Its datagram comes from the gateway, which groups admit.
    /// </summary>
    private byte[] Enclosed(int number, Target.Tunnel tunnel)
    {
        Place guest = office[tunnel.Machine];
        int vni = office.VniOf(tunnel.Machine.Network!);
        byte[] ip = [0x45, 0, 0, 32, 0, 0, 0, 0, 64, 17, 0, 0, .. guest.Gateway!.GetAddressBytes(), .. guest.Address.GetAddressBytes()];
        int sum = ip.Chunk(2).Sum(word => BinaryPrimitives.ReadUInt16BigEndian(word));
        BinaryPrimitives.WriteUInt16BigEndian(ip.AsSpan(10), (ushort)~(sum % ushort.MaxValue));
        byte[] udp = [0, 9, Ports.Datagrams >> 8, Ports.Datagrams & 0xff, 0, 12, 0, 0, .. BitConverter.GetBytes(number)];
        byte[] frame = PacketSocket.Frame([255, 255, 255, 255, 255, 255], [2, 0, 0, 0, 0, 1], 0x0800, [.. ip, .. udp]);
        return [8, 0, 0, 0, (byte)(vni >> 16), (byte)(vni >> 8), (byte)vni, 0, .. frame];
    }
}
