using System.Buffers.Binary;
using System.Text;

namespace Kcore.Transfers.Formats;

/// <summary>
/// Writes a new qcow2 file of version 3 from its beginning to its end (https://www.qemu.org/docs/master/interop/qcow2.html). Blocks must come in ascending
/// order. The header comes last, so an unfinished file is no disk. QEMU does all reading, and all changes of existing files.
/// </summary>
/// <param name="file">Empty.</param>
/// <param name="size">The size of the disk in bytes.</param>
/// <param name="basis">The name of the qcow2 file on which this one is based. Null for a complete disk.</param>
internal sealed class Qcow2Writer(Stream file, long size, string? basis)
{
    private const int Cluster = BlockSum.BlockBytes, ClusterBits = 16, Sector = 512, HeaderBytes = 112;
    private const int EntriesPerTable = Cluster / sizeof(long), CountsPerBlock = Cluster / sizeof(ushort);

    /// <summary>The flags of an entry. A compressed one has its number of further sectors above its position.</summary>
    private const long UsedOnce = 1L << 63, Compressed = 1L << 62, ReadsAsZeros = 1;
    private const int PositionBits = 62 - (ClusterBits - 8);

    /// <summary>An uncompressed block must begin at a cluster. Collecting this many wastes only one gap for all of them.</summary>
    private const int PlainMax = 64;

    private readonly long[] _tables = new long[Ceiling(size, (long)Cluster * EntriesPerTable)];
    private readonly long[] _entries = new long[EntriesPerTable];

    /// <summary>How many blocks and tables use each cluster. The first cluster has the header.</summary>
    private readonly List<ushort> _uses = [1];
    private readonly List<long> _plainBlocks = [];
    private readonly byte[] _plain = GC.AllocateUninitializedArray<byte>(PlainMax * Cluster);
    private readonly byte[] _buffer = new byte[16 * Cluster];
    private int _buffered = Cluster;
    private long _end = Cluster;
    private long _last = -1;

    /// <param name="frame">One frame of zstd with a whole cluster. It must be shorter than a cluster.</param>
    public void AddCompressed(long block, ReadOnlySpan<byte> frame)
    {
        int index = Begin(block);
        long at = Append(frame), sectors = ((at + frame.Length - 1) / Sector) - (at / Sector);
        _entries[index] = Compressed | (sectors << PositionBits) | at;
    }

    /// <param name="data">A whole cluster.</param>
    public void AddPlain(long block, ReadOnlySpan<byte> data)
    {
        _ = Begin(block);
        data.CopyTo(_plain.AsSpan(_plainBlocks.Count * Cluster));
        _plainBlocks.Add(block);
        if (_plainBlocks.Count == PlainMax)
        {
            WritePlain();
        }
    }

    /// <summary>Hides the data that the base has in a block.</summary>
    public void AddZeros(long block) => _entries[Begin(block)] = ReadsAsZeros;

    /// <summary>Writes the tables and the header. The caller flushes the file.</summary>
    public void Finish()
    {
        WriteTable();
        long tables = AppendNumbers(_tables);

        // The reference counts need clusters, which need reference counts.
        (long data, long blocks, long index) = (_uses.Count, 0, 0);
        while (blocks * CountsPerBlock < data + blocks + index)
        {
            index = Ceiling(++blocks, EntriesPerTable);
        }

        byte[] counts = new byte[Cluster];
        long[] places = new long[blocks];
        for (int block = 0; block < blocks; block++)
        {
            for (int i = 0; i < CountsPerBlock; i++)
            {
                long cluster = ((long)block * CountsPerBlock) + i;
                int uses = cluster < data ? _uses[(int)cluster] : cluster < data + blocks + index ? 1 : 0;
                BinaryPrimitives.WriteUInt16BigEndian(counts.AsSpan(i * sizeof(ushort)), (ushort)uses);
            }

            places[block] = Append(counts);
        }

        byte[] header = HeaderOf(tables, AppendNumbers(places), (int)index);
        Drain();
        file.Position = 0;
        file.Write(header);
    }

