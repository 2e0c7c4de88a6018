using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Security.Authentication;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Streams;

/// <summary>Opens mutually authenticated TLS 1.3 streams to other nodes.</summary>
internal sealed class PeerConnector(ClusterTls trust, TimeProvider time)
{
    private static readonly TimeSpan ConnectLimit = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan ReplyLimit = TimeSpan.FromSeconds(15);

    /// <summary>Sends one request and returns the frames of the answer.</summary>
    /// <exception cref="IOException">The peer could not be reached, does not have the cluster key, or ended the stream early.</exception>
    public async IAsyncEnumerable<(NodeId Peer, StreamFrame Frame)> RequestAsync(
        IPEndPoint endpoint, StreamKind kind, ReadOnlyMemory<byte> body, [EnumeratorCancellation] CancellationToken token)
    {
        await using PeerStream tls = await ConnectAsync(endpoint, token);
        var peer = new NodeId(TlsOptions.PeerOf(tls));
        using var limit = new TimeLimit(ReplyLimit, time, token);
        await Guard(() => StreamFrame.WriteAsync(tls, new StreamFrame(kind, Last: true, body), limit.Token), token);
        while (true)
        {
            StreamFrame? frame = await Guard(() => StreamFrame.ReadAsync(tls, limit.Token).AsTask(), token);
            if (frame is not { } piece)
            {
                throw new IOException($"{endpoint} broke off its answer");
            }

            yield return (peer, piece);
            if (piece.Last)
            {
                yield break;
            }
        }
    }

    /// <summary>Sends one request whose answer is a single frame.</summary>
    /// <exception cref="IOException">As for <see cref="RequestAsync"/>.</exception>
    public async Task<(NodeId Peer, ReadOnlyMemory<byte> Body)> CallAsync(
        IPEndPoint endpoint, StreamKind kind, ReadOnlyMemory<byte> body, CancellationToken token)
    {
        await foreach ((NodeId peer, StreamFrame frame) in RequestAsync(endpoint, kind, body, token))
        {
            return (peer, frame.Body);
        }

        throw new IOException($"{endpoint} gave no answer");
    }

    /// <summary>Opens a long-lived stream to one particular node. The caller must dispose it.</summary>
    /// <param name="endpoint">Address and port of the node.</param>
    /// <param name="peer">The expected node.</param>
    /// <param name="silenceLimit">How long sent data may stay unacknowledged before the stream breaks (tcp(7), TCP_USER_TIMEOUT).</param>
    /// <param name="token">Cancels the attempt.</param>
    /// <exception cref="IOException">The peer could not be reached, or another node answered.</exception>
    public Task<PeerStream> OpenAsync(IPEndPoint endpoint, NodeId peer, TimeSpan silenceLimit, CancellationToken token) =>
        ConnectAsync(endpoint, token, peer, silenceLimit);

    /// <summary>
    /// Connects with each key in turn, because a handshake uses only one key. During a rotation, a peer without the active key may have another one.
    /// </summary>
    private async Task<PeerStream> ConnectAsync(IPEndPoint endpoint, CancellationToken token, NodeId? expected = null, TimeSpan? silenceLimit = null)
    {
        ImmutableArray<uint> keys = trust.DialKeys;
        for (int i = 0; ; i++)
        {
            try
            {
                return await ConnectAsync(endpoint, keys[i], expected, silenceLimit, token);
            }
            catch (IOException e) when (e.InnerException is AuthenticationException && i + 1 < keys.Length)
            {
                // Try the next key.
            }
        }
    }

    private async Task<PeerStream> ConnectAsync(IPEndPoint endpoint, uint keyId, NodeId? expected, TimeSpan? silenceLimit, CancellationToken token)
    {
        const int IpProtocolTcp = 6;
        const int TcpUserTimeout = 18;
        using var limit = new TimeLimit(ConnectLimit, time, token);
        return await Guard(
            async () =>
            {
                var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
                var connection = new EagerSocket(socket);
                var tls = new PeerStream(connection);
                try
                {
                    if (silenceLimit is { } silence)
                    {
                        socket.SetRawSocketOption(IpProtocolTcp, TcpUserTimeout, BitConverter.GetBytes((int)silence.TotalMilliseconds));
                    }

                    await connection.ConnectAsync(endpoint, limit.Token);
                    await tls.AuthenticateAsClientAsync(trust.Current.ForClient(expected?.Value, keyId), limit.Token);
                    return tls;
                }
                catch
                {
                    await tls.DisposeAsync();
                    throw;
                }
            },
            token);
    }

    /// <summary>Converts all failures of the peer into an IOException. Cancellation by the caller is not converted.</summary>
    private static async Task<T> Guard<T>(Func<Task<T>> step, CancellationToken token)
    {
        try
        {
            return await step();
        }
        catch (OperationCanceledException e) when (!token.IsCancellationRequested)
        {
            throw new IOException("the peer did not answer in time", e);
        }
        catch (Exception e) when (e is SocketException or AuthenticationException or InvalidDataException or EndOfStreamException)
        {
            throw new IOException(e.Message, e);
        }
    }

    private static async Task Guard(Func<ValueTask> step, CancellationToken token) =>
        await Guard(
            async () =>
            {
                await step();
                return true;
            },
            token);
}
