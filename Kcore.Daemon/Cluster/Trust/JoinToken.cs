using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Cluster.Trust;

/// <param name="Issuer">The key of the node that has printed the token. Only that node can read the secret.</param>
internal sealed record InvitationTicket(PublicNodeKey Issuer, UInt128 Secret)
{
    /// <summary>Omits the secret, so that it cannot appear in a log.</summary>
    public override string ToString() => "invitation";
}

/// <summary>
/// One line of text with which a node gets the cluster key. <see cref="JoinTokenFormat"/> has the layout of the text. Each part is base32
/// of big-endian bytes, followed by the first 4 bytes of their SHA-256. The first part has the secret (16), the key of the issuer (32) and
/// the cluster id (16). In a token of 0.4.0, it has generation (4), cluster key (32) and cluster id. The second part has for each endpoint
/// the length of its address (1), the address and the port (2).
/// </summary>
/// <param name="Key">The active key of the cluster, in a token of 0.4.0. Null if the token is an <see cref="Invitation"/>.</param>
/// <param name="Cluster">The cluster that the token is for. It lets a node detect a wrong token early.</param>
internal sealed record JoinToken(RingKey? Key, UInt128 Cluster)
{
    public const int EndpointsMax = 5;

    private const int IdSize = 16, SumSize = 4;

    public InvitationTicket? Invitation { get; init; }

    /// <summary>The WireGuard ports of members that a new node may reach.</summary>
    public ValueList<IPEndPoint> Endpoints { get; init; } = [];

    public string Print()
    {
        string first = Invitation is null
            ? JoinTokenFormat.KeyPrefix + Encode([.. BytesOf(Key!), .. BytesOf(Cluster)])
            : JoinTokenFormat.Prefix + Encode([.. BytesOf(Invitation.Secret), .. Invitation.Issuer.ToBytes(), .. BytesOf(Cluster)]);
        byte[] endpoints = [.. Endpoints.SelectMany(BytesOf)];
        return endpoints is [] ? first : first + JoinTokenFormat.EndpointsStart + Encode(endpoints) + JoinTokenFormat.EndpointsEnd;
    }

    /// <summary>Parses a token. Returns false if it is incomplete or a character is wrong, because the checksum then differs.</summary>
    public static bool TryParse(string text, [NotNullWhen(true)] out JoinToken? token)
    {
        token = null;
        ReadOnlySpan<char> trimmed = text.AsSpan().Trim();
        int length = JoinTokenFormat.FirstPartOf(trimmed);
        if (trimmed.Length < length || trimmed.Length > JoinTokenFormat.LengthMax || !JoinTokenFormat.Begins(trimmed))
        {
            return false;
        }

        byte[]? bytes = Decode(trimmed[JoinTokenFormat.Prefix.Length..length]);
        ValueList<IPEndPoint>? endpoints = trimmed[length..] switch
        {
            [] => [],
            [JoinTokenFormat.EndpointsStart, .. var part, JoinTokenFormat.EndpointsEnd] => EndpointsIn(Decode(part)),
            _ => null,
        };
        if (bytes is null || endpoints is null)
        {
            return false;
        }

        var read = new JoinToken(Key: null, BinaryPrimitives.ReadUInt128BigEndian(bytes.AsSpan(^IdSize))) { Endpoints = endpoints };
        if (length == JoinTokenFormat.InvitationLength)
        {
            PublicNodeKey issuer = PublicNodeKey.FromBytes(bytes.AsSpan(IdSize));
            token = read with { Invitation = new InvitationTicket(issuer, BinaryPrimitives.ReadUInt128BigEndian(bytes)) };
            return true;
        }

        uint generation = BinaryPrimitives.ReadUInt32BigEndian(bytes);
        var key = new RingKey(generation, new ClusterSecret(bytes.AsSpan(4, ClusterSecret.Size)), RingKey.DefaultOverlap, null);
        token = generation <= KeyName.MaxGeneration ? read with { Key = key } : null;
        return token is not null;
    }

    /// <summary>Omits the key, so that it cannot appear in a log.</summary>
    public override string ToString() => $"token for cluster {Cluster:x32}";

    private static byte[] BytesOf(UInt128 number)
    {
        byte[] bytes = new byte[IdSize];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, number);
        return bytes;
    }

    private static byte[] BytesOf(RingKey key)
    {
        byte[] bytes = new byte[4 + ClusterSecret.Size];
        BinaryPrimitives.WriteUInt32BigEndian(bytes, key.Generation);
        key.Secret.CopyTo(bytes.AsSpan(4));
        return bytes;
    }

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
