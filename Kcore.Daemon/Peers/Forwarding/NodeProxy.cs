using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Requests;
using Kcore.Gossip;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kcore.Daemon.Peers.Forwarding;

/// <summary>
/// Forwards requests to the node that has the object concerned, so that users can send any command to any node. The answer is passed on as it arrives,
/// including streamed answers and upgraded connections.
/// </summary>
/// <param name="self">The name of this node.</param>
/// <param name="streams">Opens streams to other nodes.</param>
/// <param name="stopping">Ends forwarded requests when the daemon stops, because they have no limit of their own.</param>
internal sealed class NodeProxy(string self, NodeStreams streams, CancellationToken stopping)
{
    /// <summary>Marks the refusal of <see cref="CheckFirstHop"/>, after which the first node may repeat the request.</summary>
    private const string Misdirected = "Kcore-Misdirected";

    /// <summary>Headers that are not forwarded: they concern a single connection, or Kestrel writes its own (RFC 9110 §7.6.1).</summary>
    private static readonly HashSet<string> OwnHeaders = new(StringComparer.OrdinalIgnoreCase)
    {
        "Connection", "Keep-Alive", "Transfer-Encoding", "Trailer", "Upgrade", "Date", "Server", Misdirected,
    };

    public NodeStreams Streams => streams;

    /// <summary>Forwards a request whose body has not been read.</summary>
    /// <param name="context">The request, and where the answer is written.</param>
    /// <param name="target">The node that has the object.</param>
    /// <param name="subject">The object of the request for error messages, such as <c>VM 'web-01'</c>.</param>
    /// <exception cref="RefusedException">
    /// Unavailable: the node cannot be reached, or the request was already forwarded once. FailedPrecondition: the version of the node is too old.
    /// </exception>
    public Task ForwardAsync(HttpContext context, NodeId target, string subject) =>
        TryForwardAsync(context, target, subject, mayRepeat: false);

    /// <inheritdoc cref="ForwardAsync(HttpContext, NodeId, string)"/>
    /// <returns>False if the object has left the target, and the caller may repeat the request. Its body can be read again then.</returns>
    public async Task<bool> TryForwardAsync(HttpContext context, NodeId target, string subject, bool mayRepeat)
    {
        // The body has at most 256 KiB, as for every request. Read all of it before forwarding, so that a client that disconnects halfway changes nothing.
        byte[] body = await ApiMessage.BytesAsync(context);
        context.Request.Body = new MemoryStream(body);
        HttpContent? content = body.Length == 0 ? null : ContentOf(body, context.Request.ContentType);
        return await ForwardAsync(context, target, subject, content, mayRepeat);
    }

    /// <summary>Forwards a large body as it arrives. The handler must cope with a body that is cut off.</summary>
    /// <inheritdoc cref="ForwardAsync(HttpContext, NodeId, string)"/>
    public async Task StreamAsync(HttpContext context, NodeId target, string subject)
    {
        using var body = new StreamContent(context.Request.Body);
        body.Headers.ContentLength = context.Request.ContentLength;
        await ForwardAsync(context, target, subject, body);
    }

    /// <summary>Forwards a request whose body had to be read to find the target node.</summary>
    /// <inheritdoc cref="ForwardAsync(HttpContext, NodeId, string)"/>
    public Task ForwardAsync<T>(HttpContext context, NodeId target, string subject, T body, JsonTypeInfo<T> type) =>
        ForwardAsync(context, target, subject, ContentOf(JsonSerializer.SerializeToUtf8Bytes(body, type), "application/json"));

    /// <summary>Refuses to forward a request twice. Two nodes that each consider the other one the owner would forward it forever.</summary>
    /// <exception cref="RefusedException">Unavailable.</exception>
    public void CheckFirstHop(ApiCaller? caller, string subject)
    {
        if (caller?.ForwardedBy is not null)
        {
            throw new RefusedException(Problem.Undelivered($"node {self} no longer has {subject}", null, "the command can be repeated"));
        }
    }

