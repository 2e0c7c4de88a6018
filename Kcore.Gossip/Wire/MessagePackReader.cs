using System.Text;
using System.Text.Unicode;
using MessagePack;
using static MessagePack.MessagePackPrimitives;

namespace Kcore.Gossip.Wire;

/// <summary>
/// Reads MessagePack from untrusted input with MessagePack-CSharp. This type adds the caller's limits, strict types, UTF-8 validation and a
/// limit of the nesting. All errors throw a <see cref="WireFormatException"/>. Values may be encoded in a longer form than necessary,
/// because other encoders may do so.
/// </summary>
public ref struct MessagePackReader(ReadOnlyMemory<byte> bytes)
{
    /// <summary>The largest number of nested collections that <see cref="Skip()"/> accepts.</summary>
    public const int MaxDepth = 16;

    private readonly ReadOnlySpan<byte> _bytes = bytes.Span;

    /// <summary>The number of bytes read so far.</summary>
    public int Position { readonly get; private set; }

    public readonly int Remaining => _bytes.Length - Position;

    public readonly bool End => Remaining == 0;

    private readonly ReadOnlySpan<byte> Rest => _bytes[Position..];

    /// <summary>Reads the next value if it is nil. Otherwise the position does not change.</summary>
    public bool TryReadNil()
    {
        bool isNil = MessagePackPrimitives.TryReadNil(Rest);
        Position += isNil ? 1 : 0;
        return isNil;
    }

    public bool ReadBoolean()
    {
        Advance(TryReadBoolean(Rest, out bool value, out int size), size, "boolean");
        return value;
    }

    public ulong ReadUInt64()
    {
        Advance(TryReadUInt64(Rest, out ulong value, out int size), size, "unsigned number");
        return value;
    }

    public uint ReadUInt32() => (uint)ReadUInt64(uint.MaxValue);

    public ushort ReadUInt16() => (ushort)ReadUInt64(ushort.MaxValue);

    public byte ReadByte() => (byte)ReadUInt64(byte.MaxValue);

    public ulong ReadUInt64(ulong max)
    {
        ulong value = ReadUInt64();
        return value <= max ? value : throw new WireFormatException($"number {value} above {max}");
    }

    public long ReadInt64()
    {
        Advance(TryReadInt64(Rest, out long value, out int size), size, "signed number");
        return value;
    }

    public double ReadDouble()
    {
        // The library would convert integers.
        bool isFloat = Rest is [MessagePackCode.Float32 or MessagePackCode.Float64, ..];
        DecodeResult result = TryReadDouble(Rest, out double value, out int size);
        Advance(isFloat ? result : DecodeResult.TokenMismatch, size, "floating-point number");
        return value;
    }

    /// <summary>Reads a valid UTF-8 string of at most <paramref name="maxBytes"/> bytes.</summary>
    public string ReadString(int maxBytes)
    {
        Advance(TryReadStringSpan(Rest, out ReadOnlySpan<byte> utf8, out int size), size, "string");
        return utf8.Length <= maxBytes && Utf8.IsValid(utf8)
            ? Encoding.UTF8.GetString(utf8)
            : throw new WireFormatException($"no valid UTF-8 string of at most {maxBytes} bytes");
    }

    /// <summary>Reads a byte string of at most <paramref name="maxBytes"/> bytes. The returned span refers to the input.</summary>
    public ReadOnlySpan<byte> ReadBinary(int maxBytes)
    {
        Advance(TryReadBinary(Rest, out ReadOnlySpan<byte> value, out int size), size, "byte string");
        return value.Length <= maxBytes ? value : throw new WireFormatException($"{value.Length} bytes, at most {maxBytes} allowed");
    }

    /// <summary>Reads an array header. The count never exceeds the number of remaining bytes, because each element needs at least one.</summary>
    public int ReadArrayHeader(int max = int.MaxValue)
    {
        Advance(TryReadArrayHeader(Rest, out int count, out int size), size, "array");
        return Count(count, Math.Min(max, Remaining));
    }

    /// <summary>Reads a map header. The count never exceeds half the number of remaining bytes, because each pair needs at least two.</summary>
    public int ReadMapHeader(int max = int.MaxValue)
    {
        Advance(TryReadMapHeader(Rest, out int count, out int size), size, "map");
        return Count(count, Math.Min(max, Remaining / 2));
    }

    /// <summary>Skips one value of any type, including extension types.</summary>
    public void Skip() => Skip(MaxDepth);

    /// <summary>Skips one value and returns its bytes, so that they can be forwarded unchanged.</summary>
    public ReadOnlySpan<byte> ReadRaw()
    {
        int start = Position;
        Skip();
        return Since(start);
    }

    /// <summary>Returns the input from <paramref name="start"/>, an earlier <see cref="Position"/>, to the current position.</summary>
    public readonly ReadOnlySpan<byte> Since(int start) => _bytes[start..Position];

    // The library does not limit the nesting.
    private void Skip(int depth)
    {
        if (depth < 0)
        {
            throw new WireFormatException($"more than {MaxDepth} nested collections");
        }

        Advance(TryReadToken(Rest, out long payload, out long children, out int size), size, "value");
        Position += payload <= Remaining ? (int)payload : throw Refusal(DecodeResult.InsufficientBuffer, "value");
        for (long i = 0; i < children; i++)
        {
            Skip(depth - 1);
        }
    }

    private void Advance(DecodeResult result, int size, string expected) =>
        Position += result == DecodeResult.Success ? size : throw Refusal(result, expected);

    private static int Count(int count, int max) =>
        count <= max ? count : throw new WireFormatException($"{count} items announced, at most {max} allowed");

    private static WireFormatException Refusal(DecodeResult result, string expected) =>
        new(result == DecodeResult.InsufficientBuffer ? $"the {expected} is cut off" : $"no {expected} where one belongs");
}
