using System.Net;
using Kcore.Client;
using Kcore.Daemon.Catalog;

namespace Kcore.Daemon.Peers.Forwarding;

/// <summary>The answer of another node to one request. The body arrives while it is read. Disposing the object earlier ends the request on that node.</summary>
internal sealed class NodeAnswer : IAsyncDisposable
{
    private readonly NodeStream _stream;
    private readonly HttpMessageInvoker _http;

    private NodeAnswer(NodeStream stream, HttpMessageInvoker http, HttpResponseMessage response, Stream body)
    {
        _stream = stream;
        _http = http;
        Response = response;
        Body = body;
    }

    public HttpResponseMessage Response { get; }

    /// <summary>The body of the answer. After <see cref="HttpStatusCode.SwitchingProtocols"/> it can also be written to.</summary>
    public Stream Body { get; }

    public RemoteNode Node => _stream.Node;

    /// <summary>Sends the request and waits for the headers of the answer.</summary>
    /// <param name="stream">Disposed together with the answer, or by this method if it fails.</param>
    /// <param name="request">Only the path of its address counts; the host is ignored.</param>
    /// <param name="token">Also ends the request on the other node.</param>
    /// <exception cref="RefusedException">Unavailable: the connection to the node was lost before it answered.</exception>
    public static async Task<NodeAnswer> ReceiveAsync(NodeStream stream, HttpRequestMessage request, CancellationToken token)
    {
        var http = new HttpMessageInvoker(ApiHandler.On(stream.Stream));
        try
        {
            HttpResponseMessage response = await http.SendAsync(request, token);
            return new NodeAnswer(stream, http, response, await response.Content.ReadAsStreamAsync(token));
        }
        catch (Exception e)
        {
            http.Dispose();
            await stream.DisposeAsync();
            throw e is HttpRequestException or IOException ? Lost(stream.Node, request.Method, e) : e;
        }
    }

    public async ValueTask DisposeAsync()
    {
        Response.Dispose();
        _http.Dispose();
        await _stream.DisposeAsync();
    }

    private static RefusedException Lost(RemoteNode node, HttpMethod method, Exception e)
    {
        string cause = (e.InnerException ?? e).Message;
        return method == HttpMethod.Get
            ? Errors.Unavailable($"node {node.Name} went away before it had answered", cause, "the command can be repeated")
            : Errors.Unavailable(
                $"node {node.Name} went away before it had answered: whether the change was made is not known",
                cause, "the command can be repeated: nothing is done twice");
    }
}
