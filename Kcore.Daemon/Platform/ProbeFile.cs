using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Platform;

/// <summary>Opens the file to which the probe of a drive writes.</summary>
internal static class ProbeFile
{
    /// <summary>One name is enough, because other hosts see a dataset of ZFS only as a share, where they use temporary files.</summary>
    public const string NameOnZfs = ".kcore-probe";

    private const int NotSupported = 95;

    /// <summary>ZFS_SUPER_MAGIC of OpenZFS.</summary>
    private const long Zfs = 0x2fc12fc1;

    /// <summary>O_RDWR, O_CLOEXEC and O_TMPFILE, which includes the O_DIRECTORY of the architecture (fcntl.h).</summary>
    private static readonly int Unnamed = 0x480002 | (RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? 0x4000 : 0x10000);

    /// <exception cref="IOException">Its HResult is the error number.</exception>
    public static HostFile Open(string directory) => Open(directory, IsOnZfs(directory));

    /// <summary>
    /// ZFS logs no write to a file without a name (zfs_log_write in OpenZFS), so its flush would not wait for the drive. The named file
    /// stays. An empty directory does not get it, because that may be a mount point that still waits for its file system.
    /// </summary>
    /// <inheritdoc cref="Open(string)"/>
    internal static HostFile Open(string directory, bool isOnZfs)
    {
        if (isOnZfs && Directory.EnumerateFileSystemEntries(directory).Any())
        {
            return new LinuxFileSystem().TryOpen(Path.Combine(directory, NameOnZfs), OpenMode.Create)!;
        }

        return new LinuxFile(CreateTemporary(directory));
    }

    private static SafeFileHandle CreateTemporary(string directory)
    {
        int descriptor = LinuxFileSystem.OpenFile(directory, Unnamed, mode: 0);
        int error = Marshal.GetLastPInvokeError();
        if (descriptor >= 0)
        {
            return new SafeFileHandle(descriptor, ownsHandle: true);
        }

        if (error != NotSupported)
        {
            throw new IOException(directory, error);
        }

        // Shares have no unnamed files, and several nodes may probe the same directory.
        string path = Path.Combine(directory, $".probe-{Guid.NewGuid():N}");
        return File.OpenHandle(path, FileMode.CreateNew, FileAccess.Write, options: FileOptions.DeleteOnClose);
    }

    private static bool IsOnZfs(string directory)
    {
        // On amd64 and arm64, struct statfs has 15 words. The first one is the type of the file system.
        long[] words = new long[15];
        return FileSystemStatus(directory, words) == 0 && words[0] == Zfs;
    }

    [DllImport("libc", EntryPoint = "statfs")]
    private static extern int FileSystemStatus([MarshalAs(UnmanagedType.LPUTF8Str)] string path, [Out] long[] status);
}
