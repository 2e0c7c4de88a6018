using Kcore.Contracts;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Files;

/// <summary>
/// Copies a file of this node. On file systems that share blocks between files (XFS, btrfs), the copy takes no space. On others, only the
/// parts with data are copied.
/// </summary>
internal static class DiskCopy
{
    private const int BlockBytes = 1024 * 1024;

    /// <summary>Sharing takes time for each extent, and a guest cannot write meanwhile. A piece has at most 1,024 extents.</summary>
    private const long PieceBytes = 4 * 1024 * 1024;

    /// <summary>Copies a cached image to the disk of a VM, and enlarges it.</summary>
    /// <exception cref="IOException">A file cannot be read or written. <see cref="DiskSpace"/> recognises a full disk.</exception>
    public static async Task RunAsync(string image, string disk, long sizeBytes, Action<TransferProgress>? progress, CancellationToken token)
    {
        using HostFile source = Host.Files.Open(image, OpenMode.Read, followsLinks: true);
        using var target = new SparseFile(disk);
        target.Clear();
        if (!await TryShareAsync(source, target, shared: null, token))
        {
            long data = source.DataRanges().Sum(p => p.To - p.From);
            DiskSpace.Check(Path.GetDirectoryName(disk)!, "the disk of the VM", data);
            await CopyDataAsync(source, target, progress, token);
        }

        target.Skip(sizeBytes - target.Length);
        target.Flush();
    }

    /// <summary>Tries the first block. The target stays empty.</summary>
    public static bool CanShare(HostFile source, SparseFile target)
    {
        bool canShare = source.Length > 0 && target.Handle.TryShare(source, 0, Math.Min(source.Length, SparseFile.BlockBytes));
        target.Clear();
        return canShare;
    }

    /// <summary>Makes an empty file share the blocks of another one. If that is written meanwhile, each piece has its own moment.</summary>
    /// <param name="shared">Receives the number of bytes after each piece.</param>
    /// <returns>False if the file system refuses. The target is then empty.</returns>
    public static async Task<bool> TryShareAsync(HostFile source, SparseFile target, Action<long>? shared, CancellationToken token)
    {
        long length = source.Length, next = 0;
        foreach ((long from, long to) in source.DataRanges())
        {
            for (next = Math.Max(next, from / PieceBytes * PieceBytes); next < Math.Min(to, length); next += PieceBytes)
            {
                token.ThrowIfCancellationRequested();
                long bytes = Math.Min(PieceBytes, length - next);
                if (!target.Handle.TryShare(source, next, bytes))
                {
                    target.Clear();
                    return false;
                }

                shared?.Invoke(bytes);
                await Task.Yield();
            }
        }

        target.Skip(length);
        return true;
    }

    /// <summary>Copies the parts of a file that are not holes.</summary>
    public static async Task CopyDataAsync(HostFile source, SparseFile target, Action<TransferProgress>? progress, CancellationToken token)
    {
        List<(long From, long To)> parts = source.DataRanges();
        long total = parts.Sum(p => p.To - p.From);
        byte[] block = new byte[BlockBytes];
        long done = 0;
        foreach ((long from, long to) in parts)
        {
            target.Skip(from - target.Length);
            while (target.Length < to)
            {
                int count = await source.ReadAtAsync(block.AsMemory(0, (int)Math.Min(block.Length, to - target.Length)), target.Length, token);
                if (count == 0)
                {
                    throw new EndOfStreamException("the image became shorter while it was copied");
                }

                WriteBlocks(target, block.AsSpan(0, count));
                done += count;
                progress?.Invoke(new TransferProgress("disk", done, total));
            }
        }
    }

    /// <summary>Writes data, but leaves holes where blocks contain only zeros.</summary>
    public static void WriteBlocks(SparseFile target, ReadOnlySpan<byte> content)
    {
        for (; content.Length > SparseFile.BlockBytes; content = content[SparseFile.BlockBytes..])
        {
            target.Write(content[..SparseFile.BlockBytes]);
        }

        target.Write(content);
    }
}
