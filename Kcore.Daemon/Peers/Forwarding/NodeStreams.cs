using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Requests;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Peers.Forwarding;

/// <summary>What this node needs to know about another node to send it a request.</summary>
internal sealed record RemoteNode(NodeId Id, string Name, IPEndPoint Endpoint)
{
    /// <summary>Whether gossip sees the node alive.</summary>
    public bool IsAlive { get; init; }

    /// <returns>Null if the node is not a known member.</returns>
    public static RemoteNode? Find(CatalogSnapshot now, NodeId node) => now.MemberOf(node) is { } member
        ? new RemoteNode(node, member.Name, new IPEndPoint(member.Endpoint.Address, member.RaftPort))
        {
            IsAlive = member.Status == MemberStatus.Alive,
        }
        : null;
}

/// <summary>
/// Sends requests to the HTTP API of other nodes. Each change gets a new stream. If opening it fails, nothing has changed on the other
/// node, and the error message says so.
/// </summary>
internal sealed class NodeStreams(Func<NodeId, RemoteNode?> find, PeerConnector connector, TimeProvider time)
{
    /// <summary>How long a node may take to accept the request after the connection is open. Connecting has its own limit.</summary>
    private static readonly TimeSpan AcceptLimit = TimeSpan.FromSeconds(5);

    /// <summary>How long to try again if a node that is alive does not take a request. Its daemon may have just started again, or changed its key.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    /// <summary>If a used connection is silent for this long, a new one shows whether the daemon still takes requests.</summary>
    private static readonly TimeSpan DoubtAfter = TimeSpan.FromSeconds(1.5);

    private const int MaxRequests = 128;

    private readonly Places<NodeId> _places = new(ForwardedRequests.MaxPerNode, MaxRequests);
    private readonly IdleConnections _idle = new(time);

    /// <summary>Sends a request and waits for the headers of the answer.</summary>
    /// <param name="target">The node whose API is called.</param>
    /// <param name="caller">The user on whose behalf the request is made; null if unknown, which gives no permissions.</param>
    /// <param name="create">Called for each attempt.</param>
    /// <param name="token">Also ends the request on the other node.</param>
    /// <exception cref="RefusedException">Unavailable, or FailedPrecondition if the version of the node is too old.</exception>
    public async Task<NodeAnswer> SendAsync(NodeId target, ApiCaller? caller, Func<HttpRequestMessage> create, CancellationToken token)
    {
        EventActor? actor = caller is null ? null : EventActors.Current;
        var user = new ForwardRequest(
            caller?.UserId ?? ApiCaller.Nobody, caller?.GroupId ?? ApiCaller.Nobody, actor?.User, actor?.Login, actor?.Via)
        {
            CanPack = true,
        };
        HttpRequestMessage request = create();

        // If a used connection breaks, nobody knows whether the request has arrived. Only a read can then be repeated.
        bool isRead = request is { Content: null, Headers.Connection.Count: 0 } && request.Method == HttpMethod.Get;
        NodeConnection? used = isRead ? _idle.Take(find(target), user) : null;
        NodeAnswer? answer = used is null ? null : await TrySendAgainAsync(used, create(), token);
        if (answer is not null)
        {
            return answer;
        }

        NodeConnection connection = await ConnectAsync(target, user, token);
        return await connection.SendAsync(request, isRead && connection.Stream.MayStay ? _idle : null, token);
    }

    /// <summary>Opens a stream to <c>ReplicaStreams</c>. The other node limits their number.</summary>
    /// <exception cref="RefusedException">Unavailable.</exception>
    public Task<NodeStream> OpenReplicaAsync(NodeId target, byte[] request, CancellationToken token) =>
        OpenAsync(target, new StreamFrame(StreamKind.Replica, Last: true, request), places: null, token);

    private async Task<NodeConnection> ConnectAsync(NodeId target, ForwardRequest user, CancellationToken token)
    {
        NodeStream stream = await OpenAsync(target, new StreamFrame(StreamKind.Api, Last: true, user.Encode()), _places, token);
        return new NodeConnection(stream, user, time.GetTimestamp());
    }

    /// <returns>Null if the connection has broken.</returns>
    private async Task<NodeAnswer?> TrySendAgainAsync(NodeConnection used, HttpRequestMessage request, CancellationToken token)
    {
        using CancellationTokenSource attempt = CancellationTokenSource.CreateLinkedTokenSource(token);
        using CancellationTokenSource watch = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task<RefusedException?> doubt = EndIfUnreachableAsync(used, attempt, watch.Token);
        try
        {
            return await used.SendAsync(request, _idle, attempt.Token);
        }
        catch (RefusedException)
        {
            return null;
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            throw (await doubt)!;
        }
        finally
        {
            await watch.CancelAsync();
            await doubt;
        }
    }

