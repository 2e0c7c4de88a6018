using System.Formats.Tar;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Files;

/// <summary>
/// Stores a file or a directory of a guest on this host. Its names are not trusted: each file is new, and is in a directory that this
/// object has created. The result appears under its name only when it is complete.
/// </summary>
public sealed class FetchedFiles(IReport report, GuestFile entry)
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <summary>A guest must not create programs that run as the owner, or files that other users of the host can change.</summary>
    private const UnixFileMode Kept =
        Private | UnixFileMode.GroupRead | UnixFileMode.GroupExecute | UnixFileMode.OtherRead | UnixFileMode.OtherExecute;

    private readonly HashSet<string> _directories = new(StringComparer.Ordinal);
    private readonly HashSet<string> _regular = new(StringComparer.Ordinal);

    public long Bytes { get; private set; }

    /// <summary>The number of regular files.</summary>
    public int Count => _regular.Count;

    /// <summary>Returns the path of the result.</summary>
    /// <param name="path">From <see cref="GuestPath.Of"/>.</param>
    /// <exception cref="ProblemException">The directory is missing, or has the name already.</exception>
    public static string TargetOf(string directory, string path)
    {
        string target = Path.Combine(Path.GetFullPath(directory), GuestPath.NameOf(path));
        return !Directory.Exists(directory) ? throw ProblemException.Invalid($"the directory {directory} does not exist")
            : Path.Exists(target) ? throw new ProblemException(new Problem(
                ErrorCode.AlreadyExists, $"{target} exists already", ["nothing is overwritten; --to names another directory"], null))
            : target;
    }

    /// <param name="target">From <see cref="TargetOf"/>.</param>
    /// <param name="open">Passes on the content of the file, or a tar archive of the directory.</param>
    /// <exception cref="ProblemException">Nothing was stored.</exception>
    public void Store(string target, Action<Action<Stream>> open)
    {
        string work = Path.Combine(Path.GetDirectoryName(target)!, $".kcore-{Guid.NewGuid():n}"), top = Path.Combine(work, "content");
        Checked(target, () => Directory.CreateDirectory(work, Private));
        try
        {
            open(content => Checked(target, () => Write(top, content)));
            Checked(target, () => Directory.Move(top, target));
        }
        finally
        {
            Directory.Delete(work, recursive: true);
        }
    }

    private static void Checked(string target, Action work)
    {
        try
        {
            work();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException or FormatException
            or OverflowException or ArgumentException or NotSupportedException or InvalidOperationException)
        {
            // TarReader reports a damaged header with any of these.
            throw new ProblemException(new Problem(ErrorCode.Unavailable, $"{target} was not restored: {e.Message}", [], null));
        }
    }

    private void Write(string top, Stream content)
    {
        if (entry.Kind != GuestFile.Directory)
        {
            WriteFile(top, content, UnixFileMode.UserRead | UnixFileMode.UserWrite, entry.ChangedAt);
            return;
        }

        // The directory stays private, because the owners of its files in the guest are lost.
        _directories.Add(Directory.CreateDirectory(top, Private).FullName);
        using var archive = new TarReader(content, leaveOpen: true);
        for (TarEntry? file = archive.GetNextEntry(); file is not null; file = archive.GetNextEntry())
        {
            string? path = PathOf(top, file.Name);
            if (path != top && (path is null || !TryAdd(top, path, file)))
            {
                report.Warn($"{file.Name} is left out, because it is a device, or has no place in the directory");
            }
        }
    }

    /// <returns>Null if the name leads out of the directory.</returns>
    private static string? PathOf(string top, string name)
    {
        string[] parts = [.. name.Split('/').Where(part => part is not ("" or "."))];
        return parts.Contains("..") || name.Contains('\0', StringComparison.Ordinal) ? null : string.Join('/', parts.Prepend(top));
    }

    private bool TryAdd(string top, string path, TarEntry file)
    {
        // A link is no directory of this object, so nothing is written through one.
        if (!_directories.Contains(Path.GetDirectoryName(path)!) || Path.Exists(path))
        {
            return false;
        }

        switch (file.EntryType)
        {
            case TarEntryType.Directory:
                Directory.CreateDirectory(path, (file.Mode & Kept) | Private);
                return _directories.Add(path);
            case TarEntryType.RegularFile or TarEntryType.V7RegularFile:
                WriteFile(path, file.DataStream ?? Stream.Null, (file.Mode & Kept) | UnixFileMode.UserRead, file.ModificationTime);
                return true;
            case TarEntryType.HardLink when PathOf(top, file.LinkName) is { } first && _regular.Contains(first):
                using (FileStream same = File.OpenRead(first))
                {
                    WriteFile(path, same, File.GetUnixFileMode(first), file.ModificationTime);
                }

                return true;
            case TarEntryType.SymbolicLink when file.LinkName.Length > 0:
                File.CreateSymbolicLink(path, file.LinkName);
                return true;
            default:
                return false;
        }
    }

    private void WriteFile(string path, Stream content, UnixFileMode mode, DateTimeOffset? changedAt)
    {
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, UnixCreateMode = mode, BufferSize = 0 };
        using var file = new FileStream(path, options);
        byte[] piece = new byte[BlockSum.BlockBytes];
        for (int count = content.Read(piece); count > 0; count = content.Read(piece))
        {
            file.Write(piece, 0, count);
            Bytes += count;
            report.Progress(new TransferProgress(entry.Name, Bytes, entry.Kind == GuestFile.Directory ? null : entry.Bytes));
        }

        if (changedAt is { } time)
        {
            File.SetLastWriteTimeUtc(file.SafeFileHandle, time.UtcDateTime);
        }

        _regular.Add(path);
    }
}
