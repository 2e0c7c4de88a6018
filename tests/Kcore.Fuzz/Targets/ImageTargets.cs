using System.Collections.Immutable;
using System.Formats.Tar;
using System.Text;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Vms.Images;
using Kcore.Fuzz.Mutators;
using Kcore.Transfers.Files;
using Kcore.Transfers.Formats;

namespace Kcore.Fuzz.Targets;

/// <summary>Image lists of publishers and administrators, headers of images, archives, and the output of qemu-img.</summary>
internal static class ImageTargets
{
    public static readonly Func<FuzzTarget>[] All =
        [Checksums, Catalogue, Head, Archive, GuestFiles, Fstab, Info, Map, Partitions, Iso, Upload, Blocks, Urls, NoProxy];

    private const int InfoBytes = 4096;

    private static readonly string Sha256 = new('a', 64);
    private static readonly string Sha512 = new('b', 128);

    private static FuzzTarget Urls() => new(
        "shown-url",
        new ByteMutator(isBigEndian: true),
        [[.. "'https://me:pass word@[::1]:8443/a?sig=x', ssh://root@far: down?"u8]],
        bytes => ShownUrl.Of($"{Encoding.UTF8.GetString(bytes)} https://me:{Sha256}@far/a?sig={Sha256}") is var shown
            && !shown.Contains($"{Sha256}@far", StringComparison.Ordinal) && !shown.EndsWith(Sha256, StringComparison.Ordinal)
                ? shown
                : throw new FuzzFailureException("The text before a URL lets its credentials pass.", bytes));

    private static FuzzTarget NoProxy() => new(
        "no-proxy",
        new ByteMutator(isBigEndian: true),
        [[.. "localhost, .example.org.,198.51.100.0/24,2001:db8:1::/48,::1"u8]],
        bytes =>
        {
            string list = $"{Encoding.UTF8.GetString(bytes)},office.test,192.0.2.0/24,2001:db8::/64";
            string[] hosts = ["mirror.office.test", "192.0.2.7", "2001:db8::1"];
            return hosts.All(host => NoProxyList.Matches(list, host))
                ? list
                : throw new FuzzFailureException("An entry hides the entries after it.", bytes);
        })
    {
        AllocationPerByte = 512,
    };

    private static FuzzTarget Upload() => new(
        "image-upload",
        new ByteMutator(isBigEndian: true),
        [[.. "VMA\0"u8, .. new byte[508]], [0x1F, 0x8B, .. new byte[510]]],
        bytes => UploadKinds.Detect(bytes, bytes.Length, "a.ova").Kind)
    {
        IsRefusal = exception => exception is RefusedException,
    };

    private static FuzzTarget Blocks()
    {
        // A disk of 3 bytes.
        byte[] frames = [.. new byte[8], 1, 2, 3, .. new byte[7], 3];
        return new("image-blocks", new ByteMutator(isBigEndian: true), [[.. frames, .. System.Security.Cryptography.SHA256.HashData(frames)]], bytes =>
        {
            using var stream = new MemoryStream(bytes);
            return DiskBlocks.ReceiveAsync(
                stream,
                3,
                (at, block) => _ = at >= 0 && at + block.Length <= 3 ? at : throw new FuzzFailureException("A block is outside of its disk.", bytes),
                CancellationToken.None).GetAwaiter().GetResult();
        })
        {
            IsRefusal = exception => exception is InvalidDataException or EndOfStreamException,
            AllocationBase = 128 * 1024,
        };
    }

    private static FuzzTarget Checksums() => new(
        "image-checksums",
        new ByteMutator(isBigEndian: true),
        [
            Encoding.UTF8.GetBytes($"{Sha256}  other.img\r\n{Sha256} *disk.img\r\n"),
            Encoding.UTF8.GetBytes($"-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\n# disk.img: 5 bytes\nSHA512 (disk.img) = {Sha512}\n-----BEGIN PGP SIGNATURE-----\nabc\n"),
            Encoding.UTF8.GetBytes($"\uFEFF{Sha512}\n"),
        ],
        bytes => ChecksumFile.Find(bytes, "disk.img") is { } digest
            ? digest.Hex.All(char.IsAsciiHexDigitLower) ? digest : throw new FuzzFailureException($"Read as {digest}.", bytes)
            : null);