    /// <summary>The kernel of a host accepts data also while its daemon hangs. A slow answer alone is no failure.</summary>
    private async Task<RefusedException?> EndIfUnreachableAsync(
        NodeConnection used, CancellationTokenSource attempt, CancellationToken token)
    {
        // An exception for each request would cost more than the request.
        await Task.Delay(DoubtAfter, time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            using NodeConnection? other = token.IsCancellationRequested ? null : await ConnectAsync(used.Stream.Node.Id, used.User, token);
            return null;
        }
        catch (RefusedException refusal)
        {
            await attempt.CancelAsync();
            return refusal;
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }

    private async Task<NodeStream> OpenAsync(NodeId target, StreamFrame first, Places<NodeId>? places, CancellationToken token)
    {
        long begun = time.GetTimestamp();
        while (true)
        {
            try
            {
                return await TryOpenAsync(target, first, places, token);
            }
            catch (RefusedException e) when (e.Problem.Code == ErrorCode.Unavailable && find(target) is { IsAlive: true } && time.GetElapsedTime(begun) < Timeout)
            {
                await Task.Delay(Pause, time, token);
            }
        }
    }

    private async Task<NodeStream> TryOpenAsync(NodeId target, StreamFrame first, Places<NodeId>? places, CancellationToken token)
    {
        RemoteNode node = find(target)
            ?? throw new RefusedException(Problem.Undelivered($"node {target.Short} is not known here", Remedy.ListNodes));
        if (node.Endpoint.Port == 0)
        {
            // Only the log knows the node (MissingNodes).
            throw new RefusedException(
                Problem.Undelivered($"node {node.Name} does not answer", Remedy.ShowNode(node.Name)));
        }

        if (places is not null && !places.TryEnter(target) && !(_idle.TryMakeRoom(target) && places.TryEnter(target)))
        {
            throw new RefusedException(
                Problem.Undelivered(
                    $"too many requests to node {node.Name} are in progress", null,
                    $"at most {ForwardedRequests.MaxPerNode} at a time, open consoles and followed logs included",
                    "the command can be repeated when some have ended, or run on that node"));
        }

        PeerStream? stream = null;
        try
        {
            // Each write of a guest would wait for the relay, which may be a small witness.
            stream = await (first.Kind == StreamKind.Replica
                ? connector.OpenDirectAsync(node.Endpoint, target, ForwardedRequests.SilenceLimit, token)
                : connector.OpenAsync(node.Endpoint, target, ForwardedRequests.SilenceLimit, token));
            stream.LimitSilence(ForwardedRequests.SilenceLimit);
            ForwardReply reply = await EnterAsync(stream, node, first, token);
            Stream content = reply.IsPacked ? new PackedStream(stream, time) : stream;
            return new NodeStream(node, content, () => places?.Leave(target)) { MayStay = reply.MayStay };
        }
        catch (Exception e)
        {
            if (stream is not null)
            {
                await stream.DisposeAsync();
            }

            places?.Leave(target);
            throw e is IOException or WireFormatException or InvalidDataException ? Unreachable(node, e.Message) : e;
        }
    }

    private async Task<ForwardReply> EnterAsync(PeerStream stream, RemoteNode node, StreamFrame first, CancellationToken token)
    {
        using var limit = new TimeLimit(AcceptLimit, time, token);
        StreamFrame? answer;
        try
        {
            await StreamFrame.WriteAsync(stream, first, limit.Token);
            answer = await StreamFrame.ReadAsync(stream, limit.Token);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            throw Unreachable(node, $"it did not take the request within {AcceptLimit.TotalSeconds:0} s");
        }
        catch (IOException)
        {
            answer = null;
        }

        if (answer is not { } frame)
        {
            throw Unreachable(node, "it closed the connection");
        }

        ForwardReply reply = ForwardReply.Decode(frame.Body);
        return reply.Refusal is null ? reply : throw new RefusedException(Problem.Undelivered(
            $"node {node.Name} does not take the request: {reply.Refusal}", null, "the command can be repeated"));
    }

    private static RefusedException Unreachable(RemoteNode node, string cause) => new(
        Problem.Undelivered($"node {node.Name} cannot be reached", Remedy.ShowNode(node.Name), $"{node.Endpoint}: {cause}"));
}

/// <summary>An open stream on which the other node expects HTTP/1.1 requests, or serves a replica.</summary>
internal sealed class NodeStream(RemoteNode node, Stream stream, Action leave) : IAsyncDisposable, IDisposable
{
    private int _isLeft;

    public RemoteNode Node => node;

    public Stream Stream => stream;

    /// <summary>As <see cref="ForwardReply.MayStay"/>.</summary>
    public bool MayStay { get; init; }

    public void Dispose()
    {
        stream.Dispose();
        if (Interlocked.Exchange(ref _isLeft, 1) == 0)
        {
            leave();
        }
    }

    public ValueTask DisposeAsync()
    {
        Dispose();
        return ValueTask.CompletedTask;
    }
}
