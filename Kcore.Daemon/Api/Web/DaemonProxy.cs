using System.Collections.Immutable;
using System.Net;
using System.Net.Http.Headers;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Requests;
using Kcore.Web;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Extensions;
using Microsoft.AspNetCore.Http.Features;

namespace Kcore.Daemon.Api.Web;

/// <summary>Passes requests from the web process to the daemon, and the answers back as they arrive.</summary>
internal sealed class DaemonProxy(string socket) : IDisposable
{
    /// <summary>A browser cannot add headers to a WebSocket. The page therefore offers two subprotocols: this one, and its token.</summary>
    private const string Subprotocol = "kcore";

    /// <summary>HttpClient sends a body of up to this size also after a refusal.</summary>
    private const int SmallBodyBytes = 1024;

    private readonly HttpMessageInvoker _daemon =
        new(ApiHandler.Of(async token => await Platform.Host.Current.ConnectAsync(socket, token)));

    public static Task RefuseAsync(HttpContext context, ErrorCode code, string message, params ImmutableArray<string> details)
    {
        context.Response.StatusCode = Problem.StatusOf(code);
        return context.Response.WriteAsJsonAsync(
            new Problem(code, message, details, null), ApiJson.Default.Problem, Problem.MediaType, context.RequestAborted);
    }

    public async Task ServeAsync(HttpContext context)
    {
        try
        {
            await (context.WebSockets.IsWebSocketRequest ? PageSocketAsync(context) : ForwardAsync(context));
        }
        catch (Exception e) when (e is IOException or HttpRequestException or WebSocketException or JsonException or OperationCanceledException)
        {
            if (context.Response.HasStarted || context.RequestAborted.IsCancellationRequested)
            {
                context.Abort();
                return;
            }

            await (e.GetBaseException() is BadHttpRequestException bad
                ? RefuseAsync(context, ErrorCode.InvalidArgument, bad.Message)
                : RefuseAsync(context, ErrorCode.Unavailable, "kcored does not answer"));
        }
    }

    public void Dispose() => _daemon.Dispose();

    /// <summary>Creates a request with only those headers of the client that the daemon needs.</summary>
    private static HttpRequestMessage Request(HttpContext context, string path, string? protocol = null)
    {
        IHeaderDictionary given = context.Request.Headers;
        var request = new HttpRequestMessage(HttpMethod.Parse(context.Request.Method), $"http://kcored{path}");
        string credentials = context.WebSockets.WebSocketRequestedProtocols is [Subprotocol, var token] ? $"Bearer {token}" : given.Authorization.ToString();
        request.Headers.TryAddWithoutValidation("Authorization", credentials);

        // Events say whether a change came from the page, from kctl or from another program.
        request.Headers.TryAddWithoutValidation("User-Agent", given.Origin.Count > 0 ? "kctl-ui" : given.UserAgent == "kctl" ? "kctl" : "api");
        request.Headers.TryAddWithoutValidation("Accept", given.Accept.ToString());
        IPAddress? remote = context.Connection.RemoteIpAddress, client = remote is { IsIPv4MappedToIPv6: true } ? remote.MapToIPv4() : remote;
        request.Headers.TryAddWithoutValidation(WebConnection.AddressHeader, $"{given[WebConnection.AddressHeader]},{client}");
        if (protocol is not null)
        {
            request.Headers.Connection.Add("Upgrade");
            request.Headers.TryAddWithoutValidation("Upgrade", protocol);
        }

        return request;
    }

    private static async Task AddBodyAsync(HttpContext context, HttpRequestMessage request)
    {
        request.Content = new StreamContent(context.Request.Body);
        request.Content.Headers.TryAddWithoutValidation("Content-Type", context.Request.ContentType);
        if (context.Request.ContentLength <= SmallBodyBytes || context.Request.Path.StartsWithSegments("/v1/login", StringComparison.OrdinalIgnoreCase))
        {
            // Read it here, so that a slow client without a token occupies nothing in the daemon.
            context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = SmallBodyBytes;
            await request.Content.LoadIntoBufferAsync(context.RequestAborted);
            return;
        }

        // The body is read only after the daemon has accepted the token and the size (RFC 9110, section 10.1.1).
        request.Headers.ExpectContinue = true;
        request.Content.Headers.ContentLength = context.Request.ContentLength;
    }

