using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Kcore.Transfers.Formats;

/// <summary>
/// Computes the checksums of the blocks of a disk: GMAC with AES-128 and a nonce of zeros (NIST SP 800-38D). Only one thread may use an object.
/// </summary>
/// <remarks>
/// Blocks with equal checksums are not sent, and a guest chooses their content. Two blocks that were chosen without knowledge of the key collide with a
/// probability of about 2^-116. Keys and checksums must therefore never reach a guest. SHA-256 needs no key, but is slower than a disk on many processors.
/// </remarks>
/// <param name="key">A random number. Only checksums with the same key can be compared.</param>
public sealed class BlockSum(UInt128 key) : IDisposable
{
    /// <summary>The size of a block, which is that of a cluster of qcow2. The last block of a disk may be shorter.</summary>
    public const int BlockBytes = 64 * 1024;

    /// <summary>The size of a checksum, and of a key. Both are written in big-endian order.</summary>
    public const int Bytes = 16;

    private const int NonceBytes = 12;

    private readonly AesGcm _cipher = new(BytesOf(key), Bytes);

    public static byte[] BytesOf(UInt128 key)
    {
        byte[] bytes = new byte[Bytes];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, key);
        return bytes;
    }

    /// <returns>Zero for a block of zeros, so that holes need not be read.</returns>
    public UInt128 Of(ReadOnlySpan<byte> block)
    {
        if (!block.ContainsAnyExcept((byte)0))
        {
            return UInt128.Zero;
        }

        Span<byte> tag = stackalloc byte[Bytes];
        _cipher.Encrypt(stackalloc byte[NonceBytes], [], [], tag, block);
        return BinaryPrimitives.ReadUInt128BigEndian(tag);
    }

    public void Dispose() => _cipher.Dispose();
}