    /// <summary>Sends a request that this daemon creates itself.</summary>
    /// <param name="target">The node that answers.</param>
    /// <param name="method">GET, POST, PATCH or DELETE.</param>
    /// <param name="path">A path of <see cref="Routes"/> with escaped names, and its query.</param>
    /// <param name="body">Null sends no body.</param>
    /// <param name="caller">The user on whose behalf the request is made; null gives no permissions.</param>
    /// <param name="token">Also ends the request on the other node.</param>
    /// <returns>The answer, whatever its status is. The caller disposes it.</returns>
    /// <exception cref="RefusedException">As for <see cref="ForwardAsync(HttpContext, NodeId, string)"/>.</exception>
    public Task<NodeAnswer> RequestAsync(
        NodeId target, HttpMethod method, string path, HttpContent? body, ApiCaller? caller, CancellationToken token) =>
        streams.SendAsync(target, caller, () => RequestOf(method, path, body), token);

    /// <summary>Opens a connection that carries another protocol than HTTP.</summary>
    /// <returns>The body of the answer can be read and written.</returns>
    /// <exception cref="RefusedException">The node refuses the request, or as for <see cref="ForwardAsync(HttpContext, NodeId, string)"/>.</exception>
    public async Task<NodeAnswer> UpgradeAsync(NodeId target, string path, string protocol, CancellationToken token)
    {
        NodeAnswer answer = await streams.SendAsync(target, null, () => RequestOf(HttpMethod.Get, path, null, protocol), token);
        if (answer.Response.StatusCode == HttpStatusCode.SwitchingProtocols)
        {
            return answer;
        }

        await using (answer)
        {
            await ReadAsync(answer, ApiJson.Default.ChangeReceipt, token);
            throw Errors.Unavailable($"node {answer.Node.Name} does not use the protocol '{protocol}'", Remedy.ShowNode(answer.Node.Name));
        }
    }

    /// <summary>Sends a record as JSON and returns the record in the answer.</summary>
    /// <exception cref="RefusedException">The node refuses the request, or as for <see cref="ForwardAsync(HttpContext, NodeId, string)"/>.</exception>
    /// <inheritdoc cref="RequestAsync"/>
    public Task<TAnswer> SendAsync<TRequest, TAnswer>(
        NodeId target,
        HttpMethod method,
        string path,
        TRequest body,
        JsonTypeInfo<TRequest> requestType,
        JsonTypeInfo<TAnswer> answerType,
        ApiCaller? caller,
        CancellationToken token) =>
        SendAsync(target, method, path, ContentOf(JsonSerializer.SerializeToUtf8Bytes(body, requestType), "application/json"), answerType, caller, token);

    /// <summary>Sends a body of any kind and returns the record in the answer.</summary>
    /// <exception cref="RefusedException">The node refuses the request, or as for <see cref="ForwardAsync(HttpContext, NodeId, string)"/>.</exception>
    /// <inheritdoc cref="RequestAsync"/>
    public async Task<TAnswer> SendAsync<TAnswer>(
        NodeId target, HttpMethod method, string path, HttpContent? body, JsonTypeInfo<TAnswer> answerType, ApiCaller? caller, CancellationToken token)
    {
        await using NodeAnswer answer = await RequestAsync(target, method, path, body, caller, token);
        return await ReadAsync(answer, answerType, token);
    }

    /// <exception cref="RefusedException">The node refused the request, or its answer cannot be read.</exception>
    private static async Task<TAnswer> ReadAsync<TAnswer>(NodeAnswer answer, JsonTypeInfo<TAnswer> answerType, CancellationToken token)
    {
        try
        {
            if (
                answer.Response.IsSuccessStatusCode
                    && await JsonSerializer.DeserializeAsync(answer.Body, Lenient(answerType), token) is { } value)
            {
                answer.NoteComplete();
                return value;
            }

            if (
                !answer.Response.IsSuccessStatusCode
                    && await JsonSerializer.DeserializeAsync(answer.Body, Replies.Json.Problem, token) is { } problem)
            {
                throw new RefusedException(problem);
            }
        }
        catch (Exception e) when (e is JsonException or IOException or HttpRequestException)
        {
            throw Errors.Unavailable(
                $"the answer of node {answer.Node.Name} cannot be read", Remedy.ShowNode(answer.Node.Name), e.Message);
        }

        throw Errors.Unavailable($"the answer of node {answer.Node.Name} is empty", Remedy.ShowNode(answer.Node.Name));
    }

