using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Operations.Metrics;

/// <summary>
/// Serves the metrics, and no other part of the API, over TCP for collectors that cannot read a Unix socket. If the address does not exist yet or the port is
/// in use, it tries again: a failure of the metrics must not end the daemon.
/// </summary>
internal sealed partial class MetricsServer(IPEndPoint listen, Func<string> page, TimeProvider time, ILogger logger) : IFindingSource
{
    private const int Connections = 16;
    private static readonly TimeSpan Again = TimeSpan.FromSeconds(10);

    /// <summary>How long a page is cached. This limits the load, because every client that reaches the port may send any number of requests.</summary>
    private static readonly TimeSpan Freshness = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long a connection may be idle, and how long its request headers may take. Idle connections must not block collectors, because the number of
    /// connections is limited.
    /// </summary>
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private (long At, string Text)? _made;
    private string? _obstacle;

    public IEnumerable<Finding> Findings => _obstacle is { } obstacle
        ? [FindingKinds.MetricsNotServed.For($"no metrics are served at {listen}: {obstacle}", Remedy.Run("ss -lntp"))]
        : [];

    public async Task RunAsync(CancellationToken token)
    {
        while (true)
        {
            await using WebApplication server = Build();
            try
            {
                await server.StartAsync(token);
                _obstacle = null;
                Log.Listening(logger, listen);
                await Task.Delay(Timeout.InfiniteTimeSpan, time, token);
            }
            catch (Exception e) when (e is IOException or SocketException)
            {
                if (_obstacle != e.Message)
                {
                    _obstacle = e.Message;
                    Log.NotListening(logger, listen, e.Message);
                }
            }

            await Task.Delay(Again, time, token);
        }
    }

    private WebApplication Build()
    {
        WebApplicationBuilder builder = ApiHost.NewBuilder();
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.Limits.MaxRequestBodySize = 0;
            kestrel.Limits.MaxConcurrentConnections = Connections;
            kestrel.Limits.KeepAliveTimeout = WaitTimeout;
            kestrel.Limits.RequestHeadersTimeout = WaitTimeout;
            kestrel.Listen(listen);
        });
        WebApplication server = builder.Build();
        server.MapGet(Routes.Metrics, context => WriteAsync(context, Page()));
        return server;
    }

    private string Page()
    {
        lock (_lock)
        {
            if (_made is not { } made || time.GetElapsedTime(made.At) >= Freshness)
            {
                _made = made = (time.GetTimestamp(), page());
            }

            return made.Text;
        }
    }

    public static Task WriteAsync(HttpContext context, string page)
    {
        context.Response.ContentType = MetricsText.MediaType;
        return context.Response.WriteAsync(page, context.RequestAborted);
    }

    private static partial class Log
    {
        [LoggerMessage(1511, LogLevel.Information, "Metrics at http://{Listen}/metrics")]
        public static partial void Listening(ILogger logger, IPEndPoint listen);

        [LoggerMessage(1512, LogLevel.Warning, "No metrics at {Listen}, tried again every 10 s: {Reason}")]
        public static partial void NotListening(ILogger logger, IPEndPoint listen, string reason);
    }
}
