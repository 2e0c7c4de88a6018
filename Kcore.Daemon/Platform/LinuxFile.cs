using System.Runtime.InteropServices;
using Kcore.Transfers.Formats;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Platform;

/// <param name="file">Closed with this object.</param>
internal sealed class LinuxFile(SafeFileHandle file) : HostFile
{
    /// <summary>ENXIO: there is no data behind the offset.</summary>
    private const int NoDevice = 6;

    // FICLONERANGE in linux/fs.h: _IOW(0x94, 13, struct file_clone_range)
    private const nuint ShareBlocks = 0x4020940d;

    // SEEK_DATA and SEEK_HOLE in unistd.h
    private const int SeekData = 3;

    private const int SeekHole = 4;

    /// <summary>FALLOC_FL_KEEP_SIZE and FALLOC_FL_PUNCH_HOLE for fallocate(2).</summary>
    private const int MakeHole = 1 | 2;

    /// <summary>POSIX_FADV_DONTNEED.</summary>
    private const int DontNeed = 4;

    public override long Length => RandomAccess.GetLength(file);

    private int Descriptor => (int)file.DangerousGetHandle();

    public override void SetLength(long value) => RandomAccess.SetLength(file, value);

    public override int ReadAt(Span<byte> buffer, long at) => RandomAccess.Read(file, buffer, at);

    public override ValueTask<int> ReadAtAsync(Memory<byte> buffer, long at, CancellationToken token) => RandomAccess.ReadAsync(file, buffer, at, token);

    public override void WriteAt(ReadOnlySpan<byte> buffer, long at) => RandomAccess.Write(file, buffer, at);

    public override bool TryClear(long at, long bytes) => bytes == 0 || Allocate(file, MakeHole, at, bytes) == 0;

    public override bool TryShare(HostFile source, long at, long bytes)
    {
        // The members of struct file_clone_range: the source, its offset, the length, and the offset in this file.
        long[] range = [((LinuxFile)source).Descriptor, at, bytes, at];
        return Control(file, ShareBlocks, range) == 0;
    }

    public override bool IsHole(long at, long bytes)
    {
        long data = Seek(file, at, SeekData);
        return data < 0 ? Marshal.GetLastPInvokeError() == NoDevice && at + bytes <= RandomAccess.GetLength(file) : data >= at + bytes;
    }

    public override List<(long From, long To)> DataRanges()
    {
        long length = RandomAccess.GetLength(file);
        List<(long From, long To)> parts = [];
        for (long at = 0; at < length;)
        {
            long from = Seek(file, at, SeekData);
            if (from < 0)
            {
                if (Marshal.GetLastPInvokeError() == NoDevice)
                {
                    break;
                }

                // The file system does not support the query, so treat the whole file as data.
                return [(0, length)];
            }

            at = Seek(file, from, SeekHole);
            parts.Add((from, at < 0 ? length : at));
            at = at < 0 ? length : at;
        }

        return parts;
    }

    public override void SetLastWrite(DateTime utc) => File.SetLastWriteTimeUtc(file, utc);

    public override void Sync(bool isDataOnly = false)
    {
        if (isDataOnly)
        {
            FileSync.FlushData(file);
        }
        else
        {
            FileSync.Flush(file);
        }
    }

    public override void Uncache() => _ = Advise(file, 0, 0, DontNeed);

    protected override void Dispose(bool disposing)
    {
        file.Dispose();
        base.Dispose(disposing);
    }

    // LibraryImport would generate unsafe code, which only Kcore.Netlink may contain. Marshalling these parameters is trivial.
    [DllImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static extern int Control(SafeFileHandle file, nuint request, long[] argument);

    [DllImport("libc", EntryPoint = "lseek", SetLastError = true)]
    private static extern long Seek(SafeFileHandle file, long offset, int whence);

    [DllImport("libc", EntryPoint = "posix_fadvise")]
    private static extern int Advise(SafeFileHandle file, long at, long bytes, int advice);

    [DllImport("libc", EntryPoint = "fallocate", SetLastError = true)]
    private static extern int Allocate(SafeFileHandle file, int mode, long at, long bytes);
}
