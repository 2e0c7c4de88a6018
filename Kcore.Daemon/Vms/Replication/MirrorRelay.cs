using System.Buffers;
using System.Net.Sockets;
using System.Text;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Replication;

/// <summary>The node with the replica, as a <see cref="MirrorRelay"/> reaches it.</summary>
/// <param name="First">A connection on which <see cref="ReplicationClient"/> has no requests any more. The relay owns it. Null if there is none yet.</param>
/// <param name="Reconnect">Opens further connections. If it is null, the relay ends with the first one.</param>
/// <param name="BeforeWrite">Each request of QEMU waits for this. A failure counts as a lost connection.</param>
internal sealed record RelayTarget(
    PeerConnection? First, Func<CancellationToken, Task<PeerConnection>>? Reconnect = null,
    Func<CancellationToken, Task>? BeforeWrite = null)
{
    /// <summary>
    /// Called when the disk of this node has failed a read. The error, and all later requests of the guest, wait for it.
    /// </summary>
    public Func<CancellationToken, Task>? AfterFailedRead { get; init; }
}

/// <summary>
/// Passes the writes and flushes of a guest from QEMU to the replica on another node. While there is no connection, they wait, because QEMU repeats them on
/// the next one. The relay can also send older data between them (<see cref="FillAsync"/>).
/// </summary>
internal sealed class MirrorRelay : IAsyncDisposable
{
    /// <summary>EIO in errno.h.</summary>
    private const uint Failed = 5;

