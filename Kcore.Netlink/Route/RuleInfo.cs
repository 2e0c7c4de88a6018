using System.Net;
using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Route;

/// <summary>
/// A policy routing rule for IPv4 or IPv6. It selects a routing table, or skips rules. It can match a device (<c>ip rule … iif</c>),
/// a source address (<c>from</c>) and a destination (<c>to</c>).
/// </summary>
/// <param name="Priority">Rules are evaluated in ascending order. The rule for the main table has priority 32766.</param>
/// <param name="Table">0 if the rule selects no table. Without <see cref="Goto"/>, such a rule does nothing.</param>
/// <param name="Incoming">Name of the device. The device does not have to exist. Null matches packets of all devices.</param>
public sealed record RuleInfo(uint Priority, uint Table, string? Incoming)
{
    /// <summary>The source address. Null matches all.</summary>
    public IPAddress? Source { get; init; }

    /// <summary>Null matches all.</summary>
    public IPNetwork? Destination { get; init; }

    /// <summary>The priority of the rule to continue with. The kernel ignores this rule while there is none.</summary>
    public uint? Goto { get; init; }

    /// <summary>True for a rule for IPv6.</summary>
    public bool IsIpv6 { get; init; }

    internal byte AddressFamily => IsIpv6 ? Family.Inet6 : Family.Inet;

    internal byte AddressBits => IsIpv6 ? (byte)128 : (byte)32;

    internal byte Action => (Goto, Table) switch
    {
        (not null, _) => Fra.Goto,
        (_, 0) => Fra.Nop,
        _ => Fra.ToTable,
    };

    /// <summary>Decodes a rule. Returns null if it rejects packets, has another address family, or has a source subnet.</summary>
    internal static RuleInfo? Decode(scoped in NetlinkMessage message)
    {
        ReadOnlySpan<byte> body = message.Body(Fra.BodyBytes);
        bool isIpv6 = body[0] == Family.Inet6;
        bool hasKnownAction = body[7] is Fra.ToTable or Fra.Goto or Fra.Nop;
        if (!(isIpv6 || body[0] == Family.Inet) || (body[2] != 0 && body[2] != (isIpv6 ? 128 : 32)) || !hasKnownAction)
        {
            return null;
        }

        uint priority = 0, table = body[4];
        string? incoming = null;
        IPAddress? source = null;
        IPNetwork? destination = null;
        uint? target = null;
        AttributeReader attributes = message.Attributes(Fra.BodyBytes);
        while (attributes.TryRead(out NetlinkAttribute attribute))
        {
            switch (attribute.Type)
            {
                case Fra.Priority:
                    priority = attribute.AsUInt32();
                    break;
                case Fra.Table:
                    table = attribute.AsUInt32();
                    break;
                case Fra.Incoming:
                    incoming = attribute.AsString();
                    break;
                case Fra.Source:
                    source = attribute.AsAddress();
                    break;
                case Fra.Destination:
                    destination = SubnetOf(attribute.AsAddress(), body[1]);
                    break;
                case Fra.Target:
                    target = attribute.AsUInt32();
                    break;
            }
        }

        return new RuleInfo(priority, table, incoming) { Source = source, Destination = destination, Goto = target, IsIpv6 = isIpv6 };
    }

    /// <summary>The kernel keeps the host bits of a rule's address as it got them.</summary>
    private static IPNetwork SubnetOf(IPAddress address, int prefixLength)
    {
        byte[] bytes = address.GetAddressBytes();
        int bits = bytes.Length * 8;
        for (int bit = prefixLength; bit < bits; bit++)
        {
            bytes[bit / 8] &= (byte)~(0x80 >> (bit % 8));
        }

        return new IPNetwork(new IPAddress(bytes), Math.Min(prefixLength, bits));
    }
}
