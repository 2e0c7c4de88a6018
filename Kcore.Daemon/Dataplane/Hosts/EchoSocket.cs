using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Kcore.Daemon.Cluster;

namespace Kcore.Daemon.Dataplane.Hosts;

/// <summary>Sends ICMP echo requests to hosts and receives the replies. IPv4 only.</summary>
internal sealed class EchoSocket : IDisposable
{
    private readonly Socket _socket;
    private readonly bool _isRaw;
    private readonly ushort _identifier;
    private readonly byte[] _cookie = RandomNumberGenerator.GetBytes(EchoPacket.CookieBytes);
    private readonly byte[] _request = new byte[EchoPacket.Bytes];
    private readonly byte[] _received = new byte[256];
    private ushort _sequence;

    private EchoSocket(Socket socket, bool isRaw)
    {
        _socket = socket;
        _isRaw = isRaw;
        _identifier = (ushort)RandomNumberGenerator.GetInt32(ushort.MaxValue);
        socket.Blocking = false;
        if (isRaw)
        {
            // Without a filter, the requests of all other nodes would wake the reader (ICMP_FILTER, raw(7)).
            const int SolRaw = 255, IcmpFilter = 1, AllButEchoReply = ~1;
            socket.SetOption(SolRaw, IcmpFilter, AllButEchoReply);
        }

        // Bind explicitly, because the socket may receive before the first request is sent, and only sending would bind it.
        socket.Bind(new IPEndPoint(IPAddress.Any, 0));
    }

    /// <summary>
    /// Opens a ping socket if the host allows it (net.ipv4.ping_group_range), because the kernel then delivers only replies to this socket. Otherwise opens a
    /// raw socket, which needs CAP_NET_RAW. Returns null and the reason if neither is possible.
    /// </summary>
    public static EchoSocket? Open(out string? refusal)
    {
        refusal = null;
        foreach (SocketType type in (SocketType[])[SocketType.Dgram, SocketType.Raw])
        {
            try
            {
                return new EchoSocket(new Socket(AddressFamily.InterNetwork, type, ProtocolType.Icmp), type == SocketType.Raw);
            }
            catch (SocketException e)
            {
                refusal = e.Message;
            }
        }

        return null;
    }

    /// <summary>Sends all requests through one device. Replies may still arrive on any device (IP_UNICAST_IF, linux/in.h).</summary>
    /// <returns>False if the device has vanished.</returns>
    public bool TrySendThrough(int device)
    {
        const int SolIp = 0, IpUnicastInterface = 50;
        try
        {
            _socket.SetOption(SolIp, IpUnicastInterface, IPAddress.HostToNetworkOrder(device));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    /// <summary>Returns false if this host could not send the request, which says nothing about the other host.</summary>
    public bool TrySend(IPAddress address, SocketFlags flags = SocketFlags.None)
    {
        if (address.AddressFamily != AddressFamily.InterNetwork)
        {
            return false;
        }

        EchoPacket.WriteRequest(_request, _identifier, ++_sequence, _cookie);
        try
        {
            _socket.SendTo(_request, flags, new IPEndPoint(address, 0));
            return true;
        }
        catch (SocketException e)
        {
            // No host on the link has the address any more. Count this as an unanswered request.
            return e.SocketErrorCode == SocketError.HostUnreachable;
        }
    }

    /// <summary>Waits for the next datagram. Returns the host that replied, or null if it was not a reply.</summary>
    public async Task<IPAddress?> ReceiveAsync(CancellationToken token)
    {
        try
        {
            SocketReceiveFromResult received = await _socket.ReceiveFromAsync(_received, SocketFlags.None, new IPEndPoint(IPAddress.Any, 0), token);
            return EchoPacket.IsReply(_received.AsSpan(0, received.ReceivedBytes), _isRaw, _cookie)
                ? ((IPEndPoint)received.RemoteEndPoint).Address
                : null;
        }
        catch (SocketException)
        {
            // Another host reported an error, or the datagram was longer than any reply.
            return null;
        }
    }

    public void Dispose() => _socket.Dispose();
}
