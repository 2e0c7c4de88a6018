using System.Net;

namespace Kcore.Daemon.Peers.Forwarding;

/// <summary>The answer of another node to one request. The body arrives while it is read. Disposing the object earlier ends the request on that node.</summary>
/// <param name="pool">As for <see cref="NodeConnection.SendAsync"/>.</param>
internal sealed class NodeAnswer(NodeConnection connection, IdleConnections? pool, HttpResponseMessage response, Stream body)
    : IAsyncDisposable
{
    private bool _isComplete;
    private int _isDisposed;

    public HttpResponseMessage Response => response;

    /// <summary>The body of the answer. After <see cref="HttpStatusCode.SwitchingProtocols"/> it can also be written to.</summary>
    public Stream Body => body;

    public RemoteNode Node => connection.Stream.Node;

    /// <summary>Call this after the end of the body was read, so that another request can use the connection.</summary>
    public void NoteComplete() => _isComplete = true;

    public ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) == 0)
        {
            bool isReusable = _isComplete && response.Headers.ConnectionClose != true;
            response.Dispose();
            if (pool is not null && isReusable)
            {
                pool.Return(connection);
            }
            else
            {
                connection.Dispose();
            }
        }

        return ValueTask.CompletedTask;
    }
}
