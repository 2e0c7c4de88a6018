using System.Globalization;
using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Nftables;

/// <summary>
/// Parses the netlink messages that <c>nft --debug=mnl</c> prints (mnl_nlmsg_fprintf of libmnl). Each line shows four bytes, followed by a tab and a label.
/// The lines of a message must add up to the length in its header, so a line in another format cannot go unnoticed.
/// </summary>
internal static class NftTrace
{
    private const int FieldMax = 96;
    private const int NestedFlag = 0x8000, ByteOrderFlag = 0x4000;

    internal readonly record struct Message(ushort Type, byte[] Payload);

    /// <summary>Returns the messages of the last batch, without its beginning. Empty if there is no batch.</summary>
    /// <exception cref="NetlinkException">EBADMSG if the text has an unknown format.</exception>
    internal static List<Message> Read(string trace)
    {
        List<Message> batch = [];
        List<byte> payload = [];
        (int Length, ushort Type)? open = null;
        bool isInBatch = false;
        Span<char> buffer = stackalloc char[FieldMax];
        foreach (ReadOnlySpan<char> line in trace.AsSpan().EnumerateLines())
        {
            if (!line.StartsWith('|') || line.IndexOf('\t') is not (> 0 and <= FieldMax and var tab))
            {
                continue;
            }

            ReadOnlySpan<char> field = WithoutColours(line[..tab], buffer).Trim("| "), label = line[(tab + 1)..];
            if (label.StartsWith("| message length"))
            {
                Close();
                open = (Number(field, int.MaxValue), 0);
            }
            else if (label.StartsWith("|  type | flags") && open is { } header)
            {
                open = header with { Type = (ushort)Number(field.Length > 5 ? field[..5] : field, ushort.MaxValue) };
            }
            else if (field is [_, _, _, _, _, '|', var nested, var order, '|', _, _, _, _, _])
            {
                int length = Number(field[..5], ushort.MaxValue);
                int type = Number(field[9..], ByteOrderFlag - 1) | (nested == 'N' ? NestedFlag : 0) | (order == 'B' ? ByteOrderFlag : 0);
                payload.AddRange([(byte)length, (byte)(length >> 8), (byte)type, (byte)(type >> 8)]);
            }
            else if (field is [_, _, ' ', _, _, ' ', _, _, ' ', _, _])
            {
                for (int at = 0; at < field.Length; at += 3)
                {
                    payload.Add(byte.TryParse(field.Slice(at, 2), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out byte value)
                        ? value
                        : throw Unknown("a byte is not hexadecimal"));
                }
            }
        }

        Close();
        return batch;

        void Close()
        {
            if (open is (_, NftablesMessages.BatchBegin))
            {
                isInBatch = true;
                batch.Clear();
            }
            else if (isInBatch && open is var (length, type))
            {
                bool hasElements = type is NftablesMessages.NewSetElements or NftablesMessages.DeleteSetElements;
                if (hasElements && length == MessageWriter.HeaderBytes + payload.Count + AttributeReader.HeaderBytes)
                {
                    AddOmittedHeader(payload);
                }

                batch.Add(IsChange(type) && length == MessageWriter.HeaderBytes + payload.Count
                    ? new Message(type, [.. payload])
                    : throw Unknown($"a message of type {type} and length {length} has a payload of {payload.Count} bytes"));
            }

            payload.Clear();
        }
    }

    internal static NetlinkException Unknown(string what) => new("understand the output of nft", new NetlinkError(Errno.EBADMSG, what));

    /// <summary>
    /// nft uses the number of an element as the type of its attribute, and libmnl omits the line of an attribute whose type is 0 modulo 16,384. The
    /// attributes of this element then stand directly in the list. Unlike elements, they contain no nested key.
    /// </summary>
    private static void AddOmittedHeader(List<byte> payload)
    {
        int start = NftablesMessages.BodyBytes;
        while (start < payload.Count && Type(start) != (NestedFlag | NftablesMessages.ListElements))
        {
            start = End(start);
        }

        start += AttributeReader.HeaderBytes;
        while (start < payload.Count && IsElement(start))
        {
            start = End(start);
        }

        int end = start;
        while (end < payload.Count && !IsElement(end))
        {
            end = End(end);
        }

        if (end == start || end > payload.Count)
        {
            throw Unknown("a line is missing");
        }

        int length = AttributeReader.HeaderBytes + end - start;
        payload.InsertRange(start, [(byte)length, (byte)(length >> 8), (byte)NftablesMessages.ListElement, NestedFlag >> 8]);

        int Type(int at) => payload[at + 2] | (payload[at + 3] << 8);

        int End(int at) => at + MessageWriter.Align(Math.Max(payload[at] | (payload[at + 1] << 8), AttributeReader.HeaderBytes));

        bool IsElement(int at)
        {
            int inner = at + AttributeReader.HeaderBytes, last = Math.Min(End(at), payload.Count);
            while (inner < last && Type(inner) != (NestedFlag | NftablesMessages.ElementKey))
            {
                inner = End(inner);
            }

            return (Type(at) & NestedFlag) != 0 && inner < last;
        }
    }

    private static bool IsChange(ushort type) => type is NftablesMessages.NewTable or NftablesMessages.DeleteTable or NftablesMessages.NewChain
        or NftablesMessages.DeleteChain or NftablesMessages.NewRule or NftablesMessages.DeleteRules
        or NftablesMessages.NewSet or NftablesMessages.NewSetElements or NftablesMessages.DeleteSetElements;

    private static int Number(ReadOnlySpan<char> text, int max) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int number) && number <= max ? number : throw Unknown("a number is invalid");

    /// <summary>libmnl 1.0.4 prints escape sequences also if the output is not a terminal.</summary>
    private static ReadOnlySpan<char> WithoutColours(ReadOnlySpan<char> text, Span<char> buffer)
    {
        int length = 0;
        bool isEscape = false;
        foreach (char c in text)
        {
            if (!isEscape && c != '\e')
            {
                buffer[length++] = c;
            }

            isEscape = c == '\e' || (isEscape && c != 'm');
        }

        return buffer[..length];
    }
}
