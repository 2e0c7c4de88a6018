using System.Buffers;
using Kcore.Contracts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Moves;

namespace Kcore.Daemon.Vms.Protection;

/// <summary>Copies a disk that no hypervisor uses. <see cref="DiskMirror"/> copies those of a running guest.</summary>
internal static class StoppedDisk
{
    /// <summary>How long the copy may make no progress. Flushing it takes longest.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    /// <param name="stamp">The <see cref="Running.DiskStamp"/> of the disk before this call. The other node stores it after the flush.</param>
    /// <exception cref="IOException">The disk cannot be read, or the other node has failed.</exception>
    public static async Task CopyAsync(
        Disk disk, string stamp, PeerConnection connection, Action<TransferProgress> report, TimeProvider time, CancellationToken token)
    {
        using var limit = new TimeLimit(Timeout, time, token);
        await using HostFile file = Host.Files.Open(disk.Path, OpenMode.Read);

        // Otherwise a power cut could change the content of the disk, and leave its stamp.
        file.Sync();
        byte[] piece = ArrayPool<byte>.Shared.Rent(DiskStream.MaxPiece);
        try
        {
            CopyClient to = await CopyClient.ConnectAsync(connection.Stream, limit.Token);
            if (to.Bytes != file.Length)
            {
                throw new IOException($"the disk has {file.Length} bytes, and its copy {to.Bytes}");
            }

            long at = 0;
            foreach ((long from, long end) in file.DataRanges().Append((to.Bytes, to.Bytes)))
            {
                await to.WriteZeroesAsync(at, from - at, limit.Token);
                for (file.Position = at = from; at < end; at = file.Position)
                {
                    Memory<byte> data = piece.AsMemory(0, (int)Math.Min(DiskStream.MaxPiece, end - at));
                    await file.ReadExactlyAsync(data, limit.Token);
                    await (data.Span.ContainsAnyExcept((byte)0) ? to.WriteAsync(at, data, limit.Token) : to.WriteZeroesAsync(at, data.Length, limit.Token));
                    limit.Restart();
                    report(new TransferProgress(disk.IsBoot ? "disk" : $"disk {disk.Name}", file.Position, to.Bytes));
                }
            }

            await to.CheckpointAsync(stamp, limit.Token);
        }
        catch (Exception e) when (e is EndOfStreamException or InvalidDataException || (e is OperationCanceledException && !token.IsCancellationRequested))
        {
            throw new IOException("the disk was not copied: the other node has ended the connection, or does not answer", e);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(piece);
        }
    }
}
