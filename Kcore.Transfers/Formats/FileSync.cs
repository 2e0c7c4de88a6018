using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Transfers.Formats;

/// <summary>
/// Makes files durable, and reserves space. All flushes of Kcore call libc here, because the flushes of .NET report success if fsync(2) fails.
/// Linux reports a failed write-back only once. A caller must therefore treat the content of the file as lost, and must not retry the flush.
/// </summary>
public static class FileSync
{
    private const int Interrupted = 4;

    /// <summary>Makes the content and all metadata of a file durable (fsync(2)).</summary>
    /// <exception cref="IOException">The file cannot be synced. The HResult is the errno.</exception>
    public static void Flush(SafeFileHandle file) => Check(Fsync(file));

    /// <summary>Writes the buffer of a stream, and makes its file durable.</summary>
    /// <exception cref="IOException">The file cannot be written or synced.</exception>
    public static void Flush(FileStream file)
    {
        file.Flush();
        Flush(file.SafeFileHandle);
    }

    /// <summary>Makes the content of a file durable, without metadata that reading does not need (fdatasync(2)).</summary>
    /// <exception cref="IOException">The file cannot be synced. The HResult is the errno.</exception>
    public static void FlushData(SafeFileHandle file) => Check(Fdatasync(file));

    /// <summary>Extends a file with zeros to <paramref name="length"/> bytes and reserves the space, without writing data.</summary>
    /// <exception cref="IOException">There is no space. The HResult is the errno.</exception>
    public static void Reserve(SafeFileHandle file, long length)
    {
        int error;
        do
        {
            error = PosixFallocate(file, 0, length);
        }
        while (error == Interrupted);

        if (error != 0)
        {
            throw new IOException($"The space for the file cannot be reserved: {Marshal.GetPInvokeErrorMessage(error)}", error);
        }
    }

    private static void Check(int result)
    {
        if (result != 0)
        {
            throw new IOException($"The file cannot be flushed: {Marshal.GetLastPInvokeErrorMessage()}", Marshal.GetLastPInvokeError());
        }
    }

    // Use DllImport, because LibraryImport would generate unsafe code, which only Kcore.Netlink may contain. The argument needs no marshalling code.
    [DllImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static extern int Fsync(SafeFileHandle file);

    [DllImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    private static extern int Fdatasync(SafeFileHandle file);

    [DllImport("libc", EntryPoint = "posix_fallocate")]
    private static extern int PosixFallocate(SafeFileHandle file, long offset, long length);
}
