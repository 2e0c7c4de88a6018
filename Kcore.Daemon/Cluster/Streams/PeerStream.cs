using System.Net;
using System.Net.Security;
using Kcore.Daemon.Platform;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Streams;

/// <summary>A TLS stream to another node whose synchronous writes never block. It allows one reader and one writer at a time.</summary>
internal sealed class PeerStream : SslStream, IAbortable
{
    private readonly EagerSocket _socket;

    /// <param name="socket">The connection, which this object then owns.</param>
    public PeerStream(EagerSocket socket)
        : base(socket, leaveInnerStreamOpen: false) => _socket = socket;

    /// <summary>The node through which this node has opened the stream. Null if it is direct.</summary>
    public NodeId? Relay { get; init; }

    /// <inheritdoc cref="EagerSocket.LocalAddress"/>
    public IPAddress LocalAddress => _socket.LocalAddress;

    /// <summary>The bytes below TLS.</summary>
    public Stream Connection => _socket;

    /// <summary>Number of bytes that were written but not yet accepted by the kernel. Callers that do not await their writes must check it.</summary>
    public int WaitingBytes => _socket.WaitingBytes;

    /// <summary>Closes the stream if the peer's host does not answer for about this long, even if nothing is sent.</summary>
    public void LimitSilence(TimeSpan limit) => _socket.LimitSilence(limit);

    public void Abort() => _socket.Abort();
}