    private static FuzzTarget Catalogue() => new(
        "image-catalogue",
        new ByteMutator(isBigEndian: true),
        [
            Encoding.UTF8.GetBytes($"images:\n  a-1:\n    amd64: {{ url: 'https://x/a', checksums: https://x/b }}\n    arm64:\n      url: https://x/c\n      digest: {Sha256}\n"),
            Encoding.UTF8.GetBytes($"# mine\r\nimages:\r\n  b:\r\n    url: \"https://x/a%20b\"\r\n    digest: {Sha512}\r\n"),
        ],
        bytes => CatalogueFile.Read(bytes, "amd64").All(image => image.Url.Scheme == Uri.UriSchemeHttps && (image.Checksums is null) != (image.Digest is null))
            ? "read"
            : throw new FuzzFailureException("An image was accepted that cannot be verified.", bytes))
    {
        IsRefusal = exception => exception is FormatException,
        AllocationBase = 1024 * 1024,
        AllocationPerByte = 4096,
        Cost = 10,
    };

    private static FuzzTarget Head()
    {
        byte[] vmdk = [.. "KDMV\x01"u8, .. new byte[507]], vdi = [.. "<<< "u8, .. new byte[508]], vhd = [.. "conectix"u8, .. new byte[504]];
        (vmdk[12], vmdk[28], vhd[63]) = (1, 1, 3);
        ((byte[])[0x7F, 0x10, 0xDA, 0xBE]).CopyTo(vdi, 0x40);
        return new FuzzTarget(
            "image-head",
            new ByteMutator(isBigEndian: true, lengthMax: DiskFormats.HeadBytes + DiskFormats.TailBytes),
            [[.. "QFI"u8, 0xFB, 0, 0, 0, 3, .. new byte[96]], vmdk, vdi, vhd, new byte[104], [.. "<html>\n"u8, 0], [0xFF, 0xFE, (byte)'<', 0, 0, 0]],
            bytes =>
            {
                DiskFormats.CheckNotText(bytes, "x");
                return DiskFormats.Detect(bytes, "x");
            })
        {
            IsRefusal = exception => exception is RefusedException,
        };
    }

    private static FuzzTarget Archive() => new(
        "image-archive",
        new ByteMutator(isBigEndian: true),
        [Tar(TarEntryFormat.Gnu, new string('n', 200)), Tar(TarEntryFormat.Pax, new string('n', 200)), Sparse()],
        bytes =>
        {
            // Most changes would otherwise only make the sum of a header wrong.
            CorrectSums(bytes);
            ImmutableArray<ArchivedFile> files = TarArchive.Read(new MemoryStream(bytes));
            return files.SelectMany(f => f.Parts, (f, p) => p.At >= 0 && p.Length >= 0 && p.At + p.Length <= f.Length && p.Source + p.Length <= bytes.Length).All(isInside => isInside)
                ? files.Length
                : throw new FuzzFailureException("A part is outside of the file or of the archive.", bytes);
        })
    {
        IsRefusal = exception => exception is InvalidDataException,
        AllocationBase = 256 * 1024,
        Cost = 2,
    };

    private static FuzzTarget GuestFiles() => new(
        "guest-archive",
        new ByteMutator(isBigEndian: true),
        [Tar(TarEntryFormat.Gnu, new string('n', 200)), Tar(TarEntryFormat.Gnu, "n")],
        bytes =>
        {
            CorrectSums(bytes);
            return GuestArchive.Read(new MemoryStream(bytes)).Count();
        })
    {
        IsRefusal = exception => exception is InvalidDataException or EndOfStreamException,
        AllocationBase = 4 << 20,
        Cost = 2,
    };

    private static FuzzTarget Fstab() => new(
        "guest-fstab",
        new ByteMutator(isBigEndian: true),
        ["PARTUUID=1 / ext4 rw 0 1\n/dev/disk/by-id/virtio-data-part1 /srv/a\\040b btrfs subvol=x\n/dev/vdb2 /mnt\n"u8.ToArray()],
        bytes => FstabEntry.BelowRoot(Encoding.UTF8.GetString(bytes))
            .Count(entry => new GuestDevices(["disk0", "data"], ["disk0", "data"]).Find(entry.Source) is not null))
    {
        AllocationBase = 256 * 1024,
        AllocationPerByte = 512,
    };

    private static byte[] Tar(TarEntryFormat format, string name)
    {
        using var archive = new MemoryStream();
        using (var writer = new TarWriter(archive, format, leaveOpen: true))
        {
            TarEntry entry = format == TarEntryFormat.Gnu ? new GnuTarEntry(TarEntryType.RegularFile, name) : new PaxTarEntry(TarEntryType.RegularFile, name);
            entry.DataStream = new MemoryStream([1, 2, 3]);
            writer.WriteEntry(entry);
        }

        return archive.ToArray();
    }

