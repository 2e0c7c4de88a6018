using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Operations.Timeline;
using Kcore.Daemon.Operations.Traces;
using Kcore.Daemon.Peers;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Api;

/// <summary>Logs who has changed something, opened a console or a disk, or was denied, with the address and the result.</summary>
internal sealed partial class RequestJournal(ILogger logger)
{
    public async Task ServeAsync(HttpContext context, RequestDelegate serve)
    {
        // Anybody could fill the journal with requests that have no token.
        PathString path = context.Request.Path;
        bool isRoutine = ReplicaEndpoints.IsRoutine(path) || TimelineEndpoints.IsRoutine(path) || StationEndpoints.IsRoutine(path);
        if (ApiCaller.Of(context) is { IsAnonymous: true } || isRoutine)
        {
            await serve(context);
            return;
        }

        if (ApiRoute.Of(context) is { Answer: null })
        {
            // A console may stay open for days.
            context.Response.OnStarting(() =>
            {
                if (context.Response.StatusCode == StatusCodes.Status101SwitchingProtocols)
                {
                    Write(context, "opened");
                }

                return Task.CompletedTask;
            });
        }

        bool isAnswered = false;
        try
        {
            await serve(context);
            isAnswered = context.Response.HasStarted || !context.RequestAborted.IsCancellationRequested;
        }
        finally
        {
            if (!HttpMethods.IsGet(context.Request.Method) || context.Response.StatusCode == StatusCodes.Status403Forbidden)
            {
                Write(context, isAnswered ? ResultOf(context) : "the client has left");
            }
        }
    }

    private static string ResultOf(HttpContext context) => context.Features.Get<Problem>() is { } problem
        ? $"{Problem.StatusOf(problem.Code)} {problem.Code}"
        : context.Response.StatusCode.ToString(CultureInfo.InvariantCulture);

    private void Write(HttpContext context, string result)
    {
        string from = WebConnection.ClientOf(context) is { } address ? $" from {address}" : "";
        Log.Request(logger, context.Request.Method, context.Request.Path.ToUriComponent(), $"{ApiCaller.Of(context)?.ToString() ?? "unknown"}{from}", result);
    }

    private static partial class Log
    {
        [LoggerMessage(1501, LogLevel.Information, "{Method} {Path} by {Peer}: {Result}")]
        public static partial void Request(ILogger logger, string method, string path, string peer, string result);
    }
}
