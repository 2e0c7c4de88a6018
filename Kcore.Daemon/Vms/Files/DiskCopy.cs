using Kcore.Contracts;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Files;

/// <summary>
/// Copies a cached image to the disk of a VM and enlarges it. On file systems that share blocks between files (XFS, btrfs), the copy takes no time or space. On
/// others, only the parts with data are copied.
/// </summary>
internal static class DiskCopy
{
    private const int BlockBytes = 1024 * 1024;

    /// <exception cref="IOException">A file cannot be read or written. <see cref="DiskSpace"/> recognises a full disk.</exception>
    public static async Task RunAsync(string image, string disk, long sizeBytes, Action<TransferProgress>? progress, CancellationToken token)
    {
        using HostFile source = Host.Files.Open(image, OpenMode.Read, followsLinks: true);
        using var target = new SparseFile(disk);
        target.Clear();
        if (!TryShare(source, target))
        {
            long data = source.DataRanges().Sum(p => p.To - p.From);
            DiskSpace.Check(Path.GetDirectoryName(disk)!, "the disk of the VM", data);
            await CopyDataAsync(source, target, progress, token);
        }

        target.Skip(sizeBytes - target.Length);
        target.Flush();
    }

    /// <summary>Makes an empty file equal to another one, which may be written meanwhile: it is copied as it is at one moment.</summary>
    /// <returns>False if the file system cannot share blocks between files.</returns>
    public static bool TryShare(HostFile source, SparseFile target)
    {
        if (!target.Handle.TryShare(source))
        {
            return false;
        }

        target.Skip(target.Handle.Length);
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
