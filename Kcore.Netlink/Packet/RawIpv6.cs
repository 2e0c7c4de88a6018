using System.Net;
using System.Net.Sockets;
using Kcore.Netlink.Interop;

namespace Kcore.Netlink.Packet;

/// <summary>
/// Passes the local address of each datagram of a raw IPv6 socket as a control message (RFC 3542, section 6). .NET cannot send one, and
/// its way to receive one sets an IPv4 option that such a socket refuses.
/// </summary>
internal static unsafe class RawIpv6
{
    // linux/in6.h.
    private const int SolIpv6 = 41, PacketInfo = 50;

    private const int AddressBytes = 16;

    /// <exception cref="SocketException">The kernel refuses the datagram.</exception>
    public static void Send(Socket socket, IPAddress from, IPEndPoint to, ReadOnlySpan<byte> packet)
    {
        var local = new LibC.PacketInfo6 { Length = (nuint)(sizeof(LibC.PacketInfo6) - sizeof(int)), Level = SolIpv6, Type = PacketInfo };
        from.TryWriteBytes(new Span<byte>(local.Address, AddressBytes), out _);
        SocketAddress remote = to.Serialize();
        fixed (byte* start = packet, name = remote.Buffer.Span)
        {
            var piece = new LibC.Piece { Start = start, Length = (nuint)packet.Length };
            if (LibC.SendMessage(socket.SafeHandle, MessageOf(name, remote.Size, &piece, &local), 0) < 0)
            {
                throw new SocketException();
            }
        }
    }

    /// <summary>The socket must have the option <see cref="SocketOptionName.PacketInformation"/>.</summary>
    /// <exception cref="SocketException">No datagram waits, or it is damaged.</exception>
    public static (int Length, IPAddress Source, IPAddress Destination) Receive(Socket socket, Span<byte> buffer)
    {
        LibC.PacketInfo6 local = default;
        var remote = new SocketAddress(AddressFamily.InterNetworkV6);
        nint length;
        fixed (byte* start = buffer, name = remote.Buffer.Span)
        {
            var piece = new LibC.Piece { Start = start, Length = (nuint)buffer.Length };
            LibC.MessageHeader message = MessageOf(name, remote.Size, &piece, &local);
            length = LibC.ReceiveMessage(socket.SafeHandle, ref message, 0);
        }

        if (length < 0)
        {
            throw new SocketException();
        }

        var source = (IPEndPoint)new IPEndPoint(IPAddress.IPv6Any, 0).Create(remote);
        return ((int)length, source.Address, new IPAddress(new ReadOnlySpan<byte>(local.Address, AddressBytes)));
    }

    private static LibC.MessageHeader MessageOf(byte* name, int nameLength, LibC.Piece* piece, LibC.PacketInfo6* local) => new()
    {
        Name = name,
        NameLength = (uint)nameLength,
        Pieces = piece,
        PieceCount = 1,
        Control = local,
        ControlLength = (nuint)sizeof(LibC.PacketInfo6),
    };
}
