using System.Runtime.InteropServices;
using Kcore.Netlink.Interop;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Netlink.Files;

/// <summary>What statx(2) says about a file. The layout of <c>struct statx</c> (linux/stat.h) is the same on every architecture.</summary>
[StructLayout(LayoutKind.Explicit, Size = 256)]
public readonly unsafe struct FileStatus
{
    [FieldOffset(0x14)]
    private readonly uint _user;

    [FieldOffset(0x18)]
    private readonly uint _group;

    [FieldOffset(0x1c)]
    private readonly ushort _mode;

    [FieldOffset(0x20)]
    private readonly ulong _inode;

    [FieldOffset(0x30)]
    private readonly long _blocks;

    [FieldOffset(0x88)]
    private readonly uint _deviceMajor;

    [FieldOffset(0x8c)]
    private readonly uint _deviceMinor;

    public uint User => _user;

    public uint Group => _group;

    /// <summary>The kind of the file and its permissions.</summary>
    public uint Mode => _mode;

    public ulong Inode => _inode;

    /// <summary>The space that the file occupies, without its holes.</summary>
    public long UsedBytes => _blocks * 512;

    /// <summary>A number that the files of one file system have in common.</summary>
    public ulong Device => ((ulong)_deviceMajor << 32) | _deviceMinor;

    /// <returns>Null if the call fails. <see cref="Marshal.GetLastPInvokeError"/> then has the reason.</returns>
    public static FileStatus? Of(string path, bool followLink = true)
    {
        FileStatus status;
        return LibC.Statx(LibC.AT_FDCWD, path, followLink ? 0 : LibC.AT_SYMLINK_NOFOLLOW, LibC.STATX_BASIC_STATS, &status) == 0 ? status : null;
    }

    /// <inheritdoc cref="Of(string, bool)"/>
    public static FileStatus? Of(SafeFileHandle file)
    {
        FileStatus status;
        return LibC.Statx(file, "", LibC.AT_EMPTY_PATH, LibC.STATX_BASIC_STATS, &status) == 0 ? status : null;
    }
}
