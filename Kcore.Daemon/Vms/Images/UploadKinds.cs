using System.Text;
using Kcore.Daemon.Catalog;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Images;

/// <summary>Tells from the first bytes of a file what an upload becomes. They are foreign data. Pure.</summary>
internal static class UploadKinds
{
    public const string Iso = "iso", Disk = "disk", Ova = "ova", Proxmox = "proxmox";

    private const int Sector = 512;

    /// <summary>The length of the name at the beginning of a tar header (POSIX, ustar).</summary>
    private const int TarNameBytes = 100;

    public static bool IsImage(string kind) => kind is Iso or Disk;

    /// <returns>The kind, and the format if the file is a disk.</returns>
    /// <exception cref="RefusedException">InvalidArgument: Kcore cannot use the file.</exception>
    public static (string Kind, DiskFormat Format) Detect(byte[] head, long size, string name)
    {
        // Only Proxmox compresses with lzop.
        if (DiskFormats.IsProxmoxBackup(head) || head is [0x89, (byte)'L', (byte)'Z', (byte)'O', ..])
        {
            return (Proxmox, DiskFormat.Raw);
        }

        DiskFormat format = DiskFormats.Detect(head, name);
        if (format is DiskFormat.Gzip or DiskFormat.Xz or DiskFormat.Zstd && name.Contains(".vma", StringComparison.OrdinalIgnoreCase))
        {
            // A part of a compressed file cannot always be unpacked. A backup with another name is recognised when it is complete.
            return (Proxmox, DiskFormat.Raw);
        }

        if (TarArchive.IsHeader(head) && (name.EndsWith(".ova", StringComparison.OrdinalIgnoreCase)
            || Encoding.UTF8.GetString(head, 0, TarNameBytes).Split('\0')[0].EndsWith(".ovf", StringComparison.OrdinalIgnoreCase)))
        {
            return (Ova, DiskFormat.Raw);
        }

        using var stream = new MemoryStream(head);
        if (format != DiskFormat.Raw || IsoFile.Read(stream) is not null)
        {
            return (format == DiskFormat.Raw ? Iso : Disk, format);
        }

        DiskFormats.CheckNotText(head, name);
        if (size < IsoFile.HeadBytes && name.EndsWith(".iso", StringComparison.OrdinalIgnoreCase))
        {
            throw DiskFormats.Damaged(name, $"the file has {size} bytes, and an ISO file has at least {IsoFile.HeadBytes}");
        }

        // A raw disk may begin with any bytes, but it consists of sectors.
        return size % Sector == 0 ? (Disk, format) : throw Errors.Invalid(
            $"{name} is no ISO file, disk image, OVA file or backup of Proxmox",
            $"the formats of disk images are {DiskFormats.Known}, also compressed with gzip, xz or zstd");
    }
}
