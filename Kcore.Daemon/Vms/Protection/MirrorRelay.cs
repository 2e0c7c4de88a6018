using System.Net.Sockets;
using System.Text;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Copies;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Moves;

namespace Kcore.Daemon.Vms.Protection;

/// <summary>
/// Connects QEMU, which mirrors a disk, with the copy on another node. While there is no connection, the writes of the guest wait, because QEMU repeats them on the next one.
/// The relay accepts QEMU only after the other node has answered: QEMU stands still with its guest until a new server greets it.
/// </summary>
internal sealed class MirrorRelay : IAsyncDisposable
{
    private const int PieceBytes = 64 * 1024;

    /// <summary>EIO in errno.h.</summary>
    private const uint Failed = 5;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);

    private readonly string _path;
    private readonly long _bytes;
    private readonly Func<CancellationToken, Task<PeerConnection>> _connect;
    private readonly Func<CancellationToken, Task> _beforeWrite;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _end = new();
    private readonly CancellationTokenSource _release = new();
    private readonly SemaphoreSlim _sending = new(1);
    private readonly Task _running;

    /// <summary>The requests without a reply, by cookie. Guards itself and the fields below.</summary>
    private readonly Dictionary<ulong, Request> _waiting = [];
    private long? _lostAt;
    private bool _isWriteLost;
    private Stream? _server;
    private ulong _lastOwn;

    private MirrorRelay(
        string path, IListener listener, long bytes, PeerConnection? first, Func<CancellationToken, Task<PeerConnection>> connect,
        Func<CancellationToken, Task> beforeWrite, Task guestEnd, TimeProvider time)
    {
        (_path, _bytes, _connect, _beforeWrite, _time, _lostAt) = (path, bytes, connect, beforeWrite, time, time.GetTimestamp());
        _running = RunAsync(listener, first, guestEnd);
    }

    /// <summary>How long the oldest request has waited for its reply, also if it was repeated on several connections, or QEMU for a connection.</summary>
    public TimeSpan Silence
    {
        get
        {
            lock (_waiting)
            {
                long? since = _lostAt ?? Oldest;
                return since is { } at ? _time.GetElapsedTime(at) : TimeSpan.Zero;
            }
        }
    }

    /// <summary>Whether QEMU writes the copy now. The other node accepts a connection only while its copy is sound.</summary>
    public bool IsConnected => Volatile.Read(ref _server) is not null;

    private long? Oldest => _waiting.Values.Min(r => r.SentAt);

    /// <param name="path">The socket for QEMU. An old one of this name is replaced.</param>
    /// <param name="bytes">The size of the disk.</param>
    /// <param name="first">A connection on which <see cref="CopyClient"/> has no requests any more. The relay then owns it. Null if there is none yet.</param>
    /// <param name="connect">Opens further connections.</param>
    /// <param name="beforeWrite">
    /// Each request of QEMU waits for this, because QEMU does not pass on the flushes of the guest. A failure counts as a lost connection.
    /// </param>
    /// <param name="guestEnd">Completes when the hypervisor has ended. The relay then ends too.</param>
    public static MirrorRelay Start(
        string path, long bytes, PeerConnection? first, Func<CancellationToken, Task<PeerConnection>> connect,
        Func<CancellationToken, Task> beforeWrite, Task guestEnd, TimeProvider time)
    {
        IListener listener = HypervisorUser.Listen(path);
        return new MirrorRelay(path, listener, bytes, first, connect, beforeWrite, guestEnd, time);
    }

    /// <summary>Answers all requests of QEMU on a socket with errors until <paramref name="end"/> completes, as after <see cref="ReleaseAsync"/>.</summary>
    public static async Task RefuseUntilAsync(string path, long bytes, Task end, TimeProvider time)
    {
        await using MirrorRelay relay = Start(
            path, bytes, null, _ => Task.FromException<PeerConnection>(new IOException("the mirror has ended")), _ => Task.CompletedTask, end, time);
        await relay.ReleaseAsync();
        await end;
    }

    /// <summary>
    /// Ends the connection with the other node and answers all requests of QEMU with errors, also those that wait. QEMU then ends the mirror, and the guest notices nothing.
    /// </summary>
    public Task ReleaseAsync() => _release.CancelAsync();

    /// <summary>Returns when every write that was complete before the call survives a power failure of the other node.</summary>
    /// <param name="state">As for <see cref="CopyClient.CheckpointAsync"/>.</param>
    /// <param name="timeout">The longest <see cref="Silence"/> meanwhile. The flush itself may take longer.</param>
    /// <exception cref="IOException">There is no connection, it ends, or the other node is silent.</exception>
    public async Task CheckpointAsync(string state, TimeSpan timeout, CancellationToken token)
    {
        TaskCompletionSource done = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await SendOwnAsync(CopyCommand.Checkpoint, new Request(null, 0, done), Encoding.UTF8.GetBytes(state)).WaitAsync(timeout, _time, token);
        while (await Task.WhenAny(done.Task, Task.Delay(Pause, _time, token)) != done.Task)
        {
            token.ThrowIfCancellationRequested();
            if (Silence > timeout)
            {
                throw new IOException("the node with the copy does not answer");
            }

            await ProbeAsync();
        }

        await done.Task;
    }

    /// <summary>Sends a request without an effect, so that <see cref="Silence"/> also shows a lost connection if the guest writes nothing.</summary>
    public async Task ProbeAsync()
    {
        lock (_waiting)
        {
            if (_server is null || Oldest is not null)
            {
                return;
            }
        }

        // If the connection is lost, the relay opens the next one.
        await SendOwnAsync(CopyCommand.Trim, new Request(_time.GetTimestamp(), 0, new TaskCompletionSource()), [])
            .WaitAsync(Pause, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await _running;
        OwnFiles.Delete(_path);
        _end.Dispose();
        _release.Dispose();
    }

    private async Task RunAsync(IListener listener, PeerConnection? first, Task guestEnd)
    {
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(_end.Token);
        Task serving = ServeAsync(listener, first, end.Token);
        await Task.WhenAny(serving, guestEnd);
        await end.CancelAsync();
        await serving;
    }

    private async Task ServeAsync(IListener listener, PeerConnection? first, CancellationToken token)
    {
        using CancellationTokenSource forwarding = CancellationTokenSource.CreateLinkedTokenSource(token, _release.Token);
        using (listener)
        {
            while (!token.IsCancellationRequested)
            {
                try
                {
                    if (_release.IsCancellationRequested)
                    {
                        await RefuseAsync(listener, token);
                        continue;
                    }

                    await using (PeerConnection connection = first ?? await ConnectAsync(forwarding.Token))
                    {
                        first = null;
                        await ForwardAsync(listener, connection.Stream, forwarding.Token);
                    }

                    await Task.Delay(Pause, _time, forwarding.Token);
                }
                catch (Exception e) when (e is IOException or SocketException or InvalidDataException or OperationCanceledException or ObjectDisposedException)
                {
                    // QEMU connects again.
                }
            }
        }

        await (first?.DisposeAsync() ?? ValueTask.CompletedTask);
    }

    private async Task<PeerConnection> ConnectAsync(CancellationToken token)
    {
        while (true)
        {
            PeerConnection? connection = null;
            try
            {
                using var limit = new TimeLimit(ConnectTimeout, _time, token);
                connection = await _connect(limit.Token);
                if ((await CopyProtocol.ChooseAsync(connection.Stream, CopyProtocol.Continued, limit.Token)).Bytes == _bytes)
                {
                    return connection;
                }
            }
            catch (Exception e) when (e is IOException or RefusedException or InvalidDataException or OperationCanceledException && !token.IsCancellationRequested)
            {
                // The other node is perhaps starting.
            }

            await (connection?.DisposeAsync() ?? ValueTask.CompletedTask);
            await Task.Delay(Pause, _time, token);
        }
    }

    private async Task ForwardAsync(IListener listener, Stream server, CancellationToken token)
    {
        await using Stream qemu = await listener.AcceptAsync(token);
        if (await CopyProtocol.OfferAsync(qemu, _bytes, isSound: true, token) is null)
        {
            return;
        }

        lock (_waiting)
        {
            (_server, _lostAt) = (server, _isWriteLost ? _lostAt : null);
        }

        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task[] both = [SendAllAsync(qemu, server, ended.Token), AnswerAllAsync(qemu, server, ended.Token)];
        await Task.WhenAny(both);
        await ended.CancelAsync();
        await Task.WhenAll(both).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Request[] lost;
        lock (_waiting)
        {
            _isWriteLost |= _waiting.Values.Any(r => r.Own is null);
            (_server, _lostAt) = (null, _lostAt ?? Oldest ?? _time.GetTimestamp());
            lost = [.. _waiting.Values];
            _waiting.Clear();
        }

        foreach (Request request in lost)
        {
            request.Own?.TrySetException(new IOException("the connection with the copy has ended"));
        }
    }

    private async Task SendAllAsync(Stream qemu, Stream server, CancellationToken token)
    {
        byte[] buffer = new byte[CopyRequest.HeaderBytes + PieceBytes];
        while (true)
        {
            await qemu.ReadExactlyAsync(buffer.AsMemory(0, CopyRequest.HeaderBytes), token);
            CopyRequest request = CopyRequest.Read(buffer);

            // Only this daemon may use the requests that are not part of NBD.
            if (request.Command is CopyCommand.Disconnect or CopyCommand.Checkpoint or CopyCommand.Sums)
            {
                return;
            }

            lock (_waiting)
            {
                _waiting.Add(request.Cookie, new Request(_time.GetTimestamp(), request.Command == CopyCommand.Read ? request.Length : 0, null));
            }

            await _beforeWrite(token);
            using Turn turn = await Turn.TakeAsync(_sending, token);
            long left = request.DataLength;
            for (int filled = CopyRequest.HeaderBytes; left > 0 || filled > 0; filled = 0)
            {
                int length = (int)Math.Min(left, buffer.Length - filled);
                await qemu.ReadExactlyAsync(buffer.AsMemory(filled, length), token);
                await server.WriteAsync(buffer.AsMemory(0, filled + length), token);
                left -= length;
            }

            await server.FlushAsync(token);
        }
    }

    private async Task AnswerAllAsync(Stream qemu, Stream server, CancellationToken token)
    {
        byte[] buffer = new byte[PieceBytes];
        while (true)
        {
            await server.ReadExactlyAsync(buffer.AsMemory(0, CopyReply.HeaderBytes), token);
            CopyReply reply = CopyReply.Read(buffer);
            Request? request;
            lock (_waiting)
            {
                if (_waiting.Remove(reply.Cookie, out request) && request.Own is null)
                {
                    (_lostAt, _isWriteLost) = (null, false);
                }
            }

            // QEMU must not receive an error, because it would then let the guest go on without the copy.
            if (request is null || reply.Error != 0)
            {
                throw new InvalidDataException($"the copy reports error {reply.Error}");
            }

            if (request.Own is { } own)
            {
                own.TrySetResult();
                continue;
            }

            await qemu.WriteAsync(buffer.AsMemory(0, CopyReply.HeaderBytes), token);
            for (long left = request.DataLength; left > 0;)
            {
                int length = (int)Math.Min(left, buffer.Length);
                await server.ReadExactlyAsync(buffer.AsMemory(0, length), token);
                await qemu.WriteAsync(buffer.AsMemory(0, length), token);
                left -= length;
            }
        }
    }

    /// <summary>Sends a request of the relay itself. Callers that do not want to wait must not interrupt it, because the rest of the connection would then be misread.</summary>
    private async Task SendOwnAsync(CopyCommand command, Request request, byte[] data)
    {
        byte[] message = [.. new byte[CopyRequest.HeaderBytes], .. data];
        Stream server;
        lock (_waiting)
        {
            server = _server ?? throw new IOException("there is no connection with the copy");

            // The cookies of QEMU are memory addresses.
            while (!_waiting.TryAdd(++_lastOwn, request))
            {
            }

            new CopyRequest(command, 0, _lastOwn, 0, (uint)data.Length).Write(message);
        }

        using Turn turn = await Turn.TakeAsync(_sending);
        try
        {
            await server.WriteAsync(message);
            await server.FlushAsync();
        }
        catch (ObjectDisposedException e)
        {
            throw new IOException("the connection with the copy has ended", e);
        }
    }

    private async Task RefuseAsync(IListener listener, CancellationToken token)
    {
        await using Stream qemu = await listener.AcceptAsync(token);
        bool isServed = await CopyProtocol.OfferAsync(qemu, _bytes, isSound: true, token) is not null;
        byte[] buffer = new byte[PieceBytes];
        while (isServed)
        {
            await qemu.ReadExactlyAsync(buffer.AsMemory(0, CopyRequest.HeaderBytes), token);
            CopyRequest request = CopyRequest.Read(buffer);
            for (long left = request.DataLength; left > 0; left -= PieceBytes)
            {
                await qemu.ReadExactlyAsync(buffer.AsMemory(0, (int)Math.Min(left, PieceBytes)), token);
            }

            isServed = request.Command != CopyCommand.Disconnect;
            new CopyReply(Failed, request.Cookie).Write(buffer);
            await qemu.WriteAsync(buffer.AsMemory(0, CopyReply.HeaderBytes), token);
        }
    }

    /// <param name="SentAt">Null for a request that may take long.</param>
    /// <param name="DataLength">The number of bytes in the reply.</param>
    /// <param name="Own">Completed by the reply to a request of the relay itself. Null for those of QEMU.</param>
    private sealed record Request(long? SentAt, uint DataLength, TaskCompletionSource? Own);
}
