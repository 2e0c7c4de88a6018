using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Files;

/// <summary>Writes a file sequentially and leaves holes where the content is zero, because disk images are mostly empty.</summary>
internal sealed class SparseFile : IDisposable
{
    /// <summary>Callers write blocks of this size, so that holes are aligned with the blocks of the file system.</summary>
    public const int BlockBytes = 64 * 1024;

    /// <summary>Only flushed data can leave the page cache.</summary>
    public const long UnflushedBytesMax = 128 << 20;

    private const int PageBytes = 4096;

    private readonly HostFile _file;
    private bool _isClosed;
    private long _unflushed;

    /// <summary>Opens or creates the file, and continues at its end.</summary>
    public SparseFile(string path)
        : this(Host.Files.Open(path, OpenMode.Create, followsLinks: true))
    {
    }

    /// <param name="file">An open file, which this object closes.</param>
    public SparseFile(HostFile file)
    {
        _file = file;
        Length = file.Length;
    }

    public long Length { get; private set; }

    public HostFile Handle => _file;

    /// <summary>False for disks, whose guests have caches of their own.</summary>
    public bool IsCached { get; init; } = true;

    public void Write(ReadOnlySpan<byte> content)
    {
        if (content.ContainsAnyExcept((byte)0))
        {
            _file.WriteAt(content, Length);
            if (!IsCached)
            {
                LeaveCache(content.Length);
            }
        }

        Length += content.Length;
    }

    /// <summary>Leaves a hole for each page of zeros, so that a copy needs no more space than its source.</summary>
    public void WritePages(ReadOnlySpan<byte> content)
    {
        int from = 0;
        for (int at = 0; at + PageBytes <= content.Length; at += PageBytes)
        {
            if (!content.Slice(at, PageBytes).ContainsAnyExcept((byte)0))
            {
                Write(content[from..at]);
                Skip(PageBytes);
                from = at + PageBytes;
            }
        }

        Write(content[from..]);
    }

    /// <summary>Leaves a hole of the given length.</summary>
    public void Skip(long bytes) => Length += bytes;

    public void Clear()
    {
        _file.SetLength(0);
        Length = 0;
    }

    /// <exception cref="RefusedException">InvalidArgument: the disk would shrink. A user may also have replaced its file by a larger one.</exception>
    public static void CheckGrowth(long length, long bytes)
    {
        if (bytes < length)
        {
            throw Errors.Invalid(
                $"the disk has {DiskSpace.Text(length)} and can only grow, not shrink to {DiskSpace.Text(bytes)}",
                Remedy.Run("kctl set vm --help"));
        }
    }

    /// <summary>Enlarges a file. The new part is a hole.</summary>
    /// <exception cref="RefusedException">InvalidArgument: the file is longer, or the file system supports no file of this length.</exception>
    public static void SetLength(HostFile file, long bytes)
    {
        CheckGrowth(file.Length, bytes);
        try
        {
            file.SetLength(bytes);
        }
        catch (ArgumentException)
        {
            // .NET reports EFBIG of ftruncate(2) as a wrong argument.
            throw Errors.Invalid(
                $"the file system of this node supports no disk of {DiskSpace.Text(bytes)}",
                Remedy.Declare("kctl create vm --help"), "ext4 supports up to 16 TiB, and a bare number after --disk is GiB");
        }
    }

    /// <summary>Sets the full length of the file and flushes it to disk.</summary>
    public void Flush()
    {
        SetLength(_file, Length);
        _file.Sync();
        if (!IsCached)
        {
            _file.Uncache();
        }
    }

    /// <summary>Sets the length, so that a hole at the end is kept and a download can continue there.</summary>
    public void Dispose()
    {
        if (!_isClosed)
        {
            _isClosed = true;
            using (_file)
            {
                _file.SetLength(Length);
            }
        }
    }

    private void LeaveCache(int written)
    {
        _file.NoteCopied(written);
        if ((_unflushed += written) >= UnflushedBytesMax)
        {
            _unflushed = 0;
            _file.Sync(isDataOnly: true);
        }
    }
}