    private static long Ceiling(long amount, long unit) => (amount + unit - 1) / unit;

    /// <returns>The index of the block in its table.</returns>
    private int Begin(long block)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(block, _last);
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual(block * Cluster, size);
        if (block / EntriesPerTable != _last / EntriesPerTable)
        {
            WriteTable();
        }

        _last = block;
        return (int)(block % EntriesPerTable);
    }

    private void WritePlain()
    {
        for (int i = 0; i < _plainBlocks.Count; i++)
        {
            Align();
            _entries[_plainBlocks[i] % EntriesPerTable] = UsedOnce | Append(_plain.AsSpan(i * Cluster, Cluster));
        }

        _plainBlocks.Clear();
    }

    private void WriteTable()
    {
        if (_last >= 0)
        {
            WritePlain();
            _tables[_last / EntriesPerTable] = UsedOnce | AppendNumbers(_entries);
            Array.Clear(_entries);
        }
    }

    /// <returns>The position of the first cluster.</returns>
    private long AppendNumbers(ReadOnlySpan<long> numbers)
    {
        byte[] bytes = new byte[Ceiling(numbers.Length, EntriesPerTable) * Cluster];
        for (int i = 0; i < numbers.Length; i++)
        {
            BinaryPrimitives.WriteInt64BigEndian(bytes.AsSpan(i * sizeof(long)), numbers[i]);
        }

        Align();
        return Append(bytes);
    }

    private void Align()
    {
        if (_end % Cluster != 0)
        {
            Put(new byte[Cluster - (_end % Cluster)]);
        }
    }

    /// <summary>Adds bytes to the file, as one more user of each cluster that they touch.</summary>
    /// <returns>Their position.</returns>
    private long Append(ReadOnlySpan<byte> bytes)
    {
        long at = _end;
        Put(bytes);
        for (int cluster = (int)(at / Cluster); cluster <= (_end - 1) / Cluster; cluster++)
        {
            if (cluster == _uses.Count)
            {
                _uses.Add(0);
            }

            _uses[cluster] = checked((ushort)(_uses[cluster] + 1));
        }

        return at;
    }

    private void Put(ReadOnlySpan<byte> bytes)
    {
        _end += bytes.Length;
        while (bytes.Length > 0)
        {
            int length = Math.Min(bytes.Length, _buffer.Length - _buffered);
            bytes[..length].CopyTo(_buffer.AsSpan(_buffered));
            bytes = bytes[length..];
            if ((_buffered += length) == _buffer.Length)
            {
                Drain();
            }
        }
    }

    private void Drain()
    {
        file.Write(_buffer, 0, _buffered);
        _buffered = 0;
    }

    private byte[] HeaderOf(long tables, long counts, int countClusters)
    {
        // The extension with the format of the base, and the mark that ends all extensions.
        ReadOnlySpan<byte> extensions = basis is null ? [] : [0xe2, 0x79, 0x2a, 0xca, 0, 0, 0, 5, .. "qcow2"u8, 0, 0, 0];
        byte[] name = Encoding.UTF8.GetBytes(basis ?? "");
        byte[] header = [.. new byte[HeaderBytes], .. extensions, .. new byte[8], .. name];
        "QFI"u8.CopyTo(header);
        header[3] = 0xfb;
        Number(4, 3); // version
        Long(8, name.Length == 0 ? 0 : header.Length - name.Length);
        Number(16, name.Length);
        Number(20, ClusterBits);
        Long(24, size);
        Number(36, _tables.Length);
        Long(40, tables);
        Long(48, counts);
        Number(56, countClusters);
        Long(72, 1 << 3); // incompatible features: the field for the type of compression counts
        Number(96, 4); // a reference count has 2^4 bits
        Number(100, HeaderBytes);
        header[104] = 1; // zstd
        return header;

        void Number(int at, int value) => BinaryPrimitives.WriteInt32BigEndian(header.AsSpan(at), value);

        void Long(int at, long value) => BinaryPrimitives.WriteInt64BigEndian(header.AsSpan(at), value);
    }
}
