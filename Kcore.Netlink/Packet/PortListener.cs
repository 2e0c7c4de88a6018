using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Kcore.Netlink.Interop;

namespace Kcore.Netlink.Packet;

/// <summary>
/// Receives frames that enter a bridge through one port, and sends frames out of this port. The bridge takes the frames of its ports
/// before an <see cref="ArpSocket"/> gets them. So this socket asks for all protocols, and has a <see cref="FrameFilter"/> (packet(7)).
/// </summary>
public sealed class PortListener : IDisposable
{
    /// <summary>ETH_P_ALL (linux/if_ether.h), SOL_PACKET and PACKET_IGNORE_OUTGOING (linux/if_packet.h).</summary>
    private const int AllProtocols = 3, PacketLevel = 263, IgnoreOutgoing = 23;

    /// <summary>The most frames in one result. The socket's buffer holds about as many, and the kernel drops further ones.</summary>
    private const int FramesMax = 256;

    private readonly Socket _socket;
    private readonly byte[] _frame = new byte[FrameFilter.FrameBytes];

    private PortListener(Socket socket) => _socket = socket;

    /// <summary>Opens a socket in the network namespace of the calling thread. Requires CAP_NET_RAW.</summary>
    /// <exception cref="NetlinkException">The process lacks the permission, or the device is gone.</exception>
    public static PortListener Open(int linkIndex, FrameFilter filter)
    {
        // With protocol 0 the socket receives nothing until it has its filter and its device.
        int descriptor = LibC.Socket(LibC.AF_PACKET, LibC.SOCK_RAW | LibC.SOCK_CLOEXEC, 0);
        if (descriptor < 0)
        {
            throw NetlinkException.FromLastError("open a packet socket");
        }

        SafeSocketHandle handle = new(descriptor, ownsHandle: true);
        try
        {
            filter.AttachTo(handle);
            NetlinkHandle.SetOption(handle, PacketLevel, IgnoreOutgoing, 1, "restrict a packet socket to incoming frames");
            LibC.LinkLayerAddress address = new()
            {
                Family = LibC.AF_PACKET,
                Protocol = (ushort)IPAddress.HostToNetworkOrder((short)AllProtocols),
                LinkIndex = linkIndex,
            };
            return LibC.Bind(handle, in address, (uint)Unsafe.SizeOf<LibC.LinkLayerAddress>()) < 0
                ? throw NetlinkException.FromLastError("bind a packet socket")
                : new PortListener(new Socket(handle) { Blocking = false });
        }
        catch
        {
            handle.Dispose();
            throw;
        }
    }

    /// <summary>Waits for a frame, and returns all frames that have arrived by the end of a pause. One caller at a time.</summary>
    /// <param name="pause">Limits how often a caller can be woken.</param>
    /// <returns>Null if the device went down or is gone, or if the socket was closed.</returns>
    public async Task<ImmutableArray<byte[]>?> ReceiveAsync(TimeSpan pause, TimeProvider time)
    {
        try
        {
            int length = await _socket.ReceiveAsync(_frame.AsMemory(), SocketFlags.None);
            await Task.Delay(pause, time);
            List<byte[]> frames = [];
            SocketError error = SocketError.Success;
            for (int count = 1; error == SocketError.Success; count++)
            {
                frames.Add(_frame[..length]);
                error = SocketError.WouldBlock;
                length = count < FramesMax ? _socket.Receive(_frame, 0, _frame.Length, SocketFlags.None, out error) : 0;
            }

            return error == SocketError.WouldBlock ? frames.ToImmutableArray() : null;
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            return null;
        }
    }

    /// <summary>Sends a frame. It is lost if the device has no carrier or its queue is full, as with a guest that is off.</summary>
    public void Send(ReadOnlySpan<byte> frame) => _socket.Send(frame, SocketFlags.None, out _);

    /// <summary>Replaces the filter. Frames that have passed the old one are still received.</summary>
    public void SetFilter(FrameFilter filter) => filter.AttachTo(_socket.SafeHandle);

    public void Dispose() => _socket.Dispose();
}