    private static async Task AnswerAsync(HttpContext context, HttpResponseMessage answer)
    {
        CancellationToken token = context.RequestAborted;
        foreach ((string name, HeaderStringValues values) in answer.Headers.NonValidated.Concat(answer.Content.Headers.NonValidated))
        {
            if (name is "Content-Type" or "WWW-Authenticate" or "Upgrade")
            {
                context.Response.Headers[name] = values.ToString();
            }
        }

        if (PolledAnswer.Applies(context.Request, answer))
        {
            await PolledAnswer.SendAsync(context, await answer.Content.ReadAsByteArrayAsync(token));
            return;
        }

        await using Stream body = await answer.Content.ReadAsStreamAsync(token);
        if (answer.StatusCode == HttpStatusCode.SwitchingProtocols)
        {
            await using Stream client = await context.Features.GetRequiredFeature<IHttpUpgradeFeature>().UpgradeAsync();
            await Splice.RunAsync(client, body, token);
            return;
        }

        // Otherwise nginx holds back progress and events until its buffer is full.
        context.Response.Headers["X-Accel-Buffering"] = "no";
        context.Response.StatusCode = (int)answer.StatusCode;
        await context.Response.Body.FlushAsync(token);
        await body.CopyToAsync(context.Response.Body, token);
    }

    private static async Task SendLinesAsync(WebSocket page, Stream body, CancellationToken token)
    {
        using var lines = new StreamReader(body);
        while (await lines.ReadLineAsync(token) is { } line)
        {
            if (line.Length > 0)
            {
                await page.SendAsync(Encoding.UTF8.GetBytes(line).AsMemory(), WebSocketMessageType.Text, endOfMessage: true, token);
            }
        }
    }

    private async Task ForwardAsync(HttpContext context)
    {
        bool upgrades = context.Features.GetRequiredFeature<IHttpUpgradeFeature>().IsUpgradableRequest;
        using HttpRequestMessage request =
            Request(context, context.Request.GetEncodedPathAndQuery(), upgrades ? context.Request.Headers.Upgrade.ToString() : null);
        if (context.Features.GetRequiredFeature<IHttpRequestBodyDetectionFeature>().CanHaveBody)
        {
            await AddBodyAsync(context, request);
        }

        using HttpResponseMessage answer = await _daemon.SendAsync(request, context.RequestAborted);
        await AnswerAsync(context, answer);
    }

    /// <summary>Connects a WebSocket of the page with a console, a screen or the events. Without a valid token, there is no WebSocket.</summary>
    private async Task PageSocketAsync(HttpContext context)
    {
        using (HttpRequestMessage question = Request(context, "/v1/whoami"))
        using (HttpResponseMessage user = await _daemon.SendAsync(question, context.RequestAborted))
        {
            if (!user.IsSuccessStatusCode)
            {
                await AnswerAsync(context, user);
                return;
            }
        }

        using var ended = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted);
        using WebSocket page = await context.WebSockets.AcceptWebSocketAsync(Subprotocol);
        string path = context.Request.GetEncodedPathAndQuery();
        (string Route, string Protocol)? line = PageStreams.VmLineOf(path[1..]);
        using HttpRequestMessage request = Request(context, line?.Route ?? path, line?.Protocol);
        using HttpResponseMessage answer = await _daemon.SendAsync(request, ended.Token);
        Problem? refusal = null;
        if (answer.StatusCode >= HttpStatusCode.BadRequest)
        {
            refusal = await answer.Content.ReadFromJsonAsync(Replies.Json.Problem, ended.Token);
        }
        else
        {
            Stream body = await answer.Content.ReadAsStreamAsync(ended.Token);
            await (line is null
                ? Task.WhenAny(SendLinesAsync(page, body, ended.Token), PageStreams.ReceiveAsync(page, Stream.Null, ended.Token))
                : PageStreams.JoinAsync(page, body, ended.Token));
        }

        // A client that does not confirm the end must not keep its place.
        ended.CancelAfter(TimeSpan.FromSeconds(5));
        await PageStreams.CloseAsync(page, refusal?.Message ?? "the connection was closed", ended.Token);
        await ended.CancelAsync();
    }
}
