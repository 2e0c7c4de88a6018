using System.Buffers.Binary;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Images;

/// <summary>Formats of image files from which VMs can be created.</summary>
internal enum DiskFormat
{
    Raw = 0,
    Qcow2 = 1,

    /// <summary>VMware.</summary>
    Vmdk = 2,

    /// <summary>VirtualBox.</summary>
    Vdi = 3,

    /// <summary>Hyper-V.</summary>
    Vhdx = 4,

    /// <summary>Virtual PC, older versions of Hyper-V, and Azure. QEMU calls it vpc.</summary>
    Vhd = 5,

    // A file in one of the following formats contains a file in another one.
    Gzip = 6,
    Xz = 7,
    Zstd = 8,

    /// <summary>An archive, also an OVA (DSP0243, section 5).</summary>
    Tar = 9,
}

/// <summary>A file that was given as an image contains a whole VM.</summary>
internal sealed class ProxmoxBackupException(string image)
    : RefusedException(ErrorCode.InvalidArgument, $"image {image} is a backup of Proxmox, not a disk", ["kctl import vm takes the whole VM"]);

/// <summary>Detects the format of an image from its first and last bytes. They are foreign data.</summary>
internal static class DiskFormats
{
    /// <summary>
    /// Number of bytes that <see cref="Detect"/> needs from the beginning of a file. QEMU searches the first sectors of a vmdk file for the name of a parent disk
    /// (DESC_SIZE in its block/vmdk.c).
    /// </summary>
    public const int HeadBytes = 21 * 512;

    /// <summary>Number of bytes that <see cref="Detect"/> needs from the end of a file. A VHD of fixed size has only a footer.</summary>
    public const int TailBytes = 512;

    /// <summary>Names that a user may give.</summary>
    public const string Known = "raw, qcow2, vmdk, vdi, vhdx and vhd";

    private const string Parent = "the disk that it is based on";

    // Offsets in the qcow2 header, from QEMU's docs/interop/qcow2.txt. All numbers are big-endian.
    private const int Qcow2HeaderBytes = 104;
    private const int VersionOffset = 4;
    private const int BackingFileOffset = 8;
    private const int EncryptionOffset = 32;
    private const int FeaturesOffset = 72;
    private const ulong ExternalDataFile = 1 << 2;

    // Offsets in the header of a sparse vmdk file, from VMware's Virtual Disk Format 5.0. All numbers are little-endian.
    private const int VmdkHeaderBytes = 512;
    private const int CapacityOffset = 12;
    private const int DescriptorOffset = 28;

    // Offsets in the header of a vdi file, from QEMU's block/vdi.c. The ids of the disks on which it is based follow each other.
    private const int VdiHeaderBytes = 512;
    private const int VdiSignatureOffset = 0x40;
    private const int VdiParentsOffset = 0x1A8;
    private const int VdiParentsEnd = 0x1C8;

    // Footer of a VHD, of which a dynamic one has a copy at its beginning (Virtual Hard Disk Image Format Specification 1.0). Numbers are big-endian.
    private const int VhdTypeOffset = 60;
    private const int FixedVhd = 2;
    private const int DynamicVhd = 3;

    private static readonly (byte[] Magic, string Name, Func<string, Remedy> Next)[] Foreign =
    [
        ("BZh"u8.ToArray(), "compressed with bzip2", Next: path => Remedy.Run($"bunzip2 {path}")),
        ("PK\x03\x04"u8.ToArray(), "a zip archive", Next: path => Remedy.Run($"unzip {path}")),
        ([(byte)'7', (byte)'z', 0xBC, 0xAF, 0x27, 0x1C], "a 7z archive", Next: path => Remedy.Run($"7z x {path}")),
    ];

    /// <summary>Text files that people take for disks, each with a part of its content. The last entry matches all others.</summary>
    private static readonly (string Mark, string Kind, string Advice)[] Texts =
    [
        ("<html", "a web page (HTML)", "the download has probably failed, or its address leads to a page about the image"),
        ("git-lfs.github.com/spec", "a pointer of Git LFS", "git lfs pull fetches the file itself"),
        ("<Envelope", "the description of a VM (OVF)", "use the disk that it names, which usually ends in .vmdk; kctl import vm takes the whole VM"),
        ("virtualHW.version", "the description of a VM of VMware", "use the disk that it names, which ends in .vmdk"),
        ("<VirtualBox", "the description of a VM of VirtualBox", "use the disk that it names, which usually ends in .vdi"),
        ("<domain", "the description of a VM of libvirt", "use the disk that it names, which virsh domblklist also shows; kctl import vm takes the whole VM"),
        ("", "a text file", $"if it describes a VM or lists files, use the disk that it names; the formats are {Known}"),
    ];

    private static ReadOnlySpan<byte> Qcow2Magic => [(byte)'Q', (byte)'F', (byte)'I', 0xFB];

    private static ReadOnlySpan<byte> VdiSignature => [0x7F, 0x10, 0xDA, 0xBE];