    /// <summary>A newer node can send members that this one does not know. Only <see cref="ApiJson"/> refuses those.</summary>
    private static JsonTypeInfo<T> Lenient<T>(JsonTypeInfo<T> type) =>
        type.Options == ApiJson.Default.Options ? (JsonTypeInfo<T>)Replies.Json.GetTypeInfo(typeof(T))! : type;

    private async Task<bool> ForwardAsync(HttpContext context, NodeId target, string subject, HttpContent? body, bool mayRepeat = false)
    {
        ApiCaller? caller = ApiCaller.Of(context);
        if (caller?.ForwardedBy is not null)
        {
            context.Response.Headers[Misdirected] = "true";
        }

        CheckFirstHop(caller, subject);
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, stopping);
        try
        {
            var method = new HttpMethod(context.Request.Method);
            IHttpUpgradeFeature? upgrade = context.Features.Get<IHttpUpgradeFeature>() is { IsUpgradableRequest: true } possible ? possible : null;
            string? protocol = upgrade is null ? null : context.Request.Headers.Upgrade.ToString();
            await using NodeAnswer answer = await streams.SendAsync(
                target, caller, () => RequestOf(method, TargetOf(context.Request), body, protocol), ended.Token);
            if (mayRepeat && answer.Response.Headers.Contains(Misdirected))
            {
                return false;
            }

            await PassOnAsync(context, upgrade, answer, ended.Token);
        }
        catch (OperationCanceledException) when (ended.IsCancellationRequested)
        {
            context.Abort();
        }

        return true;
    }

    private static async Task PassOnAsync(HttpContext context, IHttpUpgradeFeature? upgrade, NodeAnswer answer, CancellationToken token)
    {
        HttpResponse response = context.Response;
        if (answer.Response.StatusCode == HttpStatusCode.SwitchingProtocols)
        {
            response.Headers.Upgrade = answer.Response.Headers.Upgrade.ToString();
            await using Stream client = await upgrade!.UpgradeAsync();
            await Splice.RunAsync(client, answer.Body, token);
            return;
        }

        response.StatusCode = (int)answer.Response.StatusCode;
        foreach ((string name, IEnumerable<string> values) in answer.Response.Headers.Concat(answer.Response.Content.Headers))
        {
            if (!OwnHeaders.Contains(name))
            {
                response.Headers[name] = values.ToArray();
            }
        }

        // Send the headers now, because the first part of the body may come much later, for example for a followed log.
        await response.Body.FlushAsync(token);
        try
        {
            await Splice.CopyAsync(answer.Body, response.Body, token);
            answer.NoteComplete();
        }
        catch (IOException)
        {
            // Abort the connection, so that the client does not take a partial answer for a complete one.
            context.Abort();
        }
    }

    /// <param name="protocol">The protocol to which the connection is upgraded. Null for an ordinary request.</param>
    private static HttpRequestMessage RequestOf(HttpMethod method, string path, HttpContent? body, string? protocol = null)
    {
        var address = new Uri("http://kcored" + path, new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true });
        var request = new HttpRequestMessage(method, address)
        {
            Content = body,

            // Without this header, a node of 0.4.0 removes the reason and the retry from the problems in its answer.
            Headers = { { "Kcore-Lenient", "true" } },
        };
        if (protocol is not null)
        {
            request.Headers.Connection.Add("Upgrade");
            request.Headers.TryAddWithoutValidation("Upgrade", protocol);
        }

        return request;
    }

    /// <summary>Returns path and query as the client sent them. Decoding and escaping them again would change some names.</summary>
    private static string TargetOf(HttpRequest request) =>
        request.HttpContext.Features.Get<IHttpRequestFeature>()?.RawTarget is ['/', ..] target ? target : request.Path.ToUriComponent() + request.QueryString;

    private static ByteArrayContent ContentOf(byte[] bytes, string? type)
    {
        var content = new ByteArrayContent(bytes);
        if (type is not null)
        {
            content.Headers.TryAddWithoutValidation("Content-Type", type);
        }

        return content;
    }
}
