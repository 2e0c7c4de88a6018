using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Transfers.Formats;

/// <summary>Makes a rename durable by syncing its directory. .NET cannot open directories, so this calls libc (fsync(2), "NOTES").</summary>
public static class DirectorySync
{
    // fcntl.h: O_RDONLY | O_CLOEXEC. O_DIRECTORY is missing, because its value differs between architectures.
    private const int ReadOnlyCloseOnExec = 0x80000;

    /// <exception cref="IOException">The directory cannot be opened or synced. The HResult is the errno.</exception>
    public static void Flush(string directory)
    {
        using SafeFileHandle handle = Open(directory, ReadOnlyCloseOnExec);
        if (handle.IsInvalid || Fsync(handle) != 0)
        {
            int error = Marshal.GetLastPInvokeError();
            throw new IOException($"directory {directory} cannot be flushed: {Marshal.GetPInvokeErrorMessage(error)}", error);
        }
    }

    // Use DllImport, because LibraryImport would generate unsafe code, which only Kcore.Netlink may contain. These arguments need no marshalling
    // code.
    [DllImport("libc", EntryPoint = "open", SetLastError = true)]
    private static extern SafeFileHandle Open([MarshalAs(UnmanagedType.LPUTF8Str)] string path, int flags);

    [DllImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static extern int Fsync(SafeFileHandle file);
}
