using System.Buffers.Binary;
using System.Security.Cryptography;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Gossip.Wire;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>
/// Encrypts probes with the cluster key. A datagram has the mark (1 byte), a version (1), the key id (4), a tag (16) and the ciphertext.
/// The tag is HMAC-SHA256 of the header and the plaintext, and also the initialization vector of AES-CBC, so no nonce can be used twice.
/// Not thread-safe.
/// </summary>
internal sealed class ProbeSeal(KeyRing ring) : IDisposable
{
    /// <summary>The first byte. The messages of WireGuard begin with 1 to 4, and it ignores all others.</summary>
    public const byte Mark = DatagramHeader.Magic;

    public const int BytesMax = 1024;

    private const byte Version = 0x81;
    private const int HeaderSize = 6, TagSize = 16, BlockSize = 16;

    private readonly DerivedKeys _signing = new(ring, "kcore-mesh-probe-tag-v1");
    private readonly DerivedKeys _hiding = new(ring, "kcore-mesh-probe-text-v1");
    private readonly Aes _aes = Aes.Create();

    /// <summary>OpenSSL needs longer to set up a key than to hash a probe.</summary>
    private (byte[] Key, IncrementalHash Hash)? _hmac;

    /// <summary>Returns an empty array if the key was retired at this moment.</summary>
    public byte[] Seal(MeshProbe probe, uint keyId)
    {
        byte[]? signing = _signing.Of(keyId), hiding = _hiding.Of(keyId);
        if (signing is null || hiding is null)
        {
            return [];
        }

        // The reader of MessagePack stops at the end of the map, so zeros serve as padding.
        ReadOnlySpan<byte> message = probe.Encode().Span;
        byte[] plaintext = new byte[(message.Length + BlockSize - 1) / BlockSize * BlockSize];
        message.CopyTo(plaintext);
        byte[] header = [Mark, Version, 0, 0, 0, 0];
        BinaryPrimitives.WriteUInt32BigEndian(header.AsSpan(2), keyId);
        byte[] tag = Tag(signing, header, plaintext);
        _aes.Key = hiding;
        return [.. header, .. tag, .. _aes.EncryptCbc(plaintext, tag, PaddingMode.None)];
    }

    /// <summary>Returns null unless a node with a key of this one has sealed the datagram. The input is untrusted.</summary>
    public MeshProbe? Open(ReadOnlySpan<byte> datagram, out uint keyId)
    {
        keyId = 0;
        int length = datagram.Length - HeaderSize - TagSize;
        if (datagram is not [Mark, Version, ..] || length <= 0 || length % BlockSize != 0 || datagram.Length > BytesMax)
        {
            return null;
        }

        keyId = BinaryPrimitives.ReadUInt32BigEndian(datagram[2..]);
        byte[]? signing = _signing.Of(keyId), hiding = _hiding.Of(keyId);
        if (signing is null || hiding is null)
        {
            return null;
        }

        ReadOnlySpan<byte> tag = datagram.Slice(HeaderSize, TagSize);
        _aes.Key = hiding;
        byte[] plaintext = _aes.DecryptCbc(datagram[^length..], tag, PaddingMode.None);
        try
        {
            bool isGenuine = CryptographicOperations.FixedTimeEquals(tag, Tag(signing, datagram[..HeaderSize], plaintext));
            return isGenuine ? MeshProbe.Decode(plaintext) : null;
        }
        catch (WireFormatException)
        {
            // A later version has sent it.
            return null;
        }
    }

    /// <summary>Returns true if a datagram looks like a probe, but names a key that this node lacks. Anybody can send one.</summary>
    public bool HasOtherKey(ReadOnlySpan<byte> datagram) =>
        datagram is [Mark, Version, _, _, _, _, ..] && ring.Find(BinaryPrimitives.ReadUInt32BigEndian(datagram[2..])) is null;

    public void Dispose()
    {
        _aes.Dispose();
        _hmac?.Hash.Dispose();
    }

    private byte[] Tag(byte[] key, ReadOnlySpan<byte> header, ReadOnlySpan<byte> plaintext)
    {
        if (_hmac is null || _hmac.Value.Key != key)
        {
            _hmac?.Hash.Dispose();
            _hmac = (key, IncrementalHash.CreateHMAC(HashAlgorithmName.SHA256, key));
        }

        IncrementalHash hash = _hmac.Value.Hash;
        hash.AppendData(header);
        hash.AppendData(plaintext);
        return hash.GetHashAndReset()[..TagSize];
    }
}
