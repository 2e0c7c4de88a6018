using System.Buffers.Binary;
using System.Net;
using System.Net.NetworkInformation;
using System.Text;

namespace Kcore.Netlink.Messages;

/// <summary>Iterates over netlink attributes. Every length is checked against the remaining bytes.</summary>
public ref struct AttributeReader(ReadOnlySpan<byte> attributes)
{
    internal const int HeaderBytes = 4;
    private const ushort TypeMask = 0x3fff;

    private ReadOnlySpan<byte> _rest = attributes;

    /// <summary>Reads the next attribute. Returns false at the end.</summary>
    /// <exception cref="NetlinkException">An attribute has an invalid length.</exception>
    public bool TryRead(out NetlinkAttribute attribute)
    {
        // Fewer than four trailing bytes are padding. The kernel treats them the same way (nla_ok in net/netlink.h).
        if (_rest.Length < HeaderBytes)
        {
            attribute = default;
            return false;
        }

        ushort length = BinaryPrimitives.ReadUInt16LittleEndian(_rest);
        if (length < HeaderBytes || length > _rest.Length)
        {
            throw NetlinkException.Malformed($"an attribute has the length {length}, but only {_rest.Length} bytes remain");
        }

        attribute = new NetlinkAttribute(
            (ushort)(BinaryPrimitives.ReadUInt16LittleEndian(_rest[2..]) & TypeMask),
            _rest[HeaderBytes..length]);
        _rest = _rest[Math.Min(MessageWriter.Align(length), _rest.Length)..];
        return true;
    }
}

/// <summary>One netlink attribute. The typed getters throw a <see cref="NetlinkException"/> if the value is too short or has an invalid length.</summary>
public readonly ref struct NetlinkAttribute(ushort type, ReadOnlySpan<byte> value)
{
    /// <summary>The attribute type without the flags for nesting and byte order.</summary>
    public ushort Type { get; } = type;

    public ReadOnlySpan<byte> Value { get; } = value;

    public AttributeReader Nested => new(Value);

    public byte AsByte() => Sized(1)[0];

    public ushort AsUInt16() => BinaryPrimitives.ReadUInt16LittleEndian(Sized(2));

    public ushort AsUInt16BigEndian() => BinaryPrimitives.ReadUInt16BigEndian(Sized(2));

    public uint AsUInt32() => BinaryPrimitives.ReadUInt32LittleEndian(Sized(4));

    public ulong AsUInt64() => BinaryPrimitives.ReadUInt64LittleEndian(Sized(8));

    public int AsInt32() => BinaryPrimitives.ReadInt32LittleEndian(Sized(4));

    /// <summary>Returns the text up to the first zero byte. Bytes that are not valid UTF-8 become replacement characters.</summary>
    public string AsString()
    {
        int end = Value.IndexOf((byte)0);
        return Encoding.UTF8.GetString(end < 0 ? Value : Value[..end]);
    }

    public IPAddress AsAddress() =>
        Value.Length is 4 or 16
            ? new IPAddress(Value)
            : throw NetlinkException.Malformed($"attribute {Type} holds an IP address of {Value.Length} bytes");

    /// <summary>Returns a link-layer address. Its length depends on the device and is at most 32 bytes (MAX_ADDR_LEN).</summary>
    public PhysicalAddress AsMac() =>
        Value.Length <= 32
            ? new PhysicalAddress(Value.ToArray())
            : throw NetlinkException.Malformed($"attribute {Type} holds a link-layer address of {Value.Length} bytes");

    private ReadOnlySpan<byte> Sized(int bytes) =>
        Value.Length >= bytes
            ? Value[..bytes]
            : throw NetlinkException.Malformed($"attribute {Type} has {Value.Length} bytes instead of at least {bytes}");
}
