using System.Buffers.Binary;
using Kcore.Raft;

namespace Kcore.Daemon.Persistence.RaftLog;

/// <summary>
/// The segment files of a store's log. Batches are only appended. Each batch needs one write and one sync, into space that was filled with zeros
/// before. Not thread-safe.
/// </summary>
internal sealed class WriteAheadLog : IDisposable
{
    private const string Prefix = "segment-";
    private const uint SegmentMagic = 0x4753_434B; // "KCSG"
    private const byte Version = 1;

    private readonly IFileLayer _files;
    private readonly Ballast _ballast;
    private readonly int _segmentBytes;
    private readonly UInt128 _storeId;
    private readonly uint _salt;

    // All segments, each with its largest entry index. The last segment is open for writing.
    private readonly List<(ulong Number, ulong IndexMax)> _segments = [];
    private IStoreFile? _open;
    private long _position;
    private ulong _nextSequence = 1;
    private uint _lastHash;

    private WriteAheadLog(IFileLayer files, Ballast ballast, UInt128 storeId, int segmentBytes)
    {
        _files = files;
        _ballast = ballast;
        _storeId = storeId;
        _segmentBytes = segmentBytes;
        _salt = SaltOf(storeId);
    }

    /// <summary>Hashes the bytes of the id as a GUID has them in memory, because every existing store was written with this salt.</summary>
    private static uint SaltOf(UInt128 storeId)
    {
        Span<byte> bytes = stackalloc byte[16];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, storeId);
        return Crc32C.Of(new Guid(bytes, bigEndian: true).ToByteArray());
    }

    /// <summary>Creates the first segment of a new store.</summary>
    public static WriteAheadLog Create(IFileLayer files, Ballast ballast, UInt128 storeId, int segmentBytes)
    {
        var log = new WriteAheadLog(files, ballast, storeId, segmentBytes);
        log.StartSegment(1, 0);
        return log;
    }

    /// <summary>Replays all batches in order and prepares the log for appending.</summary>
    /// <exception cref="CorruptStoreException">Damage was found that an interrupted last write cannot explain.</exception>
    public static WriteAheadLog Open(IFileLayer files, Ballast ballast, UInt128 storeId, int segmentBytes, Action<LogBatch> replay)
    {
        var log = new WriteAheadLog(files, ballast, storeId, segmentBytes);
        ulong[] numbers =
        [
            .. files.List()
                .Where(name => name.StartsWith(Prefix, StringComparison.Ordinal) && ulong.TryParse(name.AsSpan(Prefix.Length), out _))
                .Select(name => ulong.Parse(name.AsSpan(Prefix.Length))),
        ];
        for (int i = 0; i < numbers.Length; i++)
        {
            if (i > 0 && numbers[i] != numbers[i - 1] + 1)
            {
                throw new CorruptStoreException($"Segment {numbers[i - 1] + 1} of the Raft log is missing.");
            }

            log.Recover(numbers[i], isFirst: i == 0, isLast: i == numbers.Length - 1, replay);
        }

        return log._open is null ? throw new CorruptStoreException("The Raft log has no segment.") : log;
    }

    /// <summary>Appends one batch and makes it durable.</summary>
    public void Append(LogBatch batch)
    {
        byte[] bytes = LogBatchCodec.Encode(batch, _nextSequence, _lastHash, _salt);
        if (_position + bytes.Length > _open!.Length)
        {
            StartSegment(_segments[^1].Number + 1, bytes.Length);
        }

        _open.Write(_position, bytes);
        _open.SyncData();
        NoteBatch(batch, _nextSequence, LogBatchCodec.HashOf(bytes), bytes.Length);
    }

    /// <summary>Deletes the oldest segments, as long as they contain only entries before <paramref name="index"/>.</summary>
    public void DeleteBefore(ulong index)
    {
        // Every batch contains the hard state, so the last segment must contain at least one batch. Make each deletion durable before the next one.
        // If a power cut undid deletions out of order, a segment would seem to be missing.
        while (_segments.Count > 1 && _segments[0].IndexMax < index && _position > LogBatchCodec.SectorBytes)
        {
            _files.Delete(Name(_segments[0].Number));
            _files.SyncDirectory();
            _segments.RemoveAt(0);
        }
    }

    public void Dispose() => _open?.Dispose();

    private static string Name(ulong number) => $"{Prefix}{number:D12}";

    private void NoteBatch(LogBatch batch, ulong sequence, uint hash, int length)
    {
        _nextSequence = sequence + 1;
        _lastHash = hash;
        _position += length;
        if (batch.Entries is [.., var last])
        {
            (ulong number, ulong indexMax) = _segments[^1];
            _segments[^1] = (number, Math.Max(indexMax, last.Index));
        }
    }

    private void StartSegment(ulong number, int batchBytes)
    {
        // The new file contains nothing that was acknowledged. If the disk is full, it can be deleted and created again.
        _ballast.Spend(() => MakeSegment(number, Math.Max(_segmentBytes, LogBatchCodec.SectorBytes + batchBytes)));
        _segments.Add((number, 0));
        _position = LogBatchCodec.SectorBytes;
    }

    private void MakeSegment(ulong number, int length)
    {
        IStoreFile made = _files.Create(Name(number));
        try
        {
            made.Preallocate(length);
            var header = new FieldWriter();
            header.U32(SegmentMagic);
            header.U8(Version);
            header.Id(_storeId);
            header.U64(number);
            header.U32(Crc32C.Of(header.Written));
            made.Write(0, header.Written);
            made.Sync();
            _files.SyncDirectory();
        }
        catch (DiskFullException)
        {
            made.Dispose();
            _files.Delete(Name(number));
            throw;
        }

        _open?.Dispose();
        _open = made;
    }

    // The header of a segment has the same layout and checksum in all later versions, so that this version can recognise them.
    private bool IsSegmentHeader(ReadOnlySpan<byte> segment, ulong number)
    {
        const int checkedBytes = 4 + 1 + 16 + 8;
        if (segment.Length < LogBatchCodec.SectorBytes)
        {
            return false;
        }

        var reader = new FieldReader(segment[..(checkedBytes + 4)]);
        bool isSegment = reader.U32() == SegmentMagic;
        byte version = reader.U8();
        isSegment &= reader.Id() == _storeId;
        isSegment &= reader.U64() == number;
        isSegment &= reader.U32() == Crc32C.Of(segment[..checkedBytes]);
        return isSegment && version > Version
            ? throw new NewerVersionException($"Segment {number} of the Raft log (format {version})")
            : isSegment && version == Version;
    }

    private void Recover(ulong number, bool isFirst, bool isLast, Action<LogBatch> replay)
    {
        IStoreFile file = _files.Open(Name(number));
        var segment = new byte[file.Length];
        int read = file.Read(0, segment);
        Array.Clear(segment, read, segment.Length - read);
        bool isSegment;
        try
        {
            isSegment = IsSegmentHeader(segment, number);
        }
        catch (NewerVersionException)
        {
            file.Dispose();
            throw;
        }

        if (!isSegment)
        {
            file.Dispose();
            if (!isLast || isFirst || HoldsBatch(segment, 0))
            {
                throw new CorruptStoreException($"Segment {number} of the Raft log has a damaged header.");
            }

            // The creation of this segment was interrupted. A segment contains batches only after its header is durable.
            StartSegment(number, 0);
            return;
        }

        _open?.Dispose();
        _open = file;
        _segments.Add((number, 0));
        _position = LogBatchCodec.SectorBytes;
        bool isChainKnown = !isFirst;
        while (LogBatchCodec.TryDecode(segment, (int)_position, _salt, out DecodedBatch? decoded)
            && (!isChainKnown || (decoded.Sequence == _nextSequence && decoded.PreviousHash == _lastHash)))
        {
            isChainKnown = true;
            replay(decoded.Batch);
            NoteBatch(decoded.Batch, decoded.Sequence, decoded.Hash, decoded.Length);
        }

        int rest = (int)Math.Min(_position, segment.Length);
        if (segment.AsSpan(rest).IndexOfAnyExcept((byte)0) >= 0)
        {
            // Only the last write of the log can have been interrupted. If an intact batch follows the damage, both that batch and the damaged one
            // were acknowledged.
            if (!isLast || HoldsBatch(segment, rest))
            {
                throw new CorruptStoreException($"Segment {number} of the Raft log is damaged at byte {rest}, with more behind it.");
            }

            if (!LogBatchCodec.CanBeTorn(segment, rest, _salt))
            {
                throw new CorruptStoreException($"The last batch of the Raft log, at byte {rest} of segment {number}, was written whole and is damaged.");
            }

            segment.AsSpan(rest).Clear();
        }

        if (isLast)
        {
            // After a failed sync, the kernel may return data that never reached the disk, and no later sync writes it (ATC'20, Rebello et al.).
            // Write the last segment again for this reason. The log left earlier segments only after all their syncs had succeeded.
            file.Write(0, segment);
            file.Sync();
        }
    }

    private bool HoldsBatch(ReadOnlySpan<byte> segment, int from)
    {
        for (int offset = from; offset < segment.Length; offset += LogBatchCodec.SectorBytes)
        {
            if (LogBatchCodec.TryDecode(segment, offset, _salt, out _))
            {
                return true;
            }
        }

        return false;
    }
}
