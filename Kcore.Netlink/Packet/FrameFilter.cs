using System.Buffers.Binary;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Kcore.Netlink.Packet;

/// <summary>
/// A program of classic BPF (linux/filter.h) that selects frames for a <see cref="PortListener"/> or a <see cref="PacketWatch"/>. The
/// kernel runs it before it copies a frame, so other traffic costs only a few instructions.
/// </summary>
public sealed class FrameFilter
{
    /// <summary>Frames are cut to this length, which is enough for a DHCP message of the usual maximum (RFC 2131, section 2).</summary>
    internal const int FrameBytes = 590;

    internal const ushort Word = 0x20, HalfWord = 0x28, Octet = 0x30;

    private const ushort JumpIfEqual = 0x15, Return = 0x06;

    /// <summary>The offset is SKF_AD_OFF + SKF_AD_VLAN_TAG_PRESENT.</summary>
    private static readonly Test _untagged = new(Word, 0xffff_f030, 0);

    private readonly List<Instruction> _program = [];

    /// <param name="alternatives">A frame is received if it passes all tests of one of them.</param>
    internal FrameFilter(params Test[][] alternatives)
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
            new(HalfWord, 12, AddressFrames.Ipv6), new(Octet, 20, IpPacket.Icmp6),
            new(HalfWord, 22, 0xfe80, IsNegated: true), new(Word, 34, WordAt(known6, 12), IsNegated: true),
        ];
        return new(
            [.. ArpTests(ignored ?? IPAddress.Any), .. own],
            [new(HalfWord, 12, AddressFrames.Ipv4), new(Octet, 23, IpPacket.Udp), new(Word, 34, AddressFrames.DhcpPorts), .. own],
            [.. icmp6, new(Octet, 54, AddressFrames.Solicitation), .. own],
            [.. icmp6, new(Octet, 54, AddressFrames.Advertisement), .. own]);
    }

    /// <summary>Selects the ARP replies or the neighbour advertisements for an address, for a <see cref="PacketWatch"/>.</summary>
    public static FrameFilter AnswersFor(IPAddress address)
    {
        const uint Reply = 2;
        byte[] bytes = address.GetAddressBytes();
        uint end = WordAt(bytes, bytes.Length - 4);
        return address.AddressFamily == AddressFamily.InterNetwork
            ? new([OfType(ArpFrame.EtherType), new(HalfWord, 6, Reply), new(Word, 14, end)])
            : new([OfType(AddressFrames.Ipv6), new(Octet, 6, IpPacket.Icmp6),
                new(Octet, 40, AddressFrames.Advertisement), new(Word, 60, end)]);
    }

    /// <summary>Tests the EtherType without a header. The offset is SKF_AD_OFF + SKF_AD_PROTOCOL.</summary>
    internal static Test OfType(ushort etherType) => new(Word, 0xffff_f000, etherType);

    internal void AttachTo(SafeSocketHandle handle) => SocketFilter.Attach(handle, CollectionsMarshal.AsSpan(_program));

    private static Test[] ArpTests(IPAddress ignored) =>
        [new(HalfWord, 12, ArpFrame.EtherType), new(Word, 28, WordAt(ignored.GetAddressBytes(), 0), IsNegated: true)];

    internal static uint WordAt(byte[] bytes, int offset) => BinaryPrimitives.ReadUInt32BigEndian(bytes.AsSpan(offset));

    [StructLayout(LayoutKind.Auto)]
    internal readonly record struct Test(ushort Load, uint Offset, uint Value, bool IsNegated = false);
}
