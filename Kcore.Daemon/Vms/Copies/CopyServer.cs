using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Copies;

/// <summary>Lets the node of a protected VM write the copy of its disk, by the protocol NBD (<see cref="CopyProtocol"/>).</summary>
/// <param name="disk">A raw file, open for reading and writing.</param>
/// <param name="bytes">The size of the disk.</param>
/// <param name="isSound">
/// Whether the copy has everything that was answered since the last synchronization. False if its host has started again, or a write or flush has failed. A mirror whose
/// connection was interrupted then cannot go on, and the other node synchronizes again.
/// </param>
/// <remarks>
/// A copy may have only one connection at a time. Callers end the previous one first, because QEMU repeats a write after it has connected again. If the previous connection
/// still had this write in a buffer, it could overwrite newer data.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no handle to close.")]
internal sealed class CopyServer(HostFile disk, long bytes, bool isSound)
{
    private const int PieceBytes = 256 * 1024;

    private const int StateBytesMax = 255;

    /// <summary>NBD_CMD_FLAG_NO_HOLE.</summary>
    private const ushort KeepsSpace = 2;

    private readonly SemaphoreSlim _replying = new(1);

    /// <summary>For the data of one request at a time.</summary>
    private byte[] _piece = [];

    /// <summary>Why the copy lacks something that was written. Null if it lacks nothing.</summary>
    private IOException? _failure;

    /// <summary>What was written since the last flush while the first update runs. Null afterwards, because a guest then waits for each write.</summary>
    private long? _unflushed;

    private bool _hasCompared;

    /// <summary>Called before a client begins to make the copy equal to the disk. Until it is done, the copy may mix several times.</summary>
    public Action? BeforeUpdate { get; init; }

    /// <summary>Stores the name of the state that was just flushed (<see cref="CopyCommand.Checkpoint"/>).</summary>
    public Action<string>? AfterFlush { get; init; }

    /// <summary>Returns the length of the reply to <see cref="CopyCommand.Sums"/>.</summary>
    public static int SumBytesOf(long length) => (int)((length + BlockSum.BlockBytes - 1) / BlockSum.BlockBytes) * BlockSum.Bytes;

    /// <summary>Serves a client until it disconnects or sends something unknown.</summary>
    /// <exception cref="IOException">
    /// The copy cannot be read, written or flushed. The request was not answered, so the guest on the other node waits until its daemon has acted.
    /// </exception>
    public async Task ServeAsync(Stream client, CancellationToken token)
    {
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task flushing = Task.CompletedTask;
        try
        {
            byte[] header = new byte[CopyRequest.HeaderBytes];
            string? export = await CopyProtocol.OfferAsync(client, bytes, isSound, end.Token);
            if (export == CopyProtocol.Synchronized)
            {
                Use(() => BeforeUpdate?.Invoke());
                _unflushed = 0;
            }

            bool isServed = export is not null;
            while (isServed)
            {
                await client.ReadExactlyAsync(header, end.Token);
                CopyRequest request = CopyRequest.Read(header);
                if (request.Command == CopyCommand.Checkpoint
                    ? request.Length > StateBytesMax
                    : request.At > (ulong)bytes || request.Length > (ulong)bytes - request.At)
                {
                    throw new InvalidDataException("the request exceeds the disk");
                }

                if (request.Command is CopyCommand.Flush or CopyCommand.Checkpoint)
                {
                    byte[] state = new byte[request.DataLength];
                    await client.ReadExactlyAsync(state, end.Token);

                    // Writes that come later do not wait for it.
                    _unflushed = null;
                    await flushing;
                    flushing = FlushAsync(client, request, Encoding.UTF8.GetString(state), end);
                }
                else
                {
                    isServed = request.Command != CopyCommand.Disconnect;
                    await (isServed ? AnswerAsync(client, request, end.Token) : Task.CompletedTask);
                }
            }
        }
        catch (Exception e) when (e is IOException or InvalidDataException or OperationCanceledException)
        {
            // The client has disconnected, the caller has ended the connection, or the disk has failed.
        }
        finally
        {
            await end.CancelAsync();
            await flushing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (_failure is not null)
        {
            throw _failure;
        }

        token.ThrowIfCancellationRequested();
    }

    /// <exception cref="InvalidDataException">The request is unknown.</exception>
    private async Task AnswerAsync(Stream client, CopyRequest request, CancellationToken token)
    {
        switch (request.Command)
        {
            case CopyCommand.Read:
                await ReadAsync(client, request, token);
                return;
            case CopyCommand.Sums:
                byte[] key = new byte[request.DataLength];
                await client.ReadExactlyAsync(key, token);
                await ReplyAsync(client, request, token, SumsOf(request, BinaryPrimitives.ReadUInt128BigEndian(key)));
                return;
            case CopyCommand.Write:
                await WriteAsync(client, request, token);
                break;
            case CopyCommand.Trim:
                // The content is undefined afterwards.
                disk.TryClear((long)request.At, request.Length);
                break;
            case CopyCommand.WriteZeroes:
                Use(() => Clear(request));
                break;
            default:
                throw new InvalidDataException($"unknown request {request.Command}");
        }

        await ReplyAsync(client, request, token);
    }

    private async Task ReadAsync(Stream client, CopyRequest request, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_replying, token);
        byte[] piece = PieceFor(request);
        new CopyReply(0, request.Cookie).Write(piece);
        await client.WriteAsync(piece.AsMemory(0, CopyReply.HeaderBytes), token);
        for (long done = 0; done < request.Length;)
        {
            int length = (int)Math.Min(piece.Length, request.Length - done);
            Read(piece.AsMemory(0, length), (long)request.At + done);
            await client.WriteAsync(piece.AsMemory(0, length), token);
            done += length;
        }

        await client.FlushAsync(token);
    }

