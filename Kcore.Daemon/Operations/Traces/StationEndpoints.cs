using System.Globalization;
using System.Text.Json.Serialization.Metadata;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>One method of <see cref="ProbeStation"/>, which a trace calls on this node or on another one.</summary>
internal sealed record StationCall<TOrder, TResult>(
    string Path, JsonTypeInfo<TOrder> Order, JsonTypeInfo<TResult> Result,
    Func<ProbeStation, uint, TOrder, CancellationToken, Task<TResult>> Run)
{
    public string PathOf(uint trace) => string.Create(CultureInfo.InvariantCulture, $"{StationEndpoints.Root}/{trace:x}{Path}");
}

/// <summary>The routes by which other nodes let this one take part in a trace.</summary>
internal sealed class StationEndpoints(ProbeStation station) : INodeEndpoints
{
    public const string Root = "/v1/trace-nodes";

    private const long MaxBody = 16 << 10;

    public static StationCall<WatchOrder, WatchResult> Watch { get; } = new(
        "/watch", StationJson.Default.WatchOrder, StationJson.Default.WatchResult,
        (s, id, order, token) => s.WatchAsync(id, order, token));

    public static StationCall<SendOrder, SendResult> Send { get; } = new(
        "/send", StationJson.Default.SendOrder, StationJson.Default.SendResult,
        (s, id, order, token) => s.SendAsync(id, order, token));

    public static StationCall<ReportOrder, NodeEvidence> Report { get; } = new(
        "/report", StationJson.Default.ReportOrder, StationJson.Default.NodeEvidence,
        (s, id, order, token) => s.ReportAsync(id, order, token));

    /// <summary>Whether the request is no change by a user, so that it does not belong into the log.</summary>
    public static bool IsRoutine(PathString path) => path.StartsWithSegments(Root, StringComparison.Ordinal);

    public void Map(IEndpointRouteBuilder routes)
    {
        Map(routes, Watch);
        Map(routes, Send);
        Map(routes, Report);
    }

    private void Map<TOrder, TResult>(IEndpointRouteBuilder routes, StationCall<TOrder, TResult> call)
        where TOrder : class => NodeRoutes.Map(routes.MapPost, Root, call.Path, MaxBody, async (context, id) =>
        {
            TOrder order = await ApiMessage.Body(context, call.Order);
            await ApiMessage.Reply(context, await call.Run(station, (uint)id, order, context.RequestAborted), call.Result);
        });
}
