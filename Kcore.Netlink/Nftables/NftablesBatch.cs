using System.Buffers;
using System.Buffers.Binary;
using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Nftables;

/// <summary>An element of a set or map in the kernel's format.</summary>
/// <param name="Data">The value of the key in a map. Empty in a set.</param>
public readonly record struct SetElement(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Data)
{
    /// <summary>The last key of a range of concatenated values. Otherwise empty.</summary>
    public ReadOnlyMemory<byte> LastKey { get; init; }

    /// <summary>The first key after a range of single values, which the kernel stores as an element of its own. Otherwise empty.</summary>
    public ReadOnlyMemory<byte> KeyAfter { get; init; }
}

/// <summary>The messages of one nftables transaction. All families are NFPROTO_* numbers: 1 inet, 7 bridge.</summary>
public sealed class NftablesBatch
{
    /// <summary>The list of elements in a message is an attribute, which can have 65,535 bytes.</summary>
    private const int ElementsPerMessage = 256;

    /// <summary>Two keys and the data have at most 64 bytes each (NFT_DATA_VALUE_MAXLEN). Headers and flags need 40.</summary>
    private const int ElementBytesMax = 232;

    /// <summary>The space for headers and two names (NFT_NAME_MAXLEN).</summary>
    private const int NamesBytesMax = 640;

    private readonly ArrayBufferWriter<byte> _messages = new();

    public bool IsEmpty => _messages.WrittenCount == 0;

    /// <summary>Creates a table unless it exists. With <see cref="TableHold.Locked"/>, the sender also adopts a table whose owner was closed.</summary>
    /// <param name="hold">Null leaves an existing table as it is.</param>
    public void AddTable(byte family, string name, TableHold? hold)
    {
        MessageWriter writer = Begin(NftablesMessages.NewTable, NamesBytesMax);
        writer.Take(NftablesMessages.BodyBytes)[0] = family;
        writer.PutString(NftablesMessages.TableName, name);
        if (hold is { } flags)
        {
            writer.PutInt32(NftablesMessages.TableFlags, BinaryPrimitives.ReverseEndianness((int)flags));
        }

        _messages.Advance(writer.Finish().Length);
    }

    public void AddElements(byte family, string table, string set, IEnumerable<SetElement> elements) =>
        PutElements(NftablesMessages.NewSetElements, family, table, set, elements);

    public void DeleteElements(byte family, string table, string set, IEnumerable<SetElement> elements) =>
        PutElements(NftablesMessages.DeleteSetElements, family, table, set, elements.Select(e => e with { Data = default }));

    /// <summary>
    /// Adds the transaction that <c>nft --check --debug=mnl</c> has printed. A table that it deletes and creates again becomes <see cref="TableHold.Locked"/>.
    /// All other tables keep their flags.
    /// </summary>
    /// <returns>False if the text contains no transaction, because nft has refused its input.</returns>
    /// <exception cref="NetlinkException">EBADMSG if the text has an unknown format.</exception>
    public bool AddTrace(string trace)
    {
        List<NftTrace.Message> messages = NftTrace.Read(trace);
        HashSet<(byte, string)> deleted = [];
        foreach ((ushort type, byte[] payload) in messages)
        {
            if (type is NftablesMessages.NewTable or NftablesMessages.DeleteTable)
            {
                AttributeReader attributes = new NetlinkMessage(type, 0, 0, payload).Attributes(NftablesMessages.BodyBytes);
                ReadOnlySpan<byte> name = NftablesMessages.Find(attributes, NftablesMessages.TableName);
                (byte Family, string Name) table = name.Length is > 1 and <= 64
                    ? (payload[0], new NetlinkAttribute(0, name).AsString())
                    : throw NftTrace.Unknown("a table has no usable name");
                if (type == NftablesMessages.NewTable)
                {
                    AddTable(table.Family, table.Name, deleted.Contains(table) ? TableHold.Locked : null);
                    continue;
                }

                deleted.Add(table);
            }

            MessageWriter writer = Begin(type, MessageWriter.HeaderBytes + payload.Length);
            payload.CopyTo(writer.Take(payload.Length));
            _messages.Advance(writer.Finish().Length);
        }

        return messages.Count > 0;
    }

    /// <param name="commits">False omits the end of the batch. The kernel then checks all messages and reverts them.</param>
    internal byte[] ToBytes(bool commits) =>
        [.. Bound(NftablesMessages.BatchBegin), .. _messages.WrittenSpan, .. commits ? Bound(NftablesMessages.BatchEnd) : []];

    private static byte[] Bound(ushort type)
    {
        byte[] bytes = new byte[MessageWriter.HeaderBytes + NftablesMessages.BodyBytes];
        var writer = new MessageWriter(bytes, type, Nlm.Request);
        BinaryPrimitives.WriteUInt16BigEndian(writer.Take(NftablesMessages.BodyBytes)[2..], NftablesMessages.Subsystem >> 8);
        writer.Finish();
        return bytes;
    }

    private MessageWriter Begin(ushort type, int bytesMax) => new(_messages.GetSpan(bytesMax), type, type switch
    {
        NftablesMessages.DeleteTable or NftablesMessages.DeleteChain => Nlm.Request,
        NftablesMessages.DeleteRules or NftablesMessages.DeleteSetElements => Nlm.Request,
        NftablesMessages.NewRule => Nlm.Request | Nlm.Create | Nlm.Append,
        _ => Nlm.Request | Nlm.Create,
    });

    private void PutElements(ushort type, byte family, string table, string set, IEnumerable<SetElement> elements)
    {
        foreach (SetElement[] part in elements.Chunk(ElementsPerMessage))
        {
            MessageWriter writer = Begin(type, NamesBytesMax + (part.Length * ElementBytesMax));
            writer.Take(NftablesMessages.BodyBytes)[0] = family;
            writer.PutString(NftablesMessages.ListTable, table);
            writer.PutString(NftablesMessages.ListSet, set);
            NestToken list = writer.BeginNested(NftablesMessages.ListElements);
            foreach (SetElement element in part)
            {
                NestToken item = writer.BeginNested(NftablesMessages.ListElement);
                PutValue(ref writer, NftablesMessages.ElementKey, element.Key.Span);
                PutValue(ref writer, NftablesMessages.ElementData, element.Data.Span);
                PutValue(ref writer, NftablesMessages.ElementLastKey, element.LastKey.Span);
                writer.EndNested(item);
                if (!element.KeyAfter.IsEmpty)
                {
                    NestToken end = writer.BeginNested(NftablesMessages.ListElement);
                    writer.PutInt32(NftablesMessages.ElementFlags, BinaryPrimitives.ReverseEndianness(NftablesMessages.IntervalEnd));
                    PutValue(ref writer, NftablesMessages.ElementKey, element.KeyAfter.Span);
                    writer.EndNested(end);
                }
            }

            writer.EndNested(list);
            _messages.Advance(writer.Finish().Length);
        }
    }

    private static void PutValue(ref MessageWriter writer, ushort type, ReadOnlySpan<byte> value)
    {
        if (!value.IsEmpty)
        {
            NestToken data = writer.BeginNested(type);
            writer.Put(NftablesMessages.DataValue, value);
            writer.EndNested(data);
        }
    }
}
