using System.Buffers.Binary;
using System.Text;

namespace Kcore.Transfers.Formats;

/// <summary>What the header of a qcow2 file says (https://www.qemu.org/docs/master/interop/qcow2.html).</summary>
/// <param name="Base">The name of the file on which this one is based. Null for a complete disk.</param>
/// <param name="Bytes">The size of the disk that the file contains.</param>
public sealed record DiskLayer(string Path, string? Base, long Bytes)
{
    private const uint Magic = 0x514649fb; // QFI, 0xfb
    private const int HeaderBytes = 80;
    private const uint NameMax = 1023;

    /// <summary>The bits of an entry of the L1 or L2 table that are a position in the file.</summary>
    private const long Position = 0x00ff_ffff_ffff_fe00;
    private const long Compressed = 1L << 62;
    private const long ReadsAsZeros = 1;

    /// <summary>QEMU opens no file with a larger table.</summary>
    private const long TableBytesMax = 32 << 20;

    /// <summary>Whether the file has version 3 and clusters of one block, as all files that Kcore writes.</summary>
    public bool IsUsual { get; init; }

    /// <summary>Whether the file has an internal snapshot, which keeps overwritten data in its place.</summary>
    public bool HasSnapshot { get; init; }

    /// <summary>Whether the L2 entries have another form, which <see cref="ReadWhole"/> refuses. Backups never have them.</summary>
    public bool HasSubclusters { get; init; }

    /// <summary>How much of the file its present tables and their data need. Only <see cref="ReadWhole"/> counts this.</summary>
    public long LiveBytes { get; init; }

    /// <summary>The full path of the base.</summary>
    public string? BasePath => Base is null ? null : System.IO.Path.GetFullPath(Base, System.IO.Path.GetDirectoryName(System.IO.Path.GetFullPath(Path))!);

    /// <summary>Returns a file and all files on which it is based, the latest first.</summary>
    /// <inheritdoc cref="Read(string)"/>
    public static IReadOnlyCollection<string> ChainOf(string path)
    {
        List<string> chain = [];
        HashSet<string> seen = new(StringComparer.Ordinal);
        for (string? file = path; file is not null && seen.Add(file); file = Read(file).BasePath)
        {
            chain.Add(file);
        }

        return chain;
    }

    /// <exception cref="InvalidDataException">The file is not a qcow2 disk.</exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static DiskLayer Read(string path)
    {
        using FileStream file = File.OpenRead(path);
        return Read(path, file, Take(path, file, 0, HeaderBytes));
    }

    /// <summary>Checks a foreign file as <see cref="ReadWhole"/> does, unless it has subclusters.</summary>
    /// <inheritdoc cref="ReadWhole" path="/exception"/>
    public static void CheckWhole(string path)
    {
        if (!Read(path).HasSubclusters)
        {
            using FileStream file = File.OpenRead(path);
            _ = ReadWhole(path, file);
        }
    }

    /// <summary>
    /// Reads the header, and checks that the file has all clusters that its tables name. <c>qemu-img check</c> accepts a file that lacks a part of its last
    /// cluster.
    /// </summary>
    /// <param name="own">Receives the blocks that are not read from the base.</param>
    /// <exception cref="InvalidDataException">The file is truncated, or is not a qcow2 disk.</exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    internal static DiskLayer ReadWhole(string path, Stream file, BlockSet? own = null)
    {
        byte[] header = Take(path, file, 0, HeaderBytes);
        DiskLayer layer = Read(path, file, header);
        long length = file.Length, bits = Number(header, 20);
        if (bits is < 9 or > 21 || layer.HasSubclusters)
        {
            throw Foreign(path);
        }

        long cluster = 1L << (int)bits, entries = cluster / sizeof(long), live = 0, tables = 0;
        foreach (long block in Table(Long(header, 48), Number(header, 56) * cluster).Where(block => block != 0))
        {
            // Without a block of reference counts, a merge would overwrite clusters that are in use.
            Require(path, length, block, cluster);
        }

        foreach ((int i, long table) in Table(Long(header, 40), Number(header, 36) * sizeof(long)).Index().Where(t => (t.Item & Position) != 0))
        {
            // A foreign file could name one table millions of times.
            Require(path, length, tables++ * cluster, cluster);
            live += cluster;
            foreach ((int j, long entry) in Table(table & Position, cluster).Index())
            {
                if ((entry & (Compressed | Position | ReadsAsZeros)) != 0)
                {
                    own?.Add(((i * entries) + j) * cluster, cluster);
                }

                if ((entry & Compressed) != 0)
                {
                    // The entry has a position and the number of further sectors. The last sector need not be full.
                    int positionBits = 70 - (int)bits;
                    long at = entry & ((1L << positionBits) - 1), sectors = (entry & (Compressed - 1)) >> positionBits;
                    Require(path, length, Math.Max(at, (at & ~511L) + (sectors * 512)), 1);
                    live += ((sectors + 1) * 512) - (at & 511);
                }
                else if ((entry & Position) != 0 && (entry & ReadsAsZeros) == 0)
                {
                    Require(path, length, entry & Position, Math.Clamp(layer.Bytes - (((i * entries) + j) * cluster), 0, cluster));
                    live += cluster;
                }
            }
        }

        return layer with { LiveBytes = live };

        IEnumerable<long> Table(long at, long bytes)
        {
            byte[] table = Take(path, file, at, bytes);
            return Enumerable.Range(0, table.Length / sizeof(long)).Select(i => Long(table, i * sizeof(long)));
        }
    }

    private static DiskLayer Read(string path, Stream file, byte[] header)
    {
        long nameBytes = Number(header, 16);
        byte[] name = Number(header, 0) == Magic && nameBytes <= NameMax ? Take(path, file, Long(header, 8), nameBytes) : throw Foreign(path);
        return name.Contains((byte)0) ? throw Foreign(path) : new DiskLayer(path, nameBytes == 0 ? null : Encoding.UTF8.GetString(name), Long(header, 24))
        {
            IsUsual = Number(header, 4) == 3 && Number(header, 20) == int.Log2(BlockSum.BlockBytes),
            HasSnapshot = Number(header, 60) > 0,

            // Bit 4 of the incompatible features of version 3.
            HasSubclusters = Number(header, 4) >= 3 && (header[79] & 0x10) != 0,
        };
    }

    private static byte[] Take(string path, Stream file, long at, long count)
    {
        Require(path, file.Length, at, count);
        byte[] bytes = count <= TableBytesMax ? new byte[count] : throw Foreign(path);
        file.Position = at;
        file.ReadExactly(bytes);
        return bytes;
    }

    private static void Require(string path, long length, long at, long count)
    {
        if (at < 0 || at > length - count)
        {
            throw new InvalidDataException($"{path} is truncated");
        }
    }

    private static InvalidDataException Foreign(string path) => new($"{path} is damaged or not a qcow2 disk");

    private static long Number(byte[] bytes, int at) => BinaryPrimitives.ReadUInt32BigEndian(bytes.AsSpan(at));

    private static long Long(byte[] bytes, int at) => BinaryPrimitives.ReadInt64BigEndian(bytes.AsSpan(at));
}
