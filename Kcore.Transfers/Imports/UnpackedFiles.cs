using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Imports;

/// <summary>
/// Temporary copies of compressed archives and disks, because QEMU reads a disk in any order. The files have no names, so they vanish even if the process
/// is killed.
/// </summary>
internal sealed class UnpackedFiles(TransferContext context) : IDisposable
{
    /// <summary>The space that stays free for the host.</summary>
    private const long Reserve = 512 * ByteSize.MiB;

    private readonly List<FileStream> _open = [];

    /// <summary>Returns the content of a compressed file, and otherwise the file itself.</summary>
    /// <inheritdoc cref="Store" path="/exception"/>
    public FilePart Unpack(FilePart packed)
    {
        using FileStream file = File.OpenRead(packed.Path);
        file.Position = packed.At;
        var given = new ImportInput(file, packed.Length ?? long.MaxValue);
        using ImportInput content = given.Unpacked();
        return content == given ? packed : Store(packed.Name, content);
    }

    /// <exception cref="ProblemException">The content is damaged, or the host lacks the space.</exception>
    public FilePart Store(string name, ImportInput content)
    {
        // /tmp is often in memory.
        string parent = Environment.GetEnvironmentVariable("TMPDIR") is ['/', ..] chosen ? chosen : "/var/tmp";
        string path = $"{parent}/kcore-import-{Guid.NewGuid():n}";
        var file = new FileStream(path, new FileStreamOptions
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.Write,
            Share = FileShare.ReadWrite,
            BufferSize = 0,
            UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
        });
        _open.Add(file);
        File.Delete(path);
        byte[] piece = new byte[NbdClient.PieceMax];
        long length = 0;
        while (content.Fill(piece) is > 0 and var count)
        {
            context.Token.ThrowIfCancellationRequested();
            if (piece.AsSpan(0, count).ContainsAnyExcept((byte)0))
            {
                CheckSpace(parent, name);
                RandomAccess.Write(file.SafeFileHandle, piece.AsSpan(0, count), length);
            }

            length += count;
            context.Report.Activity($"unpacking {name}: {ByteSize.Text(length)}");
        }

        // QEMU needs whole sectors.
        file.SetLength((length + SourceDisks.SectorBytes - 1) / SourceDisks.SectorBytes * SourceDisks.SectorBytes);
        return new FilePart(name, $"/proc/{Environment.ProcessId}/fd/{file.SafeFileHandle.DangerousGetHandle()}", 0, length);
    }

    public void Dispose() => _open.ForEach(file => file.Dispose());

    private static void CheckSpace(string parent, string name)
    {
        if (new DriveInfo(parent).AvailableFreeSpace < Reserve)
        {
            throw new ProblemException(new Problem(
                ErrorCode.ResourceExhausted,
                $"{parent} has too little free space to unpack {name}",
                ["the variable TMPDIR names another directory"],
                Remedy.Run($"df -h {parent}")));
        }
    }
}
