using System.Formats.Tar;
using System.Text;
using static Kcore.Transfers.Formats.TarArchive;

namespace Kcore.Transfers.Files;

/// <param name="Name">As for <see cref="RawPaths"/>, like <paramref name="LinkName"/>.</param>
/// <param name="Content">Valid until the next entry is read.</param>
internal sealed record GuestEntry(
    string Name, TarEntryType Type, UnixFileMode Mode, DateTimeOffset? ChangedAt, string LinkName, Stream Content);

/// <summary>
/// Reads a stream of GNU tar ("Basic Tar Format" in its manual). <see cref="TarReader"/> would replace the bytes of names that are no
/// UTF-8.
/// </summary>
internal static class GuestArchive
{
    private const int ModeOffset = 100, ModeBytes = 8, TimeOffset = 136, LinkOffset = 157;
    private const int PieceBytes = 64 << 10;

    /// <exception cref="InvalidDataException">The archive is damaged.</exception>
    /// <exception cref="IOException">Its end is missing.</exception>
    public static IEnumerable<GuestEntry> Read(Stream archive)
    {
        (string? longName, string? longLink) = (null, null);
        for (byte[] header = Take(archive, Block); header.AsSpan().ContainsAnyExcept((byte)0); header = Take(archive, Block))
        {
            var type = (TarEntryType)header[TypeOffset];
            long size = Number(header.AsSpan(SizeOffset, NumberBytes));
            bool isName = type is TarEntryType.LongPath or TarEntryType.LongLink;
            if (!IsHeader(header) || size < 0 || (isName && size > RecordsMax))
            {
                throw new InvalidDataException("the archive is damaged");
            }

            if (isName)
            {
                string text = TextOf(Take(archive, (int)size));
                (longName, longLink) = type == TarEntryType.LongPath ? (text, longLink) : (longName, text);
            }
            else
            {
                using PieceStream content = ContentOf(archive, size);
                string name = longName ?? TextOf(header.AsSpan(0, NameBytes));
                string link = longLink ?? TextOf(header.AsSpan(LinkOffset, NameBytes));
                var mode = (UnixFileMode)Number(header.AsSpan(ModeOffset, ModeBytes));
                yield return new GuestEntry(name, type, mode, TimeOf(header), link, content);
                content.CopyTo(Stream.Null, Block);
                (longName, longLink) = (null, null);
            }

            _ = Take(archive, (int)(-size & (Block - 1)));
        }
    }

    private static PieceStream ContentOf(Stream archive, long left) => new(() =>
    {
        int count = (int)Math.Min(left, PieceBytes);
        left -= count;
        return count == 0 ? null : Take(archive, count);
    });

    private static byte[] Take(Stream archive, int count)
    {
        byte[] bytes = new byte[count];
        archive.ReadExactly(bytes);
        return bytes;
    }

    private static string TextOf(ReadOnlySpan<byte> field) => Encoding.Latin1.GetString(field).Split('\0', 2)[0];

    private static DateTimeOffset? TimeOf(byte[] header)
    {
        long seconds = Number(header.AsSpan(TimeOffset, NumberBytes));
        return seconds >= 0 && seconds <= DateTimeOffset.MaxValue.ToUnixTimeSeconds() ? DateTimeOffset.FromUnixTimeSeconds(seconds) : null;
    }
}
