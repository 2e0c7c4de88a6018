using System.Buffers.Text;
using System.Collections.Immutable;
using System.Globalization;
using System.Text;

namespace Kcore.Transfers.Formats;

/// <summary>A file in a tar archive.</summary>
/// <param name="Length">Length of the file in bytes.</param>
/// <param name="Parts">The parts that the archive has, in ascending order. The file is zero between them.</param>
public sealed record ArchivedFile(string Name, long Length, ImmutableArray<ArchivedPart> Parts);

/// <param name="At">Offset of the part in the file.</param>
/// <param name="Source">Offset of the part in the archive.</param>
public readonly record struct ArchivedPart(long At, long Source, long Length);

/// <summary>
/// Lists the files of a tar archive. Reads the formats ustar and pax (POSIX.1-2017, pax), and those of GNU tar ("Basic Tar Format" and "Storing Sparse Files" in
/// its manual), because images for Google Cloud are stored as sparse files. The archive is foreign data.
/// </summary>
public static class TarArchive
{
    internal const int Block = 512;

    /// <summary>An archive with more files is no image.</summary>
    private const int HeadersMax = 10_000;

    /// <summary>Largest size of a name or of the records of pax.</summary>
    internal const int RecordsMax = 1 << 20;

    private const int PartsMax = 1 << 20;

    // Lengths and offsets of the fields of a header.
    internal const int NameBytes = 100;
    internal const int SizeOffset = 124;
    internal const int NumberBytes = 12;
    private const int SumOffset = 148;
    private const int SumBytes = 8;
    internal const int TypeOffset = 156;
    private const int MagicOffset = 257;

    // Sparse files of GNU tar. The list of parts continues in further blocks if it does not fit into the header.
    private const int PartsOffset = 386;
    private const int PartsInHeader = 4;
    private const int PartsInBlock = 21;
    private const int RealSizeOffset = 483;

    public static bool IsHeader(ReadOnlySpan<byte> block)
    {
        if (block.Length < Block || !block[MagicOffset..].StartsWith("ustar"u8))
        {
            return false;
        }

        // The sum is computed as if its own field contained blanks.
        long sum = SumBytes * ' ';
        for (int i = 0; i < Block; i++)
        {
            sum += i is >= SumOffset and < SumOffset + SumBytes ? 0 : block[i];
        }

        return Number(block.Slice(SumOffset, SumBytes)) == sum;
    }

    /// <returns>All regular files.</returns>
    /// <exception cref="InvalidDataException">The archive is damaged, or its end is missing.</exception>
    /// <exception cref="IOException">The archive cannot be read.</exception>
    public static ImmutableArray<ArchivedFile> Read(Stream archive)
    {
        ImmutableArray<ArchivedFile>.Builder files = ImmutableArray.CreateBuilder<ArchivedFile>();
        byte[] header = new byte[Block];
        Extension next = new();
        long at = 0;
        for (int headers = 0; at < archive.Length; headers++)
        {
            Fill(archive, at, header);
            at += Block;
            if (!header.AsSpan().ContainsAnyExcept((byte)0))
            {
                break;
            }

            if (!IsHeader(header) || headers == HeadersMax)
            {
                throw new InvalidDataException(headers == HeadersMax ? $"the archive has more than {HeadersMax} files" : "the archive is damaged");
            }

            char type = (char)header[TypeOffset];
            List<(long At, long Length)>? parts = type == 'S' ? ListInHeaders(archive, header, ref at) : null;

            // Links, devices and directories have no content, but may have a size.
            long stored = type is >= '2' and <= '6' ? 0 : next.Size ?? Number(header.AsSpan(SizeOffset, NumberBytes));
            long begin = at;
            at = stored >= 0 && stored <= archive.Length - begin ? begin + stored : throw new InvalidDataException("the end of the archive is missing");
            long end = at;
            at = (at + Block - 1) / Block * Block;
            switch (type)
            {
                case 'L':
                    next = next with { Name = Text(Records(archive, begin, stored)) };
                    continue;
                case 'x':
                    next = next.With(Records(archive, begin, stored));
                    continue;
                case '0' or '\0' or '7' or 'S':
                    long length = type == 'S' ? Number(header.AsSpan(RealSizeOffset, NumberBytes)) : next.RealSize ?? stored;
                    parts ??= next.IsSparse ? ListInContent(archive, ref begin, end) : [(0, stored)];
                    files.Add(new ArchivedFile(next.Name ?? Text(header.AsSpan(0, NameBytes)), length, Place(parts, length, begin, end)));
                    break;
            }

            next = new Extension();
        }

        return files.ToImmutable();
    }

    /// <summary>Finds the parts of a file in the archive, where they follow each other without gaps.</summary>
    private static ImmutableArray<ArchivedPart> Place(List<(long At, long Length)> parts, long length, long begin, long end)
    {
        ImmutableArray<ArchivedPart>.Builder placed = ImmutableArray.CreateBuilder<ArchivedPart>(parts.Count);
        long last = 0;
        foreach ((long at, long bytes) in length >= 0 ? parts : throw new InvalidDataException("the archive is damaged"))
        {
            if (at < last || bytes < 0 || bytes > end - begin || at > length - bytes)
            {
                throw new InvalidDataException("the list of parts of a sparse file is damaged");
            }

            placed.Add(new ArchivedPart(at, begin, bytes));
            begin += bytes;
            last = at + bytes;
        }

        return placed.MoveToImmutable();
    }

