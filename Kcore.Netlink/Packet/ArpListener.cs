using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Kcore.Netlink.Interop;

namespace Kcore.Netlink.Packet;

/// <summary>
/// Receives the ARP frames that enter a bridge through one port, and sends frames out of this port. The bridge takes the frames of its ports before an
/// <see cref="ArpSocket"/> gets them. So this socket asks for all protocols, and a filter in the kernel selects ARP (packet(7), socket(7)).
/// </summary>
public sealed class ArpListener : IDisposable
{
    /// <summary>ETH_P_ALL (linux/if_ether.h), SOL_PACKET, PACKET_IGNORE_OUTGOING (linux/if_packet.h) and SO_ATTACH_FILTER.</summary>
    private const int AllProtocols = 3, PacketLevel = 263, IgnoreOutgoing = 23, AttachFilter = 26;

    private const int FrameBytes = 64;

    /// <summary>The largest number of frames in one result. The socket's buffer holds about as many, and the kernel drops further ones.</summary>
    private const int FramesMax = 256;

    private readonly Socket _socket;
    private readonly byte[] _frame = new byte[FrameBytes];

    private ArpListener(Socket socket) => _socket = socket;

    /// <summary>Opens a socket in the network namespace of the calling thread. Requires CAP_NET_RAW.</summary>
    /// <param name="ignored">Frames with this IPv4 address as their sender are not received.</param>
    /// <exception cref="NetlinkException">The process lacks the permission, or the device is gone.</exception>
    public static ArpListener Open(int linkIndex, IPAddress ignored)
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
            Filter(handle, BinaryPrimitives.ReadUInt32BigEndian(ignored.GetAddressBytes()));
            NetlinkHandle.SetOption(handle, PacketLevel, IgnoreOutgoing, 1, "restrict a packet socket to incoming frames");
            LibC.LinkLayerAddress address = new()
            {
                Family = LibC.AF_PACKET,
                Protocol = (ushort)IPAddress.HostToNetworkOrder((short)AllProtocols),
                LinkIndex = linkIndex,
            };
            return LibC.Bind(handle, in address, (uint)Unsafe.SizeOf<LibC.LinkLayerAddress>()) < 0
                ? throw NetlinkException.FromLastError("bind a packet socket")
                : new ArpListener(new Socket(handle) { Blocking = false });
        }
        catch
        {
            handle.Dispose();
            throw;
        }
    }

    /// <summary>Waits for a frame, and returns the sender addresses of all frames that have arrived by the end of a pause. One caller at a time.</summary>
    /// <param name="pause">Limits how often a caller can be woken.</param>
    /// <returns>Null if the device went down or is gone, or if the socket was closed.</returns>
    public async Task<ImmutableArray<IPAddress>?> ReceiveAsync(TimeSpan pause, TimeProvider time)
    {
        try
        {
            int length = await _socket.ReceiveAsync(_frame.AsMemory(), SocketFlags.None);
            await Task.Delay(pause, time);
            HashSet<IPAddress> senders = [];
            SocketError error = SocketError.Success;
            for (int count = 1; error == SocketError.Success; count++)
            {
                if (ArpFrame.SenderOf(_frame.AsSpan(0, length)) is { } sender)
                {
                    senders.Add(sender.Address);
                }

                error = SocketError.WouldBlock;
                length = count < FramesMax ? _socket.Receive(_frame, 0, FrameBytes, SocketFlags.None, out error) : 0;
            }

            return error == SocketError.WouldBlock ? senders.ToImmutableArray() : null;
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            return null;
        }
    }

    /// <summary>Sends a frame. It is lost if the device has no carrier or its queue is full, as while the guest of a TAP device is off.</summary>
    public void Send(ReadOnlySpan<byte> frame) => _socket.Send(frame, SocketFlags.None, out _);

    public void Dispose() => _socket.Dispose();

    private static unsafe void Filter(SafeSocketHandle handle, uint ignored)
    {
        // Instructions of classic BPF (linux/filter.h). The jumps count the instructions that they skip.
        const ushort LoadWord = 0x20, LoadHalf = 0x28, JumpIfEqual = 0x15, Return = 0x06;
        const uint TypeOffset = 12, SenderOffset = 28, HasVlanTag = 0xffff_f030;
        Instruction[] instructions =
        [
            new(LoadHalf, 0, 0, TypeOffset),
            new(JumpIfEqual, 0, 5, ArpFrame.EtherType),
            new(LoadWord, 0, 0, HasVlanTag),
            new(JumpIfEqual, 0, 3, 0),
            new(LoadWord, 0, 0, SenderOffset),
            new(JumpIfEqual, 1, 0, ignored),
            new(Return, 0, 0, FrameBytes),
            new(Return, 0, 0, 0),
        ];
        fixed (Instruction* first = instructions)
        {
            FilterProgram program = new((ushort)instructions.Length, (nint)first);
            if (LibC.SetOption(handle, LibC.SOL_SOCKET, AttachFilter, &program, (uint)sizeof(FilterProgram)) != 0)
            {
                throw NetlinkException.FromLastError("attach a filter to a packet socket");
            }
        }
    }

    /// <summary><c>struct sock_filter</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct Instruction(ushort Code, byte IfTrue, byte IfFalse, uint Value);

    /// <summary><c>struct sock_fprog</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct FilterProgram(ushort Length, nint Instructions);
}
