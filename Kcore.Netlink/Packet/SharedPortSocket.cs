using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using Kcore.Netlink.Interop;

namespace Kcore.Netlink.Packet;

/// <param name="Destination">The address of this host to which it was sent.</param>
/// <param name="Payload">Valid until the next datagram is received.</param>
public readonly record struct SharedDatagram(IPEndPoint Source, IPAddress Destination, ReadOnlyMemory<byte> Payload);

/// <summary>
/// Sends and receives UDP datagrams at a port without occupying it (raw(7)). They pass the same firewall rules and NAT mappings as those
/// of the program that has the port. That program receives them too, and must ignore them. The socket does not check UDP checksums of
/// IPv4.
/// </summary>
public sealed class SharedPortSocket : IDisposable
{
    private const int IpHeader = 20, UdpHeader = 8, Udp = 17, BytesMax = 2048;
    private const byte TimeToLive = 64;

    // linux/socket.h, linux/in.h and linux/in6.h.
    private const int Inet = 2, Inet6 = 10, SolIp = 0, SolIpv6 = 41, HeaderIncluded = 3, Ipv6Checksum = 7;

    // linux/bpf_common.h: the length of the IPv4 header into X, a constant into X, loads relative to X, a comparison, and the verdict.
    private const ushort HeaderToX = 0xb1, ConstantToX = 0x01, HalfAtX = 0x48, OctetAtX = 0x50, JumpIfEqual = 0x15, Return = 0x06;

    private readonly ushort _port;
    private readonly byte[] _received = new byte[BytesMax];

    private SharedPortSocket(Socket socket, ushort port) => (Socket, _port) = (socket, port);

    public Socket Socket { get; }

    private bool IsIpv6 => Socket.AddressFamily == AddressFamily.InterNetworkV6;

    /// <summary>Opens the socket in the network namespace of the calling thread. Requires CAP_NET_RAW.</summary>
    /// <param name="mark">The socket receives only datagrams that begin with this byte.</param>
    /// <exception cref="NetlinkException">The process lacks the permission, or the kernel the address family.</exception>
    public static SharedPortSocket Open(AddressFamily family, ushort port, byte mark)
    {
        bool isIpv6 = family == AddressFamily.InterNetworkV6;
        int descriptor = LibC.Socket(isIpv6 ? Inet6 : Inet, LibC.SOCK_RAW | LibC.SOCK_CLOEXEC, Udp);
        if (descriptor < 0)
        {
            throw NetlinkException.FromLastError("open a raw socket");
        }

        var socket = new Socket(new SafeSocketHandle(descriptor, ownsHandle: true));
        try
        {
            socket.Blocking = false;
            Filter(socket.SafeHandle, isIpv6, port, mark);

            // For IPv6, the kernel writes and checks the checksum at this offset. For IPv4, an own header can name the source address.
            (int level, int option, int value) = isIpv6 ? (SolIpv6, Ipv6Checksum, 6) : (SolIp, HeaderIncluded, 1);
            socket.SetRawSocketOption(level, option, BitConverter.GetBytes(value));
            if (isIpv6)
            {
                socket.SetSocketOption(SocketOptionLevel.IPv6, SocketOptionName.PacketInformation, optionValue: true);
            }

            return new SharedPortSocket(socket, port);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <param name="from">The source address. With null, the kernel chooses it.</param>
    /// <exception cref="SocketException">
    /// There is no route, a queue is full, or a firewall rule of this host has dropped the packet.
    /// </exception>
    public void Send(IPEndPoint to, IPAddress? from, ReadOnlySpan<byte> payload)
    {
        int start = IsIpv6 ? 0 : IpHeader;
        Span<byte> packet = stackalloc byte[start + UdpHeader + payload.Length];
        packet.Clear();
        if (!IsIpv6)
        {
            // The kernel fills in the length, the identification and the checksum.
            (packet[0], packet[8], packet[9]) = (0x45, TimeToLive, Udp);
            from?.TryWriteBytes(packet[12..], out _);
            to.Address.TryWriteBytes(packet[16..], out _);
        }

        BinaryPrimitives.WriteUInt16BigEndian(packet[start..], _port);
        BinaryPrimitives.WriteUInt16BigEndian(packet[(start + 2)..], (ushort)to.Port);
        BinaryPrimitives.WriteUInt16BigEndian(packet[(start + 4)..], (ushort)(UdpHeader + payload.Length));
        payload.CopyTo(packet[(start + UdpHeader)..]);
        var host = new IPEndPoint(to.Address, 0);
        if (IsIpv6 && from is not null)
        {
            RawIpv6.Send(Socket, from, host, packet);
        }
        else
        {
            Socket.SendTo(packet, SocketFlags.None, host);
        }
    }

    /// <summary>Returns null if no datagram waits. The payload of one that is not for this socket is empty.</summary>
    /// <exception cref="SocketException">The datagram is damaged. The socket still works.</exception>
    public SharedDatagram? Receive()
    {
        if (!Socket.Poll(0, SelectMode.SelectRead))
        {
            return null;
        }

        (int length, IPAddress source, IPAddress destination) = IsIpv6 ? RawIpv6.Receive(Socket, _received) : ReceiveIpv4();
        int start = IsIpv6 ? 0 : (_received[0] & 0xf) * 4;
        ReadOnlySpan<byte> header = _received.AsSpan(start, UdpHeader);

        // Other datagrams can arrive before the filter is attached.
        bool isOwn = length > start + UdpHeader && BinaryPrimitives.ReadUInt16BigEndian(header[2..]) == _port;
        return new SharedDatagram(
            new IPEndPoint(source, BinaryPrimitives.ReadUInt16BigEndian(header)),
            destination,
            isOwn ? _received.AsMemory((start + UdpHeader)..length) : default);
    }

    public void Dispose() => Socket.Dispose();

    private (int Length, IPAddress Source, IPAddress Destination) ReceiveIpv4() =>
        (Socket.Receive(_received), new IPAddress(_received.AsSpan(12, 4)), new IPAddress(_received.AsSpan(16, 4)));

    /// <summary>A raw socket gets the IP header only for IPv4.</summary>
    private static void Filter(SafeSocketHandle handle, bool isIpv6, ushort port, byte mark) => SocketFilter.Attach(
        handle,
        [
            new(isIpv6 ? ConstantToX : HeaderToX, 0, 0, 0),
            new(HalfAtX, 0, 0, 2),
            new(JumpIfEqual, 0, 3, port),
            new(OctetAtX, 0, 0, UdpHeader),
            new(JumpIfEqual, 0, 1, mark),
            new(Return, 0, 0, BytesMax),
            new(Return, 0, 0, 0),
        ]);
}
