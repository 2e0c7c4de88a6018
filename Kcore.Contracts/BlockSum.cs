using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Kcore.Contracts;

/// <summary>
/// The checksum of a block of a disk: the first half of its SHA-256. Blocks with equal checksums are not sent, and a guest chooses their content, so the
/// function must resist collisions. Backups store these checksums.
/// </summary>
public static class BlockSum
{
    /// <summary>The size of a block, which is that of a cluster of qcow2. The last block of a disk may be shorter.</summary>
    public const int BlockBytes = 64 * 1024;

    /// <summary>The size of a checksum. It is written in big-endian order.</summary>
    public const int Bytes = 16;

    /// <returns>Zero for a block of zeros, so that holes need not be read.</returns>
    public static UInt128 Of(ReadOnlySpan<byte> block)
    {
        if (!block.ContainsAnyExcept((byte)0))
        {
            return UInt128.Zero;
        }

        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(block, hash);
        return BinaryPrimitives.ReadUInt128BigEndian(hash);
    }
}