    /// <summary>Reads the parts of a sparse file in GNU tar's own format.</summary>
    /// <param name="at">The end of the header. Receives the begin of the content.</param>
    private static List<(long At, long Length)> ListInHeaders(Stream archive, ReadOnlySpan<byte> header, ref long at)
    {
        List<(long At, long Length)> parts = [];
        bool continues = AddParts(header[PartsOffset..], PartsInHeader);
        byte[] block = new byte[Block];
        while (continues)
        {
            int before = parts.Count;
            Fill(archive, at, block);
            at += Block;
            continues = AddParts(block, PartsInBlock) && (parts.Count > before ? true : throw new InvalidDataException("the list of parts of a sparse file has no end"));
        }

        return parts;

        bool AddParts(ReadOnlySpan<byte> list, int count)
        {
            for (int i = 0; i < count; i++)
            {
                ReadOnlySpan<byte> part = list.Slice(i * 2 * NumberBytes, 2 * NumberBytes);
                if (part.ContainsAnyExcept((byte)0))
                {
                    Add(parts, Number(part[..NumberBytes]), Number(part[NumberBytes..]));
                }
            }

            return list[count * 2 * NumberBytes] != 0;
        }
    }

    /// <summary>Reads the parts of a sparse file in the format 1.0 of pax: decimal numbers on lines of their own, before the content.</summary>
    /// <param name="begin">The begin of the list. Receives the begin of the content.</param>
    private static List<(long At, long Length)> ListInContent(Stream archive, ref long begin, long end)
    {
        byte[] block = new byte[Block];
        int used = Block;
        long at = begin;
        List<(long At, long Length)> parts = [];
        for (long count = Next(); count > 0; count--)
        {
            Add(parts, Next(), Next());
        }

        begin = at;
        return parts;

        long Next()
        {
            for (long number = 0; ; used++)
            {
                if (used == Block)
                {
                    Fill(archive, at < end ? at : throw new InvalidDataException("the list of parts of a sparse file has no end"), block);
                    at += Block;
                    used = 0;
                }

                if (block[used] == '\n')
                {
                    used++;
                    return number;
                }

                number = block[used] is >= (byte)'0' and <= (byte)'9' && number < long.MaxValue / 10 - 1
                    ? (number * 10) + block[used] - '0'
                    : throw new InvalidDataException("the list of parts of a sparse file is damaged");
            }
        }
    }

    private static void Add(List<(long At, long Length)> parts, long at, long length) =>
        parts.Add(parts.Count < PartsMax ? (at, length) : throw new InvalidDataException($"a sparse file has more than {PartsMax} parts"));

    private static byte[] Records(Stream archive, long at, long length)
    {
        byte[] records = new byte[length <= RecordsMax ? length : throw new InvalidDataException("the archive is damaged")];
        Fill(archive, at, records);
        return records;
    }

    private static void Fill(Stream archive, long at, Span<byte> bytes)
    {
        archive.Position = at;
        if (archive.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false) < bytes.Length)
        {
            throw new InvalidDataException("the end of the archive is missing");
        }
    }

    private static string Text(ReadOnlySpan<byte> field) => Encoding.UTF8.GetString(field.IndexOf((byte)0) is >= 0 and int end ? field[..end] : field);

    /// <summary>Reads an octal number, or a binary one, which GNU tar writes if the octal one has too many digits.</summary>
    /// <returns>-1 if the field contains no positive number.</returns>
    internal static long Number(ReadOnlySpan<byte> field)
    {
        const int IsBinary = 0x80;
        long number = 0;
        if ((field[0] & IsBinary) != 0)
        {
            number = field[0] & ~IsBinary;
            foreach (byte value in field[1..])
            {
                if (number > long.MaxValue >> 8)
                {
                    return -1;
                }

                number = (number << 8) | value;
            }

            return number;
        }

        foreach (byte digit in field.Trim((ReadOnlySpan<byte>)[(byte)' ', 0]))
        {
            if (digit is < (byte)'0' or > (byte)'7')
            {
                return -1;
            }

            number = (number << 3) | (long)(digit - '0');
        }

        return number;
    }

    /// <summary>What the entries before a file say of it.</summary>
    private sealed record Extension
    {
        public string? Name { get; init; }

        /// <summary>Length of the content in the archive.</summary>
        public long? Size { get; init; }

        public bool IsSparse { get; init; }

        /// <summary>Length of a sparse file.</summary>
        public long? RealSize { get; init; }

        /// <summary>Reads the records of pax: <c>LENGTH KEY=VALUE</c>, each with a line feed at its end. The length is that of the record.</summary>
        public Extension With(ReadOnlySpan<byte> records)
        {
            Extension found = this;
            while (!records.IsEmpty)
            {
                int blank = records.IndexOf((byte)' ');
                int length = blank > 0 && Utf8Parser.TryParse(records[..blank], out int number, out int digits) && digits == blank && number > blank + 1 && number <= records.Length
                    ? number
                    : throw new InvalidDataException("the archive is damaged");
                found = found.With(Encoding.UTF8.GetString(records[(blank + 1)..(length - 1)]));
                records = records[length..];
            }

            return found;
        }

        private Extension With(string record)
        {
            int equals = record.IndexOf('=', StringComparison.Ordinal);
            string value = record[(equals + 1)..];
            return record[..Math.Max(equals, 0)] switch
            {
                "path" => this with { Name = value },
                "size" => this with { Size = Decimal(value) },
                "GNU.sparse.major" => this with { IsSparse = value == "1" ? true : throw new InvalidDataException($"sparse files of version {value} are not supported") },
                "GNU.sparse.realsize" => this with { RealSize = Decimal(value) },
                "GNU.sparse.size" => throw new InvalidDataException("sparse files of version 0 are not supported"),
                _ => this,
            };
        }

        private static long Decimal(string text) =>
            long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out long number) ? number : throw new InvalidDataException("the archive is damaged");
    }
}
