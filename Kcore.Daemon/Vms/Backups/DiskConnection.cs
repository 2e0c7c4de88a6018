using System.Diagnostics.CodeAnalysis;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Backups;

/// <summary>A new connection to the NBD server of a disk. It can be used for one call.</summary>
/// <param name="file">The disk, whose data must not stay in the page cache. Null for the disk of a running guest, because QEMU bypasses the cache.</param>
/// <param name="token">Cancelled when the disk cannot be used any more.</param>
[SuppressMessage("Design", "CA1001", Justification = "The caller closes the connection.")]
internal sealed class DiskConnection(Stream server, HostFile? file, CancellationToken token)
{
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromMinutes(5);

    private readonly WatchedConnection _reading = new(server);

    /// <summary>
    /// Whether the server has ended the connection while the disk was read. QEMU does so after a failed read, and sends no error
    /// (nbd_co_send_sparse_read in nbd/server.c).
    /// </summary>
    public bool WasDropped => _reading.HasEnded && !token.IsCancellationRequested;

    /// <summary>Lets a client read the disk until it disconnects, or until the file is too short.</summary>
    /// <param name="pace">Null is no limit.</param>
    public Task SendAsync(Disk disk, Stream client, SendingPace? pace) => Splice.RunAsync(_reading, client, token, (bytes, ended) =>
    {
        ShortDisk.ThrowIfAny(disk);
        return CopiedAsync(bytes, pace, ended);
    });

    /// <summary>Lets a client write the disk until it disconnects.</summary>
    /// <inheritdoc cref="SendAsync"/>
    public Task ReceiveAsync(Stream client, SendingPace? pace) => Splice.RunAsync(client, server, token, (bytes, ended) => CopiedAsync(bytes, pace, ended));

    /// <summary>Reads the whole disk and sends its <see cref="SumStream"/>, unless the server knows what has changed.</summary>
    /// <param name="since">As for <see cref="NbdClient"/>.</param>
    /// <param name="key">As for <see cref="BlockSum"/>.</param>
    /// <param name="accept">Returns the connection to the client.</param>
    /// <param name="pace">Counts the bytes that are read, because guests use the same disk. Null is no limit.</param>
    /// <exception cref="IOException">The disk cannot be read, or the client has disconnected.</exception>
    public async Task SendSumsAsync(string export, string? since, UInt128 key, Func<Task<Stream>> accept, SendingPace? pace)
    {
        // The NBD client blocks its thread. Closing the stream ends its wait.
        await using CancellationTokenRegistration closing = token.Register(server.Dispose);
        try
        {
            var disk = new NbdClient(_reading, export, since);
            if (disk.HasChanges)
            {
                return;
            }

            using var sum = new BlockSum(key);
            Stream client = await accept();
            await WriteAsync(client, SumStream.Greeting.ToArray());
            foreach ((long at, ReadOnlyMemory<byte> data) in disk.ReadBlocks(disk.DataBlocks(0, disk.Size)))
            {
                await WriteAsync(client, SumStream.FrameOf(sum, at, data.Span));
                await CopiedAsync(data.Length, pace, token);
                await Task.Yield();
            }

            await WriteAsync(client, [SumStream.End]);
        }
        catch (Exception e) when (e is InvalidDataException or ObjectDisposedException)
        {
            throw new IOException(e.Message, e);
        }
    }

    /// <summary>Copies the data of the disk to an empty file. The caller flushes it.</summary>
    /// <param name="copied">Receives the number of bytes after each piece, and may end the copy with an exception.</param>
    /// <exception cref="IOException">The disk cannot be read, or the file cannot be written.</exception>
    /// <exception cref="OperationCanceledException">The disk cannot be used any more, for example because it was detached.</exception>
    public Task CopyAsync(Disk disk, SparseFile target, Action<long> copied, SendingPace? pace) => ReadAsync(disk, null, async from =>
    {
        foreach ((long at, ReadOnlyMemory<byte> data) in from.ReadBlocks(from.DataBlocks(0, from.Size)))
        {
            ShortDisk.ThrowIfAny(disk);
            target.Skip(at - target.Length);
            target.WritePages(data.Span);
            copied(data.Length);
            await CopiedAsync(data.Length, pace, token);
            await Task.Yield();
        }

        // A lost end of the file looks like a hole.
        ShortDisk.ThrowIfAny(disk);
        target.Skip(from.Size - target.Length);
    });

    /// <summary>Overwrites the blocks of a file that <see cref="DiskPoint.ExportChangesAsync"/> names with those of the moment.</summary>
    /// <inheritdoc cref="CopyAsync"/>
    public Task UndoChangesAsync(Disk disk, HostFile target, Action<long> copied) => ReadAsync(disk, DiskPoint.Moment, async from =>
    {
        foreach ((long at, ReadOnlyMemory<byte> data) in from.ReadBlocks(from.ChangedBlocks()))
        {
            for (int offset = 0; offset < data.Length; offset += SparseFile.BlockBytes)
            {
                ReadOnlySpan<byte> block = data.Span[offset..Math.Min(offset + SparseFile.BlockBytes, data.Length)];
                if (block.ContainsAnyExcept((byte)0) || !target.TryClear(at + offset, block.Length))
                {
                    target.WriteAt(block, at + offset);
                }
            }

            target.NoteCopied(data.Length);
            copied(data.Length);
            await Task.Yield();
        }
    });

    private async Task ReadAsync(Disk disk, string? since, Func<NbdClient, Task> read)
    {
        await using CancellationTokenRegistration closing = token.Register(server.Dispose);
        try
        {
            server.ReadTimeout = (int)ReadTimeout.TotalMilliseconds;
            await read(new NbdClient(_reading, disk.Export, since));
        }
        catch (Exception e) when (e is InvalidDataException or ObjectDisposedException || token.IsCancellationRequested)
        {
            token.ThrowIfCancellationRequested();
            throw new IOException(e.Message, e);
        }

        token.ThrowIfCancellationRequested();
    }

    private async Task WriteAsync(Stream client, byte[] bytes)
    {
        await client.WriteAsync(bytes, token);
        await client.FlushAsync(token);
    }

    private Task CopiedAsync(int bytes, SendingPace? pace, CancellationToken ended)
    {
        file?.NoteCopied(bytes);
        return pace?.WaitAsync(bytes, ended) ?? Task.CompletedTask;
    }
}
