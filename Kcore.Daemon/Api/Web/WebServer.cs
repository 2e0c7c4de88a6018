using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Kcore.Contracts;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Web;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Api.Web;

/// <summary><c>kcored web</c>, the web process. It has no privileges and grants no rights: the daemon checks the token of each request.</summary>
internal static class WebServer
{
    public const int ConnectionsPerAddress = 128;

    private const int Connections = 512, HeaderBytes = 16 * 1024, BufferBytes = 64 * 1024, KeepAliveSeconds = 60;

    /// <summary>The limit for the TLS handshake, and for the headers of a request.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>Keeps an idle console open behind a proxy.</summary>
    private static readonly TimeSpan SignsOfLife = TimeSpan.FromSeconds(20);

    /// <summary>Serves until SIGTERM.</summary>
    /// <returns>The exit code.</returns>
    public static async Task<int> RunAsync(WebDirectory directory, int port)
    {
        using var log = new DaemonLog("info");
        using IDisposable collect = ResidentMemory.CollectOnSignal(log.Factory.CreateLogger("Kcore.Daemon"));
        using var daemon = new DaemonProxy(directory.Socket);
        try
        {
            var certificate = new ChangingFile<SslStreamCertificateContext>(directory.Certificate, Load);
            var url = new ChangingFile<string>(directory.Url, text => text);
            WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { Args = [] });
            builder.Logging.AddProvider(log.Provider);
            builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = TimeSpan.FromSeconds(1));
            builder.WebHost.UseKestrelCore()
                .UseSockets(sockets => sockets.MaxReadBufferSize = BufferBytes)
                .ConfigureKestrel(kestrel => Listen(kestrel, port, certificate));
            await using WebApplication server = builder.Build();
            server.UseWebSockets(new WebSocketOptions { KeepAliveInterval = SignsOfLife });
            server.Run(context => !context.Request.IsHttps ? PlainHttp.AnswerAsync(context) : ServeAsync(context, daemon, url));
            await server.RunAsync();
            return 0;
        }
        catch (Exception e) when (e is IOException or SocketException or UnauthorizedAccessException)
        {
            await Console.Error.WriteLineAsync($"kcored web: {e.Message}");
            return 1;
        }
    }

    private static SslStreamCertificateContext Load(string pem)
    {
        var chain = new X509Certificate2Collection();
        chain.ImportFromPem(pem);
        return SslStreamCertificateContext.Create(X509Certificate2.CreateFromPem(pem, pem), chain, offline: true);
    }

    private static void Listen(KestrelServerOptions kestrel, int port, ChangingFile<SslStreamCertificateContext> certificate)
    {
        var places = new Places<IPAddress>(ConnectionsPerAddress, Connections);
        kestrel.AddServerHeader = false;
        kestrel.Limits.MaxRequestHeadersTotalSize = HeaderBytes;
        kestrel.Limits.RequestHeadersTimeout = Timeout;
        kestrel.Limits.KeepAliveTimeout = 2 * Timeout;
        kestrel.ListenAnyIP(port, listen =>
        {
            // With HTTP/1.1, the limit of connections also limits the requests.
            listen.Protocols = HttpProtocols.Http1;
            listen.Use(serve => connection => AdmitAsync(connection, places, serve));
            PlainHttp.Bypass(listen, Timeout, () => listen.UseHttps(new TlsHandshakeCallbackOptions
            {
                HandshakeTimeout = Timeout,
                OnConnection = _ => ValueTask.FromResult(new SslServerAuthenticationOptions { ServerCertificateContext = certificate.Read() }),
            }));
        });
    }

    /// <summary>Closes a connection above the limits before it costs a handshake.</summary>
    private static async Task AdmitAsync(ConnectionContext connection, Places<IPAddress> places, ConnectionDelegate serve)
    {
        if (connection.RemoteEndPoint is not IPEndPoint client || !places.TryEnter(client.Address))
        {
            return;
        }

        try
        {
            // Otherwise the idle console of a computer that has vanished would keep its place forever.
            Socket socket = connection.Features.GetRequiredFeature<IConnectionSocketFeature>().Socket;
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, optionValue: true);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, KeepAliveSeconds);
            await serve(connection);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The client has closed the connection already.
        }
        finally
        {
            places.Leave(client.Address);
        }
    }

    private static Task ServeAsync(HttpContext context, DaemonProxy daemon, ChangingFile<string> url)
    {
        foreach ((string name, string value) in PageFiles.Headers)
        {
            context.Response.Headers[name] = value;
        }

        // Browsers add Origin to each request to another site that could carry a token or change something.
        HttpRequest request = context.Request;
        if (request.Headers.Origin is { Count: > 0 } origin && !string.Equals(origin, $"https://{request.Headers.Host}", StringComparison.OrdinalIgnoreCase)
            && (url.Read() is not { Length: > 0 } known || origin != known))
        {
            return DaemonProxy.RefuseAsync(
                context,
                ErrorCode.PermissionDenied,
                "the request comes from another site",
                "behind a proxy, an admin names its URL with kctl set cluster --url");
        }

        return context.WebSockets.IsWebSocketRequest || request.Path.StartsWithSegments("/v1", StringComparison.Ordinal) || request.Path == Routes.Metrics
            ? daemon.ServeAsync(context)
            : FileAsync(context);
    }

    private static async Task FileAsync(HttpContext context)
    {
        (HttpRequest request, HttpResponse response) = (context.Request, context.Response);
        string path = request.Path.Value is ['/', .. var rest] ? rest : "";
        if (request.Method is not ("GET" or "HEAD") || !await PageFiles.TryServeAsync(
            path, request.Headers.AcceptEncoding, (name, value) => response.Headers[name] = value, response.Body, context.RequestAborted))
        {
            await DaemonProxy.RefuseAsync(context, ErrorCode.NotFound, "there is no such page");
        }
    }
}
