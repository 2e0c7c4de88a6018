using System.Buffers;
using System.Net;
using System.Threading.Channels;
using Kcore.Contracts;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Gossip;
using Kcore.Raft;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Consensus.Replication.Transport;

/// <summary>
/// The stream to one member of the Raft group. While the stream is open, the sending thread writes directly to the socket. Before that, a few
/// messages wait in a queue. Messages that do not fit are dropped. Raft repeats the ones that still matter, and a queue of old messages would only
/// delay new ones.
/// </summary>
internal sealed partial class PeerSender : IAsyncDisposable
{
    private const int MessagesMax = 128;
    private const int WriteBytes = 64 * 1024;

    // Limits the data that an open stream has not yet passed to the kernel. The window of appends to a slow member fits into it.
    private const int WaitingBytesMax = 4 * 1024 * 1024;

    // A host that loses power does not close its connections. The stream is closed if sent data remains unacknowledged for this long.
    private static readonly TimeSpan SilenceLimit = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan FirstPause = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan LongestPause = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan AddressPace = TimeSpan.FromSeconds(1);

    private readonly Channel<RaftMessage> _queue = Channel.CreateBounded<RaftMessage>(
        new BoundedChannelOptions(MessagesMax) { SingleReader = true, FullMode = BoundedChannelFullMode.DropOldest });

    private readonly Lock _turn = new();
    private readonly ArrayBufferWriter<byte> _buffer = new(WriteBytes);
    private readonly CancellationTokenSource _end = new();
    private readonly ClusterRef _cluster;
    private readonly MemberId _self;
    private readonly MemberId _peer;
    private readonly PeerConnector _connector;
    private readonly Func<NodeId, IPEndPoint?> _addressOf;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Task _running;
    private readonly Backoff _backoff;
    private bool _isLost;
    private (PeerStream Stream, TaskCompletionSource Over)? _standing;

    public PeerSender(
        ClusterRef cluster, MemberId self, MemberId peer, PeerConnector connector, Func<NodeId, IPEndPoint?> addressOf, TimeProvider time, Random random, ILogger logger)
    {
        _cluster = cluster;
        _self = self;
        _peer = peer;
        _connector = connector;
        _addressOf = addressOf;
        _time = time;
        _logger = logger;
        _backoff = new Backoff(FirstPause, LongestPause, random);
        _running = RunAsync(_end.Token);
    }

    private NodeId Node => new(_peer.NodeUid);

    /// <summary>Buffers a message for the next <see cref="Flush"/>.</summary>
    public void Add(RaftMessage message)
    {
        lock (_turn)
        {
            if (_standing is not { Stream: var stream })
            {
                _queue.Writer.TryWrite(message);
            }
            else if (_buffer.WrittenCount + stream.WaitingBytes < WaitingBytesMax)
            {
                StreamFrame.Append(_buffer, StreamKind.Raft, RaftMessageCodec.Encode(message));
            }
        }
    }

    /// <summary>Sends the buffered messages and returns immediately.</summary>
    public void Flush()
    {
        lock (_turn)
        {
            if (_standing is ({ } stream, { } over) && _buffer.WrittenCount > 0 && !TryWrite(stream))
            {
                _standing = null;
                over.TrySetResult();
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await _running;
        _end.Dispose();
    }

    private async Task RunAsync(CancellationToken token)
    {
        // Return to the caller first, because it is the consensus loop and must not wait.
        await Task.Yield();
        try
        {
            while (await _queue.Reader.WaitToReadAsync(token))
            {
                await TryCarryAsync(token);
                while (_queue.Reader.TryRead(out _))
                {
                    // Drop the waiting messages, because the peer cannot be reached. Messages after the pause will be newer.
                }

                await Task.Delay(_backoff.Next(), _time, token);
            }
        }
        catch (OperationCanceledException) when (token.IsCancellationRequested)
        {
            // The log was closed.
        }
    }

    private async Task TryCarryAsync(CancellationToken token)
    {
        if (_addressOf(Node) is not { } endpoint)
        {
            return;
        }

        try
        {
            await using PeerStream stream = await _connector.OpenAsync(endpoint, Node, SilenceLimit, token);
            await CarryAsync(stream, endpoint, token);
            _isLost = false;
        }
        catch (IOException e)
        {
            // Log each loss once, not each attempt.
            if (!_isLost)
            {
                Log.Lost(_logger, _peer, endpoint, e.Message);
            }

            _isLost = true;
        }
    }

    private async Task CarryAsync(PeerStream stream, IPEndPoint endpoint, CancellationToken token)
    {
        using CancellationTokenSource open = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task<string> watching = WatchAsync(stream, open);
        try
        {
            if (!TryStand(stream, out Task over))
            {
                throw new IOException("the stream broke at once");
            }

            while (!over.IsCompleted)
            {
                if (!endpoint.Equals(_addressOf(Node)) || _connector.Detours.IsOutdated(Node, stream.Relay))
                {
                    // The member has another address or a better way now. Another node may use the old address.
                    return;
                }

                Task pause = Task.Delay(AddressPace, _time, open.Token);
                await Task.WhenAny(over, pause);
                open.Token.ThrowIfCancellationRequested();

                // A member whose log has stopped accepts each stream, and closes it at once.
                if (_isLost && !over.IsCompleted)
                {
                    Log.Found(_logger, _peer, endpoint);
                    _isLost = false;
                }
            }

            throw new IOException("the stream broke");
        }
        catch (OperationCanceledException e) when (!token.IsCancellationRequested)
        {
            throw new IOException(await watching, e);
        }
        finally
        {
            lock (_turn)
            {
                _standing = null;
            }

            await open.CancelAsync();
            await watching;
        }
    }

    // Sends the greeting and the waiting messages. Afterwards, all messages are written directly to the stream.
    private bool TryStand(PeerStream stream, out Task over)
    {
        var end = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        over = end.Task;
        lock (_turn)
        {
            _buffer.ResetWrittenCount();
            StreamFrame.Append(_buffer, StreamKind.Raft, new RaftGreeting(_cluster, _self, _peer).Encode());
            while (_queue.Reader.TryRead(out RaftMessage? message))
            {
                StreamFrame.Append(_buffer, StreamKind.Raft, RaftMessageCodec.Encode(message));
            }

            if (!TryWrite(stream))
            {
                return false;
            }

            _standing = (stream, end);
            return true;
        }
    }

    private bool TryWrite(PeerStream stream)
    {
        try
        {
            stream.Write(_buffer.WrittenSpan);
            _backoff.Reset();
            return true;
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            return false;
        }
        finally
        {
            _buffer.ResetWrittenCount();
        }
    }

    // The peer sends nothing on this stream. Reading from it detects its end immediately instead of at the next write.
    private static async Task<string> WatchAsync(PeerStream stream, CancellationTokenSource open)
    {
        string cause = "the peer closed the stream";
        try
        {
            _ = await stream.ReadAtLeastAsync(new byte[1], 1, throwOnEndOfStream: false, open.Token);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // For example, the kernel has given up because the peer acknowledges nothing.
            cause = e.GetBaseException().Message;
        }

        await open.CancelAsync();
        return cause;
    }

    private static partial class Log
    {
        [LoggerMessage(3020, LogLevel.Warning, "The Raft stream to {Peer} at {Endpoint} is lost: {Cause}")]
        public static partial void Lost(ILogger logger, MemberId peer, IPEndPoint endpoint, string cause);

        [LoggerMessage(3021, LogLevel.Information, "The Raft stream to {Peer} at {Endpoint} stands again")]
        public static partial void Found(ILogger logger, MemberId peer, IPEndPoint endpoint);
    }
}
