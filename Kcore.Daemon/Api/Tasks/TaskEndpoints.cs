using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tasks;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Api.Tasks;

/// <summary>Serves the routes of tasks. The id of a task names the node to which a request is forwarded.</summary>
internal sealed class TaskEndpoints(TaskBoard tasks, CatalogHub catalog, NodeSurvey survey, TargetNode target, NodeProxy proxy) : IApiEndpoints
{
    public void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet(Routes.Tasks, ApiMessage.Serve(ApiJson.Default.TaskReport, ListAsync));
        routes.MapGet(Routes.Tasks + "/{id}", OnItsNode(ProgressLines.FollowAsync));
        routes.MapDelete(Routes.Tasks + "/{id}", OnItsNode(async (context, task) =>
        {
            await task.CancelAsync(context.RequestAborted);
            await ApiMessage.Reply(context, task.Info, ApiJson.Default.TaskInfo);
        }));
    }

    private RequestDelegate OnItsNode(Func<HttpContext, DaemonTask, Task> serve) => context =>
    {
        string id = ApiMessage.Value(context, "id");
        return target.Other(TaskBoard.NodeIn(id)) is { } node ? proxy.ForwardAsync(context, node, $"task '{id}'") : serve(context, tasks.Find(id));
    };

    private async Task<TaskReport> ListAsync(HttpContext context, CancellationToken token)
    {
        var own = new TaskReport(tasks.List(), []);
        if (context.Flag("local"))
        {
            return own;
        }

        CatalogSnapshot now = catalog.Current.Current;
        ImmutableArray<NodeReply<TaskReport>> replies = await survey.AskAsync(
            now.Surveyed.Where(m => now.View.Nodes.GetValueOrDefault(m.Id) is not { Level: < TaskBoard.Level }),
            Routes.Tasks + "?local=true",
            ApiJson.Default.TaskReport,
            _ => Task.FromResult(own),
            ApiCaller.Of(context),
            token);
        return new TaskReport(
            [.. replies.SelectMany(r => r.Answer?.Tasks ?? []).OrderBy(t => t.StartedAt)], [.. replies.Select(r => r.Failure).OfType<string>()]);
    }
}
