using System.Collections.Immutable;
using System.IO.Compression;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Files;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Programs;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Vms.Images;

/// <summary>
/// Unpacks compressed images, and takes the disk out of an archive. The runtime reads gzip. The programs xz and zstd read the other formats, with the same
/// restrictions as qemu-img.
/// </summary>
internal sealed class Unpacker(TimeProvider time)
{
    /// <summary>Largest size of an unpacked file. A small file can expand without limit.</summary>
    public const long SizeMax = 2L << 40;

    /// <summary>The free space is checked after each such number of bytes.</summary>
    private const long CheckBytes = 16 << 20;

    /// <summary>The shell opens the file, so that the user of the program needs no access to it.</summary>
    private const string Script = """exec <"$0" && shift && exec "$@" """;

    // How many names of files an error has, and how much of each.
    private const int NamesMax = 5;
    private const int NameMax = 100;

    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(60);

    private static readonly string[] Compressions = [".gz", ".xz", ".zst"];
    private static readonly string[] Disks = [".img", ".qcow2", ".raw", ".vdi", ".vhd", ".vhdx", ".vmdk"];

    /// <summary>Returns the program that unpacks a format. Null if none is needed.</summary>
    /// <exception cref="RefusedException">FailedPrecondition: the program is not installed.</exception>
    public static string? Find(DiskFormat format) => format switch
    {
        DiskFormat.Xz => ProgramPath.Find("xz") ?? throw Missing("xz", Remedy.Run("apt-get install xz-utils")),
        DiskFormat.Zstd => ProgramPath.Find("zstd") ?? throw Missing("zstd", Remedy.Run("apt-get install zstd")),
        _ => null,
    };

    /// <summary>Unpacks a file. The target is overwritten.</summary>
    /// <param name="place">The path or URL of the image, for a command that unpacks an archive.</param>
    /// <param name="report">Receives the number of bytes that were written.</param>
    /// <exception cref="RefusedException">The file is damaged or incomplete, expands too much, or is an archive without exactly one disk.</exception>
    /// <exception cref="IOException">The target cannot be written. <see cref="DiskSpace"/> recognises a full disk.</exception>
    public async Task UnpackAsync(string path, DiskFormat format, string target, string image, string place, Action<long> report, CancellationToken token)
    {
        using var output = new SparseFile(target);
        output.Clear();
        var writer = new Writer(output, Path.GetDirectoryName(target)!, image, report);
        try
        {
            switch (format)
            {
                case DiskFormat.Gzip:
                    await using (FileStream file = File.OpenRead(path))
                    await using (var content = new GZipStream(file, CompressionMode.Decompress))
                    {
                        await writer.CopyAsync(content, () => { }, token);
                    }

                    break;
                case DiskFormat.Tar:
                    using (SafeFileHandle file = File.OpenHandle(path, options: FileOptions.Asynchronous))
                    {
                        await writer.CopyAsync(file, FindDisk(path, image, place), token);
                    }

                    break;
                default:
                    // By default, zstd refuses files that were compressed with a long window.
                    string[] window = format == DiskFormat.Zstd ? ["--long=31"] : [];

                    // With many threads, newer versions of xz need more than the allowed memory.
                    ProgramEnd end = await ImageProgram.RunAsync(
                        ImageProgram.Confine(Script, path, "/dev/null", [Find(format)!, "--decompress", "--stdout", "-T1", .. window]),
                        SilenceMax,
                        (content, silence) => writer.CopyAsync(content, silence.Restart, silence.Token),
                        time,
                        token);
                    if (end.Code != 0)
                    {
                        throw DiskFormats.Damaged(image, end.Cause);
                    }

                    break;
            }
        }
        catch (InvalidDataException e)
        {
            // The runtime gives a wrong reason for a wrong checksum of a gzip file.
            throw DiskFormats.Damaged(image, format == DiskFormat.Tar ? e.Message : "its gzip data is invalid, or ends too early");
        }

        output.Flush();
    }

    /// <summary>Whether a file of an archive is a disk, by its name. An OVA also has descriptions and checksums, and programs of macOS add files that begin with "._".</summary>
    internal static bool IsDisk(string path)
    {
        string name = path[(path.LastIndexOf('/') + 1)..].ToLowerInvariant();
        name = Compressions.FirstOrDefault(c => name.EndsWith(c, StringComparison.Ordinal)) is { } compression ? name[..^compression.Length] : name;
        return !name.StartsWith("._", StringComparison.Ordinal) && Disks.Any(d => name.EndsWith(d, StringComparison.Ordinal));
    }

    private static ArchivedFile FindDisk(string path, string image, string place)
    {
        using FileStream archive = File.OpenRead(path);
        ImmutableArray<ArchivedFile> files = TarArchive.Read(archive);
        ArchivedFile[] disks = [.. files.Where(f => IsDisk(f.Name))];
        return disks is [var only]
            ? only
            : throw Errors.Invalid(
                disks.Length == 0 ? $"the archive {image} has no disk" : $"the archive {image} has {disks.Length} disks, and a VM starts from one",
                place.StartsWith('/') ? Remedy.Run($"tar -xf {ShellWord.Of(place)}") : null,
                [
                    .. (disks.Length == 0 ? files.AsEnumerable() : disks).Take(NamesMax)
                        .Select(f => f.Name[..Math.Min(f.Name.Length, NameMax)]),
                    "each disk can be used as an image after the archive is unpacked",
                ]);
    }

    private static RefusedException Missing(string program, Remedy next) =>
        Errors.Precondition($"this node cannot read images that are compressed with {program}: the program is not installed", next);

    /// <summary>Writes what is unpacked, and stops before it fills the disk.</summary>
    private sealed class Writer(SparseFile output, string directory, string image, Action<long> report)
    {
        private readonly byte[] _block = new byte[SparseFile.BlockBytes];
        private long _checked;

        /// <param name="progress">Called after each block.</param>
        public async Task CopyAsync(Stream content, Action progress, CancellationToken token)
        {
            int count;
            do
            {
                count = await content.ReadAtLeastAsync(_block, _block.Length, throwOnEndOfStream: false, token);
                progress();
                Write(count);
            }
            while (count == _block.Length);
        }

        public async Task CopyAsync(SafeFileHandle archive, ArchivedFile file, CancellationToken token)
        {
            CheckSize(file.Length);
            foreach (ArchivedPart part in file.Parts)
            {
                output.Skip(part.At - output.Length);
                for (long done = 0; done < part.Length;)
                {
                    int count = await RandomAccess.ReadAsync(archive, _block.AsMemory(0, (int)Math.Min(_block.Length, part.Length - done)), part.Source + done, token);
                    Write(count > 0 ? count : throw new InvalidDataException("the end of the archive is missing"));
                    done += count;
                }
            }

            output.Skip(file.Length - output.Length);
        }

        private void Write(int count)
        {
            CheckSize(output.Length + count);
            if (output.Length - _checked >= CheckBytes)
            {
                _checked = output.Length;
                DiskSpace.Check(directory, $"image {image}", DiskSpace.ForGuests(directory));
            }

            output.Write(_block.AsSpan(0, count));
            report(output.Length);
        }

        private void CheckSize(long bytes)
        {
            if (bytes > SizeMax)
            {
                throw Errors.Invalid(
                    $"image {image} is larger than {DiskSpace.Text(SizeMax)} when it is unpacked",
                    "larger disks can be used if they are neither compressed nor in an archive");
            }
        }
    }
}
