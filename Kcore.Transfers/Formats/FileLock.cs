using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Transfers.Formats;

/// <summary>Locks with flock(2). <see cref="FileShare"/> is not enough: SMB reports a conflict as EACCES, which .NET ignores.</summary>
internal static class FileLock
{
    /// <summary>The HResult of a conflict (EWOULDBLOCK).</summary>
    public const int WouldBlock = 11;

    private const int Denied = 13; // EACCES
    private const int ForReading = 1, ForWriting = 2, AtOnce = 4, Unlock = 8;
    private const long CifsMagic = 0xFF534D42, Smb2Magic = 0xFE534D42, NfsMagic = 0x6969;
    private static readonly TimeSpan Poll = TimeSpan.FromSeconds(1);

    /// <summary>Creates the file if it is missing.</summary>
    /// <exception cref="IOException">Another command has a lock, or the file cannot be opened.</exception>
    public static FileStream Exclusive(string path) =>
        Confirmed(new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None), ForWriting);

    /// <inheritdoc cref="Exclusive" path="/exception"/>
    public static FileStream Shared(string path) => Confirmed(File.OpenRead(path), ForReading);

    /// <summary>On SMB, locks are mandatory: a shared one makes all writes fail, also those of its owner.</summary>
    public static bool IsOnSmb(string path) => FileSystemOf(path) is CifsMagic or Smb2Magic;

    public static bool IsOnNfs(string path) => FileSystemOf(path) == NfsMagic;

    /// <summary>Tries to take a lock until it is free.</summary>
    /// <exception cref="OperationCanceledException">The job was cancelled.</exception>
    public static FileStream Wait(TransferContext context, string reason, Func<FileStream> take)
    {
        while (true)
        {
            try
            {
                return take();
            }
            catch (IOException e) when (e.HResult == WouldBlock)
            {
                context.WaitFor($"{reason}: waiting until it ends", Poll);
            }
        }
    }

    private static long? FileSystemOf(string path)
    {
        // DriveInfo misses a mount point that has a space. The type is the first of the 15 words that statfs(2) returns.
        long[] words = new long[15];
        return StatFs(Encoding.UTF8.GetBytes(path + '\0'), words) == 0 ? words[0] : null;
    }

    /// <summary>Takes the lock again, to see the result. Like .NET, it accepts a file system that has no locks.</summary>
    private static FileStream Confirmed(FileStream file, int kind)
    {
        // On SMB, an exclusive lock also conflicts with itself.
        _ = Flock(file.SafeFileHandle, Unlock);
        if (Flock(file.SafeFileHandle, kind | AtOnce) != 0 && Marshal.GetLastPInvokeError() is WouldBlock or Denied)
        {
            file.Dispose();
            throw new IOException($"another command has locked {file.Name}", WouldBlock);
        }

        return file;
    }

    [DllImport("libc", EntryPoint = "flock", SetLastError = true)]
    private static extern int Flock(SafeFileHandle file, int operation);

    [DllImport("libc", EntryPoint = "statfs")]
    private static extern int StatFs(byte[] path, [Out] long[] result);
}
