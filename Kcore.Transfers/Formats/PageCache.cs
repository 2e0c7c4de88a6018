using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Transfers.Formats;

/// <summary>Keeps the files of backups from pushing the data of guests out of the page cache.</summary>
internal static class PageCache
{
    /// <summary>How much of a file a transfer handles between two calls.</summary>
    public const long BytesMax = 32 << 20;

    private const int DontNeed = 4; // POSIX_FADV_DONTNEED

    /// <summary>Begins to write a file, and removes the rest of it from the cache.</summary>
    public static void Release(SafeFileHandle file) => _ = Advise(file, 0, 0, DontNeed);

    [DllImport("libc", EntryPoint = "posix_fadvise")]
    private static extern int Advise(SafeFileHandle file, long at, long length, int advice);
}
