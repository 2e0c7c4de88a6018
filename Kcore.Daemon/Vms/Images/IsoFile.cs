using System.Buffers.Binary;

namespace Kcore.Daemon.Vms.Images;

/// <summary>Recognises ISO files, and reads how they boot (El Torito Bootable CD-ROM Format Specification 1.0). The files are foreign data.</summary>
internal static class IsoFile
{
    /// <summary>This many bytes at the start of a file show whether it is an ISO file.</summary>
    public const int HeadBytes = (FirstDescriptor + 1) * Sector;

    private const int Sector = 2048;

    // The first descriptor is in sector 16 (ECMA-119, section 6.7.1). Files with the newer file system UDF alone begin with another one (ECMA-167, part 2).
    private const int FirstDescriptor = 16;
    private const int IdentifierOffset = 1;

    // The primary volume descriptor (ECMA-119, section 8.4).
    private const byte Primary = 1;
    private const int BlocksOffset = 80;
    private const int BlockBytesOffset = 128;

    // El Torito, figures 7 and 2 to 5.
    private const int BootRecord = 17;
    private const int SystemOffset = 7;
    private const int CatalogOffset = 71;
    private const int EntryBytes = 32;
    private const byte Bootable = 0x88;
    private const byte MoreHeaders = 0x90;
    private const byte LastHeader = 0x91;

    // Platforms (El Torito, figure 2, and UEFI Specification 2.10, section 13.3.2.1).
    private const byte Pc = 0;
    private const byte Efi = 0xEF;

    /// <returns>How the file can boot, which is <see cref="BootWays.Unknown"/> for a file with drivers. Null if it is no ISO file.</returns>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static BootWays? Read(Stream file)
    {
        byte[] sector = new byte[Sector];
        if (!TryRead(file, FirstDescriptor, sector) || !(sector.AsSpan(IdentifierOffset).StartsWith("CD001"u8) || sector.AsSpan(IdentifierOffset).StartsWith("BEA01"u8)))
        {
            return null;
        }

        return TryRead(file, BootRecord, sector) && sector.AsSpan(IdentifierOffset).StartsWith("CD001"u8) && sector.AsSpan(SystemOffset).StartsWith("EL TORITO SPECIFICATION"u8)
            && TryRead(file, BinaryPrimitives.ReadUInt32LittleEndian(sector.AsSpan(CatalogOffset)), sector)
            ? InCatalog(sector)
            : BootWays.Unknown;
    }

    /// <inheritdoc cref="Read(Stream)"/>
    public static BootWays? Read(string path)
    {
        using FileStream file = File.Open(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        return Read(file);
    }

    /// <summary>Refuses an ISO file that is shorter than its file system. Any other file passes.</summary>
    /// <param name="head">Has at least the first <see cref="HeadBytes"/> of the file.</param>
    /// <exception cref="Catalog.RefusedException">InvalidArgument.</exception>
    public static void CheckWhole(Stream head, long length, string image)
    {
        byte[] sector = new byte[Sector];
        if (!TryRead(head, FirstDescriptor, sector) || sector[0] != Primary || !sector.AsSpan(IdentifierOffset).StartsWith("CD001"u8))
        {
            return;
        }

        long blocks = BinaryPrimitives.ReadUInt32LittleEndian(sector.AsSpan(BlocksOffset));
        long needed = blocks * BinaryPrimitives.ReadUInt16LittleEndian(sector.AsSpan(BlockBytesOffset));
        if (length < needed)
        {
            throw DiskFormats.Damaged(image, $"the file has {length} bytes, and its content needs {needed}");
        }
    }

    /// <summary>The first entry names the platform of the second one. Sections follow: a header with their platform, and their entries.</summary>
    private static BootWays InCatalog(ReadOnlySpan<byte> catalog)
    {
        if (catalog[0] != 1)
        {
            return BootWays.Unknown;
        }

        byte platform = catalog[1];
        BootWays ways = BootWays.Unknown;
        for (int at = EntryBytes; at < catalog.Length; at += EntryBytes)
        {
            switch (catalog[at])
            {
                case MoreHeaders or LastHeader:
                    platform = catalog[at + 1];
                    break;
                case Bootable:
                    ways |= platform switch { Pc => BootWays.Bios, Efi => BootWays.Uefi, _ => BootWays.Unknown };
                    break;
            }
        }

        return ways;
    }

    private static bool TryRead(Stream file, uint sector, Span<byte> bytes)
    {
        if ((sector + 1L) * Sector > file.Length)
        {
            return false;
        }

        file.Position = (long)sector * Sector;
        return file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false) == bytes.Length;
    }
}
