using System.Text;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Platform;

internal enum OpenMode
{
    Read,

    /// <summary>Reads and writes a file that exists.</summary>
    Write,

    /// <summary>Reads and writes a file, and creates it if necessary.</summary>
    Create,

    /// <summary>Creates a file that must not exist.</summary>
    New,

    /// <summary>Writes at the end of a file, and creates it if necessary.</summary>
    Append,
}

/// <summary>The files of a host. A change of a name survives a power cut only after <see cref="FlushDirectory"/>.</summary>
internal interface IFileSystem
{
    bool Exists(string path);

    bool DirectoryExists(string path);

    /// <summary>Returns the paths of all entries that are no directories. Empty if the directory does not exist.</summary>
    string[] FilesIn(string directory);

    /// <summary>Empty if the directory does not exist.</summary>
    string[] DirectoriesIn(string directory);

    /// <exception cref="FileNotFoundException">The file does not exist.</exception>
    long LengthOf(string path);

    /// <summary>In UTC. A time in the distant past if the file does not exist.</summary>
    DateTime LastWriteOf(string path);

    /// <summary>Ends when this host next writes or truncates a file. It may never end, so callers must also poll.</summary>
    Task NextChangeOf(string path);

    /// <summary>Returns the space that a file occupies. Zero if it cannot be read.</summary>
    long UsedBytes(string path);

    /// <summary>Returns a number that files of the same file system have in common. Zero if the path cannot be read.</summary>
    ulong FileSystemOf(string path);

    (long Total, long Free) SpaceOf(string directory);

    /// <summary>Whether a hypervisor may bypass the page cache for a disk.</summary>
    bool HasDirectIo(string path);

    /// <summary>Opens a regular file. Returns null if it does not exist and the mode does not create it.</summary>
    /// <param name="followsLinks">False for safety, because a hypervisor can create a link to any file of the host in the directory of its VM.</param>
    HostFile? TryOpen(string path, OpenMode mode, bool followsLinks = false);

    /// <inheritdoc cref="TryOpen" path="/param"/>
    /// <exception cref="FileNotFoundException">The file does not exist.</exception>
    HostFile Open(string path, OpenMode mode, bool followsLinks = false) =>
        TryOpen(path, mode, followsLinks) ?? throw new FileNotFoundException($"{path} does not exist");

    byte[] ReadAllBytes(string path);

    string ReadAllText(string path) => Encoding.UTF8.GetString(ReadAllBytes(path));

    /// <summary>Replaces a small file. After a power cut it has the old or the new content, and after the return the new one.</summary>
    void WriteDurably(string path, ReadOnlySpan<byte> content, UnixFileMode mode = DurableFile.ForAllToRead);

    void Move(string from, string to, bool overwrite = false);

    /// <summary>Renames a directory in one step.</summary>
    /// <exception cref="IOException">The new name exists.</exception>
    void MoveDirectory(string from, string to);

    /// <summary>Gives a file a second name. Returns false if this is impossible, for example on another file system.</summary>
    bool TryLink(string from, string to);

    /// <summary>Whether two paths are names of one file.</summary>
    bool IsSameFile(string one, string other);

    /// <summary>Does nothing if the file does not exist.</summary>
    void Delete(string path);

    /// <summary>Creates a directory with its parents. Idempotent.</summary>
    /// <param name="mode">The permissions of a new directory, before the umask. Null for the usual ones.</param>
    void CreateDirectory(string path, UnixFileMode? mode = null);

    void SetMode(string path, UnixFileMode mode);

    void DeleteDirectory(string path, bool recursive = false);

    void FlushDirectory(string path);
}
