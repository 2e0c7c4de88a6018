using Kcore.Contracts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Replication;

/// <summary>
/// Copies a disk from its file. If a guest uses the disk, the caller must track its writes in a bitmap, and name the state after it.
/// </summary>
internal static class StoppedDisk
{
    /// <summary>How long the copy may make no progress. Flushing it takes longest.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    /// <param name="stamp">The <see cref="Running.DiskStamp"/> of the disk before this call. The other node stores it after the flush.</param>
    /// <exception cref="IOException">The disk cannot be read, or the other node has failed.</exception>
    public static Task CopyAsync(
        Disk disk, string stamp, Stream connection, SendingPace? pace, Action<TransferProgress> report, TimeProvider time,
        CancellationToken token, BlockSaving saving = BlockSaving.None) => SendAsync(
        disk, stamp, connection, pace, report, time,
        (sender, file, t) => sender.UpdateAsync(PartsOf(file), saving, () => Task.FromResult(new RangeSet([])), t),
        token);

    /// <summary>Copies only some ranges. The copy must have the rest of the named state already.</summary>
    /// <inheritdoc cref="CopyAsync" path="/exception"/>
    public static Task CopyRangesAsync(
        Disk disk, RangeSet ranges, string state, Stream connection, Action<TransferProgress> report, TimeProvider time,
        CancellationToken token) => SendAsync(
        disk, state, connection, pace: null, report, time,
        (sender, _, t) => sender.SendAsync(ranges.All.Select(r => new DiskPart(r.From, r.Bytes, IsZero: false)), compares: false, t),
        token);

    private static async Task SendAsync(
        Disk disk, string state, Stream connection, SendingPace? pace, Action<TransferProgress> report, TimeProvider time,
        Func<DiskSender, HostFile, CancellationToken, Task> send, CancellationToken token)
    {
        using var limit = new TimeLimit(Timeout, time, token);
        await using HostFile file = Host.Files.Open(disk.Path, OpenMode.Read);

        // Otherwise a power cut could change the content of the disk, and leave its stamp.
        file.Sync();

        // QEMU bypasses the page cache, so a page that was read during one of its writes can be stale.
        file.Uncache();
        try
        {
            ReplicationClient to = await ReplicationClient.ConnectAsync(connection, limit.Token);
            if (to.Bytes != file.Length)
            {
                throw new IOException($"the disk has {file.Length} bytes, and its copy {to.Bytes}");
            }

            await send(new DiskSender(disk, ReadAsync, to, pace, report), file, limit.Token);
            file.Uncache();
            await to.CheckpointAsync(state, limit.Token);
        }
        catch (Exception e) when (e is EndOfStreamException or InvalidDataException || (e is OperationCanceledException && !token.IsCancellationRequested))
        {
            throw new IOException("the disk was not transferred: the other node has ended the connection, or does not answer", e);
        }

        async ValueTask ReadAsync(long at, Memory<byte> data)
        {
            limit.Restart();
            file.Position = at;
            await file.ReadExactlyAsync(data, limit.Token);
            file.NoteCopied(data.Length);
        }
    }

    private static IEnumerable<DiskPart> PartsOf(HostFile file)
    {
        long at = 0;
        foreach ((long from, long end) in file.DataRanges().Append((file.Length, file.Length)))
        {
            yield return new DiskPart(at, from - at, IsZero: true);
            yield return new DiskPart(from, end - from, IsZero: false);
            at = end;
        }
    }
}
