using System.Buffers;
using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Replication;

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
internal sealed class ReplicationServer(HostFile disk, long bytes, bool isSound)
{
    /// <summary>The number of written bytes between two calls of <see cref="CheckSpace"/>.</summary>
    private const int UncheckedBytesMax = 512 * 1024;

    /// <summary>NBD_CMD_FLAG_NO_HOLE.</summary>
    private const ushort KeepsSpace = 2;

    private static readonly byte[] Zeros = new byte[RequestReader.PieceBytes];

    private readonly SemaphoreSlim _replying = new(1);
    private readonly RequestReader _requests = new(bytes);

    /// <summary>The replies to the requests that have arrived together.</summary>
    private readonly ArrayBufferWriter<byte> _replies = new();

    private Task _flushing = Task.CompletedTask;
    private Task _flushingEarly = Task.CompletedTask;

    /// <summary>Why the copy lacks something that was written. Null if it lacks nothing.</summary>
    private IOException? _failure;

    /// <summary>What was written since the last flush while the first update runs. Null afterwards, because a guest then waits for each write.</summary>
    private long? _unflushed;

    private long _unchecked;

    /// <summary>For one block at a time. Null until the first comparison.</summary>
    private byte[]? _block;

    /// <summary>The data of the copy that was not saved yet. Null until an update saves blocks, before its first write.</summary>
    private RangeSet? _unsaved;

    /// <summary>Whether the client may only ask for checksums.</summary>
    public bool IsReadOnly { get; init; }

    /// <summary>Null if the client may not ask to save blocks.</summary>
    public IBlockKeeper? Keeper { get; init; }

    /// <summary>
    /// Called before a client can write. The argument is true if it begins to make the copy equal to the disk. Until that is done, the copy may mix
    /// several times.
    /// </summary>
    public Action<bool>? BeforeWrites { get; init; }

    /// <summary>Stores the name of the state that was just flushed (<see cref="CopyCommand.Checkpoint"/>).</summary>
    public Action<string>? AfterFlush { get; init; }

    /// <summary>Called between writes. An <see cref="IOException"/> counts as a failed write.</summary>
    public Action? CheckSpace { get; init; }

    private CopyFlusher Flusher => field ??= new CopyFlusher(() => Use(() => disk.Sync(isDataOnly: true)));

    /// <summary>Returns the length of the reply to <see cref="CopyCommand.Sums"/>.</summary>
    public static int SumBytesOf(long length) => (int)((length + BlockSum.BlockBytes - 1) / BlockSum.BlockBytes) * BlockSum.Bytes;

