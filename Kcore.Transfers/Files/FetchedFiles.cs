using System.Formats.Tar;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;
using Microsoft.Win32.SafeHandles;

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

    /// <summary>The free space is checked after this much was written, and more often on a small file system.</summary>
    private const int SpaceInterval = 8 << 20;

    /// <summary>The space that a directory or the last block of a file takes.</summary>
    private const int EntryBytes = 4096;

    /// <summary>The <see cref="RawPaths"/> of all new files and directories, in the order of their creation.</summary>
    private readonly Stack<string> _created = [];
    private readonly HashSet<string> _directories = new(StringComparer.Ordinal);
    private readonly HashSet<string> _regular = new(StringComparer.Ordinal);
    private readonly byte[] _piece = new byte[BlockSum.BlockBytes];
    private string _work = "";
    private long _reserve, _uncheckedBytes;

    public long Bytes { get; private set; }

    /// <summary>The number of files, links and directories that could not be stored. Devices do not count.</summary>
    public int LeftOut { get; private set; }

    /// <summary>The number of regular files.</summary>
    public int Count => _regular.Count;

    /// <summary>Returns the path of the result. Its last part is written as in <see cref="GuestPath"/>.</summary>
    /// <param name="path">From <see cref="GuestPath.Of"/>.</param>
    /// <exception cref="ProblemException">The directory is missing, or has the name already.</exception>
    public static string TargetOf(string directory, string path)
    {
        string target = Path.Combine(Path.GetFullPath(directory), GuestPath.NameOf(path));
        return !Directory.Exists(directory) ? throw ProblemException.Invalid($"the directory {directory} does not exist")
            : RawPaths.Exists(RawOf(target)) ? throw new ProblemException(new Problem(
                ErrorCode.AlreadyExists, $"{target} exists already", ["nothing is overwritten; --to names another directory"], null))
            : target;
    }

    /// <param name="target">From <see cref="TargetOf"/>.</param>
    /// <param name="open">Passes on the content of the file, or a tar archive of the directory.</param>
    /// <exception cref="ProblemException">Nothing was stored.</exception>
    public void Store(string target, Action<Action<Stream>> open)
    {
        _work = Path.Combine(Path.GetDirectoryName(target)!, $".kcore-{Guid.NewGuid():n}");
        string top = Path.Combine(_work, "content");
        Checked(target, () => Directory.CreateDirectory(_work, Private));
        try
        {
            open(content => Checked(target, () => Write(RawPaths.Of(top), content)));
            Checked(target, () => RawPaths.Move(RawPaths.Of(top), RawOf(target)));
            _created.Clear();
        }
        finally
        {
            while (_created.TryPop(out string? path))
            {
                RawPaths.Delete(path);
            }

            Directory.Delete(_work);
        }
    }

    private static string RawOf(string target) =>
        Path.Join(RawPaths.Of(Path.GetDirectoryName(target)!), Encoding.Latin1.GetString(GuestPath.BytesOf(Path.GetFileName(target))));

    private static void Checked(string target, Action work)
    {
        try
        {
            work();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new ProblemException(new Problem(ErrorCode.Unavailable, $"{target} was not restored: {e.Message}", [], null));
        }
    }

    /// <returns>Null if the name leads out of the directory.</returns>
    private static string? PathOf(string top, string name)
    {
        string[] parts = [.. name.Split('/').Where(part => part is not ("" or "."))];
        return parts.Contains("..") ? null : string.Join('/', parts.Prepend(top));
    }

    private void Write(string top, Stream content)
    {
        _reserve = Math.Min(ByteSize.GiB, new DriveInfo(_work).TotalSize / 50);
        if (entry.Kind != GuestFile.Directory)
        {
            using SafeFileHandle file = RawPaths.CreateFile(top, UnixFileMode.UserRead | UnixFileMode.UserWrite);
            _created.Push(top);
            _regular.Add(top);
            Fill(file, content, entry.ChangedAt);
            return;
        }

        // The directory stays private, because the owners of its files in the guest are lost.
        RawPaths.CreateDirectory(top, Private);
        _created.Push(top);
        _directories.Add(top);
        foreach (GuestEntry file in GuestArchive.Read(content).Where(file => PathOf(top, file.Name) != top))
        {
            if (file.Type is TarEntryType.BlockDevice or TarEntryType.CharacterDevice or TarEntryType.Fifo)
            {
                report.Warn($"{RawPaths.Shown(file.Name)} is left out, because it is a device or a pipe");
                continue;
            }

            string? obstacle = Add(top, file);
            if (obstacle is not null)
            {
                LeftOut++;
                report.Warn($"{RawPaths.Shown(file.Name)} is left out: {obstacle}");
            }
        }
    }

    /// <returns>Why the file was not created. Null if it was.</returns>
    private string? Add(string top, GuestEntry file)
    {
        // A link is no directory of this object, so nothing is written through one.
        string? path = PathOf(top, file.Name), first = PathOf(top, file.LinkName);
        if (path is null || !_directories.Contains(path[..path.LastIndexOf('/')]))
        {
            return "it has no place in the directory";
        }

        CheckSpace(EntryBytes);
        SafeFileHandle? created = null;
        try
        {
            switch (file.Type)
            {
                case TarEntryType.Directory:
                    RawPaths.CreateDirectory(path, (file.Mode & Kept) | Private);
                    _directories.Add(path);
                    break;
                case TarEntryType.RegularFile or TarEntryType.V7RegularFile:
                    created = RawPaths.CreateFile(path, (file.Mode & Kept) | UnixFileMode.UserRead);
                    _regular.Add(path);
                    break;
                case TarEntryType.HardLink when first is not null && _regular.Contains(first):
                    RawPaths.CreateHardLink(path, first);
                    _regular.Add(path);
                    break;
                case TarEntryType.SymbolicLink when file.LinkName.Length > 0:
                    RawPaths.CreateSymbolicLink(path, file.LinkName);
                    break;
                default:
                    return "it is no file, no directory and no link to one";
            }
        }
        catch (IOException e) when (RawPaths.IsRefusal(e))
        {
            return e.Message;
        }

        _created.Push(path);
        using (created)
        {
            if (created is not null)
            {
                Fill(created, file.Content, file.ChangedAt);
            }
        }

        return null;
    }

    /// <summary>Zeros become holes. A file such as <c>/var/log/lastlog</c> can have a terabyte of them.</summary>
    private void Fill(SafeFileHandle file, Stream content, DateTimeOffset? changedAt)
    {
        long length = 0;
        for (int count = Next(); count > 0; count = Next())
        {
            if (_piece.AsSpan(0, count).ContainsAnyExcept((byte)0))
            {
                CheckSpace(count);
                RandomAccess.Write(file, _piece.AsSpan(0, count), length);
            }

            (length, Bytes) = (length + count, Bytes + count);
            report.Progress(new TransferProgress(entry.Name, Bytes, entry.Kind == GuestFile.Directory ? null : entry.Bytes));
        }

        RandomAccess.SetLength(file, length);
        if (changedAt is { } time)
        {
            File.SetLastWriteTimeUtc(file, time.UtcDateTime);
        }

        int Next() => content.ReadAtLeast(_piece, _piece.Length, throwOnEndOfStream: false);
    }

    /// <summary>
    /// The usual target is a directory of a host, whose guests would be paused if their disks were on a full file system.
    /// </summary>
    private void CheckSpace(int bytes)
    {
        _uncheckedBytes += bytes;
        if (_uncheckedBytes < Math.Min(SpaceInterval, _reserve / 4))
        {
            return;
        }

        _uncheckedBytes = 0;
        long free = new DriveInfo(_work).AvailableFreeSpace;
        if (free < _reserve)
        {
            throw new IOException($"its file system has only {ByteSize.Text(free)} left; --to names another directory");
        }
    }
}
