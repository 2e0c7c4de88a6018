using System.Buffers.Binary;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;

namespace Kcore.Netlink.Packet;

/// <summary>An address that a frame names as that of its sender.</summary>
/// <param name="IsInUse">False if the sender only asks for it, by DHCP or by the duplicate address detection of IPv6.</param>
public sealed record AddressClaim(IPAddress Address, bool IsInUse);

/// <summary>Reads and builds the Ethernet frames that tell which addresses a guest has.</summary>
public static class AddressFrames
{
    internal const ushort Ipv4 = 0x0800, Ipv6 = 0x86dd;
    internal const byte Solicitation = 135, Advertisement = 136;

    /// <summary>The source and destination port of a DHCP client's message.</summary>
    internal const uint DhcpPorts = (68 << 16) | 67;

    private const int DhcpOptions = 282;

    /// <summary>The guest caches the sender of a question, so no host may have its address. RFC 3927 reserves this one.</summary>
    public static IPAddress Asker { get; } = IPAddress.Parse("169.254.0.107");

    private static readonly IPAddress _asker6 = IPAddress.Parse("fe80::6b:636f:7265");

    /// <summary>Reads ARP, neighbour discovery (RFC 4861) and DHCP of a client (RFC 2131). Returns null for other frames.</summary>
    public static AddressClaim? Read(ReadOnlySpan<byte> frame) =>
        ArpFrame.SenderOf(frame) is { } arp ? new(arp.Address, IsInUse: true)
        : frame.Length < 78 ? null
        : BinaryPrimitives.ReadUInt16BigEndian(frame[12..]) switch
        {
            Ipv6 when frame[20] == IpPacket.Icmp6 && frame[54] is Solicitation or Advertisement => frame[22..38].ContainsAnyExcept((byte)0)
                ? new(new IPAddress(frame[22..38]), IsInUse: true)
                : new(new IPAddress(frame[62..78]), IsInUse: false),
            Ipv4 when frame.Length >= DhcpOptions && frame[23] == IpPacket.Udp
                && BinaryPrimitives.ReadUInt32BigEndian(frame[34..]) == DhcpPorts =>
                new(RequestedIn(frame[DhcpOptions..]) ?? new IPAddress(frame[54..58]), IsInUse: false),
            _ => null,
        };

    /// <summary>Builds the frames that a guest answers if it has an address.</summary>
    /// <remarks>
    /// A guest that is just testing the address would take an ordinary ARP probe for a conflict (RFC 5227, section 2.1.1). So the probe
    /// names the guest's own MAC. A system may ignore that, and one with a reverse path filter may ignore the request, so both are sent.
    /// </remarks>
    public static byte[][] Questions(PhysicalAddress host, PhysicalAddress guest, IPAddress address)
    {
        if (address.AddressFamily == AddressFamily.InterNetworkV6)
        {
            return [Request(host, _asker6, address)];
        }

        byte[] probe = ArpFrame.Probe(guest, address);
        host.GetAddressBytes().CopyTo(probe, 6);
        return [probe, ArpFrame.Request(host, Asker, address)];
    }

    /// <summary>Builds an ARP request, or a neighbour solicitation to the solicited-node group (RFC 4861, section 4.3).</summary>
    public static byte[] Request(PhysicalAddress mac, IPAddress sender, IPAddress address)
    {
        if (address.AddressFamily == AddressFamily.InterNetwork)
        {
            return ArpFrame.Request(mac, sender, address);
        }

        byte[] target = address.GetAddressBytes(), group = [0xff, .. target[13..]];
        byte[] question = [Solicitation, .. new byte[7], .. target, 1, 1, .. mac.GetAddressBytes()];
        IpPacket packet = new(sender, new IPAddress([0xff, 2, .. new byte[9], 1, .. group]), IpPacket.Icmp6, question);
        return Enclose(packet.Write(checksumAt: 2, hopLimit: 255), mac, new PhysicalAddress([0x33, 0x33, .. group]));
    }

    /// <summary>Puts an IP packet into a frame.</summary>
    public static byte[] Enclose(byte[] packet, PhysicalAddress from, PhysicalAddress to) =>
        [.. to.GetAddressBytes(), .. from.GetAddressBytes(), .. IpPacket.TwoBytes(packet[0] >> 4 == 6 ? Ipv6 : Ipv4), .. packet];

    /// <summary>Returns the option "requested IP address" (RFC 2132, section 9.1). A client that renews its lease omits it.</summary>
    private static IPAddress? RequestedIn(ReadOnlySpan<byte> options)
    {
        const byte Pad = 0, Requested = 50, End = 255;
        while (options is [not End and var code, var length, .. var rest])
        {
            if (code == Requested && length == 4 && rest.Length >= 4)
            {
                return new IPAddress(rest[..4]);
            }

            options = code == Pad ? options[1..] : rest[Math.Min(length, rest.Length)..];
        }

        return null;
    }
}
