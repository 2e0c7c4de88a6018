using System.Runtime.InteropServices;
using Kcore.Netlink.Files;
using Kcore.Netlink.Virtualization;
using Kcore.Transfers.Formats;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Platform;

internal sealed class LinuxFileSystem : IFileSystem
{
    // The flags of open(2), from fcntl.h.
    private const int ReadOnly = 0, WriteOnly = 1, ReadWrite = 2, Create = 0x40, Exclusive = 0x80, Append = 0x400, CloseOnExec = 0x80000;

    /// <summary>
    /// O_NONBLOCK, so that opening a named pipe does not wait for its other end. It must be removed before the first read or write,
    /// because <see cref="RandomAccess"/> ignores the offset for a descriptor with this flag.
    /// </summary>
    private const int NonBlocking = 0x800;

    /// <summary>F_SETFL of fcntl(2).</summary>
    private const int SetFlags = 4;

    /// <summary>Permissions of a new file: the owner may write, the group may read (0640).</summary>
    private const uint NewFileMode = 0x1a0;

    private const int NoSuchFile = 2;

    private static readonly int NoFollow = RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? 0x8000 : 0x20000;

    private static readonly FileChanges Changes = new();

    public bool Exists(string path) => File.Exists(path);

    public Task NextChangeOf(string path) => Changes.NextOf(path);

    public bool DirectoryExists(string path) => Directory.Exists(path);

    public string[] FilesIn(string directory) => Directory.Exists(directory) ? Directory.GetFiles(directory) : [];

    public string[] DirectoriesIn(string directory) => Directory.Exists(directory) ? Directory.GetDirectories(directory) : [];

    public long LengthOf(string path) => new FileInfo(path).Length;

    public DateTime LastWriteOf(string path) => File.GetLastWriteTimeUtc(path);

    public long UsedBytes(string path) => FileStatus.Of(path)?.UsedBytes ?? 0;

    public ulong FileSystemOf(string path) => FileStatus.Of(path)?.Device ?? 0;

    public (long Total, long Free) SpaceOf(string directory)
    {
        var drive = new DriveInfo(directory);
        return (drive.TotalSize, drive.AvailableFreeSpace);
    }

    public bool HasDirectIo(string path) => DirectIo.IsSupported(path);

    public HostFile? TryOpen(string path, OpenMode mode, bool followsLinks = false)
    {
        int flags = mode switch
        {
            OpenMode.Read => ReadOnly,
            OpenMode.Write => ReadWrite,
            OpenMode.Create => ReadWrite | Create,
            OpenMode.New => ReadWrite | Create | Exclusive,
            _ => WriteOnly | Create | Append,
        };
        int descriptor = OpenFile(path, flags | (followsLinks ? 0 : NoFollow) | NonBlocking | CloseOnExec, NewFileMode);
        if (descriptor < 0)
        {
            int error = Marshal.GetLastPInvokeError();
            return error == NoSuchFile && (flags & Create) == 0 ? null : throw new IOException($"{path}: {Marshal.GetPInvokeErrorMessage(error)}", error);
        }

        var file = new LinuxFile(new SafeFileHandle(descriptor, ownsHandle: true));
        if (Control(descriptor, SetFlags, flags) != 0)
        {
            var failure = new IOException($"{path}: {Marshal.GetLastPInvokeErrorMessage()}", Marshal.GetLastPInvokeError());
            file.Dispose();
            throw failure;
        }

        try
        {
            _ = file.Length;
            return file;
        }
        catch (NotSupportedException e)
        {
            file.Dispose();
            throw new IOException($"{path} is not a regular file", e);
        }
    }

    public byte[] ReadAllBytes(string path) => File.ReadAllBytes(path);

    public void WriteDurably(string path, ReadOnlySpan<byte> content, UnixFileMode mode = DurableFile.ForAllToRead) => DurableFile.Write(path, content, mode);

    public void Move(string from, string to, bool overwrite = false) => File.Move(from, to, overwrite);

    public void MoveDirectory(string from, string to) => Directory.Move(from, to);

    public bool TryLink(string from, string to) => Link(from, to) == 0;

    public bool IsSameFile(string one, string other) =>
        FileStatus.Of(one) is { } first && FileStatus.Of(other) is { } second && (first.Device, first.Inode) == (second.Device, second.Inode);

    public void Delete(string path) => File.Delete(path);

    public void CreateDirectory(string path, UnixFileMode? mode = null) =>
        _ = mode is { } permissions ? Directory.CreateDirectory(path, permissions) : Directory.CreateDirectory(path);

    public void SetMode(string path, UnixFileMode mode) => File.SetUnixFileMode(path, mode);

    public void DeleteDirectory(string path, bool recursive = false) => Directory.Delete(path, recursive);

    public void FlushDirectory(string path) => DirectorySync.Flush(path);

    // LibraryImport would generate unsafe code, which only Kcore.Netlink may contain.
    [DllImport("libc", EntryPoint = "link", SetLastError = true)]
    private static extern int Link([MarshalAs(UnmanagedType.LPUTF8Str)] string from, [MarshalAs(UnmanagedType.LPUTF8Str)] string to);

    [DllImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static extern int Control(int descriptor, int command, int argument);

    [DllImport("libc", EntryPoint = "open", SetLastError = true)]
    internal static extern int OpenFile([MarshalAs(UnmanagedType.LPUTF8Str)] string path, int flags, uint mode);
}
