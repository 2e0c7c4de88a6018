using System.Globalization;
using System.IO.Pipelines;
using System.Text;
using Kcore.Contracts;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Api.Web;

/// <summary>Answers plain HTTP on the port for HTTPS, which a browser sends if its user omits <c>https://</c>.</summary>
internal static class PlainHttp
{
    /// <summary>The type of the first record of each TLS connection (RFC 8446, section 5.1).</summary>
    private const byte Handshake = 22;

    /// <summary>Adds the middleware for TLS, and lets connections that do not begin with a handshake bypass it.</summary>
    /// <param name="timeout">The limit for the first byte.</param>
    public static void Bypass(IConnectionBuilder listen, TimeSpan timeout, Action useTls)
    {
        // The middleware is built from the last to the first, so the variable has its value before any connection arrives.
        ConnectionDelegate? plain = null;
        listen.Use(tls => connection => ChooseAsync(connection, timeout, tls, plain!));
        useTls();
        listen.Use(http => plain = http);
    }

    /// <summary>Redirects a browser. A request for the API is refused, because its client would otherwise keep sending secrets in the clear.</summary>
    public static Task AnswerAsync(HttpContext context)
    {
        HttpRequest request = context.Request;
        context.Response.Headers.Connection = "close";
        context.Response.Headers.CacheControl = "no-store";
        if (request.Method is not ("GET" or "HEAD") || request.Headers.Authorization.Count > 0
            || TargetOf(request.Headers.Host.ToString(), request.Path == "/login", context.Connection.LocalPort) is not { } target)
        {
            return DaemonProxy.RefuseAsync(context, ErrorCode.InvalidArgument, "this port serves only HTTPS", "the address must begin with https://");
        }

        context.Response.Redirect(target, permanent: false, preserveMethod: true);
        return Task.CompletedTask;
    }

    /// <summary>Returns the same host and port with HTTPS. Null if the header Host has anything else.</summary>
    internal static string? TargetOf(string header, bool isLogin, int port)
    {
        var host = new HostString(header);
        return Uri.CheckHostName(host.Host) == UriHostNameType.Unknown || !Ascii.IsValid(header)
            ? null
            : string.Create(CultureInfo.InvariantCulture, $"https://{host.Host}:{host.Port ?? port}/{(isLogin ? "login" : "")}");
    }

    private static async Task ChooseAsync(ConnectionContext connection, TimeSpan timeout, ConnectionDelegate tls, ConnectionDelegate plain)
    {
        if (await PeekAsync(connection.Transport.Input, timeout) is { } first)
        {
            await (first == Handshake ? tls : plain)(connection);
        }
    }

    /// <returns>Null if the client sends nothing.</returns>
    private static async Task<byte?> PeekAsync(PipeReader input, TimeSpan timeout)
    {
        using var limit = new CancellationTokenSource(timeout);
        try
        {
            ReadResult read = await input.ReadAsync(limit.Token);
            byte? first = read.Buffer.FirstSpan is [var value, ..] ? value : null;
            input.AdvanceTo(read.Buffer.Start);
            return first;
        }
        catch (Exception e) when (e is OperationCanceledException or IOException)
        {
            return null;
        }
    }
}
