using System.Runtime.InteropServices;
using Kcore.Netlink.Interop;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Netlink.Virtualization;

/// <summary>Direct I/O, which bypasses the page cache (O_DIRECT, open(2)). Some file systems do not support it.</summary>
public static unsafe partial class DirectIo
{
    /// <summary>The largest usual sector of a drive. With O_DIRECT, QEMU cannot write a file that ends within a sector.</summary>
    private const int SectorBytes = 4096;

    /// <summary>BTRFS_SUPER_MAGIC of statfs(2).</summary>
    private const long Btrfs = 0x9123683e;

    /// <summary>The size of struct statfs on amd64 and arm64, in fields of 64 bits. The first one is the type of the file system.</summary>
    private const int StatusFields = 15;

    /// <summary>
    /// Returns whether a hypervisor can write the file with O_DIRECT. Also returns true if the file cannot be opened for another reason, because the next
    /// open then reports that error.
    /// </summary>
    /// <remarks>
    /// Returns false on btrfs, which computes the checksum of a block before it writes the block. If the guest changes its buffer meanwhile, Linux 6.1 stores
    /// a wrong checksum, and the block cannot be read any more (Documentation/ch-checksumming.rst in btrfs-progs).
    /// </remarks>
    public static bool IsSupported(string path)
    {
        int direct = RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? 0x10000 : 0x4000;
        using var file = new SafeFileHandle(LibC.Open(path, LibC.O_RDONLY | LibC.O_CLOEXEC | direct, 0), ownsHandle: true);
        if (file.IsInvalid)
        {
            return Marshal.GetLastPInvokeError() != (int)Errno.EINVAL;
        }

        long* status = stackalloc long[StatusFields];
        return FileSystemStatus(file, status) == 0 && status[0] != Btrfs && RandomAccess.GetLength(file) % SectorBytes == 0;
    }

    [LibraryImport("libc", EntryPoint = "fstatfs")]
    private static partial int FileSystemStatus(SafeFileHandle file, long* status);
}
