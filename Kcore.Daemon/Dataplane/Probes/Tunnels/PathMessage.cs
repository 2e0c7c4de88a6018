using System.Buffers.Binary;
using System.Security.Cryptography;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

internal enum PathMessageKind : byte
{
    Question = 1,
    Answer = 2,

    /// <summary>A probe of the receiver has arrived from the IPv4 address in the nonce instead of its own.</summary>
    Translated = 3,
}

/// <summary>
/// The message in a probe: 72 bytes, big endian. The fields are version (1 byte), kind (1), size of the question's IPv4 packet (2), key id (4), sender (16),
/// receiver (16), nonce (16) and tag (16). The tag is HMAC-SHA256 over the other fields and the cluster's id and epoch, truncated to 16 bytes. Only members can
/// ask questions, so this node cannot be used to reflect traffic. An answer contains the nonce of its question, so replayed answers are useless.
/// </summary>
/// <param name="Bytes">The length of the question's IPv4 packet. An answer repeats this value. 0 in probes of links.</param>
internal sealed record PathMessage(PathMessageKind Kind, int Bytes, uint KeyId, NodeId From, NodeId To, UInt128 Nonce)
{
    public const int Size = Signed + TagSize;

    private const byte Version = 1;
    private const int Signed = 56;
    private const int TagSize = 16;
    private const int ClusterSize = 20;

    /// <param name="key">The 32 bytes of the key that <see cref="KeyId"/> names.</param>
    public void Write(Span<byte> destination, ReadOnlySpan<byte> key, ClusterRef cluster)
    {
        destination[0] = Version;
        destination[1] = (byte)Kind;
        BinaryPrimitives.WriteUInt16BigEndian(destination[2..], (ushort)Bytes);
        BinaryPrimitives.WriteUInt32BigEndian(destination[4..], KeyId);
        BinaryPrimitives.WriteUInt128BigEndian(destination[8..], From.Value);
        BinaryPrimitives.WriteUInt128BigEndian(destination[24..], To.Value);
        BinaryPrimitives.WriteUInt128BigEndian(destination[40..], Nonce);
        Tag(destination[..Signed], key, cluster, destination.Slice(Signed, TagSize));
    }

    /// <summary>Parses a message without checking its tag. Returns null if it is not a probe. The input is untrusted.</summary>
    public static PathMessage? Read(ReadOnlySpan<byte> source) =>
        source.Length < Size || source[0] != Version || source[1] is < (byte)PathMessageKind.Question or > (byte)PathMessageKind.Translated
            ? null
            : new PathMessage(
                (PathMessageKind)source[1],
                BinaryPrimitives.ReadUInt16BigEndian(source[2..]),
                BinaryPrimitives.ReadUInt32BigEndian(source[4..]),
                new NodeId(BinaryPrimitives.ReadUInt128BigEndian(source[8..])),
                new NodeId(BinaryPrimitives.ReadUInt128BigEndian(source[24..])),
                BinaryPrimitives.ReadUInt128BigEndian(source[40..]));

    /// <summary>True if the tag is valid: the sender has the key and addressed this cluster.</summary>
    public static bool IsGenuine(ReadOnlySpan<byte> source, ReadOnlySpan<byte> key, ClusterRef cluster)
    {
        Span<byte> tag = stackalloc byte[TagSize];
        Tag(source[..Signed], key, cluster, tag);
        return CryptographicOperations.FixedTimeEquals(tag, source.Slice(Signed, TagSize));
    }

    private static void Tag(ReadOnlySpan<byte> signed, ReadOnlySpan<byte> key, ClusterRef cluster, Span<byte> tag)
    {
        Span<byte> all = stackalloc byte[Signed + ClusterSize];
        signed.CopyTo(all);
        BinaryPrimitives.WriteUInt128BigEndian(all[Signed..], cluster.Id);
        BinaryPrimitives.WriteUInt32BigEndian(all[(Signed + 16)..], cluster.Epoch);
        Span<byte> whole = stackalloc byte[HMACSHA256.HashSizeInBytes];
        HMACSHA256.HashData(key, all, whole);
        whole[..TagSize].CopyTo(tag);
    }
}