    /// <summary>Serves a client until it disconnects or sends something unknown.</summary>
    /// <exception cref="IOException">
    /// The copy cannot be read, written or flushed. The request was not answered, so the guest on the other node waits until its daemon has acted.
    /// </exception>
    public async Task ServeAsync(Stream client, CancellationToken token)
    {
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(token);
        try
        {
            if (await CopyProtocol.OfferAsync(client, bytes, isSound, end.Token) is { } export)
            {
                if (!IsReadOnly)
                {
                    Use(() => BeforeWrites?.Invoke(export == CopyProtocol.Synchronized));
                    _unflushed = export == CopyProtocol.Synchronized ? 0 : null;
                }

                await Host.Current.PumpAsync(new StreamPump(client, RequestReader.BufferBytes, received => AnswerAsync(client, received, end)), end.Token);
            }
        }
        catch (Exception e) when (e is IOException or InvalidDataException or OperationCanceledException)
        {
            // The client has disconnected, the caller has ended the connection, or the disk has failed.
        }
        finally
        {
            await end.CancelAsync();
            await Task.WhenAll(_flushing, _flushingEarly).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (_failure is not null)
        {
            throw _failure;
        }

        token.ThrowIfCancellationRequested();
    }

    private async ValueTask<int> AnswerAsync(Stream client, ReadOnlyMemory<byte> received, CancellationTokenSource end)
    {
        ReadOnlyMemory<byte> rest = received;
        while (_requests.TryRead(ref rest, out RequestPiece piece))
        {
            if (piece.Request.Command == CopyCommand.Keep && Keeper is not null)
            {
                // Not in Use: a copy that has failed is overwritten, together with the block that could not be saved.
                Keep(piece.Request, Keeper);
                new CopyReply(0, piece.Request.Cookie).Write(_replies);
                continue;
            }

            if (IsReadOnly && piece.Request.Command != CopyCommand.Sums)
            {
                throw new InvalidDataException("the connection is only for checksums");
            }

            if (piece.Request.Command is CopyCommand.Flush or CopyCommand.Checkpoint)
            {
                // Writes that come later do not wait for a slow flush.
                _unflushed = null;
                await SendRepliesAsync(client, end.Token);
                await _flushing;
                string state = Encoding.UTF8.GetString(piece.Data.Span);
                _flushing = EndIfFailsAsync(AnswerFlushAsync(client, piece.Request, state, end.Token), end);
            }
            else
            {
                Use(() => Perform(piece));
                Flusher.NoteRequest();
            }
        }

        await SendRepliesAsync(client, end.Token);
        if (!IsReadOnly && Flusher.IsFlushExpected)
        {
            await _flushingEarly;
            _flushingEarly = EndIfFailsAsync(Flusher.FlushEarlyAsync(), end);
        }

        return received.Length - rest.Length;
    }

    /// <exception cref="InvalidDataException">The client disconnects, or the request is unknown.</exception>
    private void Perform(RequestPiece piece)
    {
        CopyRequest request = piece.Request;
        byte[] sums = [];
        switch (request.Command)
        {
            case CopyCommand.Sums:
                sums = SumsOf(request, BinaryPrimitives.ReadUInt128BigEndian(piece.Data.Span));
                break;
            case CopyCommand.Write:
                Write(piece.Data.Span, (long)request.At);
                break;
            case CopyCommand.Trim:
                Trim((long)request.At, request.Length);
                break;
            case CopyCommand.WriteZeroes:
                Clear(request);
                break;
            default:
                throw new InvalidDataException($"unexpected request {request.Command}");
        }

        if (piece.IsLast)
        {
            new CopyReply(0, request.Cookie).Write(_replies);
            _replies.Write(sums);
        }
    }

    private void Keep(CopyRequest request, IBlockKeeper keeper)
    {
        var range = new DiskRange((long)request.At, (long)request.At + request.Length);
        if (IsReadOnly)
        {
            keeper.Add(ReadBlock(range.From, Math.Min(range.Bytes, BlockSum.BlockBytes)), range.From);
        }
        else
        {
            KeepData(range, keeper, isOptional: (request.Flags & CopyRequest.Optional) != 0);
        }

        if ((request.Flags & CopyRequest.Flushes) != 0)
        {
            keeper.Flush();
        }
    }

    /// <summary>An update also names all holes of the disk. So this skips zeros, and blocks that the copy has lost anyway.</summary>
    private void KeepData(DiskRange range, IBlockKeeper keeper, bool isOptional)
    {
        _unsaved ??= new RangeSet(disk.DataRanges().Select(data => new DiskRange(data.From, data.To)));
        long at = range.From;
        foreach (DiskRange data in _unsaved.Remove(range).Select(found => found.InWholeBlocks(bytes)).OrderBy(found => found.From))
        {
            for (at = Math.Max(at, data.From); at < data.To; at += BlockSum.BlockBytes)
            {
                Span<byte> block = ReadUnlessBad(at, Math.Min(BlockSum.BlockBytes, data.To - at));
                if (!block.ContainsAnyExcept((byte)0))
                {
                    continue;
                }

                if (!isOptional)
                {
                    keeper.Add(block, at);
                }
                else if (!keeper.TryAdd(block, at))
                {
                    return;
                }
            }
        }
    }

    private byte[] SumsOf(CopyRequest request, UInt128 key)
    {
        if (_block is null)
        {
            _block = new byte[BlockSum.BlockBytes];

            // After a failed flush, the page cache shows data that the disk does not have.
            disk.Sync(isDataOnly: true);
            disk.Uncache();
        }

        byte[] sums = new byte[SumBytesOf(request.Length)];
        if (disk.IsHole((long)request.At, request.Length))
        {
            return sums;
        }

        using var sum = new BlockSum(key);
        for (int done = 0; done < request.Length; done += BlockSum.BlockBytes)
        {
            Span<byte> block = ReadUnlessBad((long)request.At + done, Math.Min(BlockSum.BlockBytes, request.Length - done));
            BinaryPrimitives.WriteUInt128BigEndian(sums.AsSpan(SumBytesOf(done)), sum.Of(block));
        }

        disk.NoteCopied(request.Length);
        return sums;
    }

    /// <summary>For an update, an unreadable block is empty, so that it is overwritten. A drive then replaces its bad sector.</summary>
    private Span<byte> ReadUnlessBad(long at, long length)
    {
        try
        {
            return ReadBlock(at, length);
        }
        catch (IOException e) when (!IsReadOnly && DriveErrors.FaultIn(e) is not null)
        {
            return [];
        }
    }

    private Span<byte> ReadBlock(long at, long length)
    {
        Span<byte> block = (_block ??= new byte[BlockSum.BlockBytes]).AsSpan(0, (int)length);
        return disk.ReadAt(block, at) == length ? block : throw new IOException("the file of the copy is too short");
    }

    private void Write(ReadOnlySpan<byte> data, long at)
    {
        if (at + data.Length == bytes && disk.Length < bytes)
        {
            // This write would give the file its size back, and nothing would show what it has lost.
            throw new IOException("the file of the copy is too short");
        }

        disk.WriteAt(data, at);
        disk.NoteCopied(data.Length);
        if ((_unchecked += data.Length) >= UncheckedBytesMax)
        {
            _unchecked = 0;
            CheckSpace?.Invoke();
        }

        if ((_unflushed += data.Length) >= SparseFile.UnflushedBytesMax)
        {
            _unflushed = 0;
            disk.Sync(isDataOnly: true);
        }
    }

    /// <summary>Leaves zeros, as on the other node. On a file system that cannot punch holes, the file does not grow by them.</summary>
    private void Trim(long at, long length)
    {
        if (disk.TryClear(at, length))
        {
            return;
        }

        byte[] piece = new byte[Zeros.Length];
        for (long done = 0; done < length; done += piece.Length)
        {
            int read = disk.ReadAt(piece.AsSpan(0, (int)Math.Min(piece.Length, length - done)), at + done);
            if (piece.AsSpan(0, read).ContainsAnyExcept((byte)0))
            {
                Write(Zeros.AsSpan(0, read), at + done);
            }
        }
    }

    private void Clear(CopyRequest request)
    {
        if ((request.Flags & KeepsSpace) == 0 && disk.TryClear((long)request.At, request.Length))
        {
            return;
        }

        for (long done = 0; done < request.Length; done += Zeros.Length)
        {
            Write(Zeros.AsSpan(0, (int)Math.Min(Zeros.Length, request.Length - done)), (long)request.At + done);
        }
    }

    private async Task AnswerFlushAsync(Stream client, CopyRequest request, string state, CancellationToken token)
    {
        bool isCheckpoint = request.Command == CopyCommand.Checkpoint;
        await Flusher.FlushAsync(isOfGuest: !isCheckpoint);
        if (isCheckpoint)
        {
            await Task.Factory.StartNew(() => Use(StoreState), token, TaskCreationOptions.DenyChildAttach, TaskScheduler.Default);
        }

        var reply = new ArrayBufferWriter<byte>(CopyReply.HeaderBytes);
        new CopyReply(0, request.Cookie).Write(reply);
        await SendAsync(client, reply.WrittenMemory, token);

        void StoreState()
        {
            disk.Uncache();
            AfterFlush?.Invoke(state);
        }
    }

    /// <summary>A failed flush ends the connection at once, because only the caller can store that the copy lacks writes.</summary>
    private static async Task EndIfFailsAsync(Task flush, CancellationTokenSource end)
    {
        try
        {
            await flush;
        }
        catch (IOException)
        {
            await end.CancelAsync();
            throw;
        }
    }

    private async ValueTask SendRepliesAsync(Stream client, CancellationToken token)
    {
        if (_replies.WrittenCount > 0)
        {
            await SendAsync(client, _replies.WrittenMemory, token);
            _replies.ResetWrittenCount();
        }
    }

    private async ValueTask SendAsync(Stream client, ReadOnlyMemory<byte> replies, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_replying, token);
        await client.WriteAsync(replies, token);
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
