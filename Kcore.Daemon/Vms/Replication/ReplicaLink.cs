using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Replication;

/// <summary>
/// One connection of a <see cref="MirrorRelay"/> with a <see cref="ReplicationServer"/>. It carries the requests of QEMU and those of the daemon, and numbers all of
/// them itself, because QEMU reuses its cookies.
/// </summary>
/// <param name="end">Ends the connection. No other token may interrupt a send, because the rest of the connection would be misread.</param>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no handle to close.")]
internal sealed class ReplicaLink(Stream server, LinkWatch watch, CancellationToken end)
{
    private const int RepliesBytes = 256 * CopyReply.HeaderBytes;

    private readonly SemaphoreSlim _sending = new(1);
    private readonly ArrayBufferWriter<byte> _requests = new();
    private readonly ArrayBufferWriter<byte> _replies = new();

    /// <summary>The requests without a reply, by cookie. Guards itself and the fields below.</summary>
    private readonly Dictionary<ulong, Awaited> _awaited = [];
    private ulong _lastCookie;
    private bool _isClosed;

    /// <summary>Gets the replies to the requests of <see cref="Add"/>.</summary>
    public Stream? Qemu { get; set; }

    /// <summary>Callers hold the turn while they add requests and send them.</summary>
    public Task<Turn> TakeTurnAsync() => Turn.TakeAsync(_sending, end);

    /// <param name="reply">Sent to QEMU when the server has answered. Null if QEMU expects none yet.</param>
    /// <exception cref="IOException">The connection has ended.</exception>
    public void Add(CopyRequest request, ReadOnlySpan<byte> data, CopyReply? reply) => Append(request, data, reply, own: null);

    /// <returns>Completes with the reply, and fails at the end of the connection.</returns>
    /// <exception cref="IOException">The connection has ended.</exception>
    public Task AddOwn(CopyCommand command, long at, int length, ReadOnlySpan<byte> data)
    {
        TaskCompletionSource done = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Append(new CopyRequest(command, 0, 0, (ulong)at, (uint)length), data, reply: null, done);
        return done.Task;
    }

    /// <exception cref="IOException">The connection has ended.</exception>
    public async ValueTask SendAsync()
    {
        try
        {
            await server.WriteAsync(_requests.WrittenMemory, end);
            await server.FlushAsync(end);
            _requests.ResetWrittenCount();
        }
        catch (Exception e) when (e is ObjectDisposedException or OperationCanceledException)
        {
            throw Closed();
        }
    }

    /// <summary>Passes replies on until the connection ends.</summary>
    public Task ReceiveAsync() => Host.Current.PumpAsync(new StreamPump(server, RepliesBytes, AnswerAsync), end);

    /// <summary>Fails all requests of <see cref="AddOwn"/>. Call this after the end of <see cref="ReceiveAsync"/>.</summary>
    public void Close()
    {
        lock (_awaited)
        {
            _isClosed = true;
            watch.Disconnected();
            foreach (Awaited lost in _awaited.Values)
            {
                lost.Own?.SetException(Closed());
            }

            _awaited.Clear();
        }
    }

    public static IOException Closed() => new("the connection with the replica has ended");

    private void Append(CopyRequest request, ReadOnlySpan<byte> data, CopyReply? reply, TaskCompletionSource? own)
    {
        lock (_awaited)
        {
            if (_isClosed)
            {
                throw Closed();
            }

            // No guest waits for a checkpoint, so it may take long.
            request = request with { Cookie = ++_lastCookie };
            _awaited.Add(request.Cookie, new Awaited(request.Command == CopyCommand.Checkpoint ? null : watch.Sent(), reply, own));
        }

        request.Write(_requests.GetSpan(CopyRequest.HeaderBytes + data.Length));
        _requests.Advance(CopyRequest.HeaderBytes);
        _requests.Write(data);
    }

    private async ValueTask<int> AnswerAsync(ReadOnlyMemory<byte> received)
    {
        int used = 0;
        for (; used + CopyReply.HeaderBytes <= received.Length; used += CopyReply.HeaderBytes)
        {
            Awaited answered = Take(CopyReply.Read(received.Span[used..]));
            answered.Own?.SetResult();
            answered.Reply?.Write(_replies);
        }

        if (_replies.WrittenCount > 0)
        {
            await Qemu!.WriteAsync(_replies.WrittenMemory, end);
            _replies.ResetWrittenCount();
        }

        return used;
    }

    private Awaited Take(CopyReply reply)
    {
        lock (_awaited)
        {
            // QEMU must not receive an error of the replica, because it would pass it on to the guest.
            if (reply.Error != 0 || !_awaited.Remove(reply.Cookie, out Awaited answered))
            {
                throw new InvalidDataException($"the replica reports error {reply.Error}");
            }

            if (answered.SentAt is { } sent)
            {
                watch.Answered(sent);
            }

            return answered;
        }
    }

    private readonly record struct Awaited(long? SentAt, CopyReply? Reply, TaskCompletionSource? Own);
}
