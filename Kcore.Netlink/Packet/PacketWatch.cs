using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Kcore.Netlink.Interop;

namespace Kcore.Netlink.Packet;

/// <summary>A packet at one device. A packet that crosses the host is seen at each of its devices.</summary>
/// <param name="Sender">The source MAC, if the device has Ethernet headers.</param>
/// <param name="Bytes">The beginning of the packet, without the header of the link.</param>
public sealed record WatchedPacket(int LinkIndex, bool IsOutgoing, PhysicalAddress Sender, byte[] Bytes);

/// <summary>
/// Collects some of the packets at all devices, in both directions (packet(7)). The kernel keeps them until they are read.
/// </summary>
public sealed unsafe class PacketWatch : IDisposable
{
    /// <summary>SOCK_DGRAM, ETH_P_ALL (linux/if_ether.h) and PACKET_OUTGOING (linux/if_packet.h).</summary>
    private const int WithoutLinkHeader = 2, AllProtocols = 3, Outgoing = 4;

    /// <summary>SO_RCVBUFFORCE (asm-generic/socket.h), and a size that holds about a thousand packets.</summary>
    private const int ForceBufferSize = 33, BufferBytes = 1 << 20;

    private const int PacketsMax = 4096;

    private readonly SafeSocketHandle _handle;

    private PacketWatch(SafeSocketHandle handle) => _handle = handle;

    /// <summary>Opens a socket in the network namespace of the calling thread. Requires CAP_NET_RAW and CAP_NET_ADMIN.</summary>
    /// <param name="filter">Its offsets count from the end of the link's header.</param>
    /// <exception cref="NetlinkException">The process lacks a permission.</exception>
    public static PacketWatch Open(FrameFilter filter)
    {
        // With protocol 0 the socket receives nothing until it has its filter.
        int descriptor = LibC.Socket(LibC.AF_PACKET, WithoutLinkHeader | LibC.SOCK_CLOEXEC, 0);
        if (descriptor < 0)
        {
            throw NetlinkException.FromLastError("open a packet socket");
        }

        SafeSocketHandle handle = new(descriptor, ownsHandle: true);
        try
        {
            filter.AttachTo(handle);
            NetlinkHandle.SetOption(handle, LibC.SOL_SOCKET, ForceBufferSize, BufferBytes, "enlarge the buffer of a packet socket");
            ushort protocol = (ushort)IPAddress.HostToNetworkOrder((short)AllProtocols);
            LibC.LinkLayerAddress everywhere = new() { Family = LibC.AF_PACKET, Protocol = protocol };
            return LibC.Bind(handle, in everywhere, (uint)sizeof(LibC.LinkLayerAddress)) < 0
                ? throw NetlinkException.FromLastError("bind a packet socket")
                : new PacketWatch(handle);
        }
        catch
        {
            handle.Dispose();
            throw;
        }
    }

    /// <summary>Returns the packets since the last call, without waiting.</summary>
    public IReadOnlyList<WatchedPacket> Read()
    {
        List<WatchedPacket> packets = [];
        byte* buffer = stackalloc byte[FrameFilter.FrameBytes];
        while (packets.Count < PacketsMax)
        {
            LibC.LinkLayerAddress from = default;
            uint size = (uint)sizeof(LibC.LinkLayerAddress);
            int length = (int)LibC.ReceiveFromLink(_handle, buffer, FrameFilter.FrameBytes, LibC.MSG_DONTWAIT, &from, &size);
            if (length < 0)
            {
                break;
            }

            PhysicalAddress sender = new(BitConverter.GetBytes(from.Address)[..6]);
            packets.Add(new WatchedPacket(from.LinkIndex, from.PacketType == Outgoing, sender, new Span<byte>(buffer, length).ToArray()));
        }

        return packets;
    }

    public void Dispose() => _handle.Dispose();
}
