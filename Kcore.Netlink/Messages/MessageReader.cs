using System.Buffers.Binary;

namespace Kcore.Netlink.Messages;

/// <summary>Iterates over the netlink messages in one datagram. Every length is checked against the remaining bytes.</summary>
public ref struct MessageReader(ReadOnlySpan<byte> datagram)
{
    private ReadOnlySpan<byte> _rest = datagram;

    /// <summary>Reads the next message. Returns false at the end.</summary>
    /// <exception cref="NetlinkException">A message has an invalid length.</exception>
    public bool TryRead(out NetlinkMessage message)
    {
        if (_rest.IsEmpty)
        {
            message = default;
            return false;
        }

        if (_rest.Length < MessageWriter.HeaderBytes)
        {
            throw NetlinkException.Malformed("a message header is incomplete");
        }

        uint length = BinaryPrimitives.ReadUInt32LittleEndian(_rest);
        if (length < MessageWriter.HeaderBytes || length > (uint)_rest.Length)
        {
            throw NetlinkException.Malformed($"a message has the length {length}, but only {_rest.Length} bytes remain");
        }

        message = new NetlinkMessage(
            BinaryPrimitives.ReadUInt16LittleEndian(_rest[4..]),
            BinaryPrimitives.ReadUInt16LittleEndian(_rest[6..]),
            BinaryPrimitives.ReadUInt32LittleEndian(_rest[8..]),
            _rest[MessageWriter.HeaderBytes..(int)length])
        {
            Port = BinaryPrimitives.ReadInt32LittleEndian(_rest[12..]),
        };
        _rest = _rest[Math.Min(MessageWriter.Align((int)length), _rest.Length)..];
        return true;
    }
}

/// <summary>One received netlink message: its header fields and its payload.</summary>
public readonly ref struct NetlinkMessage(ushort type, ushort flags, uint sequence, ReadOnlySpan<byte> payload)
{
    public ushort Type { get; } = type;

    public ushort Flags { get; } = flags;

    public uint Sequence { get; } = sequence;

    /// <summary>In a notification, the port of the socket whose request caused it.</summary>
    public int Port { get; init; }

    public ReadOnlySpan<byte> Payload { get; } = payload;

    /// <summary>Returns the fixed structure at the start of the payload.</summary>
    /// <exception cref="NetlinkException">The payload is shorter than that structure.</exception>
    public ReadOnlySpan<byte> Body(int bytes) =>
        Payload.Length >= bytes
            ? Payload[..bytes]
            : throw NetlinkException.Malformed($"a message of type {Type} has {Payload.Length} bytes instead of at least {bytes}");

    /// <summary>Returns the attributes that follow a fixed structure of <paramref name="bodyBytes"/> bytes.</summary>
    public AttributeReader Attributes(int bodyBytes)
    {
        Body(bodyBytes);
        return new AttributeReader(Payload[Math.Min(MessageWriter.Align(bodyBytes), Payload.Length)..]);
    }
}
