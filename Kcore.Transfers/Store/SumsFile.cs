using System.Buffers.Binary;
using System.Security.Cryptography;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Store;

/// <summary>A block that has data, and its <see cref="BlockSum"/>.</summary>
internal readonly record struct SummedBlock(long Block, UInt128 Sum)
{
    public long At => Block * BlockSum.BlockBytes;
}

/// <summary>
/// Describes the whole content of a disk in a backup, whichever file of the chain has the data. A merge therefore does not change it.
/// The file has a mark and the size of the disk (8 bytes each), the key of the checksums, an entry for each block with data, and the SHA-256 of all this.
/// An entry has the number of the block (4 bytes, ascending) and its <see cref="BlockSum"/>. Numbers are big-endian. The file is never loaded into memory.
/// </summary>
internal sealed class SumsFile : IDisposable
{
    /// <summary>The number of a block has 32 bits, so a disk can have 256 TiB.</summary>
    private const long DiskBytesMax = (long)BlockSum.BlockBytes << 32;
    private const int KeyAt = 16, HeaderBytes = KeyAt + BlockSum.Bytes, EntryBytes = 4 + BlockSum.Bytes, BufferBytes = 2048 * EntryBytes;

    private readonly Stream _file;

    /// <summary>Checks the whole file.</summary>
    /// <param name="file">Closed with this object, or if it is damaged.</param>
    /// <exception cref="InvalidDataException">The file is damaged.</exception>
    public SumsFile(string path, Stream file)
    {
        _file = file;
        (Size, Key) = CheckedHeader();
        if (Size < 0)
        {
            file.Dispose();
            throw new InvalidDataException($"{path} is damaged");
        }
    }

    /// <summary>The size of the disk in bytes.</summary>
    public long Size { get; }

    /// <summary>The key of the checksums. A backup has the key of its base, so that they can be compared.</summary>
    public UInt128 Key { get; }

    /// <summary>The number of blocks with data.</summary>
    public long Count => (_file.Length - HeaderBytes - SHA256.HashSizeInBytes) / EntryBytes;

    private static ReadOnlySpan<byte> Mark => "KCSUMS1\n"u8;

    /// <returns>Null if the disk has no checksums, as in backups of older versions.</returns>
    /// <exception cref="InvalidDataException">The file is damaged.</exception>
    public static SumsFile? OfDisk(string disk) => BackupFolder.SumsOf(disk) is var path && File.Exists(path) ? new SumsFile(path, File.OpenRead(path)) : null;

