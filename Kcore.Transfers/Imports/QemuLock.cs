using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Transfers.Imports;

/// <summary>
/// The locks by which programs of QEMU share a disk (block/file-posix.c). A writer locks one byte, and a program that tolerates no writer locks another.
/// qemu-nbd tolerates writers of a raw disk, so kctl takes the lock itself.
/// </summary>
internal static class QemuLock
{
    private const int Writes = 101, ForbidsWrites = 201;

    // F_OFD_GETLK, F_OFD_SETLK, F_RDLCK and F_WRLCK of fcntl.h.
    private const int Get = 36, Set = 37;
    private const short Shared = 0, Exclusive = 1;

    /// <summary>Keeps QEMU from writing a file until the handle is closed. A file system without locks shows no writer.</summary>
    /// <returns>False if QEMU has the file open for writing.</returns>
    public static bool TryExcludeWriters(SafeFileHandle file)
    {
        FileLock own = new(Shared, 0, ForbidsWrites, 1, 0), other = new(Exclusive, 0, Writes, 1, 0);
        _ = Control(file, Set, ref own);
        return Control(file, Get, ref other) != 0 || other.Type is not (Shared or Exclusive);
    }

    [DllImport("libc", EntryPoint = "fcntl")]
    private static extern int Control(SafeFileHandle file, int command, ref FileLock range);

    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct FileLock(short Type, short Whence, long Start, long Length, int Process);
}
