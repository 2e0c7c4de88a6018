using System.Buffers.Binary;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Kcore.Netlink.Packet;

/// <summary>
/// A program of classic BPF (linux/filter.h) that selects untagged frames for a <see cref="PortListener"/>. The kernel runs it before it
/// copies a frame, so other traffic costs only a few instructions.
/// </summary>
public sealed class FrameFilter
{
    /// <summary>Frames are cut to this length, which is enough for a DHCP message of the usual maximum (RFC 2131, section 2).</summary>
    internal const int FrameBytes = 590;

    private const ushort Word = 0x20, Half = 0x28, Octet = 0x30, JumpIfEqual = 0x15, Return = 0x06;

    /// <summary>The offset is SKF_AD_OFF + SKF_AD_VLAN_TAG_PRESENT.</summary>
    private static readonly Test _untagged = new(Word, 0xffff_f030, 0);

    private readonly List<Instruction> _program = [];

    /// <param name="alternatives">A frame is received if it passes all tests of one of them.</param>
    private FrameFilter(params Test[][] alternatives)
    {
        foreach (Test[] tests in alternatives)
        {
            foreach ((int index, Test test) in tests.Index())
            {
                // A jump counts the instructions that it skips.
                byte rest = (byte)((2 * (tests.Length - index)) - 1);
                _program.Add(new(test.Load, 0, 0, test.Offset));
                _program.Add(test.IsNegated ? new(JumpIfEqual, rest, 0, test.Value) : new(JumpIfEqual, 0, rest, test.Value));
            }

            _program.Add(new(Return, 0, 0, FrameBytes));
        }

        _program.Add(new(Return, 0, 0, 0));
    }

    /// <summary>Selects ARP frames, except those with one IPv4 address as their sender.</summary>
    public static FrameFilter Arp(IPAddress ignored) => new([.. ArpTests(ignored), _untagged]);

    /// <summary>Selects the frames of one MAC that <see cref="AddressFrames.Read"/> reads, except those from link-local IPv6.</summary>
    /// <param name="ignored">ARP from this address is left out.</param>
    /// <param name="ignored6">
    /// Neighbour discovery from addresses with the same last 32 bits is left out. Duplicate address detection still shows a new prefix.
    /// </param>
    public static FrameFilter Addresses(PhysicalAddress mac, IPAddress? ignored, IPAddress? ignored6)
    {
        byte[] source = mac.GetAddressBytes(), known6 = (ignored6 ?? IPAddress.Broadcast.MapToIPv6()).GetAddressBytes();
        Test[] own = [new(Word, 6, WordAt(source, 0)), new(Word, 8, WordAt(source, 2)), _untagged];
        Test[] icmp6 =
        [
            new(Half, 12, AddressFrames.Ipv6), new(Octet, 20, AddressFrames.Icmp6),
            new(Half, 22, 0xfe80, IsNegated: true), new(Word, 34, WordAt(known6, 12), IsNegated: true),
        ];
        return new(
            [.. ArpTests(ignored ?? IPAddress.Any), .. own],
            [new(Half, 12, AddressFrames.Ipv4), new(Octet, 23, AddressFrames.Udp), new(Word, 34, AddressFrames.DhcpPorts), .. own],
            [.. icmp6, new(Octet, 54, AddressFrames.Solicitation), .. own],
            [.. icmp6, new(Octet, 54, AddressFrames.Advertisement), .. own]);
    }

    internal void AttachTo(SafeSocketHandle handle) => SocketFilter.Attach(handle, CollectionsMarshal.AsSpan(_program));

    private static Test[] ArpTests(IPAddress ignored) =>
        [new(Half, 12, ArpFrame.EtherType), new(Word, 28, WordAt(ignored.GetAddressBytes(), 0), IsNegated: true)];

    private static uint WordAt(byte[] bytes, int offset) => BinaryPrimitives.ReadUInt32BigEndian(bytes.AsSpan(offset));

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Test(ushort Load, uint Offset, uint Value, bool IsNegated = false);
}
