using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using static Kcore.Netlink.Packet.FrameFilter;
using static Kcore.Netlink.Packet.IpPacket;

namespace Kcore.Netlink.Packet;

public enum ProbeKind
{
    /// <summary>The first packet of a connection.</summary>
    Tcp,

    /// <summary>An empty datagram.</summary>
    Udp,
    Ping,
    LargePing,
}

/// <summary>Whether a packet is the probe itself, or which reaction to it.</summary>
public enum ProbeSignal
{
    Request,
    Answer,

    /// <summary>No program listens on the port.</summary>
    Closed,

    /// <summary>A firewall has reported that it dropped the probe.</summary>
    Rejected,
    Unreachable,
    TooBig,
}

/// <summary>A probe or a reaction to it, with the addresses that it had where it was seen.</summary>
public sealed record ProbeEcho(ProbeKind Kind, ProbeSignal Signal, IPAddress Source, IPAddress Destination);

/// <summary>Builds the probes of one trace, and recognises them and their answers, also behind NAT. Pure.</summary>
/// <param name="Id">A random number. It is the sequence number of TCP, and determines the source port and the identifier of pings.</param>
public readonly record struct Probes(uint Id)
{
    private const byte Syn = 0x02, Reset = 0x04;
    private const int ShortHeader = 8, TcpHeader = 20;

    /// <summary>SKF_NET_OFF: offsets from here count from the IP header, wherever the data of a socket begins.</summary>
    private const uint Header = 0xfff0_0000;

    /// <summary>Below the ephemeral ports of Linux and Windows, so that no connection of the guest has it.</summary>
    private ushort Port => (ushort)(20_000 + (Id % 12_000));

    /// <summary>Selects the packets that may belong to this trace.</summary>
    public FrameFilter Filter() => new(
    [
        .. Tests([OfType(AddressFrames.Ipv4)], Header + 9, Header + HeaderBytes, Icmp, errors: [3, 11]),
        .. Tests([OfType(AddressFrames.Ipv6)], Header + 6, Header + HeaderBytes6, Icmp6, errors: [1, 2, 3]),
        [OfType(AddressFrames.Ipv6), new(Octet, Header + 6, Fragment6), new(HalfWord, Header + HeaderBytes6 + FragmentBytes6 + 4, Port)],
    ]);

    /// <param name="port">Has no meaning for pings.</param>
    /// <param name="mtu">The size of a <see cref="ProbeKind.LargePing"/>.</param>
    public byte[] Build(ProbeKind kind, IPAddress source, IPAddress target, int port, int mtu)
    {
        byte[] ports = [.. TwoBytes(Port), .. TwoBytes(port)];
        switch (kind)
        {
            case ProbeKind.Tcp:
                byte[] sequence = [.. TwoBytes((int)(Id >> 16)), .. TwoBytes((int)Id)];
                byte[] segment = [.. ports, .. sequence, 0, 0, 0, 0, TcpHeader / 4 << 4, Syn, 0xff, 0xff, 0, 0, 0, 0];
                return new IpPacket(source, target, Tcp, segment).Write(checksumAt: 16);
            case ProbeKind.Udp:
                return new IpPacket(source, target, Udp, [.. ports, 0, ShortHeader, 0, 0]).Write(checksumAt: 6);
            default:
                bool isIpv6 = source.AddressFamily == AddressFamily.InterNetworkV6;
                int padding = kind == ProbeKind.LargePing ? mtu - (isIpv6 ? HeaderBytes6 : HeaderBytes) - ShortHeader : ShortHeader;
                byte[] ping = [isIpv6 ? (byte)128 : (byte)8, 0, 0, 0, .. TwoBytes(Port), 0, (byte)kind, .. new byte[padding]];
                return new IpPacket(source, target, isIpv6 ? Icmp6 : Icmp, ping).Write(checksumAt: 2);
        }
    }

    /// <summary>Returns null for a packet that does not belong to this trace.</summary>
    public ProbeEcho? Read(ReadOnlySpan<byte> bytes) => Read(IpPacket.Read(bytes));

    internal ProbeEcho? Read(IpPacket? packet)
    {
        if (packet is not { Payload.Length: >= ShortHeader })
        {
            return null;
        }

        (ProbeKind Kind, ProbeSignal Signal)? found = OfProbe(packet) ?? OfError(packet);
        return found is null ? null : new ProbeEcho(found.Value.Kind, found.Value.Signal, packet.Source, packet.Destination);
    }

    private Test[][] Tests(Test[] family, uint protocolAt, uint start, byte icmp, byte[] errors)
    {
        Test[] tcp = [.. family, new(Octet, protocolAt, Tcp)], udp = [.. family, new(Octet, protocolAt, Udp)];
        Test[] control = [.. family, new(Octet, protocolAt, icmp)];
        return
        [
            [.. tcp, new(Word, start + 4, Id)],
            [.. tcp, new(Word, start + 8, Id + 1)],
            [.. udp, new(HalfWord, start, Port)],
            [.. udp, new(HalfWord, start + 2, Port)],
            [.. control, new(HalfWord, start + 4, Port)],
            .. errors.Select(type => (Test[])[.. control, new(Octet, start, type)]),
        ];
    }

    private (ProbeKind, ProbeSignal)? OfProbe(IpPacket packet)
    {
        byte[] data = packet.Payload;
        bool isOwnPing = packet.Protocol is Icmp or Icmp6 && HalfAt(data, 4) == Port
            && (ProbeKind)HalfAt(data, 6) is ProbeKind.Ping or ProbeKind.LargePing;
        return packet.Protocol switch
        {
            Tcp when WordAt(data, 4) == Id => (ProbeKind.Tcp, ProbeSignal.Request),
            Tcp when data.Length >= TcpHeader && WordAt(data, 8) == Id + 1 =>
                (ProbeKind.Tcp, (data[13] & Reset) == 0 ? ProbeSignal.Answer : ProbeSignal.Closed),
            Udp when HalfAt(data, 0) == Port && HalfAt(data, 4) == ShortHeader => (ProbeKind.Udp, ProbeSignal.Request),
            Udp when HalfAt(data, 2) == Port => (ProbeKind.Udp, ProbeSignal.Answer),
            _ when isOwnPing && data[0] is 8 or 128 => ((ProbeKind)data[7], ProbeSignal.Request),
            _ when isOwnPing && data[0] is 0 or 129 => ((ProbeKind)data[7], ProbeSignal.Answer),
            _ => null,
        };
    }

    /// <summary>An error of ICMP (RFC 792, RFC 4443) contains the beginning of the packet that caused it.</summary>
    private (ProbeKind, ProbeSignal)? OfError(IpPacket packet)
    {
        ProbeSignal? signal = (packet.Protocol, packet.Payload[0], packet.Payload[1]) switch
        {
            (Icmp, 3, 3) or (Icmp6, 1, 4) => ProbeSignal.Closed,
            (Icmp, 3, 4) or (Icmp6, 2, _) => ProbeSignal.TooBig,
            (Icmp, 3, 9 or 10 or 13) or (Icmp6, 1, 1 or 5 or 6) => ProbeSignal.Rejected,
            (Icmp, 3 or 11, _) or (Icmp6, 1 or 3, _) => ProbeSignal.Unreachable,
            _ => null,
        };
        IpPacket? cause = signal is null ? null : IpPacket.Read(packet.Payload.AsSpan(ShortHeader));
        (ProbeKind Kind, ProbeSignal Signal)? probe = cause is { Payload.Length: >= ShortHeader } ? OfProbe(cause) : null;
        if (probe?.Signal != ProbeSignal.Request)
        {
            return null;
        }

        // Only UDP reports a closed port by ICMP. For other probes, it is the default answer of a rule that rejects.
        bool isFromFirewall = signal == ProbeSignal.Closed && probe.Value.Kind != ProbeKind.Udp;
        return (probe.Value.Kind, isFromFirewall ? ProbeSignal.Rejected : signal!.Value);
    }

    private static ushort HalfAt(byte[] bytes, int offset) => BinaryPrimitives.ReadUInt16BigEndian(bytes.AsSpan(offset));
}
