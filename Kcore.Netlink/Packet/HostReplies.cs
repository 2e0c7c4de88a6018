using System.Net;
using System.Net.Sockets;

namespace Kcore.Netlink.Packet;

/// <summary>
/// Receives the reactions to the probes that the host sends for itself. Raw sockets get a packet where a program would: after the
/// firewall of the host, and after NAT was reversed (raw(7)).
/// </summary>
public sealed class HostReplies(Probes probes, IPAddress source) : IDisposable
{
    private const int PacketsMax = 1024;

    private readonly List<(byte Protocol, Socket Socket)> _sockets = [];
    private readonly List<ProbeEcho> _received = [];

    private bool IsIpv6 => source.AddressFamily == AddressFamily.InterNetworkV6;

    /// <summary>Opens the sockets in the network namespace of the calling thread. Requires CAP_NET_RAW.</summary>
    /// <exception cref="SocketException">The process lacks the permission.</exception>
    public HostReplies Open()
    {
        foreach (byte protocol in (byte[])[IpPacket.Tcp, IpPacket.Udp, IsIpv6 ? IpPacket.Icmp6 : IpPacket.Icmp])
        {
            Socket socket = new(source.AddressFamily, SocketType.Raw, (ProtocolType)protocol) { Blocking = false };
            _sockets.Add((protocol, socket));
            probes.Filter().AttachTo(socket.SafeHandle);
            socket.Bind(new IPEndPoint(source, 0));
        }

        return this;
    }

    /// <summary>Returns all reactions so far, without waiting.</summary>
    public IReadOnlyList<ProbeEcho> Read()
    {
        byte[] buffer = new byte[FrameFilter.FrameBytes];
        foreach ((byte protocol, Socket socket) in _sockets)
        {
            for (int count = 0; count < PacketsMax && socket.Poll(0, SelectMode.SelectRead); count++)
            {
                EndPoint sender = new IPEndPoint(source, 0);
                int length = socket.ReceiveFrom(buffer, ref sender);

                // A socket of IPv6 leaves out the header.
                IPAddress from = ((IPEndPoint)sender).Address;
                IpPacket? packet = IsIpv6 ? new(from, source, protocol, buffer[..length]) : IpPacket.Read(buffer.AsSpan(0, length));
                ProbeEcho? echo = probes.Read(packet);
                if (echo is { Signal: not ProbeSignal.Request } && !_received.Contains(echo))
                {
                    _received.Add(echo);
                }
            }
        }

        return _received;
    }

    public void Dispose() => _sockets.ForEach(open => open.Socket.Dispose());
}
