using System.Net;
using System.Threading.Channels;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Events;
using Kcore.Daemon.Requests;
using Kcore.Gossip;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Kcore.Daemon.Peers.Forwarding;

/// <summary>
/// Accepts API requests that other nodes forward, and passes their streams to the HTTP server of this process as connections. It does not use the Unix socket,
/// because there every forwarded request would appear to come from this daemon, which is root.
/// </summary>
/// <param name="nameOf">Returns the name of a node, for the log and for <see cref="ApiCaller.ForwardedBy"/>.</param>
internal sealed class ForwardedRequests(Func<NodeId, string> nameOf, TimeProvider time)
    : IConnectionListenerFactory, IConnectionListenerFactorySelector
{
    /// <summary>
    /// Limit on concurrent requests from one node. The port accepts 32 connections from it, and the Raft log needs some of them.
    /// </summary>
    public const int MaxPerNode = 24;

    private const int MaxRequests = 128;

    /// <summary>A connection is closed if the kernel of the other host does not answer for this long, for example after a power failure.</summary>
    public static readonly TimeSpan SilenceLimit = TimeSpan.FromSeconds(16);

    private readonly Channel<ConnectionContext> _arrived = Channel.CreateUnbounded<ConnectionContext>(new UnboundedChannelOptions { SingleReader = true });
    private readonly Places<NodeId> _places = new(MaxPerNode, MaxRequests);

    /// <summary>Serves a stream of the kind <see cref="StreamKind.Api"/>. Returns when the stream has ended.</summary>
    public async Task ServeAsync(NodeId peer, ReadOnlyMemory<byte> first, PeerStream stream, CancellationToken token)
    {
        ForwardRequest request = ForwardRequest.Decode(first);
        if (!_places.TryEnter(peer))
        {
            await RefuseAsync(stream, "it serves too many forwarded requests already", token);
            return;
        }

        try
        {
            stream.LimitSilence(SilenceLimit);
            string node = nameOf(peer);
            EventActor? actor = request is { User: { } user, Via: { } via } ? new EventActor(user, request.Login, node, via) : null;
            var caller = new ApiCaller(request.UserId, request.GroupId) { ForwardedBy = node, Actor = actor };
            var connection = new ForwardedConnection(stream, request.CanPack ? new PackedStream(stream, time) : stream, caller);
            if (!_arrived.Writer.TryWrite(connection))
            {
                await RefuseAsync(stream, "its daemon is stopping", token);
                return;
            }

            var reply = new ForwardReply(Refusal: null, MayStay: _places.IsHalfEmpty, IsPacked: request.CanPack);
            await connection.RunAsync(FrameOf(reply), token);
        }
        finally
        {
            _places.Leave(peer);
        }
    }

    /// <summary>
    /// Makes a server answer forwarded requests in the same way as those of its other endpoints. The server must use this object as one of its listener
    /// factories.
    /// </summary>
    public static void ListenOn(KestrelServerOptions kestrel) => kestrel.Listen(new OtherNodes(), listen => listen.Protocols = HttpProtocols.Http1);

    public bool CanBind(EndPoint endpoint) => endpoint is OtherNodes;

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) =>
        ValueTask.FromResult<IConnectionListener>(new Listener(endpoint, _arrived));

    private static async Task RefuseAsync(PeerStream stream, string reason, CancellationToken token)
    {
        await StreamFrame.WriteAsync(stream, FrameOf(new ForwardReply(reason)), token);
        await stream.ShutdownAsync();
    }

    private static StreamFrame FrameOf(ForwardReply reply) => new(StreamKind.Api, Last: true, reply.Encode());

    private sealed class OtherNodes : EndPoint
    {
        public override string ToString() => "other nodes";
    }

    private sealed class Listener(EndPoint endpoint, Channel<ConnectionContext> arrived) : IConnectionListener
    {
        public EndPoint EndPoint => endpoint;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default) =>
            await arrived.Reader.WaitToReadAsync(cancellationToken) && arrived.Reader.TryRead(out ConnectionContext? connection) ? connection : null;

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default)
        {
            arrived.Writer.TryComplete();
            return ValueTask.CompletedTask;
        }

        public ValueTask DisposeAsync() => UnbindAsync();
    }
}
