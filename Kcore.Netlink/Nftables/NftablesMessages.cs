using System.Buffers.Binary;
using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Nftables;

/// <summary>Message and attribute types from linux/netfilter/nf_tables.h, and their decoders. All numbers in these messages are big endian.</summary>
internal static class NftablesMessages
{
    /// <summary>Size of <c>struct nfgenmsg</c>, which contains family, version and resource id.</summary>
    internal const int BodyBytes = 4;

    internal const ushort ListTable = 1;
    internal const ushort ListSet = 2;

    internal const ushort TableName = 1;
    internal const ushort TableFlags = 2;

    /// <summary>NFNL_MSG_BATCH_BEGIN and NFNL_MSG_BATCH_END (linux/netfilter/nfnetlink.h).</summary>
    internal const ushort BatchBegin = 16, BatchEnd = 17;

    internal const ushort NewTable = Subsystem;
    internal const ushort GetTable = Subsystem | 1;
    internal const ushort DeleteTable = Subsystem | 2;
    internal const ushort NewChain = Subsystem | 3;
    internal const ushort DeleteChain = Subsystem | 5;
    internal const ushort NewRule = Subsystem | 6;
    internal const ushort DeleteRules = Subsystem | 8;
    internal const ushort NewSet = Subsystem | 9;
    internal const ushort NewSetElements = Subsystem | 12;
    internal const ushort GetSetElements = Subsystem | 13;
    internal const ushort DeleteSetElements = Subsystem | 14;
    internal const ushort NewGeneration = Subsystem | 15;
    internal const ushort GetGeneration = Subsystem | 16;

    /// <summary>NFNL_SUBSYS_NFTABLES, which is the upper byte of the message type.</summary>
    internal const ushort Subsystem = 10 << 8;

    internal const ushort ListElement = 1;
    internal const ushort ListElements = 3;
    internal const ushort ElementKey = 1;
    internal const ushort ElementData = 2;
    internal const ushort ElementFlags = 3;
    internal const ushort ElementLastKey = 10;
    internal const ushort DataValue = 1;

    /// <summary>NFT_SET_ELEM_INTERVAL_END, a value of <see cref="ElementFlags"/>.</summary>
    internal const int IntervalEnd = 1;

    private const ushort GenerationId = 1;
    private const ushort ElementExpiration = 5;
    private const ushort ElementExpression = 7;
    private const ushort ElementExpressions = 11;
    private const ushort ExpressionName = 1;
    private const ushort ExpressionData = 2;
    private const ushort CounterBytes = 1;
    private const ushort CounterPackets = 2;

    /// <summary>Returns the ruleset generation. Returns null if the message has another type.</summary>
    internal static uint? GenerationOf(scoped in NetlinkMessage message)
    {
        if (message.Type == NewGeneration)
        {
            AttributeReader attributes = message.Attributes(BodyBytes);
            while (attributes.TryRead(out NetlinkAttribute attribute))
            {
                if (attribute.Type == GenerationId)
                {
                    return BinaryPrimitives.ReverseEndianness(attribute.AsUInt32());
                }
            }
        }

        return null;
    }

    internal static void ReadCounts(scoped in NetlinkMessage message, List<ElementCount> counts)
    {
        if (message.Type != NewSetElements)
        {
            return;
        }

        AttributeReader attributes = message.Attributes(BodyBytes);
        while (attributes.TryRead(out NetlinkAttribute attribute))
        {
            AttributeReader elements = attribute.Nested;
            while (attribute.Type == ListElements && elements.TryRead(out NetlinkAttribute element))
            {
                if (ReadElement(element.Nested) is { } count)
                {
                    counts.Add(count);
                }
            }
        }
    }

    private static ElementCount? ReadElement(AttributeReader attributes)
    {
        byte[] key = [];
        byte[]? last = null;
        TimeSpan? expires = null;
        (ulong Packets, ulong Bytes)? counter = null;
        while (attributes.TryRead(out NetlinkAttribute attribute))
        {
            switch (attribute.Type)
            {
                case ElementKey:
                    key = Find(attribute.Nested, DataValue).ToArray();
                    break;
                case ElementLastKey:
                    last = Find(attribute.Nested, DataValue).ToArray();
                    break;
                case ElementExpiration:
                    expires = TimeSpan.FromMilliseconds(Math.Min(Number(attribute.Value), int.MaxValue));
                    break;
                case ElementExpression:
                    counter ??= ReadCounter(attribute.Nested);
                    break;
                case ElementExpressions:
                    AttributeReader list = attribute.Nested;
                    while (list.TryRead(out NetlinkAttribute expression))
                    {
                        counter ??= ReadCounter(expression.Nested);
                    }

                    break;
            }
        }

        return counter is { } read ? new ElementCount(key, read.Packets, read.Bytes) { LastKey = last ?? key, Expires = expires } : null;
    }

    private static (ulong Packets, ulong Bytes)? ReadCounter(AttributeReader expression)
    {
        bool isCounter = false;
        ulong packets = 0, bytes = 0;
        while (expression.TryRead(out NetlinkAttribute attribute))
        {
            if (attribute.Type == ExpressionName)
            {
                isCounter = attribute.AsString() == "counter";
            }
            else if (attribute.Type == ExpressionData && isCounter)
            {
                packets = Number(Find(attribute.Nested, CounterPackets));
                bytes = Number(Find(attribute.Nested, CounterBytes));
            }
        }

        return isCounter ? (packets, bytes) : null;
    }

    internal static ReadOnlySpan<byte> Find(AttributeReader attributes, ushort type)
    {
        while (attributes.TryRead(out NetlinkAttribute attribute))
        {
            if (attribute.Type == type)
            {
                return attribute.Value;
            }
        }

        return [];
    }

    private static ulong Number(ReadOnlySpan<byte> value) => value.Length switch
    {
        0 => 0,
        8 => BinaryPrimitives.ReadUInt64BigEndian(value),
        _ => throw NetlinkException.Malformed($"a number of nftables has {value.Length} bytes"),
    };
}
