using System.Globalization;
using Kcore.Tofu.Schemas;
using MessagePack;

namespace Kcore.Tofu.Codecs;

/// <summary>
/// Reads and writes values in the MessagePack format of the plugin protocol (OpenTofu, docs/plugin-protocol/object-wire-format.md). The reader follows
/// the schema, so the input cannot make it recurse deeper than the schema does.
/// </summary>
internal static class PackedValues
{
    /// <summary>Every extension stands for an unknown value. This code says that nothing is known about the value.</summary>
    private const sbyte UnknownCode = 0;

    /// <summary>2⁵³. A larger floating-point number may have been rounded.</summary>
    private const double ExactMax = 9_007_199_254_740_992;

    /// <exception cref="FormatException">The bytes are not a value of this shape.</exception>
    public static Value Read(Shape shape, ReadOnlyMemory<byte> bytes)
    {
        var reader = new MessagePackReader(bytes);
        try
        {
            Value value = Read(ref reader, shape, "the value");
            return reader.End ? value : throw new FormatException("bytes follow the value");
        }
        catch (MessagePackSerializationException e)
        {
            throw new FormatException($"the value does not match its schema: {e.Message}", e);
        }
        finally
        {
            reader.Dispose();
        }
    }

    public static byte[] Write(Value value)
    {
        var writer = new MessagePackWriter();
        try
        {
            Write(ref writer, value);
            return writer.ToArray();
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <param name="name">The attribute, for errors.</param>
    private static Value Read(ref MessagePackReader reader, Shape shape, string name)
    {
        if (reader.TryReadNil())
        {
            return Value.Null;
        }

        if (reader.NextMessagePackType == MessagePackType.Extension)
        {
            reader.Skip();
            return Value.Unknown;
        }

        return shape switch
        {
            Shape.Number => new Value.Number(ReadNumber(ref reader) ?? throw new FormatException($"{name} must be a whole number of at most 64 bits")),
            Shape.Flag => new Value.Flag(reader.ReadBoolean()),
            Shape.List list => ReadList(ref reader, list.Element, name),
            Shape.Map map => ReadMap(ref reader, _ => map.Element),
            Block block => ReadObject(ref reader, block, name),
            _ => new Value.Text(reader.ReadString()!),
        };
    }

    /// <summary>tofu chooses the form of a number. It sends a text if neither an integer nor a floating-point number is exact.</summary>
    private static long? ReadNumber(ref MessagePackReader reader) => reader.NextMessagePackType switch
    {
        MessagePackType.Float => reader.ReadDouble() is var real && double.IsInteger(real) && Math.Abs(real) <= ExactMax ? (long)real : null,
        MessagePackType.String =>
            long.TryParse(reader.ReadString(), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long number) ? number : null,
        _ => reader.ReadInt64(),
    };

    private static Value ReadList(ref MessagePackReader reader, Shape element, string name)
    {
        List<Value> items = [];
        for (int left = reader.ReadArrayHeader(); left > 0; left--)
        {
            items.Add(Read(ref reader, element, name));
        }

        return Value.ListOf(items);
    }

    private static Value.Map ReadMap(ref MessagePackReader reader, Func<string, Shape> shapeOf)
    {
        List<(string, Value)> entries = [];
        for (int left = reader.ReadMapHeader(); left > 0; left--)
        {
            string key = reader.ReadString() ?? throw new FormatException("a key is null");
            entries.Add((key, Read(ref reader, shapeOf(key), key)));
        }

        return (Value.Map)Value.MapOf(entries);
    }

    private static Value.Map ReadObject(ref MessagePackReader reader, Block block, string name)
    {
        Value.Map read = ReadMap(
            ref reader, key => block.Fields.FirstOrDefault(field => field.Name == key)?.Shape ?? throw new FormatException($"{name} has no attribute {key}"));
        return read.Entries.Count == block.Fields.Length ? read : throw new FormatException($"{name} lacks attributes");
    }

    private static void Write(ref MessagePackWriter writer, Value value)
    {
        switch (value)
        {
            case Value.Text text:
                writer.WriteString(text.Content);
                break;
            case Value.Number number:
                writer.WriteInt64(number.Content);
                break;
            case Value.Flag flag:
                writer.WriteBoolean(flag.Content);
                break;
            case Value.List list:
                writer.WriteArrayHeader(list.Elements.Length);
                foreach (Value element in list.Elements)
                {
                    Write(ref writer, element);
                }

                break;
            case Value.Map map:
                writer.WriteMapHeader(map.Entries.Count);
                foreach ((string key, Value entry) in map.Entries)
                {
                    writer.WriteString(key);
                    Write(ref writer, entry);
                }

                break;
            case { IsUnknown: true }:
                writer.WriteExtHeader(UnknownCode, 1);
                writer.WriteRaw([0]);
                break;
            default:
                writer.WriteNil();
                break;
        }
    }
}
