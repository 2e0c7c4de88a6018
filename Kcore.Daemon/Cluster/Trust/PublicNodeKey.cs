using System.Buffers.Binary;
using System.Security.Cryptography;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>The public key of a node (X25519), as the two halves of its 32 bytes.</summary>
public sealed record PublicNodeKey(UInt128 First, UInt128 Second)
{
    public const int Size = 32;

    /// <summary>Names the key in the header of a datagram.</summary>
    public ulong Tag() => BinaryPrimitives.ReadUInt64BigEndian(SHA256.HashData(ToBytes()));

    public static PublicNodeKey FromBytes(ReadOnlySpan<byte> bytes) =>
        new(BinaryPrimitives.ReadUInt128BigEndian(bytes), BinaryPrimitives.ReadUInt128BigEndian(bytes[(Size / 2)..]));

    public byte[] ToBytes()
    {
        byte[] bytes = new byte[Size];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, First);
        BinaryPrimitives.WriteUInt128BigEndian(bytes.AsSpan(Size / 2), Second);
        return bytes;
    }

    /// <summary>Reads or writes a key that can be missing.</summary>
    internal static PublicNodeKey? Field(ref MapFields f, ulong key, PublicNodeKey? value) =>
        f.Value(key, value, static (ref writer, known) => writer.WriteBinary(known.ToBytes()), Read);

    /// <exception cref="WireFormatException">The next value is not a key.</exception>
    internal static PublicNodeKey Read(ref MessagePackReader reader)
    {
        ReadOnlySpan<byte> bytes = reader.ReadBinary(Size);
        return bytes.Length == Size ? FromBytes(bytes) : throw new WireFormatException("not the key of a node");
    }
}
