using System.Collections.Concurrent;
using System.Net;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Streams;

/// <summary>
/// Idempotent requests in quick succession. Those for the same address share a stream, because a handshake costs both nodes more than
/// the requests do. Calls for different addresses may run concurrently.
/// </summary>
internal sealed class PeerCalls(PeerConnector connector) : IDisposable
{
    private readonly ConcurrentBag<PeerStream> _opened = [];
    private readonly ConcurrentDictionary<IPEndPoint, PeerStream> _idle = [];

    /// <inheritdoc cref="PeerConnector.CallAsync"/>
    public Task<(NodeId Peer, ReadOnlyMemory<byte> Body)> CallAsync(
        IPEndPoint endpoint, StreamKind kind, ReadOnlyMemory<byte> body, CancellationToken token) =>
        CallAsync(endpoint, kind, _ => body, token);

    /// <inheritdoc cref="PeerConnector.CallAsync"/>
    /// <param name="bodyFor">Returns the request, given the local address of the connection.</param>
    public async Task<(NodeId Peer, ReadOnlyMemory<byte> Body)> CallAsync(
        IPEndPoint endpoint, StreamKind kind, Func<IPAddress, ReadOnlyMemory<byte>> bodyFor, CancellationToken token)
    {
        if (_idle.TryRemove(endpoint, out PeerStream? used))
        {
            try
            {
                return await CallOnAsync(used);
            }
            catch (IOException e) when (e.InnerException is not OperationCanceledException)
            {
                // The other node may have closed the idle stream.
            }
        }

        PeerStream opened = await connector.OpenDirectAsync(endpoint, peer: null, silenceLimit: null, token);
        _opened.Add(opened);
        return await CallOnAsync(opened);

        async Task<(NodeId, ReadOnlyMemory<byte>)> CallOnAsync(PeerStream stream)
        {
            (NodeId, ReadOnlyMemory<byte>) answer = await connector.CallOnAsync(stream, kind, bodyFor(stream.LocalAddress), token);
            _idle[endpoint] = stream;
            return answer;
        }
    }

    /// <summary>Opens the stream for the next call to this address, and checks that the expected node answers there.</summary>
    /// <exception cref="IOException">The node could not be reached, or another node answered.</exception>
    public async Task OpenAsync(IPEndPoint endpoint, NodeId expected, CancellationToken token)
    {
        PeerStream opened = await connector.OpenDirectAsync(endpoint, expected, silenceLimit: null, token);
        _opened.Add(opened);
        _idle[endpoint] = opened;
    }

    /// <summary>Like <see cref="OpenAsync"/>, but returns false instead of an exception.</summary>
    public async Task<bool> TryOpenAsync(IPEndPoint endpoint, NodeId expected, CancellationToken token)
    {
        try
        {
            await OpenAsync(endpoint, expected, token);
            return true;
        }
        catch (IOException)
        {
            return false;
        }
    }

    public void Dispose()
    {
        foreach (PeerStream stream in _opened)
        {
            stream.Dispose();
        }
    }
}
