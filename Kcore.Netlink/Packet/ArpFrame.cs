using System.Buffers.Binary;
using System.Net;
using System.Net.NetworkInformation;

namespace Kcore.Netlink.Packet;

/// <summary>
/// Builds Ethernet frames that announce or look up the location of a MAC address. They have 60 bytes without the check sequence, the minimum of IEEE 802.3.
/// </summary>
public static class ArpFrame
{
    internal const ushort EtherType = 0x0806;

    private const int FrameBytes = 60;

    /// <summary>Builds an ARP announcement (RFC 5227, section 2.3): a request for the sender's own IPv4 address.</summary>
    public static byte[] Gratuitous(PhysicalAddress mac, IPAddress address)
    {
        byte[] bytes = address.GetAddressBytes();
        ArgumentOutOfRangeException.ThrowIfNotEqual(bytes.Length, 4, nameof(address));
        return Build(EtherType, 1, mac, bytes, new byte[6], bytes);
    }

    /// <summary>
    /// Builds an ARP probe, which asks whether an IPv4 address is in use (RFC 5227, section 2.1.1). The sender address is 0.0.0.0, so that other hosts do not
    /// change their ARP caches.
    /// </summary>
    public static byte[] Probe(PhysicalAddress mac, IPAddress address)
    {
        byte[] bytes = address.GetAddressBytes();
        ArgumentOutOfRangeException.ThrowIfNotEqual(bytes.Length, 4, nameof(address));
        return Build(EtherType, 1, mac, new byte[4], new byte[6], bytes);
    }

    /// <summary>Builds an ARP request (RFC 826) for an IPv4 address. Some routers answer only requests from an address of their subnet.</summary>
    public static byte[] Request(PhysicalAddress mac, IPAddress sender, IPAddress address)
    {
        byte[] own = sender.GetAddressBytes(), wanted = address.GetAddressBytes();
        ArgumentOutOfRangeException.ThrowIfNotEqual(own.Length, 4, nameof(sender));
        ArgumentOutOfRangeException.ThrowIfNotEqual(wanted.Length, 4, nameof(address));
        return Build(EtherType, 1, mac, own, new byte[6], wanted);
    }

    /// <summary>Returns the MAC and IPv4 address of the sender of an ARP request or reply. Returns null for any other frame.</summary>
    public static (PhysicalAddress Mac, IPAddress Address)? SenderOf(ReadOnlySpan<byte> frame) =>
        frame.Length >= 42 && frame[12..20].SequenceEqual<byte>([0x08, 0x06, 0, 1, 0x08, 0, 6, 4])
            ? (new PhysicalAddress(frame[22..28].ToArray()), new IPAddress(frame[28..32]))
            : null;

    /// <summary>Whether an ARP frame is a reply (RFC 826).</summary>
    public static bool IsReply(ReadOnlySpan<byte> frame) => frame.Length >= 22 && BinaryPrimitives.ReadUInt16BigEndian(frame[20..]) == 2;

    /// <summary>
    /// Builds a reverse ARP request (RFC 903) for the sender's own MAC address. No host answers it, but every switch on the way learns the location of the MAC
    /// address.
    /// </summary>
    public static byte[] Reverse(PhysicalAddress mac) => Build(0x8035, 3, mac, new byte[4], mac.GetAddressBytes(), new byte[4]);

    /// <summary>Returns a frame with an IEEE 802.1Q tag, which follows the two MAC addresses.</summary>
    public static byte[] Tagged(byte[] frame, int vlan) => [.. frame.AsSpan(0, 12), 0x81, 0x00, (byte)(vlan >> 8), (byte)vlan, .. frame.AsSpan(12)];

    private static byte[] Build(ushort type, ushort operation, PhysicalAddress mac, byte[] address, byte[] target, byte[] targetAddress)
    {
        byte[] source = mac.GetAddressBytes();
        ArgumentOutOfRangeException.ThrowIfNotEqual(source.Length, 6, nameof(mac));
        byte[] frame = new byte[FrameBytes];
        frame.AsSpan(0, 6).Fill(0xff);
        source.CopyTo(frame, 6);
        BinaryPrimitives.WriteUInt16BigEndian(frame.AsSpan(12), type);
        BinaryPrimitives.WriteUInt16BigEndian(frame.AsSpan(14), 1);
        BinaryPrimitives.WriteUInt16BigEndian(frame.AsSpan(16), 0x0800);
        frame[18] = 6;
        frame[19] = 4;
        BinaryPrimitives.WriteUInt16BigEndian(frame.AsSpan(20), operation);
        source.CopyTo(frame, 22);
        address.CopyTo(frame, 28);
        target.CopyTo(frame, 32);
        targetAddress.CopyTo(frame, 38);
        return frame;
    }
}