    /// <summary>The number of pieces of older data without a reply. The writes of the guest wait behind them.</summary>
    private const int FillsAhead = 8;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);

    private readonly string _path;
    private readonly long _bytes;
    private readonly RelayTarget _target;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _end = new();
    private readonly CancellationTokenSource _release = new();
    private readonly Lock _turn = new();
    private readonly Task _running;

    /// <summary>The ranges that the replica lacks, and that the guest has not overwritten since. Guarded by <see cref="_turn"/>.</summary>
    private RangeSet _missing = new([]);
    private volatile ReplicaLink? _link;
    private long _writes;

    private MirrorRelay(string path, long bytes, RelayTarget target, Task guestEnd, TimeProvider time)
    {
        (_path, _bytes, _target, _time, Watch) = (path, bytes, target, time, new LinkWatch(time));
        _running = RunAsync(HypervisorUser.Listen(path), guestEnd);
    }

    public LinkWatch Watch { get; }

    /// <summary>Whether writes reach the replica now. The other node accepts a connection only while the replica has all earlier ones.</summary>
    public bool IsConnected => _link is not null;

    /// <summary>Grows with each write of the guest.</summary>
    public long Writes => Interlocked.Read(ref _writes);

    /// <param name="path">The socket for QEMU. An old one of this name is replaced.</param>
    /// <param name="bytes">The size of the disk.</param>
    /// <param name="guestEnd">Completes when the hypervisor has ended. The relay then ends too.</param>
    public static MirrorRelay Start(string path, long bytes, RelayTarget target, Task guestEnd, TimeProvider time) => new(path, bytes, target, guestEnd, time);

    /// <summary>Starts a relay that is released already.</summary>
    /// <inheritdoc cref="Start"/>
    public static MirrorRelay StartReleased(string path, long bytes, Task guestEnd, TimeProvider time) =>
        new(path, bytes, new RelayTarget(null), guestEnd, time);

    /// <summary>
    /// Ends the connection with the other node. From now on, the relay discards all writes and reports success, so that the guest goes on with its own disk.
    /// Call this only while the replica does not count.
    /// </summary>
    public Task ReleaseAsync() => _release.CancelAsync();

    /// <summary>Notes what <see cref="FillAsync"/> must send. Each write that passed the relay earlier must be on the disk when that call begins.</summary>
    public void Expect(RangeSet missing)
    {
        lock (_turn)
        {
            _missing = missing;
        }
    }

    /// <summary>Whether a range of <see cref="Expect"/> was neither sent nor written by the guest.</summary>
    public bool Lacks(DiskRange range)
    {
        lock (_turn)
        {
            return _missing.Contains(range);
        }
    }

    /// <summary>
    /// Sends the ranges of <see cref="Expect"/>, except those that the guest has overwritten since. A guest that writes faster than the link shares the link
    /// with this call, so the call ends in any case.
    /// </summary>
    /// <param name="report">Receives the bytes that were sent, and those that were missing at first.</param>
    /// <exception cref="IOException">There is no connection, it ends, or the other node is silent.</exception>
    public Task FillAsync(HostFile disk, Action<long, long> report, CancellationToken token) => WatchAsync(
        async (link, ended) =>
        {
            Queue<Task> ahead = [];
            byte[] buffer = new byte[RequestReader.PieceBytes];
            (long sent, long total) = (0, CountMissing());
            while (NextMissing() is { } range)
            {
                Memory<byte> data = buffer.AsMemory(0, (int)range.Bytes);
                if (await disk.ReadAtAsync(data, range.From, ended) != data.Length)
                {
                    throw new IOException("the file of the disk is too short");
                }

                ahead.Enqueue(await SendMissingAsync(link, range, data));
                await (ahead.Count > FillsAhead ? ahead.Dequeue() : Task.CompletedTask);
                sent += range.Bytes;
                report(sent, total);
            }

            await Task.WhenAll(ahead);
        },
        token);

    /// <summary>Returns when every write that was complete before the call survives a power failure of the other node.</summary>
    /// <param name="state">As for <see cref="ReplicationClient.CheckpointAsync"/>.</param>
    /// <inheritdoc cref="FillAsync" path="/exception"/>
    public Task CheckpointAsync(string state, CancellationToken token) => WatchAsync(
        async (link, _) =>
        {
            byte[] name = Encoding.UTF8.GetBytes(state);
            Task done;
            using (await link.TakeTurnAsync())
            {
                // The empty request shows a silent node, because the checkpoint itself may take long.
                done = Task.WhenAll(link.AddOwn(CopyCommand.Trim, 0, 0, []), link.AddOwn(CopyCommand.Checkpoint, 0, name.Length, name));
                await link.SendAsync();
            }

            await done;
        },
        token);

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await _running;
        OwnFiles.Delete(_path);
        _end.Dispose();
        _release.Dispose();
    }

    /// <summary>Performs work on the present connection, and stops waiting for it if the other node is silent.</summary>
    private async Task WatchAsync(Func<ReplicaLink, CancellationToken, Task> work, CancellationToken token)
    {
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task working = work(_link ?? throw ReplicaLink.Closed(), ended.Token);
        try
        {
            while (await Task.WhenAny(working, Task.Delay(Pause, _time, ended.Token)) != working)
            {
                token.ThrowIfCancellationRequested();
                if (Watch.IsSilent)
                {
                    throw new IOException("the node with the replica does not answer");
                }
            }

            await working;
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            throw ReplicaLink.Closed();
        }
        finally
        {
            await ended.CancelAsync();
        }
    }

    private long CountMissing()
    {
        lock (_turn)
        {
            return _missing.CountBytes();
        }
    }

    private DiskRange? NextMissing()
    {
        lock (_turn)
        {
            return _missing.First(RequestReader.PieceBytes);
        }
    }

    /// <summary>Callers hold the turn of the link, so that the order of the removals is that of the requests.</summary>
    private IReadOnlyList<DiskRange> RemoveMissing(DiskRange range)
    {
        lock (_turn)
        {
            return _missing.Remove(range);
        }
    }

    /// <returns>A task that completes with the replies.</returns>
    private async Task<Task> SendMissingAsync(ReplicaLink link, DiskRange range, ReadOnlyMemory<byte> data)
    {
        List<Task> replies = [];
        using (await link.TakeTurnAsync())
        {
            foreach (DiskRange part in RemoveMissing(range))
            {
                ReadOnlySpan<byte> content = data.Span.Slice((int)(part.From - range.From), (int)part.Bytes);
                replies.Add(content.ContainsAnyExcept((byte)0)
                    ? link.AddOwn(CopyCommand.Write, part.From, content.Length, content)
                    : link.AddOwn(CopyCommand.WriteZeroes, part.From, content.Length, []));
            }

            await link.SendAsync();
        }

        return Task.WhenAll(replies);
    }

    private async Task RunAsync(IListener listener, Task guestEnd)
    {
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(_end.Token);
        Task serving = ServeAsync(listener, end.Token);
        await Task.WhenAny(serving, guestEnd);
        await end.CancelAsync();
        await serving;
    }

    private async Task ServeAsync(IListener listener, CancellationToken token)
    {
        using IListener closed = listener;
        using CancellationTokenSource forwarding = CancellationTokenSource.CreateLinkedTokenSource(token, _release.Token);
        if (_target.First is { } first)
        {
            await SuppressAsync(ForwardAsync(listener, first, forwarding.Token));
            if (_target.Reconnect is null)
            {
                return;
            }
        }

        while (_target.Reconnect is not null && !forwarding.IsCancellationRequested)
        {
            await SuppressAsync(ReconnectAsync(listener, forwarding.Token));
            await SuppressAsync(Task.Delay(Pause, _time, forwarding.Token));
        }

        while (!token.IsCancellationRequested)
        {
            await SuppressAsync(DiscardAsync(listener, token));
        }
    }

    /// <summary>After any of these failures, QEMU and the relay connect again.</summary>
    private static async Task SuppressAsync(Task connection)
    {
        try
        {
            await connection;
        }
        catch (Exception e) when (e is IOException or SocketException or InvalidDataException or RefusedException or OperationCanceledException
            or ObjectDisposedException)
        {
            // The watch shows how long the writes of the guest wait.
        }
    }

    private async Task ReconnectAsync(IListener listener, CancellationToken token)
    {
        using var limit = new TimeLimit(ConnectTimeout, _time, token);
        PeerConnection connection = await _target.Reconnect!(limit.Token);
        try
        {
            if (await CopyProtocol.ChooseAsync(connection.Stream, CopyProtocol.Continued, limit.Token) != _bytes)
            {
                throw new InvalidDataException("the replica has another size");
            }
        }
        catch (Exception e)
        {
            if (e is InvalidDataException)
            {
                Watch.Refused();
            }

            await connection.DisposeAsync();
            throw;
        }

        await ForwardAsync(listener, connection, token);
    }

    /// <summary>Both connections end together, so that QEMU repeats the requests without a reply, and no earlier one overtakes them.</summary>
    private async Task ForwardAsync(IListener listener, PeerConnection connection, CancellationToken token)
    {
        await using PeerConnection closed = connection;
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(token);
        var link = new ReplicaLink(connection.Stream, Watch, ended.Token);
        Watch.Connected();
        _link = link;
        Task[] both = [link.ReceiveAsync(), SendAllAsync(listener, link, ended.Token)];
        await Task.WhenAny(both);
        _link = null;
        await ended.CancelAsync();
        await Task.WhenAll(both).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        link.Close();
        await (link.Qemu?.DisposeAsync() ?? ValueTask.CompletedTask);
    }

    /// <summary>After a lost connection, QEMU connects again only when the guest uses the disk.</summary>
    private async Task SendAllAsync(IListener listener, ReplicaLink link, CancellationToken token)
    {
        link.Qemu = await listener.AcceptAsync(token);
        var requests = new RequestReader(_bytes);
        await PumpAsync(link.Qemu, SendAsync, token);

        async ValueTask<int> SendAsync(ReadOnlyMemory<byte> received)
        {
            ReadOnlyMemory<byte> rest = received;
            if (requests.TryRead(ref rest, out RequestPiece piece))
            {
                if (_target.BeforeWrite is { } beforeWrite)
                {
                    Watch.Sent();
                    await beforeWrite(token);
                    Watch.Passed();
                }

                using Turn turn = await link.TakeTurnAsync();
                do
                {
                    if (piece.Request.Command == CopyCommand.Read && _target.AfterFailedRead is not null)
                    {
                        // Earlier requests go first. Otherwise the other node would seem to be silent.
                        await link.SendAsync();
                        await _target.AfterFailedRead(token);
                    }

                    Add(link, piece);
                }
                while (requests.TryRead(ref rest, out piece));
                await link.SendAsync();
            }

            return received.Length - rest.Length;
        }
    }

    private void Add(ReplicaLink link, RequestPiece piece)
    {
        CopyRequest request = piece.Request;
        if (request.Command is CopyCommand.Write or CopyCommand.WriteZeroes)
        {
            Interlocked.Increment(ref _writes);
            RemoveMissing(new DiskRange((long)request.At, (long)request.At + request.Length));
        }

        // A read becomes an empty request, so that only one task writes replies.
        link.Add(request.Command == CopyCommand.Read ? request with { Command = CopyCommand.Trim, Length = 0 } : request, piece.Data.Span, ReplyTo(piece));
    }

    private async Task DiscardAsync(IListener listener, CancellationToken token)
    {
        await using Stream qemu = await listener.AcceptAsync(token);
        var requests = new RequestReader(_bytes);
        var replies = new ArrayBufferWriter<byte>();
        await PumpAsync(qemu, AnswerAsync, token);

        async ValueTask<int> AnswerAsync(ReadOnlyMemory<byte> received)
        {
            ReadOnlyMemory<byte> rest = received;
            while (requests.TryRead(ref rest, out RequestPiece piece))
            {
                ReplyTo(piece)?.Write(replies);
            }

            await qemu.WriteAsync(replies.WrittenMemory, token);
            replies.ResetWrittenCount();
            return received.Length - rest.Length;
        }
    }

    private async Task PumpAsync(Stream qemu, Func<ReadOnlyMemory<byte>, ValueTask<int>> consume, CancellationToken token)
    {
        if (await CopyProtocol.OfferAsync(qemu, _bytes, isSound: true, token) is not null)
        {
            await Host.Current.PumpAsync(new StreamPump(qemu, RequestReader.BufferBytes, consume), token);
        }
    }

    /// <summary>QEMU reads the replica only if the disk has failed. The relay serves no data, so the guest gets an error.</summary>
    /// <exception cref="EndOfStreamException">QEMU disconnects, or sends a request that only this daemon may use.</exception>
    private static CopyReply? ReplyTo(RequestPiece piece) => piece.Request.Command switch
    {
        CopyCommand.Disconnect or CopyCommand.Checkpoint or CopyCommand.Sums => throw new EndOfStreamException(),
        var command => piece.IsLast ? new CopyReply(command == CopyCommand.Read ? Failed : 0, piece.Request.Cookie) : null,
    };
}