    /// <summary>A sparse file of GNU tar with two parts in its header, and one in a block of its own.</summary>
    private static byte[] Sparse()
    {
        byte[] archive = new byte[2048];
        "disk.raw"u8.CopyTo(archive);
        "00000001400"u8.CopyTo(archive.AsSpan(124));
        (archive[156], archive[482]) = ((byte)'S', 1);
        "ustar  "u8.CopyTo(archive.AsSpan(257));
        "00000000000\000000000400\000000002000\000000000400"u8.CopyTo(archive.AsSpan(386));
        "00000010000"u8.CopyTo(archive.AsSpan(483));
        "00000004000\000000000400"u8.CopyTo(archive.AsSpan(512));
        CorrectSums(archive);
        return archive;
    }

    private static void CorrectSums(byte[] archive)
    {
        for (int at = 0; at + 512 <= archive.Length; at += 512)
        {
            Span<byte> header = archive.AsSpan(at, 512), sum = header.Slice(148, 8);
            if (header[257..].StartsWith("ustar"u8))
            {
                sum.Fill((byte)' ');
                int total = 0;
                foreach (byte value in header)
                {
                    total += value;
                }

                for (int digit = 5; digit >= 0; digit--, total >>= 3)
                {
                    sum[digit] = (byte)('0' + (total & 7));
                }
            }
        }
    }

    private static FuzzTarget Map() => new(
        "image-map",
        new JsonMutator(["\"data\":true", "\"offset\":9223372036854775807", "\"length\":-1"]),
        ["""{ "start": 0, "length": 3145728, "depth": 0, "present": true, "zero": false, "data": true, "offset": 327680}"""u8.ToArray()],
        bytes =>
        {
            var map = new DiskMap();
            map.Add([.. "["u8, .. bytes, .. ",\n"u8]);
            return map.DataBytes >= 0 && map.End >= 0 ? map.End : throw new FuzzFailureException($"The image has {map.DataBytes} bytes up to {map.End}.", bytes);
        })
    {
        IsRefusal = exception => exception is JsonException,
        Cost = 2,
    };

    private static FuzzTarget Partitions()
    {
        // The head of a disk whose third of 128 entries is an EFI system partition.
        byte[] disk = new byte[2048];
        (disk[510], disk[511], disk[450]) = (0x55, 0xAA, 0xEE);
        "EFI PART"u8.CopyTo(disk.AsSpan(512));
        (disk[584], disk[592], disk[596]) = (2, 128, 128);
        new Guid("C12A7328-F81F-11D2-BA4B-00A0C93EC93B").TryWriteBytes(disk.AsSpan(1024 + 256));
        return new FuzzTarget("image-partitions", new ByteMutator(isBigEndian: false), [disk], bytes => PartitionTable.Read(new MemoryStream(bytes)));
    }

    private static FuzzTarget Iso()
    {
        // The file begins with its first descriptor, so that most changes meet something that is read.
        const int Skipped = 16 * 2048;
        byte[] iso = new byte[3 * 2048];
        "\u0001CD001"u8.CopyTo(iso);
        "\0CD001\u0001EL TORITO SPECIFICATION"u8.CopyTo(iso.AsSpan(2048));
        (iso[2048 + 71], iso[4096], iso[4097], iso[4128]) = (18, 1, 0xEF, 0x88);
        return new FuzzTarget("image-iso", new ByteMutator(isBigEndian: false), [iso], bytes => IsoFile.Read(new MemoryStream([.. new byte[Skipped], .. bytes])))
        {
            AllocationBase = 256 * 1024,
        };
    }

    private static FuzzTarget Info() => new(
        "image-info",
        new JsonMutator(["\"backing-filename\":\"x\"", "\"data-file\":\"x\"", "\"encrypted\":true", "\"data\":{}", "\"data\":[]", "\"corrupt\":true", "\"encrypt\":{}"]),
        [
            """{"virtual-size":209715200,"filename":"b","cluster-size":65536,"format":"qcow2","format-specific":{"type":"qcow2","data":{"compat":"1.1","corrupt":false}},"dirty-flag":false}"""u8.ToArray(),
        ],
        // Skip longer texts, because they take more time and are refused in the same ways.
        bytes => bytes.Length <= InfoBytes ? QemuImg.ReadInfo(Encoding.UTF8.GetString(bytes), "x") : null)
    {
        IsRefusal = exception => exception is RefusedException,
        Cost = 2,
    };
}
