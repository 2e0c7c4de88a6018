using System.Net;
using System.Net.Sockets;
using Kcore.Netlink.Messages;
using Kcore.Netlink.Nftables;

namespace Kcore.Netlink.Conntrack;

/// <summary>A UDP flow in the kernel's connection tracking. The kernel translates all its packets as it translated the first one.</summary>
/// <param name="Source">The sender of the first packet.</param>
/// <param name="Destination">The destination of the first packet, before translation.</param>
/// <param name="Receiver">The destination after translation, which sends the answers.</param>
/// <param name="SeenSource">The source after translation, to which the answers are sent.</param>
public sealed record UdpFlow(IPEndPoint Source, IPEndPoint Destination, IPEndPoint Receiver, IPEndPoint SeenSource)
{
    // Attributes of linux/netfilter/nfnetlink_conntrack.h.
    private const ushort Original = 1, Reply = 2;
    private const ushort TupleAddresses = 1, TupleProtocol = 2;
    private const ushort Source4 = 1, Destination4 = 2, Source6 = 3, Destination6 = 4;
    private const ushort ProtocolNumber = 1, SourcePort = 2, DestinationPort = 3;
    private const ushort Filter = 25, FilterOriginal = 1;

    /// <summary>CTA_FILTER_F_CTA_PROTO_NUM (net/netfilter/nf_internals.h).</summary>
    private const uint ByProtocol = 1 << 3;

    /// <summary>Returns null for the flows of other protocols.</summary>
    /// <exception cref="NetlinkException">The message is malformed.</exception>
    internal static UdpFlow? Decode(scoped in NetlinkMessage message)
    {
        AttributeReader attributes = message.Attributes(NftablesMessages.BodyBytes);
        return Tuple(attributes, Original) is var (source, destination) && Tuple(attributes, Reply) is var (receiver, seen)
            ? new UdpFlow(source, destination, receiver, seen)
            : null;
    }

    /// <summary>Limits a dump to UDP. Kernels before 5.8 ignore this.</summary>
    internal static void WriteFilter(ref MessageWriter writer)
    {
        NestToken filter = writer.BeginNested(Filter);
        writer.PutUInt32(FilterOriginal, ByProtocol);
        writer.EndNested(filter);
        NestToken tuple = writer.BeginNested(Original), protocol = writer.BeginNested(TupleProtocol);
        writer.PutByte(ProtocolNumber, (byte)ProtocolType.Udp);
        writer.EndNested(protocol);
        writer.EndNested(tuple);
    }

    internal void WriteKey(ref MessageWriter writer)
    {
        bool isIpv4 = Source.AddressFamily == AddressFamily.InterNetwork;
        NestToken tuple = writer.BeginNested(Original), addresses = writer.BeginNested(TupleAddresses);
        writer.PutAddress(isIpv4 ? Source4 : Source6, Source.Address);
        writer.PutAddress(isIpv4 ? Destination4 : Destination6, Destination.Address);
        writer.EndNested(addresses);
        NestToken protocol = writer.BeginNested(TupleProtocol);
        writer.PutByte(ProtocolNumber, (byte)ProtocolType.Udp);
        writer.PutUInt16BigEndian(SourcePort, (ushort)Source.Port);
        writer.PutUInt16BigEndian(DestinationPort, (ushort)Destination.Port);
        writer.EndNested(protocol);
        writer.EndNested(tuple);
    }

    private static (IPEndPoint From, IPEndPoint To)? Tuple(AttributeReader attributes, ushort direction)
    {
        AttributeReader tuple = Find(attributes, direction).Nested;
        AttributeReader addresses = Find(tuple, TupleAddresses).Nested, protocol = Find(tuple, TupleProtocol).Nested;
        if (Find(protocol, ProtocolNumber).Value is not [(byte)ProtocolType.Udp])
        {
            return null;
        }

        bool isIpv4 = !Find(addresses, Source4).Value.IsEmpty;
        return (
            new IPEndPoint(Find(addresses, isIpv4 ? Source4 : Source6).AsAddress(), Find(protocol, SourcePort).AsUInt16BigEndian()),
            new IPEndPoint(Find(addresses, isIpv4 ? Destination4 : Destination6).AsAddress(), Find(protocol, DestinationPort).AsUInt16BigEndian()));
    }

    private static NetlinkAttribute Find(AttributeReader attributes, ushort type) => new(type, NftablesMessages.Find(attributes, type));
}