    /// <param name="blocks">In ascending order, and without blocks of zeros.</param>
    public static void Write(Stream file, long size, UInt128 key, IEnumerable<SummedBlock> blocks)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] buffer = new byte[BufferBytes];
        Mark.CopyTo(buffer);
        BinaryPrimitives.WriteInt64BigEndian(buffer.AsSpan(Mark.Length), size);
        BinaryPrimitives.WriteUInt128BigEndian(buffer.AsSpan(KeyAt), key);
        int used = HeaderBytes;
        foreach (SummedBlock block in blocks)
        {
            if (used > buffer.Length - EntryBytes)
            {
                Empty();
            }

            BinaryPrimitives.WriteUInt32BigEndian(buffer.AsSpan(used), checked((uint)block.Block));
            BinaryPrimitives.WriteUInt128BigEndian(buffer.AsSpan(used + 4), block.Sum);
            used += EntryBytes;
        }

        Empty();
        file.Write(hash.GetHashAndReset());

        void Empty()
        {
            hash.AppendData(buffer, 0, used);
            file.Write(buffer, 0, used);
            used = 0;
        }
    }

    /// <summary>Returns the blocks with data in ascending order. Several enumerations may be in progress.</summary>
    public IEnumerable<SummedBlock> Blocks()
    {
        foreach (ReadOnlyMemory<byte> part in Parts())
        {
            for (ReadOnlyMemory<byte> rest = part; !rest.IsEmpty; rest = rest[EntryBytes..])
            {
                yield return EntryOf(rest.Span);
            }
        }
    }

    /// <summary>Returns the checksum of one block. Null if the block has only zeros.</summary>
    public UInt128? SumOf(long block)
    {
        Span<byte> bytes = stackalloc byte[EntryBytes];
        for (long low = 0, high = Count - 1; low <= high;)
        {
            long middle = (low + high) / 2;
            _file.Position = HeaderBytes + (middle * EntryBytes);
            _file.ReadExactly(bytes);
            SummedBlock entry = EntryOf(bytes);
            if (entry.Block == block)
            {
                return entry.Sum;
            }

            (low, high) = entry.Block < block ? (middle + 1, high) : (low, middle - 1);
        }

        return null;
    }

    /// <summary>Returns the blocks that differ from those of another disk, or that only one of both has.</summary>
    /// <param name="other">In ascending order.</param>
    public BlockSet DifferenceFrom(IEnumerable<(long Block, UInt128 Sum)> other)
    {
        BlockSet different = new();
        using IEnumerator<SummedBlock> own = Blocks().GetEnumerator();
        bool hasOwn = own.MoveNext();
        foreach ((long block, UInt128 sum) in other.Where(b => b.Sum != UInt128.Zero).Append((long.MaxValue, UInt128.Zero)))
        {
            for (; hasOwn && own.Current.Block < block; hasOwn = own.MoveNext())
            {
                different.Add(own.Current.Block);
            }

            bool isKnown = hasOwn && own.Current.Block == block;
            if (sum != (isKnown ? own.Current.Sum : UInt128.Zero))
            {
                different.Add(block);
            }

            hasOwn = isKnown ? own.MoveNext() : hasOwn;
        }

        return different;
    }

    public void Dispose() => _file.Dispose();

    private static SummedBlock EntryOf(ReadOnlySpan<byte> entry) =>
        new(BinaryPrimitives.ReadUInt32BigEndian(entry), BinaryPrimitives.ReadUInt128BigEndian(entry[4..]));

    /// <returns>A negative size if the file is damaged.</returns>
    private (long Size, UInt128 Key) CheckedHeader()
    {
        long entryBytes = _file.Length - HeaderBytes - SHA256.HashSizeInBytes;
        if (entryBytes < 0 || entryBytes % EntryBytes != 0)
        {
            return (-1, 0);
        }

        byte[] header = new byte[HeaderBytes], stored = new byte[SHA256.HashSizeInBytes];
        _file.Position = 0;
        _file.ReadExactly(header);
        long size = BinaryPrimitives.ReadInt64BigEndian(header.AsSpan(Mark.Length)), last = -1;
        bool isValid = header.AsSpan().StartsWith(Mark) && size <= DiskBytesMax;
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        hash.AppendData(header);
        foreach (ReadOnlyMemory<byte> part in Parts())
        {
            hash.AppendData(part.Span);
            for (int at = 0; at < part.Length; at += EntryBytes)
            {
                long block = BinaryPrimitives.ReadUInt32BigEndian(part.Span[at..]);
                (isValid, last) = (isValid && block > last && block * BlockSum.BlockBytes < size, block);
            }
        }

        _file.ReadExactly(stored);
        isValid &= stored.AsSpan().SequenceEqual(hash.GetHashAndReset());
        return (isValid ? size : -1, BinaryPrimitives.ReadUInt128BigEndian(header.AsSpan(KeyAt)));
    }

    /// <summary>Reads the entries. A part is valid until the next one is requested.</summary>
    private IEnumerable<ReadOnlyMemory<byte>> Parts()
    {
        long at = HeaderBytes, end = _file.Length - SHA256.HashSizeInBytes;
        byte[] buffer = new byte[Math.Min(BufferBytes, end - at)];
        for (; at < end; at += buffer.Length)
        {
            int length = (int)Math.Min(buffer.Length, end - at);
            _file.Position = at;
            _file.ReadExactly(buffer, 0, length);
            yield return buffer.AsMemory(0, length);
        }
    }
}
