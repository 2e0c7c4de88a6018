using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Api.Access;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Api;

/// <summary>Serves the <see cref="RouteTable"/> with HTTP/1.1 and JSON on the Unix socket.</summary>
internal static partial class ApiServer
{
    private const long MaxRequestBody = 256 * 1024;
    private const string LogCategory = "Kcore.Daemon.Api";

    /// <summary>How long a request may go on after the daemon began to stop.</summary>
    private static readonly TimeSpan RequestGrace = TimeSpan.FromSeconds(1);

    /// <summary>The largest number of connections to the socket.</summary>
    private const int Connections = 256;

    public static void ListenOn(string socket, Microsoft.AspNetCore.Server.Kestrel.Core.KestrelServerOptions kestrel)
    {
        kestrel.Limits.MaxRequestBodySize = MaxRequestBody;
        var connections = new SocketConnections(Connections);
        kestrel.ListenUnixSocket(socket, listen => listen.Use(next => connection => connections.ServeAsync(connection, next)));
    }

    public static void MapApi(this WebApplication app)
    {
        ILogger logger = app.Services.GetRequiredService<ILoggerFactory>().CreateLogger(LogCategory);
        AccessGate access = app.Services.GetRequiredService<AccessGate>();
        app.Use(access.IdentifyAsync);
        app.Use(new RequestJournal(logger).ServeAsync);
        app.Use((context, next) => EndAsync(context, next, app.Lifetime.ApplicationStopping));
        app.Use((context, next) => AnswerAsync(context, next, logger));
        app.Use(SocketConnections.AnswerAsync);
        app.Use(access.AuthoriseAsync);
        app.Use(ApiQuery.CheckAsync);
        app.Use(ApiMessage.RefuseBodyAsync);
        app.Use(SingleAnswer.ServeAsync);
        app.Use(app.Services.GetRequiredService<RequestActors>().ServeAsync);
        app.Services.GetRequiredService<RouteTable>().Map(app);
        foreach (INodeEndpoints endpoints in app.Services.GetServices<INodeEndpoints>())
        {
            endpoints.Map(app);
        }

        app.MapFallback((HttpContext _) => throw RouteTable.NoSuchResource());
    }

    /// <summary>
    /// Turns each <see cref="RefusedException"/> into a problem document. Any other exception is a bug: the log gets all details, the client a short message.
    /// </summary>
    internal static async Task AnswerAsync(HttpContext context, RequestDelegate next, ILogger logger)
    {
        try
        {
            await next(context);
        }
        catch (RefusedException e)
        {
            await WriteAsync(context, e.Problem);
        }
        catch (NoClusterException e)
        {
            await WriteAsync(context, new Problem(ErrorCode.Unavailable, e.Message, [], Remedy.ShowStatus));
        }
        catch (CatalogLimitException e)
        {
            await WriteAsync(context, new Problem(ErrorCode.ResourceExhausted, e.Message, [], Remedy.ShowStatus));
        }
        catch (LateAnswerException e)
        {
            await WriteAsync(context, new Problem(ErrorCode.Unavailable, e.Message, ["the command can be repeated"], null));
        }
        catch (StorageException e)
        {
            Log.NotStored(logger, context.Request.Method, context.Request.Path.ToUriComponent(), e.Message);
            await WriteAsync(
                context,
                new Problem(
                    ErrorCode.Internal, "the change could not be stored and may be gone after a restart",
                    [e.Message, "the command can be repeated when the disk answers and has space"], Remedy.Run("df")));
        }
        catch (Exception e) when (e is JsonException or BadHttpRequestException)
        {
            await WriteAsync(context, new Problem(ErrorCode.InvalidArgument, "the request body is not what this resource takes", [e.Message], null));
        }
        catch (Exception e) when (e is not OperationCanceledException)
        {
            Log.Failed(logger, context.Request.Method, context.Request.Path.ToUriComponent(), e);
            await WriteAsync(
                context, new Problem(ErrorCode.Internal, "an internal error in kcored", [e.Message], Remedy.Run("journalctl -u kcored")));
        }
    }

    /// <summary>
    /// Ends a request soon after the daemon began to stop. Many requests wait for a loop, for example for the address of a NIC, and the loops have ended by then.
    /// Requests without an end of their own, such as followed events, end at once instead, because they would always use the whole time.
    /// </summary>
    internal static async Task EndAsync(HttpContext context, RequestDelegate next, CancellationToken stopping)
    {
        CancellationToken gone = context.RequestAborted;
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(gone);
        using CancellationTokenRegistration stop = stopping.Register(() => ended.CancelAfter(RequestGrace));
        context.RequestAborted = ended.Token;
        try
        {
            await next(context);
        }
        catch (OperationCanceledException) when (ended.IsCancellationRequested && !gone.IsCancellationRequested)
        {
            context.RequestAborted = gone;
            await WriteAsync(context, RefusedException.Stopped().Problem);
        }
    }

    private static async Task WriteAsync(HttpContext context, Problem problem)
    {
        context.Features.Set(problem);
        if (context.Response.HasStarted)
        {
            context.Abort();
            return;
        }

        context.Response.StatusCode = Problem.StatusOf(problem.Code);
        context.Response.ContentType = Problem.MediaType;
        await context.Response.WriteAsync(JsonSerializer.Serialize(problem, ApiJson.Default.Problem));
    }

    private static partial class Log
    {
        [LoggerMessage(1502, LogLevel.Error, "{Method} {Path} failed")]
        public static partial void Failed(ILogger logger, string method, string path, Exception cause);

        [LoggerMessage(1503, LogLevel.Error, "{Method} {Path} failed: {Cause}")]
        public static partial void NotStored(ILogger logger, string method, string path, string cause);
    }
}
