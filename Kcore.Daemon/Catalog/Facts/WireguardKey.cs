using Kcore.Daemon.Cluster;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>A public key of WireGuard: 32 bytes (Curve25519), compared by content.</summary>
internal sealed class WireguardKey : IEquatable<WireguardKey>
{
    public const int ByteCount = 32;

    private readonly byte[] _bytes;

    private WireguardKey(byte[] bytes) => _bytes = bytes;

    public ReadOnlySpan<byte> Bytes => _bytes;

    /// <summary>Returns null if the bytes cannot be a key: they have another length, or they are all zero, which means "no key".</summary>
    public static WireguardKey? TryFrom(ReadOnlySpan<byte> bytes) =>
        bytes.Length == ByteCount && bytes.ContainsAnyExcept((byte)0) ? new WireguardKey(bytes.ToArray()) : null;

    /// <summary>Reads or writes a key that can be missing.</summary>
    public static WireguardKey? Field(ref MapFields f, ulong key, WireguardKey? value) => f.Value(
        key,
        value,
        static (ref writer, known) => writer.WriteBinary(known.Bytes),
        static (ref reader) => TryFrom(reader.ReadBinary(ByteCount)) ?? throw new WireFormatException("not a WireGuard key"));

    /// <summary>The notation that <c>wg</c> prints.</summary>
    public override string ToString() => Convert.ToBase64String(_bytes);

    public bool Equals(WireguardKey? other) => other is not null && _bytes.AsSpan().SequenceEqual(other._bytes);

    public override bool Equals(object? obj) => Equals(obj as WireguardKey);

    public override int GetHashCode() => BitConverter.ToInt32(_bytes);
}
