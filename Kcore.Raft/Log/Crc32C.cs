using System.Buffers.Binary;
using System.Numerics;

namespace Kcore.Raft;

/// <summary>Computes CRC-32C (Castagnoli, RFC 3720 §12.1) for snapshots and the files of the log.</summary>
public static class Crc32C
{
    /// <summary>Uses the instruction of the processor if it has one.</summary>
    public static uint Of(ReadOnlySpan<byte> bytes)
    {
        uint crc = uint.MaxValue;
        while (bytes.Length >= 8)
        {
            crc = BitOperations.Crc32C(crc, BinaryPrimitives.ReadUInt64LittleEndian(bytes));
            bytes = bytes[8..];
        }

        foreach (byte value in bytes)
        {
            crc = BitOperations.Crc32C(crc, value);
        }

        return ~crc;
    }
}
