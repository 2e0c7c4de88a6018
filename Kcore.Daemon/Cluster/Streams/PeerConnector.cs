using System.Collections.Immutable;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Security.Authentication;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Streams;

/// <summary>Opens mutually authenticated TLS 1.3 streams to other nodes, directly or through a <see cref="PeerRelay"/>.</summary>
internal sealed class PeerConnector(ClusterTls trust, TimeProvider time)
{
    public static readonly TimeSpan ConnectLimit = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan ReplyLimit = TimeSpan.FromSeconds(15);

    public Detours Detours { get; } = new();

    /// <summary>As <see cref="Streams.Detours.RelaysTo"/>. It is set later, because gossip itself needs this object.</summary>
    public Func<NodeId, IEnumerable<Member>> RelaysTo { get; set; } = _ => [];

    /// <summary>Sends one request and returns the frames of the answer.</summary>
    /// <exception cref="IOException">The peer could not be reached, does not have the cluster key, or ended the stream early.</exception>
    public async IAsyncEnumerable<(NodeId Peer, StreamFrame Frame)> RequestAsync(
        IPEndPoint endpoint, StreamKind kind, ReadOnlyMemory<byte> body, [EnumeratorCancellation] CancellationToken token)
    {
        await using PeerStream tls = await OpenDirectAsync(endpoint, peer: null, silenceLimit: null, token);
        var peer = new NodeId(TlsOptions.PeerOf(tls));
        using var limit = new TimeLimit(ReplyLimit, time, token);
        await Guard(() => StreamFrame.WriteAsync(tls, new StreamFrame(kind, Last: true, body), limit.Token), token);
        StreamFrame piece;
        do
        {
            piece = await ReadAnswerAsync(tls, limit, token);
            yield return (peer, piece);
        }
        while (!piece.Last);
    }

    /// <summary>Sends one request whose answer is a single frame.</summary>
    /// <param name="node">The node whose Raft port the endpoint is. Only with it can the request go through a relay.</param>
    /// <exception cref="IOException">As for <see cref="RequestAsync"/>.</exception>
    public async Task<(NodeId Peer, ReadOnlyMemory<byte> Body)> CallAsync(
        IPEndPoint endpoint, StreamKind kind, ReadOnlyMemory<byte> body, CancellationToken token, NodeId? node = null)
    {
        await using PeerStream tls = await (node is { } known
            ? OpenAsync(endpoint, known, ReplyLimit, token)
            : OpenDirectAsync(endpoint, peer: null, silenceLimit: null, token));
        return await CallOnAsync(tls, kind, body, token);
    }

    /// <summary>Like <see cref="CallAsync"/>, on a stream that stays open.</summary>
    public async Task<(NodeId Peer, ReadOnlyMemory<byte> Body)> CallOnAsync(
        PeerStream tls, StreamKind kind, ReadOnlyMemory<byte> body, CancellationToken token)
    {
        using var limit = new TimeLimit(ReplyLimit, time, token);
        await Guard(() => StreamFrame.WriteAsync(tls, new StreamFrame(kind, Last: true, body), limit.Token), token);
        return (new NodeId(TlsOptions.PeerOf(tls)), (await ReadAnswerAsync(tls, limit, token)).Body);
    }

    /// <summary>Opens a long-lived stream to one particular node, through a relay if necessary. The caller must dispose it.</summary>
    /// <param name="endpoint">Address and Raft port of the node.</param>
    /// <param name="peer">The expected node.</param>
    /// <param name="silenceLimit">How long sent data may stay unacknowledged before the stream breaks (tcp(7), TCP_USER_TIMEOUT).</param>
    /// <param name="token">Cancels the attempt.</param>
    /// <exception cref="IOException">The peer could not be reached, or another node answered.</exception>
    public async Task<PeerStream> OpenAsync(IPEndPoint endpoint, NodeId peer, TimeSpan silenceLimit, CancellationToken token)
    {
        // The direct attempt needs only the answer of the peer's kernel, so a busy daemon causes no detour.
        PeerStream stream = await ConnectAsync(t => StaggeredAttempts.FirstAsync(Attempts(), time, t), peer, token);
        Detours.Note(peer, stream.Relay);
        return stream;

        async Task<PeerStream> DirectAsync(CancellationToken t) => new(await DialAsync(endpoint, silenceLimit, t));

        IEnumerable<Func<CancellationToken, Task<PeerStream>>> Attempts()
        {
            yield return DirectAsync;
            Member[] relays = [.. RelaysTo(peer)];
            if (relays is not [] && !Detours.IsCut(peer))
            {
                // The kernel repeats a lost SYN only after 1 s, and a migration would stay on its relay to the end.
                yield return DirectAsync;
            }

            foreach (Member relay in relays)
            {
                yield return t => WithEachKeyAsync((key, limit) => DialThroughAsync(relay, new(peer, silenceLimit), key, limit), t);
            }
        }
    }