    private static ReadOnlySpan<byte> VhdMagic => "conectix"u8;

    /// <summary>Whether a file in this format contains another file, which has the disk.</summary>
    public static bool IsPacked(DiskFormat format) => format >= DiskFormat.Gzip;

    /// <summary>Whether the file has the format VMA (vma_spec.txt in Proxmox's pve-qemu).</summary>
    public static bool IsProxmoxBackup(ReadOnlySpan<byte> head) => head.StartsWith("VMA\0"u8);

    /// <summary>Treats every unknown format as a raw disk, because a raw disk may start with any bytes.</summary>
    /// <exception cref="RefusedException">
    /// The file has an unsupported format. Or it refers to other files, which could be any file of the host.
    /// </exception>
    /// <param name="ends">At least the first <see cref="HeadBytes"/>, and the last <see cref="TailBytes"/> of the file. A smaller file is passed completely.</param>
    /// <param name="place">The path or URL of the image, for a command that converts the file.</param>
    public static DiskFormat Detect(ReadOnlySpan<byte> ends, string image, string place = "")
    {
        string? path = place.StartsWith('/') ? ShellWord.Of(place) : null;
        if (ends.IsEmpty)
        {
            throw Errors.Invalid($"image {image} is empty");
        }

        foreach ((byte[] magic, string name, Func<string, Remedy> next) in Foreign)
        {
            if (ends.StartsWith(magic))
            {
                throw Errors.Invalid(
                    $"image {image} is {name}, which Kcore does not unpack",
                    path is null ? null : next(path),
                    $"the formats are {Known}, also compressed with gzip, xz or zstd, and in a tar archive or OVA");
            }
        }

        return ends switch
        {
            _ when ends.StartsWith(Qcow2Magic) => Qcow2(ends, image, path),
            _ when IsProxmoxBackup(ends) => throw new ProxmoxBackupException(image),
            _ when ends.StartsWith("KDMV"u8) => Vmdk(ends, image, path),

            // A text that lists the files with the data, and a part of a disk of ESX.
            _ when ends.StartsWith("# Disk DescriptorFile"u8) || ends.StartsWith("COWD"u8) => throw Depends(image, "other files, which belong to the same disk", path),
            _ when ends.StartsWith("<<< "u8) => Vdi(ends, image),
            _ when ends.StartsWith("vhdxfile"u8) => DiskFormat.Vhdx,
            _ when ends.StartsWith(VhdMagic) => Vhd(ends, image),
            _ when ends.StartsWith((ReadOnlySpan<byte>)[0x1F, 0x8B]) => DiskFormat.Gzip,
            _ when ends.StartsWith((ReadOnlySpan<byte>)[0xFD, (byte)'7', (byte)'z', (byte)'X', (byte)'Z', 0]) => DiskFormat.Xz,
            _ when ends.StartsWith((ReadOnlySpan<byte>)[0x28, 0xB5, 0x2F, 0xFD]) => DiskFormat.Zstd,
            _ when TarArchive.IsHeader(ends) => DiskFormat.Tar,
            _ => HasFooter(ends) ? DiskFormat.Vhd : DiskFormat.Raw,
        };
    }

    /// <summary>Refuses a text file, such as a web page or the description of a VM. A disk has zeros or other binary data in its first sectors.</summary>
    /// <param name="ends">As for <see cref="Detect"/>, of a file that it takes for a raw disk.</param>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static void CheckNotText(ReadOnlySpan<byte> ends, string image)
    {
        ReadOnlySpan<byte> head = ends[..Math.Min(ends.Length, HeadBytes)];

        // Programs of Windows write UTF-16.
        string text = (head.StartsWith(Encoding.Unicode.Preamble) ? Encoding.Unicode : Encoding.UTF8).GetString(head).TrimStart('\ufeff');
        bool hasLines = text.Contains('\n', StringComparison.Ordinal);
        if (text.Length == 0 || text.Any(c => c is < ' ' and not ('\t' or '\r' or '\n')) || !(hasLines || text[0] is '<' or '{'))
        {
            return;
        }

        (_, string kind, string advice) = Texts.First(t => text.Contains(t.Mark, StringComparison.OrdinalIgnoreCase));
        throw Errors.Invalid($"image {image} is {kind}, not a disk", advice);
    }

    /// <summary>Whether the file is a raw disk that is followed by the footer of a VHD.</summary>
    public static bool IsFixedVhd(ReadOnlySpan<byte> ends) => !ends.StartsWith(VhdMagic) && HasFooter(ends);

    /// <param name="path">The image as a word for a shell. Null if it is no file of this host.</param>
    public static RefusedException Depends(string image, string what, string? path = null) => Errors.Invalid(
        $"image {image} needs {what}; only images that are complete by themselves can be used",
        path is null ? null : Remedy.Run($"qemu-img convert -O qcow2 {path} {path}.qcow2"), "qemu-img convert makes a complete copy");