    private byte[] SumsOf(CopyRequest request, UInt128 key)
    {
        if (!_hasCompared)
        {
            // After a failed flush, the page cache shows data that the disk does not have.
            Use(() => disk.Sync(isDataOnly: true));
            disk.Uncache();
            _hasCompared = true;
        }

        using var sum = new BlockSum(key);
        byte[] piece = PieceFor(request), sums = new byte[SumBytesOf(request.Length)];
        for (int done = 0; done < request.Length; done += BlockSum.BlockBytes)
        {
            Memory<byte> block = piece.AsMemory(0, (int)Math.Min(BlockSum.BlockBytes, request.Length - done));
            Read(block, (long)request.At + done);
            BinaryPrimitives.WriteUInt128BigEndian(sums.AsSpan(SumBytesOf(done)), sum.Of(block.Span));
        }

        disk.NoteCopied(request.Length);
        return sums;
    }

    private void Read(Memory<byte> into, long at) => Use(() =>
    {
        if (disk.ReadAt(into.Span, at) != into.Length)
        {
            throw new IOException("the file of the copy is too short");
        }
    });

    private async Task WriteAsync(Stream client, CopyRequest request, CancellationToken token)
    {
        // Only complete pieces are written, so that an interrupted request leaves no incomplete sector.
        byte[] piece = PieceFor(request);
        for (long done = 0; done < request.Length;)
        {
            int length = (int)Math.Min(piece.Length, request.Length - done);
            await client.ReadExactlyAsync(piece.AsMemory(0, length), token);
            Use(() => disk.WriteAt(piece.AsSpan(0, length), (long)request.At + done));
            done += length;
        }

        disk.NoteCopied(request.Length);
        if ((_unflushed += request.Length) >= SparseFile.UnflushedBytesMax)
        {
            _unflushed = 0;
            Use(() => disk.Sync(isDataOnly: true));
        }
    }

    private void Clear(CopyRequest request)
    {
        if ((request.Flags & KeepsSpace) == 0 && disk.TryClear((long)request.At, request.Length))
        {
            return;
        }

        byte[] zeros = PieceFor(request);
        Array.Clear(zeros);
        for (long done = 0; done < request.Length; done += zeros.Length)
        {
            disk.WriteAt(zeros.AsSpan(0, (int)Math.Min(zeros.Length, request.Length - done)), (long)request.At + done);
        }
    }

    private byte[] PieceFor(CopyRequest request)
    {
        int length = (int)Math.Clamp(request.Length, CopyReply.HeaderBytes, PieceBytes);
        return _piece = _piece.Length < length ? new byte[length] : _piece;
    }

    private async Task FlushAsync(Stream client, CopyRequest request, string state, CancellationTokenSource end)
    {
        try
        {
            await Task.Factory.StartNew(() => Use(Flush), end.Token, TaskCreationOptions.DenyChildAttach, TaskScheduler.Default);
            await ReplyAsync(client, request, end.Token);
        }
        catch (IOException)
        {
            await end.CancelAsync();
            throw;
        }

        void Flush()
        {
            disk.Sync(isDataOnly: true);
            disk.Uncache();
            if (request.Command == CopyCommand.Checkpoint)
            {
                AfterFlush?.Invoke(state);
            }
        }
    }

    private async Task ReplyAsync(Stream client, CopyRequest request, CancellationToken token, byte[]? data = null)
    {
        byte[] reply = [.. new byte[CopyReply.HeaderBytes], .. data ?? []];
        new CopyReply(0, request.Cookie).Write(reply);
        using Turn turn = await Turn.TakeAsync(_replying, token);
        await client.WriteAsync(reply, token);
        await client.FlushAsync(token);
    }

    /// <summary>Uses the disk, and remembers a failure.</summary>
    private void Use(Action use)
    {
        try
        {
            use();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _failure = e as IOException ?? new IOException(e.Message, e);
            throw _failure;
        }
    }
}
