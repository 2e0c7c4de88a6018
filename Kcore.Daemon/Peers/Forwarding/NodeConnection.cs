using Kcore.Client;
using Kcore.Daemon.Catalog;

namespace Kcore.Daemon.Peers.Forwarding;

/// <summary>Speaks HTTP/1.1 on a stream to another node, one request at a time.</summary>
/// <param name="user">The other node serves all requests of the stream for this user.</param>
/// <param name="openedAt">A timestamp of <see cref="TimeProvider"/>.</param>
internal sealed class NodeConnection(NodeStream stream, ForwardRequest user, long openedAt) : IDisposable
{
    private readonly HttpMessageInvoker _http = new(ApiHandler.On(stream.Stream));

    public NodeStream Stream => stream;

    public ForwardRequest User => user;

    public long OpenedAt => openedAt;

    /// <summary>Sends a request and waits for the headers of the answer. A failure closes the connection.</summary>
    /// <param name="request">Only the path of its address counts; the host is ignored.</param>
    /// <param name="pool">Gets the connection after the answer. If it is null, the answer closes the connection.</param>
    /// <param name="token">Also ends the request on the other node.</param>
    /// <exception cref="RefusedException">Unavailable: the connection to the node was lost before it answered.</exception>
    public async Task<NodeAnswer> SendAsync(HttpRequestMessage request, IdleConnections? pool, CancellationToken token)
    {
        try
        {
            request.Headers.ConnectionClose = pool is null && request.Headers.Connection.Count == 0;
            HttpResponseMessage response = await _http.SendAsync(request, token);
            return new NodeAnswer(this, pool, response, await response.Content.ReadAsStreamAsync(token));
        }
        catch (Exception e)
        {
            Dispose();
            throw e is HttpRequestException or IOException ? Lost(request.Method, e) : e;
        }
    }

    public void Dispose()
    {
        _http.Dispose();
        stream.Dispose();
    }

    private RefusedException Lost(HttpMethod method, Exception e)
    {
        string cause = (e.InnerException ?? e).Message;
        return method == HttpMethod.Get
            ? Errors.Unavailable($"node {stream.Node.Name} went away before it had answered", cause, "the command can be repeated")
            : Errors.Unavailable(
                $"node {stream.Node.Name} went away before it had answered: whether the change was made is not known",
                cause, "the command can be repeated: nothing is done twice");
    }
}
