using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Netlink.Files;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Vms.Images;

/// <summary>Writes a file sequentially and leaves holes where the content is zero, because disk images are mostly empty.</summary>
internal sealed class SparseFile : IDisposable
{
    /// <summary>Callers write blocks of this size, so that holes are aligned with the blocks of the file system.</summary>
    public const int BlockBytes = 64 * 1024;

    /// <summary>FALLOC_FL_KEEP_SIZE and FALLOC_FL_PUNCH_HOLE for fallocate(2).</summary>
    private const int MakeHole = 1 | 2;

    private const UnixFileMode OwnerAndGroup = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead;

    private readonly SafeFileHandle _file;

    /// <summary>Opens or creates the file, and continues at its end.</summary>
    public SparseFile(string path)
    {
        // The mode applies only to a new file.
        using (new FileStream(path, new FileStreamOptions { Mode = FileMode.OpenOrCreate, Access = FileAccess.Write, BufferSize = 0, UnixCreateMode = OwnerAndGroup }))
        {
        }

        _file = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite, FileShare.Read);
        Length = RandomAccess.GetLength(_file);
    }

    /// <param name="file">An open file, which this object closes.</param>
    public SparseFile(SafeFileHandle file)
    {
        _file = file;
        Length = RandomAccess.GetLength(file);
    }

    public long Length { get; private set; }

    public SafeFileHandle Handle => _file;

    public void Write(ReadOnlySpan<byte> content)
    {
        if (content.ContainsAnyExcept((byte)0))
        {
            RandomAccess.Write(_file, content, Length);
        }

        Length += content.Length;
    }

    /// <summary>Leaves a hole of the given length.</summary>
    public void Skip(long bytes) => Length += bytes;

    public void Clear()
    {
        RandomAccess.SetLength(_file, 0);
        Length = 0;
    }

    /// <summary>Returns the number of bytes that a file occupies on disk; 0 if the file cannot be read.</summary>
    public static long UsedBytes(string path) => FileStatus.Of(path)?.UsedBytes ?? 0;

    /// <summary>Returns a number that files of the same file system have in common; 0 if the path cannot be read.</summary>
    public static ulong FileSystemOf(string path) => FileStatus.Of(path)?.Device ?? 0;

    /// <exception cref="RefusedException">InvalidArgument: the disk would shrink. A user may also have replaced its file by a larger one.</exception>
    public static void CheckGrowth(long length, long bytes)
    {
        if (bytes < length)
        {
            throw new RefusedException(
                ErrorCode.InvalidArgument, $"the disk has {DiskSpace.Text(length)} and can only grow, not shrink to {DiskSpace.Text(bytes)}", next: "kctl set vm --help");
        }
    }

    /// <summary>Enlarges a file. The new part is a hole.</summary>
    /// <exception cref="RefusedException">InvalidArgument: the file is longer, or the file system supports no file of this length.</exception>
    public static void SetLength(SafeFileHandle file, long bytes)
    {
        CheckGrowth(RandomAccess.GetLength(file), bytes);
        try
        {
            RandomAccess.SetLength(file, bytes);
        }
        catch (ArgumentException)
        {
            // .NET reports EFBIG of ftruncate(2) as a wrong argument.
            throw new RefusedException(
                ErrorCode.InvalidArgument,
                $"the file system of this node supports no disk of {DiskSpace.Text(bytes)}",
                ["ext4 supports up to 16 TiB, and a bare number after --disk is GiB"],
                "kctl create vm --help");
        }
    }

    /// <summary>Replaces a part of a file by zeros that occupy no space.</summary>
    /// <returns>False if the file system cannot do this.</returns>
    public static bool TryClear(SafeFileHandle file, long at, long bytes) => bytes == 0 || Allocate(file, MakeHole, at, bytes) == 0;

    /// <summary>Sets the full length of the file and flushes it to disk.</summary>
    public void Flush()
    {
        SetLength(_file, Length);
        FileSync.Flush(_file);
    }

    /// <summary>Sets the length, so that a hole at the end is kept and a download can continue there.</summary>
    public void Dispose()
    {
        if (!_file.IsClosed)
        {
            RandomAccess.SetLength(_file, Length);
            _file.Dispose();
        }
    }

    [DllImport("libc", EntryPoint = "fallocate", SetLastError = true)]
    private static extern int Allocate(SafeFileHandle file, int mode, long at, long bytes);
}
