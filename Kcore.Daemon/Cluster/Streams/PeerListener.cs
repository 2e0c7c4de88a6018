using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Gossip.Wire;
using Kcore.Transfers.Programs;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Streams;

/// <summary>Answers one request. It can send any number of frames and must mark the last one.</summary>
internal delegate Task StreamHandler(
    StreamOrigin origin, ReadOnlyMemory<byte> body, Func<ReadOnlyMemory<byte>, bool, ValueTask> reply, CancellationToken token);

/// <summary>Serves a stream that stays open after its first frame, until the peer or the token ends it.</summary>
internal delegate Task SessionHandler(NodeId peer, ReadOnlyMemory<byte> first, PeerStream stream, CancellationToken token);

/// <summary>
/// Accepts TLS streams from other nodes on one port. Before a client has proved that it has the cluster key, it can use only one socket for a short
/// time. The number of such sockets is limited.
/// </summary>
internal sealed partial class PeerListener(
    IPEndPoint endpoint,
    ClusterTls trust,
    IReadOnlyDictionary<StreamKind, StreamHandler> handlers,
    TimeProvider time,
    ILogger logger,
    IReadOnlyDictionary<StreamKind, SessionHandler>? sessions = null)
{
    /// <summary>Maximum number of connections, including those in the handshake. The largest cluster has 501 other nodes.</summary>
    private const int MaxConnections = 512;

    /// <summary>
    /// Maximum number of handshakes from one address, so that half-open connections of an attacker leave space for members. Afterwards, a
    /// connection counts for its node, because relayed streams have the address of the relay and must not displace its own.
    /// </summary>
    private const int MaxPerHolder = 32;

    private static readonly TimeSpan HandshakeLimit = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan RequestLimit = TimeSpan.FromSeconds(30);

    private readonly Lock _door = new();
    private readonly Dictionary<object, int> _perHolder = [];
    private int _connections;
    private long _refused;

    /// <summary>Accepts connections until cancelled. Cancelling also ends the open ones.</summary>
    public async Task RunAsync(CancellationToken stoppingToken)
    {
        using var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        socket.ReuseAddress();
        socket.Bind(endpoint);
        socket.Listen(512);
        var running = new ConcurrentDictionary<Task, bool>();
        long failed = 0;
        try
        {
            while (true)
            {
                Socket client;
                try
                {
                    client = await socket.AcceptAsync(stoppingToken);
                }
                catch (SocketException e)
                {
                    // Either a connection failed while it waited, or no file descriptor is free. The listener must survive both. Without a free
                    // descriptor this fails twenty times a second, so log only the counts that are powers of two.
                    if (long.IsPow2(++failed))
                    {
                        Log.AcceptFailed(logger, failed, e.Message);
                    }

                    await Task.Delay(TimeSpan.FromMilliseconds(50), time, stoppingToken);
                    continue;
                }

                IPAddress address = ((IPEndPoint)client.RemoteEndPoint!).Address;
                if (!TryEnter(address))
                {
                    client.Dispose();
                    continue;
                }

                Task serving = ServeAsync(client, address, stoppingToken);
                running.TryAdd(serving, true);
                _ = serving.ContinueWith(
                    t => running.TryRemove(t, out _), CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
            }
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            await Task.WhenAll(running.Keys);
        }
        finally
        {
            ForkLock.Hold(socket.Dispose);
        }
    }

    private async Task ServeAsync(Socket client, IPAddress address, CancellationToken stoppingToken)
    {
        object? holder = address;
        try
        {
            client.NoDelay = true;
            await using var tls = new PeerStream(new EagerSocket(client));
            using (var handshake = new TimeLimit(HandshakeLimit, time, stoppingToken))
            {
                // The first message of the client has often arrived already. Its handshake must not delay the next connection.
                await Task.Yield();
                await tls.AuthenticateAsServerAsync(
                    (_, hello, _, _) => ValueTask.FromResult(trust.Current.ForServer(hello.ServerName)), state: null, handshake.Token);
            }

            var peer = new NodeId(TlsOptions.PeerOf(tls));
            using var limit = new TimeLimit(RequestLimit, time, stoppingToken);
            if (await StreamFrame.ReadAsync(tls, limit.Token) is not { } frame)
            {
                return;
            }

            Leave(address);
            holder = null;

            // The handlers limit these streams themselves. A host with many protected VMs would otherwise leave no connection for the log.
            if (frame.Kind is not (StreamKind.Replica or StreamKind.Relay))
            {
                holder = TryEnter(peer) ? peer : throw new IOException("its node has too many connections");
            }

            if (sessions is not null && sessions.TryGetValue(frame.Kind, out SessionHandler? session))
            {
                await session(peer, frame.Body, tls, stoppingToken);
            }
            else
            {
                await AnswerAsync(new StreamOrigin(peer, address, tls.LocalAddress), frame, tls, limit.Token);
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or InvalidDataException or WireFormatException or SocketException
            or System.Security.Authentication.AuthenticationException)
        {
            Log.StreamEnded(logger, address, e.Message);
        }
        finally
        {
            client.Dispose();
            if (holder is not null)
            {
                Leave(holder);
            }
        }
    }

    /// <summary>Answers requests until the peer closes the stream. See <see cref="PeerCalls"/>.</summary>
    private async Task AnswerAsync(StreamOrigin origin, StreamFrame? next, PeerStream tls, CancellationToken token)
    {
        while (next is { } request && handlers.TryGetValue(request.Kind, out StreamHandler? handler))
        {
            bool isComplete = false;
            await handler(origin, request.Body, ReplyAsync, token);
            next = isComplete ? await StreamFrame.ReadAsync(tls, token) : null;

            ValueTask ReplyAsync(ReadOnlyMemory<byte> body, bool last)
            {
                isComplete = last;
                return StreamFrame.WriteAsync(tls, new StreamFrame(request.Kind, last, body), token);
            }
        }
    }

    private bool TryEnter(object holder)
    {
        long refused;
        lock (_door)
        {
            int here = _perHolder.GetValueOrDefault(holder);
            if (_connections < MaxConnections && here < MaxPerHolder)
            {
                _connections++;
                _perHolder[holder] = here + 1;
                return true;
            }

            refused = ++_refused;
        }

        // Log only the counts that are powers of two. A flood is then visible but does not fill the log.
        if (long.IsPow2(refused))
        {
            Log.Refused(logger, refused, holder);
        }

        return false;
    }

    private void Leave(object holder)
    {
        lock (_door)
        {
            _connections--;
            int here = _perHolder[holder] - 1;
            if (here == 0)
            {
                _perHolder.Remove(holder);
            }
            else
            {
                _perHolder[holder] = here;
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1110, LogLevel.Debug, "Stream from {Address} ended: {Cause}")]
        public static partial void StreamEnded(ILogger logger, IPAddress address, string cause);

        [LoggerMessage(1111, LogLevel.Warning, "{Count} connections refused so far because too many are open; the latest from {Holder}")]
        public static partial void Refused(ILogger logger, long count, object holder);

        [LoggerMessage(1112, LogLevel.Warning, "{Count} connections could not be accepted so far: {Cause}")]
        public static partial void AcceptFailed(ILogger logger, long count, string cause);
    }
}
