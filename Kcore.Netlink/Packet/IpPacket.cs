using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;

namespace Kcore.Netlink.Packet;

/// <summary>A packet of IPv4 (RFC 791) or IPv6 (RFC 8200), or its first fragment.</summary>
/// <param name="Payload">It may be cut off.</param>
internal sealed record IpPacket(IPAddress Source, IPAddress Destination, byte Protocol, byte[] Payload)
{
    public const byte Icmp = 1, Tcp = 6, Udp = 17, Fragment6 = 44, Icmp6 = 58;
    public const int HeaderBytes = 20, HeaderBytes6 = 40, FragmentBytes6 = 8;

    private const byte DontFragment = 0x40;

    public bool IsIpv6 => Source.AddressFamily == AddressFamily.InterNetworkV6;

    /// <summary>Returns null for a later fragment, and for bytes that are no IP packet.</summary>
    public static IpPacket? Read(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length >= HeaderBytes && bytes[0] >> 4 == 4)
        {
            int start = (bytes[0] & 0xf) * 4;
            bool isFirst = (BinaryPrimitives.ReadUInt16BigEndian(bytes[6..]) & 0x1fff) == 0;
            return isFirst && start >= HeaderBytes && start <= bytes.Length
                ? new(new IPAddress(bytes[12..16]), new IPAddress(bytes[16..20]), bytes[9], bytes[start..].ToArray())
                : null;
        }

        if (bytes.Length < HeaderBytes6 + FragmentBytes6 || bytes[0] >> 4 != 6)
        {
            return null;
        }

        IpPacket packet = new(new IPAddress(bytes[8..24]), new IPAddress(bytes[24..40]), bytes[6], bytes[HeaderBytes6..].ToArray());
        if (packet.Protocol != Fragment6)
        {
            return packet;
        }

        int offset = BinaryPrimitives.ReadUInt16BigEndian(packet.Payload.AsSpan(2)) >> 3;
        return offset == 0 ? packet with { Protocol = packet.Payload[0], Payload = packet.Payload[FragmentBytes6..] } : null;
    }

    /// <summary>Returns the packet with its checksums. Routers may not fragment it.</summary>
    /// <param name="checksumAt">The offset of the checksum in the payload, where it is still zero.</param>
    public byte[] Write(int checksumAt, byte hopLimit = 64)
    {
        byte[] addresses = [.. Source.GetAddressBytes(), .. Destination.GetAddressBytes()], payload = [.. Payload];

        // Except for ICMP of IPv4, the checksum also covers both addresses, the protocol and the length.
        byte[] covered = Protocol == Icmp ? payload : [.. addresses, 0, Protocol, .. TwoBytes(payload.Length), .. payload];
        Checksum(covered).CopyTo(payload, checksumAt);
        if (IsIpv6)
        {
            return [0x60, 0, 0, 0, .. TwoBytes(payload.Length), Protocol, hopLimit, .. addresses, .. payload];
        }

        byte[] header =
            [0x45, 0, .. TwoBytes(HeaderBytes + payload.Length), 0, 0, DontFragment, 0, hopLimit, Protocol, 0, 0, .. addresses];
        Checksum(header).CopyTo(header, 10);
        return [.. header, .. payload];
    }

    /// <summary>Returns a number as two bytes in network order.</summary>
    public static byte[] TwoBytes(int number) => [(byte)(number >> 8), (byte)number];

    /// <summary>RFC 1071. The result is never zero, which would mean "no checksum" for UDP.</summary>
    private static byte[] Checksum(byte[] bytes)
    {
        long sum = bytes.Select((value, index) => index % 2 == 0 ? (long)value << 8 : value).Sum();
        return TwoBytes((int)(ushort.MaxValue - (sum % ushort.MaxValue)));
    }
}
