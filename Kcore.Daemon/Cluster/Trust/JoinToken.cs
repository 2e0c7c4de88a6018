using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>
/// A cluster key as one line of text that an operator can copy. <see cref="JoinTokenFormat"/> has the layout of the text. Each part is
/// base32 of big-endian bytes, followed by the first 4 bytes of their SHA-256. The first part has generation (4), secret (32) and cluster
/// id (16). The second has for each endpoint the length of its address (1), the address and the port (2).
/// Anyone with the token can join, so it is as secret as the key.
/// </summary>
/// <param name="Key">The active key of the cluster.</param>
/// <param name="Cluster">The cluster that the token is for. It lets a node detect a wrong token early.</param>
internal sealed record JoinToken(RingKey Key, UInt128 Cluster)
{
    public const int EndpointsMax = 5;

    private const int Body = 4 + ClusterSecret.Size + 16, SumSize = 4;

    /// <summary>The WireGuard ports of members that a new node may reach.</summary>
    public ValueList<IPEndPoint> Endpoints { get; init; } = [];

    public string Print()
    {
        Span<byte> bytes = stackalloc byte[Body];
        BinaryPrimitives.WriteUInt32BigEndian(bytes, Key.Generation);
        Key.Secret.CopyTo(bytes[4..]);
        BinaryPrimitives.WriteUInt128BigEndian(bytes[(4 + ClusterSecret.Size)..], Cluster);
        string key = JoinTokenFormat.Prefix + Encode(bytes);
        CryptographicOperations.ZeroMemory(bytes);
        byte[] endpoints = [.. Endpoints.SelectMany(BytesOf)];
        return endpoints is [] ? key : key + JoinTokenFormat.EndpointsStart + Encode(endpoints) + JoinTokenFormat.EndpointsEnd;
    }

    /// <summary>Parses a token. Returns false if it is incomplete or a character is wrong, because the checksum then differs.</summary>
    public static bool TryParse(string text, [NotNullWhen(true)] out JoinToken? token)
    {
        token = null;
        ReadOnlySpan<char> trimmed = text.AsSpan().Trim();
        if (trimmed.Length is < JoinTokenFormat.KeyLength or > JoinTokenFormat.LengthMax
            || !trimmed.StartsWith(JoinTokenFormat.Prefix, StringComparison.OrdinalIgnoreCase))
        {
            return false;
        }

        byte[]? bytes = Decode(trimmed[JoinTokenFormat.Prefix.Length..JoinTokenFormat.KeyLength]);
        ValueList<IPEndPoint>? endpoints = trimmed[JoinTokenFormat.KeyLength..] switch
        {
            [] => [],
            [JoinTokenFormat.EndpointsStart, .. var part, JoinTokenFormat.EndpointsEnd] => EndpointsIn(Decode(part)),
            _ => null,
        };
        uint generation = bytes is null ? uint.MaxValue : BinaryPrimitives.ReadUInt32BigEndian(bytes);
        if (bytes is null || endpoints is null || generation > KeyName.MaxGeneration)
        {
            return false;
        }

        var key = new RingKey(generation, new ClusterSecret(bytes.AsSpan(4, ClusterSecret.Size)), RingKey.DefaultOverlap, null);
        token = new JoinToken(key, BinaryPrimitives.ReadUInt128BigEndian(bytes.AsSpan(4 + ClusterSecret.Size))) { Endpoints = endpoints };
        CryptographicOperations.ZeroMemory(bytes);
        return true;
    }

    /// <summary>Omits the key, so that it cannot appear in a log.</summary>
    public override string ToString() => $"token for cluster {Cluster:x32}";

    private static byte[] BytesOf(IPEndPoint endpoint)
    {
        byte[] address = endpoint.Address.GetAddressBytes();
        return [(byte)address.Length, .. address, (byte)(endpoint.Port >> 8), (byte)endpoint.Port];
    }

    private static ValueList<IPEndPoint>? EndpointsIn(ReadOnlySpan<byte> bytes)
    {
        List<IPEndPoint> endpoints = [];
        while (bytes is [4 or 16, ..] && bytes.Length >= bytes[0] + 3)
        {
            int length = bytes[0];
            endpoints.Add(
                new IPEndPoint(new IPAddress(bytes.Slice(1, length)), BinaryPrimitives.ReadUInt16BigEndian(bytes[(1 + length)..])));
            bytes = bytes[(length + 3)..];
        }

        return bytes.IsEmpty && endpoints is not [] ? [.. endpoints] : null;
    }

    private static string Encode(ReadOnlySpan<byte> body) => Base32.Encode([.. body, .. SHA256.HashData(body).AsSpan(0, SumSize)]);

    private static byte[]? Decode(ReadOnlySpan<char> text)
    {
        byte[]? bytes = Base32.Decode(text);
        bool isIntact = bytes is { Length: > SumSize }
            && SHA256.HashData(bytes.AsSpan(..^SumSize)).AsSpan(0, SumSize).SequenceEqual(bytes.AsSpan(^SumSize));
        return isIntact ? bytes![..^SumSize] : null;
    }
}
