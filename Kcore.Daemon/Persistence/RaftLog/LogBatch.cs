using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using Kcore.Raft;

namespace Kcore.Daemon.Persistence.RaftLog;

/// <summary>The content of one write to the log.</summary>
/// <param name="HardState">The member's term, vote and commit index after this batch.</param>
/// <param name="InstalledIndex">If not 0, the log restarts after the snapshot with this index.</param>
/// <param name="InstalledTerm">The term of that snapshot.</param>
/// <param name="Entries">An entry replaces an earlier entry with its index, and all entries after that.</param>
internal sealed record LogBatch(HardState HardState, ulong InstalledIndex, ulong InstalledTerm, ImmutableArray<RaftEntry> Entries);

/// <summary>Encodes and decodes batches. A batch is a header of 44 bytes, the payload, and zeros up to the next multiple of 512 bytes.</summary>
/// <remarks>
/// <code>
/// magic | payload length | first index | entries | sequence | previous header CRC | payload CRC | salt | header CRC
///   4          4               8            4         8              4                4           4        4
/// </code>
/// The header's checksum serves as the hash of the batch. It covers the checksum of the payload and the hash of the previous batch, so the batches
/// form a chain. The salt is computed from the store id, so that data inside an entry cannot be mistaken for a batch.
/// </remarks>
internal static class LogBatchCodec
{
    public const int SectorBytes = 512;
    public const int HeaderBytes = 44;

    private const uint Magic = 0x4257_434B; // "KCWB"
    private const int PayloadBytesMax = 64 * 1024 * 1024;
    private const int HardStateBytes = 8 + 32 + 8;

    /// <summary>Encodes a batch. The length of the result is a multiple of the sector size.</summary>
    public static byte[] Encode(LogBatch batch, ulong sequence, uint previousHash, uint salt)
    {
        var writer = new FieldWriter(1024);
        writer.Raw(stackalloc byte[HeaderBytes]);
        writer.U64(batch.HardState.Term);
        writer.Member(batch.HardState.Vote);
        writer.U64(batch.HardState.Commit);
        writer.U64(batch.InstalledIndex);
        writer.U64(batch.InstalledTerm);
        foreach (RaftEntry entry in batch.Entries)
        {
            RaftMessageCodec.WriteEntry(writer, entry);
        }

        int payloadBytes = writer.Length - HeaderBytes;
        var bytes = new byte[LengthInFile(payloadBytes)];
        writer.Written.CopyTo(bytes);
        Span<byte> header = bytes.AsSpan(0, HeaderBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(header, Magic);
        BinaryPrimitives.WriteInt32LittleEndian(header[4..], payloadBytes);
        BinaryPrimitives.WriteUInt64LittleEndian(header[8..], batch.Entries is [var first, ..] ? first.Index : 0);
        BinaryPrimitives.WriteInt32LittleEndian(header[16..], batch.Entries.Length);
        BinaryPrimitives.WriteUInt64LittleEndian(header[20..], sequence);
        BinaryPrimitives.WriteUInt32LittleEndian(header[28..], previousHash);
        BinaryPrimitives.WriteUInt32LittleEndian(header[32..], Crc32C.Of(bytes.AsSpan(HeaderBytes, payloadBytes)));
        BinaryPrimitives.WriteUInt32LittleEndian(header[36..], salt);
        BinaryPrimitives.WriteUInt32LittleEndian(header[40..], Crc32C.Of(header[..40]));
        return bytes;
    }

    /// <summary>Returns the hash of an encoded batch, which the next batch must contain.</summary>
    public static uint HashOf(ReadOnlySpan<byte> encoded) => BinaryPrimitives.ReadUInt32LittleEndian(encoded[40..]);

    /// <summary>
    /// Returns whether a power cut during the write of the last batch can explain the damaged data at <paramref name="offset"/>. A disk writes each
    /// sector completely or not at all. After an interrupted write, at least one sector therefore still contains its earlier zeros. A damaged batch
    /// without such a sector was written completely. It may have been acknowledged, and was changed later.
    /// </summary>
    public static bool CanBeTorn(ReadOnlySpan<byte> segment, int offset, uint salt)
    {
        ReadOnlySpan<byte> rest = segment[offset..];
        if (rest[..Math.Min(SectorBytes, rest.Length)].IndexOfAnyExcept((byte)0) < 0)
        {
            return true;
        }

        if (!IsHeader(rest, salt, out int payloadBytes))
        {
            return false;
        }

        int length = LengthInFile(payloadBytes);
        for (int sector = SectorBytes; sector < length; sector += SectorBytes)
        {
            if (rest[sector..Math.Min(sector + SectorBytes, rest.Length)].IndexOfAnyExcept((byte)0) < 0)
            {
                return rest[length..].IndexOfAnyExcept((byte)0) < 0;
            }
        }

        return false;
    }

    /// <summary>Decodes the batch that starts at <paramref name="offset"/>. Returns false if there is no intact batch.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> segment, int offset, uint salt, [NotNullWhen(true)] out DecodedBatch? decoded)
    {
        decoded = null;
        if (offset > segment.Length || !IsHeader(segment[offset..], salt, out int payloadBytes))
        {
            return false;
        }

        ReadOnlySpan<byte> header = segment.Slice(offset, HeaderBytes);
        uint hash = BinaryPrimitives.ReadUInt32LittleEndian(header[40..]);
        ReadOnlySpan<byte> payload = segment.Slice(offset + HeaderBytes, payloadBytes);
        int count = BinaryPrimitives.ReadInt32LittleEndian(header[16..]);
        if (Crc32C.Of(payload) != BinaryPrimitives.ReadUInt32LittleEndian(header[32..]) || count < 0)
        {
            return false;
        }

        var reader = new FieldReader(payload);
        var hardState = new HardState(reader.U64(), reader.Member(), reader.U64());
        ulong installedIndex = reader.U64();
        ulong installedTerm = reader.U64();
        ImmutableArray<RaftEntry>.Builder entries = ImmutableArray.CreateBuilder<RaftEntry>();
        for (int i = 0; i < count && reader.IsValid; i++)
        {
            entries.Add(RaftMessageCodec.ReadEntry(ref reader));
        }

        if (!reader.IsAtValidEnd)
        {
            return false;
        }

        decoded = new DecodedBatch(
            new LogBatch(hardState, installedIndex, installedTerm, entries.DrainToImmutable()),
            BinaryPrimitives.ReadUInt64LittleEndian(header[20..]),
            BinaryPrimitives.ReadUInt32LittleEndian(header[28..]),
            hash,
            LengthInFile(payloadBytes));
        return true;
    }

    private static int LengthInFile(int payloadBytes) => (HeaderBytes + payloadBytes + SectorBytes - 1) / SectorBytes * SectorBytes;

    // Returns whether the bytes start with an intact header whose batch fits into them.
    private static bool IsHeader(ReadOnlySpan<byte> bytes, uint salt, out int payloadBytes)
    {
        payloadBytes = 0;
        if (bytes.Length < HeaderBytes
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes) != Magic
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes[36..]) != salt
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes[40..]) != Crc32C.Of(bytes[..40]))
        {
            return false;
        }

        payloadBytes = BinaryPrimitives.ReadInt32LittleEndian(bytes[4..]);
        return payloadBytes is >= HardStateBytes and <= PayloadBytesMax && LengthInFile(payloadBytes) <= bytes.Length;
    }
}

/// <summary>A decoded batch with its position in the chain and its length in the file.</summary>
internal sealed record DecodedBatch(LogBatch Batch, ulong Sequence, uint PreviousHash, uint Hash, int Length);