    /// <summary>Like <see cref="OpenAsync"/>, but never through a relay.</summary>
    public Task<PeerStream> OpenDirectAsync(IPEndPoint endpoint, NodeId? peer, TimeSpan? silenceLimit, CancellationToken token) =>
        ConnectAsync(async t => new PeerStream(await DialAsync(endpoint, silenceLimit, t)), peer, token);

    /// <summary>Opens a TCP connection.</summary>
    /// <exception cref="SocketException">The other side refuses it, or cannot be reached.</exception>
    public static Task<EagerSocket> DialAsync(IPEndPoint endpoint, TimeSpan? silenceLimit, CancellationToken token)
    {
        const int IpProtocolTcp = 6;
        const int TcpUserTimeout = 18;
        var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        return PreparedAsync(new EagerSocket(socket), connection =>
        {
            if (silenceLimit is { } silence)
            {
                socket.SetOption(IpProtocolTcp, TcpUserTimeout, (int)silence.TotalMilliseconds);
            }

            return connection.ConnectAsync(endpoint, token);
        });
    }

    /// <returns>A stream to the target, before its handshake.</returns>
    private async Task<PeerStream> DialThroughAsync(Member relay, RelayRequest request, uint key, CancellationToken token)
    {
        EagerSocket connection = await DialAsync(relay.RaftEndpoint, request.SilenceLimit, token);
        return await PreparedAsync(new PeerStream(connection) { Relay = relay.Id }, async _ =>
        {
            await using var tls = new SslStream(connection, leaveInnerStreamOpen: true);
            await tls.AuthenticateAsClientAsync(trust.Current.ForClient(relay.Id.Value, key), token);
            await StreamFrame.WriteAsync(tls, new StreamFrame(StreamKind.Relay, Last: true, request.Encode()), token);
            if (await StreamFrame.ReadAsync(tls, token) is null)
            {
                throw new IOException($"node {relay.Name} does not relay the stream");
            }
        });
    }

    private Task<PeerStream> ConnectAsync(Func<CancellationToken, Task<PeerStream>> dial, NodeId? expected, CancellationToken token) =>
        WithEachKeyAsync(
            async (key, limit) => await PreparedAsync(
                await dial(limit), tls => tls.AuthenticateAsClientAsync(trust.Current.ForClient(expected?.Value, key), limit)),
            token);

    /// <summary>
    /// Connects with each key in turn, because a handshake uses only one key. During a rotation, a peer without the active key may have another one.
    /// </summary>
    private async Task<PeerStream> WithEachKeyAsync(Func<uint, CancellationToken, Task<PeerStream>> connect, CancellationToken token)
    {
        ImmutableArray<uint> keys = trust.DialKeys;
        for (int i = 0; ; i++)
        {
            try
            {
                using var limit = new TimeLimit(ConnectLimit, time, token);
                return await Guard(() => connect(keys[i], limit.Token), token);
            }
            catch (IOException e) when (e.InnerException is AuthenticationException && i + 1 < keys.Length)
            {
                // Try the next key.
            }
        }
    }

    private static async Task<StreamFrame> ReadAnswerAsync(PeerStream tls, TimeLimit limit, CancellationToken token) =>
        await Guard(() => StreamFrame.ReadAsync(tls, limit.Token).AsTask(), token)
        ?? throw new IOException("the peer broke off its answer");

    /// <summary>Disposes the stream if its preparation fails.</summary>
    private static async Task<T> PreparedAsync<T>(T stream, Func<T, Task> prepare)
        where T : Stream
    {
        try
        {
            await prepare(stream);
            return stream;
        }
        catch
        {
            await stream.DisposeAsync();
            throw;
        }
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
