using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Web;

namespace Kcore.Ctl.Ui;

/// <summary>Serves the page on loopback, and passes its requests on to the daemon. Ends with the command.</summary>
/// <remarks>
/// Only the end of the process closes the port and its connections, because <see cref="HttpListener"/> writes "200 OK" to each connection that it closes.
/// A browser would take this as the answer to an open request. On a spare connection, it would show an empty page after the next start of the command.
/// </remarks>
internal sealed class UiServer : IDisposable
{
    private const int PortAttempts = 10;

    private readonly HttpListener _listener;
    private readonly HttpClient _daemon;
    private readonly ApiEndpoint _endpoint;

    private UiServer(HttpListener listener, int port, ApiEndpoint endpoint, UiSecrets secrets, string view)
    {
        (_listener, _endpoint, Access) = (listener, endpoint, new UiAccess(port, secrets) { View = view });
        _daemon = new HttpClient(ApiHandler.Of(token => new(endpoint.Connect(token)))) { Timeout = Timeout.InfiniteTimeSpan };

        // The daemon records in its events that a change came from the page.
        _daemon.DefaultRequestHeaders.UserAgent.ParseAdd("kctl-ui");

        // The handler would silently repeat a change if a connection that it reuses has been closed.
        _daemon.DefaultRequestHeaders.ConnectionClose = true;
        endpoint.Address(_daemon.DefaultRequestHeaders);
    }

    public UiAccess Access { get; }

    /// <param name="port">0 selects a free port.</param>
    /// <param name="secrets">The random parts of address and cookie.</param>
    /// <param name="view">As <see cref="UiAccess.View"/>.</param>
    /// <exception cref="ProblemException">The port is in use.</exception>
    public static UiServer Start(int port, ApiEndpoint endpoint, UiSecrets secrets, string view = "")
    {
        for (int attempt = 1; ; attempt++)
        {
            int chosen = port == 0 ? FreePort() : port;
            var listener = new HttpListener();

            // The listener answers only requests whose Host header has this address. So another name that leads here cannot be used to read the page.
            listener.Prefixes.Add($"http://127.0.0.1:{chosen}/");
            try
            {
                listener.Start();
                return new UiServer(listener, chosen, endpoint, secrets, view);
            }
            catch (HttpListenerException e)
            {
                listener.Close();
                if (port != 0 || attempt == PortAttempts)
                {
                    throw new CommandFailure(new Problem(
                        ErrorCode.FailedPrecondition, $"port {chosen} cannot be used: {e.Message}", [], Remedy.Run("kctl ui")));
                }
            }
        }
    }

    public async Task RunAsync(CancellationToken stopping)
    {
        try
        {
            while (true)
            {
                _ = ServeAsync(await _listener.GetContextAsync().WaitAsync(stopping), stopping);
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The user has ended the command.
        }
    }

    public void Dispose() => _daemon.Dispose();

    private static int FreePort()
    {
        using var probe = new TcpListener(IPAddress.Loopback, 0);
        probe.Start();
        return ((IPEndPoint)probe.LocalEndpoint).Port;
    }

    private async Task ServeAsync(HttpListenerContext context, CancellationToken stopping)
    {
        HttpListenerResponse response = context.Response;
        try
        {
            foreach ((string name, string value) in PageFiles.Headers)
            {
                response.AddHeader(name, value);
            }

            string? path = Access.PathOf(context.Request);
            if (path is "" && Access.TryLogIn(context.Request.QueryString["token"], response))
            {
                // Without the token in the address, a reload works. A redirect would not send the cookie, because the address was opened from outside the page.
                response.ContentType = "text/html; charset=utf-8";
                await response.OutputStream.WriteAsync(Encoding.ASCII.GetBytes($"<!doctype html><title>Kcore</title><link rel=\"icon\" href=\"data:,\"><meta http-equiv=\"refresh\" content=\"0;url={Access.Root}{Access.View}\">"), stopping);
            }
            else if (path is null || !Access.Allows(context.Request))
            {
                await TextAsync(response, HttpStatusCode.Forbidden, "This address works once, and only in the browser that opened it first. Run kctl ui again.");
            }
            else if (context.Request.IsWebSocketRequest)
            {
                await PageSocket.RunAsync(context, path + context.Request.Url?.Query, _endpoint, stopping);
                return;
            }
            else if (path.StartsWith("v1/", StringComparison.Ordinal))
            {
                await ForwardAsync(context, stopping);
            }
            else if (!await PageFiles.TryServeAsync(path, context.Request.Headers["Accept-Encoding"], response.AddHeader, response.OutputStream, stopping))
            {
                await TextAsync(response, HttpStatusCode.NotFound, "There is no such page.");
            }

            response.Close();
        }
        catch (Exception e) when (e is HttpListenerException or IOException or ObjectDisposedException or OperationCanceledException or HttpRequestException)
        {
            // The browser closed the connection, or the daemon ended it. The page tries again.
            if (!stopping.IsCancellationRequested)
            {
                response.Abort();
            }
        }
    }

    /// <summary>Forwards a request and its answer. Neither body is buffered, because an upload can be large.</summary>
    private async Task ForwardAsync(HttpListenerContext context, CancellationToken stopping)
    {
        using var request = new HttpRequestMessage(new HttpMethod(context.Request.HttpMethod), "http://kcored/" + context.Request.RawUrl?[Access.Root.Length..]);
        if (context.Request.HasEntityBody)
        {
            request.Content = new StreamContent(context.Request.InputStream);
            request.Content.Headers.TryAddWithoutValidation("Content-Type", context.Request.ContentType ?? "application/json");
            request.Content.Headers.ContentLength = context.Request.ContentLength64 > 0 ? context.Request.ContentLength64 : null;
        }

        HttpResponseMessage answer;
        try
        {
            answer = await _daemon.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, stopping);
        }
        catch (Exception e) when (e is HttpRequestException or ProblemException)
        {
            Problem problem = (e as ProblemException ?? e.InnerException as ProblemException
                ?? _endpoint.Lost("the connection to kcored broke off")).Problem;
            await TextAsync(context.Response, HttpStatusCode.BadGateway, JsonSerializer.Serialize(problem, Replies.Json.Problem));
            return;
        }

        using (answer)
        {
            context.Response.StatusCode = (int)answer.StatusCode;
            context.Response.ContentType = answer.Content.Headers.ContentType?.ToString() ?? "application/octet-stream";
            context.Response.SendChunked = true;
            await using Stream body = await answer.Content.ReadAsStreamAsync(stopping);
            byte[] piece = new byte[16 * 1024];
            int length;
            while ((length = await body.ReadAsync(piece, stopping)) > 0)
            {
                await context.Response.OutputStream.WriteAsync(piece.AsMemory(0, length), stopping);
                await context.Response.OutputStream.FlushAsync(stopping);
            }
        }
    }

    private static async Task TextAsync(HttpListenerResponse response, HttpStatusCode status, string text)
    {
        response.StatusCode = (int)status;
        response.ContentType = "text/plain; charset=utf-8";
        await response.OutputStream.WriteAsync(Encoding.UTF8.GetBytes(text));
    }
}
