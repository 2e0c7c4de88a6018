using Kcore.Daemon.Platform;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>Reads all data of the disks of one VM, to find unreadable blocks. A guest may use the disks meanwhile.</summary>
internal sealed class DiskScrub
{
    private const int PieceBytes = 1 << 20;

    /// <summary>The piece at which the last run has ended. The next run tries it first, so a lasting error costs only one read.</summary>
    private Piece? _last;

    /// <summary>Reads a part of a disk from its drive, bypassing the page cache.</summary>
    /// <exception cref="IOException">The part cannot be read.</exception>
    public static async Task ReadAsync(Disk disk, long at, Memory<byte> buffer, CancellationToken token)
    {
        await using HostFile file = Open(disk);
        await file.ReadAtAsync(buffer, at, token);
    }

    /// <param name="pace">Null is no limit.</param>
    /// <exception cref="IOException">A disk is missing, or has an unreadable block.</exception>
    public async Task RunAsync(DiskSet disks, SendingPace? pace, CancellationToken token)
    {
        byte[] buffer = new byte[PieceBytes];
        Piece? last = _last;
        if (last is not null && disks.Contains(last.Disk))
        {
            await ReadAsync(last.Disk, last.At, buffer, token);
        }

        foreach (Disk disk in disks)
        {
            await using HostFile file = Open(disk);
            foreach ((long from, long to) in file.DataRanges())
            {
                for (long at = from; at < to; at += PieceBytes)
                {
                    _last = new Piece(disk, at);
                    int bytes = await file.ReadAtAsync(buffer.AsMemory(0, (int)Math.Min(PieceBytes, to - at)), at, token);
                    file.NoteCopied(bytes);
                    await (pace?.WaitAsync(bytes, token) ?? Task.CompletedTask);
                }
            }

            file.Uncache();
        }
    }

    private static HostFile Open(Disk disk)
    {
        HostFile file = Host.Files.Open(disk.Path, OpenMode.Read, followsLinks: true);
        file.Uncache();
        return file;
    }

    private sealed record Piece(Disk Disk, long At);
}
