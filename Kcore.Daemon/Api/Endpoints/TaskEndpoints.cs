using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Api.Requests;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tasks;
using Microsoft.AspNetCore.Http;
using static Kcore.Daemon.Api.Requests.Audience;
using static Kcore.Daemon.Api.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>Serves the routes of tasks and other long work. The id of a task names the node to which a request is forwarded.</summary>
internal sealed class TaskEndpoints(TaskBoard tasks, DiskTransfers transfers, CatalogHub catalog, NodeSurvey survey, TargetNode target, NodeProxy proxy)
    : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<TaskReport>(Viewer, "/v1/tasks?local!", "listTasks", "Lists the tasks, oldest first.")
            .Answers(ListAsync).Shows(Shown.Tasks),
        Get<VmProgress>(Operator, "/v1/tasks/{id}", "followTask",
            "Sends the progress of a task until it ends. A drain has a line with `state` before each move, and one with `vm` after it.")
            .Writes(call => call.FollowAsync(tasks.Find(call.Value("id")))).Through(ItsNodeAsync).Shows(Shown.All),
        Delete<TaskInfo>(Operator, "/v1/tasks/{id}", "cancelTask", "Cancels a task, and answers when it has ended.")
            .Answers(CancelAsync).Through(ItsNodeAsync).Shows(Shown.All),
        Get<TransferReport>(Admin, "/v1/transfers?local!", "listTransfers",
            "Lists the VMs whose disks a client reads or writes. A backup or a restore that `kctl` makes itself appears here, but is no task.")
            .Answers(ListTransfersAsync),
    ];

    private Task ItsNodeAsync(HttpContext context, RequestDelegate serve)
    {
        string id = ApiMessage.Value(context, "id");
        return target.Other(TaskBoard.NodeIn(id)) is { } node ? proxy.ForwardAsync(context, node, $"task '{id}'") : serve(context);
    }

    private async Task<TaskInfo> CancelAsync(ApiCall call)
    {
        DaemonTask task = tasks.Find(call.Value("id"));
        await task.CancelAsync(call.Token);
        return task.Info;
    }

    private async Task<TaskReport> ListAsync(ApiCall call)
    {
        var own = new TaskReport(tasks.List(), []);
        if (call.Flag("local"))
        {
            return own;
        }

        CatalogSnapshot now = catalog.Current.Current;
        ImmutableArray<NodeReply<TaskReport>> replies = await survey.AskAsync(
            now.Surveyed.Where(m => now.View.Nodes.GetValueOrDefault(m.Id) is not { Level: < TaskBoard.Level }),
            Routes.Tasks + "?local=true",
            ApiJson.Default.TaskReport,
            _ => Task.FromResult(own),
            call.Caller,
            call.Token);
        return new TaskReport(
            [.. replies.SelectMany(r => r.Answer?.Tasks ?? []).OrderBy(t => t.StartedAt)], [.. replies.Select(r => r.Failure).OfType<string>()]);
    }

    private async Task<TransferReport> ListTransfersAsync(ApiCall call)
    {
        var own = new TransferReport(transfers.List(), []);
        if (call.Flag("local"))
        {
            return own;
        }

        CatalogSnapshot now = catalog.Current.Current;
        ImmutableArray<NodeReply<TransferReport>> replies = await survey.AskAsync(
            now.Surveyed.Where(m => now.View.Nodes.GetValueOrDefault(m.Id) is not { Level: < DiskTransfers.Level }),
            Routes.OpenTransfers + "?local=true",
            ApiJson.Default.TransferReport,
            _ => Task.FromResult(own),
            call.Caller,
            call.Token);
        return new TransferReport(
            [.. replies.SelectMany(r => r.Answer?.Transfers ?? []).OrderBy(t => t.StartedAt)], [.. replies.Select(r => r.Failure).OfType<string>()]);
    }
}