    /// <summary>The refusal of a disk with a parent that qemu-img cannot read.</summary>
    public static RefusedException HasParent(string image) => Errors.Invalid(
        $"image {image} needs {Parent}; only images that are complete by themselves can be used",
        "VBoxManage clonemedium makes a complete copy of a disk of VirtualBox, and Convert-VHD one of Hyper-V");

    public static RefusedException Encrypted(string image) =>
        Errors.Invalid($"image {image} is encrypted; only images without encryption can be used");

    public static RefusedException Damaged(string image, string cause) =>
        Errors.Invalid($"image {image} is damaged or incomplete: {cause}", "it may help to copy or download the file again");

    public static string NameOf(DiskFormat format) => format switch
    {
        DiskFormat.Qcow2 => "qcow2",
        DiskFormat.Vmdk => "vmdk",
        DiskFormat.Vdi => "vdi",
        DiskFormat.Vhdx => "vhdx",
        DiskFormat.Vhd => "vhd",
        DiskFormat.Gzip => "gzip",
        DiskFormat.Xz => "xz",
        DiskFormat.Zstd => "zstd",
        DiskFormat.Tar => "tar",
        _ => "raw",
    };

    /// <summary>Finds the format of a disk by its name.</summary>
    public static DiskFormat? Find(string name) => name switch
    {
        "raw" => DiskFormat.Raw,
        "qcow2" => DiskFormat.Qcow2,
        "vmdk" => DiskFormat.Vmdk,
        "vdi" => DiskFormat.Vdi,
        "vhdx" => DiskFormat.Vhdx,
        "vhd" or "vpc" => DiskFormat.Vhd,
        _ => null,
    };

    private static DiskFormat Qcow2(ReadOnlySpan<byte> head, string image, string? path)
    {
        // Check this before qemu-img runs, because qemu-img opens an external data file even to describe the image.
        CheckHeader(head, Qcow2HeaderBytes, image, DiskFormat.Qcow2);
        if (BinaryPrimitives.ReadUInt64BigEndian(head[BackingFileOffset..]) != 0)
        {
            throw Depends(image, "a backing file", path);
        }

        if (BinaryPrimitives.ReadUInt32BigEndian(head[EncryptionOffset..]) != 0)
        {
            throw Encrypted(image);
        }

        // A header of version 2 ends before the feature bits.
        bool hasFeatures = BinaryPrimitives.ReadUInt32BigEndian(head[VersionOffset..]) > 2;
        return hasFeatures && (BinaryPrimitives.ReadUInt64BigEndian(head[FeaturesOffset..]) & ExternalDataFile) != 0
            ? throw Depends(image, "an external data file", path)
            : DiskFormat.Qcow2;
    }

    private static DiskFormat Vmdk(ReadOnlySpan<byte> head, string image, string? path)
    {
        CheckHeader(head, VmdkHeaderBytes, image, DiskFormat.Vmdk);

        // Without a capacity, the file only lists others, which qemu-img would open. Without a descriptor, it is one of several parts of a disk.
        return BinaryPrimitives.ReadUInt64LittleEndian(head[CapacityOffset..]) == 0 || BinaryPrimitives.ReadUInt64LittleEndian(head[DescriptorOffset..]) == 0
            ? throw Depends(image, "other files, which belong to the same disk", path)
            : head.IndexOf("parentFileNameHint"u8) >= 0 ? throw Depends(image, Parent, path) : DiskFormat.Vmdk;
    }

    private static DiskFormat Vdi(ReadOnlySpan<byte> head, string image)
    {
        CheckHeader(head, VdiHeaderBytes, image, DiskFormat.Vdi);
        return !head[VdiSignatureOffset..].StartsWith(VdiSignature) ? DiskFormat.Raw
            : head[VdiParentsOffset..VdiParentsEnd].ContainsAnyExcept((byte)0) ? throw HasParent(image)
            : DiskFormat.Vdi;
    }

    private static DiskFormat Vhd(ReadOnlySpan<byte> head, string image)
    {
        CheckHeader(head, TailBytes, image, DiskFormat.Vhd);

        // QEMU reads a disk with a parent as if the parent were empty.
        return VhdType(head) is FixedVhd or DynamicVhd ? DiskFormat.Vhd : throw HasParent(image);
    }

    private static bool HasFooter(ReadOnlySpan<byte> ends) => ends.Length > TailBytes && ends[^TailBytes..].StartsWith(VhdMagic) && VhdType(ends[^TailBytes..]) == FixedVhd;

    private static uint VhdType(ReadOnlySpan<byte> footer) => BinaryPrimitives.ReadUInt32BigEndian(footer[VhdTypeOffset..]);

    private static void CheckHeader(ReadOnlySpan<byte> head, int bytes, string image, DiskFormat format)
    {
        if (head.Length < bytes)
        {
            throw Errors.Invalid($"image {image} is damaged: its {NameOf(format)} header is cut off");
        }
    }
}
