using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using Kcore.Netlink.Interop;

namespace Kcore.Netlink.Packet;

/// <summary>
/// Sends IPv4 UDP packets to the tunnel port of other hosts, and receives some of the tunnel packets that arrive on this host. It uses raw sockets (raw(7)), because the
/// kernel's own tunnel socket already occupies the port. A firewall rule of the host selects a packet by giving it another destination. A raw socket for all
/// destinations would need no such rule. But the kernel would then copy the header of every tunnel packet for it, before it applies the socket's filter.
/// </summary>
public sealed class TunnelSocket : IDisposable
{
    private const int IpHeader = 20;
    private const int DontFragment = 0x4000;
    private const byte TimeToLive = 64;
    private const byte Udp = 17;

    /// <summary>IPPROTO_RAW: the caller writes the IP header. A packet is then limited only by the MTU of the device, and not by a path MTU that the kernel has learned.</summary>
    private const byte WithHeader = 255;

    private readonly Socket _sender;
    private readonly Socket _receiver;

    private TunnelSocket(Socket sender, Socket receiver) => (_sender, _receiver) = (sender, receiver);

    /// <summary>Opens the sockets in the network namespace of the calling thread. Requires CAP_NET_RAW.</summary>
    /// <param name="local">Packets are sent from this address.</param>
    /// <param name="selected">The destination that the firewall rule gives to packets. It must be a multicast address, because no device has it.</param>
    /// <exception cref="NetlinkException">The process lacks the permission.</exception>
    /// <exception cref="SocketException">The local address does not belong to this host.</exception>
    public static TunnelSocket Open(IPAddress local, IPAddress selected)
    {
        Socket sender = Bind(WithHeader, local);
        try
        {
            return new TunnelSocket(sender, Bind(Udp, selected));
        }
        catch
        {
            sender.Dispose();
            throw;
        }
    }

    /// <param name="datagram">UDP header and payload. The packet is never fragmented.</param>
    /// <exception cref="SocketException">
    /// <see cref="SocketError.MessageSize"/> if the packet exceeds the MTU of the device. Other errors mean that there is no route, that a queue is full, or
    /// that a firewall rule of this host dropped the packet.
    /// </exception>
    public void Send(IPAddress to, ReadOnlySpan<byte> datagram)
    {
        // The kernel fills in the length, identification, checksum and source address.
        byte[] packet = new byte[IpHeader + datagram.Length];
        packet[0] = 0x45;
        BinaryPrimitives.WriteUInt16BigEndian(packet.AsSpan(6), DontFragment);
        packet[8] = TimeToLive;
        packet[9] = Udp;
        to.TryWriteBytes(packet.AsSpan(16), out _);
        datagram.CopyTo(packet.AsSpan(IpHeader));
        _sender.SendTo(packet, SocketFlags.None, new IPEndPoint(to, 0));
    }

    /// <summary>Waits for the next packet. Returns its length including the IPv4 header.</summary>
    /// <exception cref="SocketException">The packet exceeds the buffer, or the network of the host is shutting down.</exception>
    public async ValueTask<int> ReceiveAsync(Memory<byte> packet, CancellationToken token) =>
        (await _receiver.ReceiveFromAsync(packet, SocketFlags.None, new IPEndPoint(IPAddress.Any, 0), token)).ReceivedBytes;

    public void Dispose()
    {
        _sender.Dispose();
        _receiver.Dispose();
    }

    private static Socket Bind(byte protocol, IPAddress address)
    {
        // Create the socket with a system call, because the constructor of Socket does not accept all protocols for raw sockets.
        int descriptor = LibC.Socket((int)AddressFamily.InterNetwork, LibC.SOCK_RAW | LibC.SOCK_CLOEXEC, protocol);
        if (descriptor < 0)
        {
            throw NetlinkException.FromLastError("open a raw socket");
        }

        var socket = new Socket(new SafeSocketHandle(descriptor, ownsHandle: true));
        try
        {
            socket.Blocking = false;
            socket.Bind(new IPEndPoint(address, 0));
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
