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
/// Opens a stream to the HTTP API of another node for each request. If opening fails, the request was not sent, so nothing has changed on the other node. The
/// error message says so.
/// </summary>
internal sealed class NodeStreams(Func<NodeId, RemoteNode?> find, PeerConnector connector, TimeProvider time)
{
    /// <summary>How long a node may take to accept the request after the connection is open. Connecting has its own limit.</summary>
    private static readonly TimeSpan AcceptLimit = TimeSpan.FromSeconds(5);

    /// <summary>How long to try again if a node that is alive does not take a request. Its daemon may have just started again, or changed its key.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    private const int MaxRequests = 128;

    private readonly Places<NodeId> _places = new(ForwardedRequests.MaxPerNode, MaxRequests);

    /// <param name="target">The node whose API is called.</param>
    /// <param name="caller">The user on whose behalf the request is made; null if unknown, which gives no permissions.</param>
    /// <param name="token">Cancels the attempt.</param>
    /// <exception cref="RefusedException">Unavailable, or FailedPrecondition if the version of the node is too old.</exception>
    public Task<NodeStream> OpenAsync(NodeId target, ApiCaller? caller, CancellationToken token)
    {
        EventActor? actor = caller is null ? null : EventActors.Current;
        var request = new ForwardRequest(caller?.UserId ?? ApiCaller.Nobody, caller?.GroupId ?? ApiCaller.Nobody, actor?.User, actor?.Login, actor?.Via);
        return OpenAsync(target, new StreamFrame(StreamKind.Api, Last: true, request.Encode()), _places, token);
    }

    /// <summary>Opens a stream to <c>ReplicaStreams</c>. The other node limits their number.</summary>
    /// <exception cref="RefusedException">Unavailable.</exception>
    public Task<NodeStream> OpenReplicaAsync(NodeId target, byte[] request, CancellationToken token) =>
        OpenAsync(target, new StreamFrame(StreamKind.Replica, Last: true, request), places: null, token);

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

        if (places?.TryEnter(target) == false)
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
            await EnterAsync(stream, node, first, token);
            return new NodeStream(node, stream, () => places?.Leave(target));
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

    private async Task EnterAsync(PeerStream stream, RemoteNode node, StreamFrame first, CancellationToken token)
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

        if (ForwardReply.Decode(frame.Body).Refusal is { } refusal)
        {
            throw new RefusedException(Problem.Undelivered(
                $"node {node.Name} does not take the request: {refusal}", null, "the command can be repeated"));
        }
    }

    private static RefusedException Unreachable(RemoteNode node, string cause) => new(
        Problem.Undelivered($"node {node.Name} cannot be reached", Remedy.ShowNode(node.Name), $"{node.Endpoint}: {cause}"));
}

/// <summary>An open stream on which the other node expects one HTTP/1.1 request, or serves a replica.</summary>
internal sealed class NodeStream(RemoteNode node, PeerStream stream, Action leave) : IAsyncDisposable
{
    private int _isLeft;

    public RemoteNode Node => node;

    public Stream Stream => stream;

    public async ValueTask DisposeAsync()
    {
        await stream.DisposeAsync();
        if (Interlocked.Exchange(ref _isLeft, 1) == 0)
        {
            leave();
        }
    }
}
