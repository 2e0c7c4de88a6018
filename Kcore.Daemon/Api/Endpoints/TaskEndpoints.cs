using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Operations.Timeline;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Microsoft.AspNetCore.Http;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>Serves the routes of tasks and other long work. The id of a task names the node to which a request is forwarded.</summary>
internal sealed class TaskEndpoints(
    TaskBoard tasks, TaskKeeping kept, DiskTransfers transfers, CatalogHub catalog, NodeSurvey survey, TargetNode target, NodeProxy proxy)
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
        (TaskReport[] found, ImmutableArray<string> missing) = await AskAsync(call, Routes.Tasks, new TaskReport(kept.List(), []));
        return new TaskReport([.. found.SelectMany(r => r.Tasks).DistinctBy(t => t.Id).OrderBy(t => t.StartedAt)], missing);
    }

    private async Task<TransferReport> ListTransfersAsync(ApiCall call)
    {
        (TransferReport[] found, ImmutableArray<string> missing) =
            await AskAsync(call, Routes.OpenTransfers, new TransferReport(transfers.List(), []));
        return new TransferReport([.. found.SelectMany(r => r.Transfers).OrderBy(t => t.StartedAt)], missing);
    }

    private async Task<(T[] Answers, ImmutableArray<string> Missing)> AskAsync<T>(ApiCall call, string path, T own)
        where T : class
    {
        if (call.Flag("local"))
        {
            return ([own], []);
        }

        ImmutableArray<NodeReply<T>> replies = await survey.AskAsync(
            catalog.Current.Current.Surveyed,
            path + "?local=true",
            ApiMessage.JsonOf<T>(),
            _ => Task.FromResult(own),
            call.Caller,
            call.Token);
        return ([.. replies.Select(r => r.Answer).OfType<T>()], [.. replies.Select(r => r.Failure).OfType<string>()]);
    }
}
