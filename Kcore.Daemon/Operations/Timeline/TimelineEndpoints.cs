using System.Globalization;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Kcore.Gossip;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>The routes by which other nodes add to the timeline of this one, and read it.</summary>
internal sealed class TimelineEndpoints(TimelineStore store, TaskArchive tasks) : INodeEndpoints
{
    private const string Root = "/v1/timeline-nodes", TasksPath = "/tasks";
    private const long MaxBatch = 4 << 20;

    /// <param name="sender">The node that sends the request.</param>
    public static string PathOf(NodeId sender) => string.Create(CultureInfo.InvariantCulture, $"{Root}/{sender.Value:x32}");

    public static string PathOf(NodeId sender, TimelineQuery query) => PathOf(sender) + query.ToQueryString();

    public static string TasksOf(NodeId sender) => PathOf(sender) + TasksPath;

    /// <summary>Whether the request is no change by a user, so that it does not belong into the log.</summary>
    public static bool IsRoutine(PathString path) => path.StartsWithSegments(Root, StringComparison.Ordinal);

    /// <summary>Incidents do not depend on the query, because they are filtered after their events were added to them.</summary>
    public static EventReport Answer(TimelineStore store, TimelineQuery query) =>
        new([.. store.Last(query), .. store.LastOfIncidents(query.Limit)], []);

    public void Map(IEndpointRouteBuilder routes)
    {
        NodeRoutes.Map(routes.MapPost, Root, "", MaxBatch, async (context, _) =>
        {
            store.Add((await ApiMessage.Body(context, Replies.Json.EventReport)).Events, isOwn: false);
            await ApiMessage.Reply(context, new EventReport([], []), ApiJson.Default.EventReport);
        });
        NodeRoutes.Map(routes.MapPost, Root, TasksPath, MaxBatch, async (context, _) =>
        {
            tasks.Add((await ApiMessage.Body(context, Replies.Json.TaskReport)).Tasks);
            await ApiMessage.Reply(context, new TaskReport([], []), ApiJson.Default.TaskReport);
        });
        NodeRoutes.Map(routes.MapGet, Root, "", maxBody: 0, (context, _) =>
            ApiMessage.Reply(context, Answer(store, TimelineQuery.Of(context.Request.Query)), ApiJson.Default.EventReport));
    }
}
