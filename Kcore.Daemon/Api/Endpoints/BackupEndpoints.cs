using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Api.Requests;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Gossip;
using Kcore.Transfers.Backups;
using Kcore.Transfers.Restores;
using Microsoft.AspNetCore.Http;
using static Kcore.Daemon.Api.Requests.Audience;
using static Kcore.Daemon.Api.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>
/// Serves the routes of backup schedules. All nodes know them, so only requests for single backups are forwarded, to a live node that has the files.
/// </summary>
internal sealed class BackupEndpoints(
    BackupSchedules schedules, BackupReports reports, BackupRestore restores, DirectoryTests tests, LocalNode self, CatalogHub catalog, NodeProxy proxy)
    : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<ImmutableArray<BackupSummary>>(Viewer, "/v1/backups", "listSchedules", "Lists the backup schedules.")
            .Answers(_ => reports.List()).Shows(Shown.Schedules),
        Post<CreateBackupRequest, ChangeReceipt>(Admin, "/v1/backups?update!&dryRun!", "createSchedule",
            "Creates a backup schedule. On the Unix socket, only root may do this. No answer contains its passwords.")
            .Answers((call, request) => schedules.CreateAsync(request, call.Flag("update"), call.Flag("dryRun"), call.Token)).Through(OnlyRoot),
        Post<TestBackupDirectoryRequest, BackupDirectoryTest>(Admin, "/v1/backup-directory/test", "testBackupDirectory",
            "Tests whether a node can write backups to a directory, and marks it for backups if so. On the Unix socket, only root may do this.")
            .Answers(TestAsync).Through(OnlyRoot),
        Delete<ChangeReceipt>(Admin, "/v1/backups/{name}", "deleteSchedule", "Deletes a schedule. Its backups stay.")
            .Answers(call => schedules.DeleteAsync(call.Name, call.Token)),
        Post<RunBackupRequest, ChangeReceipt>(Operator, "/v1/backups/{name}/run", "runSchedule",
            "Begins backups of some or all VMs of a schedule. The schedule never prunes these backups.")
            .Answers((call, request) => schedules.RunAsync(call.Name, request, call.Token)).Shows(Shown.All),
        Post<RestoreBackupRequest, VmProgress>(Operator, "/v1/backups/{name}/restore", "restoreBackup",
            "Restores a VM or one of its disks in a task of a live node that has the directory. `as` creates a clone.")
            .Writes((call, request) => RestoreAsync(call.Http, request)).Shows(Shown.All),
        Get<ImmutableArray<SingleBackup>>(Viewer, "/v1/backups/{name}/vms/{vm}", "listBackups", "Lists the backups of a VM, oldest first.")
            .Answers(ListAsync).Shows(Shown.All),
    ];

    private async Task<BackupDirectoryTest> TestAsync(ApiCall call, TestBackupDirectoryRequest request)
    {
        DirectoryTestJob job = DirectoryTests.JobOf(request);
        CatalogSnapshot now = catalog.Current.Current;
        string name = string.IsNullOrWhiteSpace(request.Node) ? self.Name : ScheduleRequest.NodeOf(request.Node, now);
        if (name == self.Name)
        {
            return await tests.RunAsync(job, call.Token);
        }

        if (now.Gossip.Members.Members.Where(m => m.Name == name && m.IsActive).Select(m => m.Id).ToArray() is not [var node, ..])
        {
            return new BackupDirectoryTest(BackupDirectoryStates.Untested) { Reason = $"node {name} is down" };
        }

        if (ShareRequest.Of(job.To) is not null)
        {
            now.Require(Feature.Shares, on: node);
        }

        try
        {
            return await proxy.SendAsync(
                node,
                HttpMethod.Post,
                Routes.BackupDirectory + Routes.Test,
                request with { Node = null },
                ApiJson.Default.TestBackupDirectoryRequest,
                ApiJson.Default.BackupDirectoryTest,
                ApiCaller.Of(call.Http),
                call.Token);
        }
        catch (RefusedException e) when (e.Problem.Reason == Reasons.NoSuchRoute)
        {
            return new BackupDirectoryTest(BackupDirectoryStates.Untested) { Reason = $"node {name} runs an older version, which lacks the test" };
        }
    }

    private Task<ImmutableArray<SingleBackup>> ListAsync(ApiCall call)
    {
        (ScheduleState state, string vm) = (schedules.StateOf(call.Name), ObjectName.Check(call.Value("vm"), "VM"));
        return OnFirstAsync(NodesOf(call.Http, state, vm), node => ListOnAsync(call.Http, node, state.Schedule, vm));
    }

    private async Task RestoreAsync(HttpContext context, RestoreBackupRequest request)
    {
        (ScheduleState state, string vm) = (schedules.StateOf(ApiMessage.Value(context, "name")), ObjectName.Check(request.Vm, "VM"));
        var origin = new BackupOrigin(state.Schedule.Spec.To!) { Schedule = state.Schedule.Name };
        _ = BackupRestore.OrderOf(origin, request);
        NodeId[] nodes = NodesOf(context, state, vm);
        NodeId node = nodes is [var only] ? only : await OnFirstAsync(nodes, async candidate =>
        {
            // An older node cannot list, and knows only the backups that it has made itself.
            if (!catalog.Current.Current.Lacks(candidate, Feature.RestoreOptions))
            {
                await ListOnAsync(context, candidate, state.Schedule, vm);
            }

            return candidate;
        });
        if (node == self.Id)
        {
            await ProgressLines.FollowAsync(context, restores.Start(origin, request));
            return;
        }

        // The newest feature comes first. A node without roles would restore with the rights of root.
        Feature needed = (request.OtherMachine ?? request.OwnerIsOff) is not null ? Feature.AbandonedVms
            : ApiCaller.Of(context) is { UserId: ApiCaller.Nobody } ? Feature.Roles
            : request != new RestoreBackupRequest { Vm = request.Vm, As = request.As } ? Feature.RestoreOptions
            : Feature.BackupSchedules;
        catalog.Current.Current.Require(needed, on: node);
        await proxy.ForwardAsync(context, node, $"the backups of VM '{vm}'", request, ApiJson.Default.RestoreBackupRequest);
    }

    /// <summary>Asks one node after the other.</summary>
    /// <exception cref="RefusedException">The refusal of the first node, if all refuse.</exception>
    private static async Task<T> OnFirstAsync<T>(NodeId[] nodes, Func<NodeId, Task<T>> ask)
    {
        RefusedException? first = null;
        foreach (NodeId node in nodes)
        {
            try
            {
                return await ask(node);
            }
            catch (RefusedException e)
            {
                first ??= e;
            }
        }

        throw first!;
    }

    /// <summary>
    /// Returns the live nodes that may have the directory. The node of the latest backup comes first, because the directory need not be shared. This node
    /// is always among them, because it may have mounted the share without being a node of the schedule.
    /// </summary>
    private NodeId[] NodesOf(HttpContext context, ScheduleState state, string vm)
    {
        CatalogSnapshot now = catalog.Current.Current;
        string? latest = state.Vms.FirstOrDefault(v => v.Vm == vm)?.Latest?.Node;
        IEnumerable<NodeId> others = state.Schedule.Nodes.Prepend(latest)
            .SelectMany(name => now.Gossip.Members.Members.Where(m => m.Name == name && m.Status == MemberStatus.Alive).Select(m => m.Id));
        return ApiCaller.Of(context)?.ForwardedBy is null ? [.. others.Append(self.Id).Distinct()] : [self.Id];
    }

    private Task<ImmutableArray<SingleBackup>> ListOnAsync(HttpContext context, NodeId node, BackupSchedule schedule, string vm)
    {
        if (node == self.Id)
        {
            return restores.ListAsync(schedule.Spec.To!, vm, context.RequestAborted);
        }

        catalog.Current.Current.Require(Feature.RestoreOptions, on: node);
        string path = $"{Routes.Backups}/{Uri.EscapeDataString(schedule.Name)}{Routes.BackupVms}/{Uri.EscapeDataString(vm)}";
        return proxy.SendAsync(node, HttpMethod.Get, path, null, ApiJson.Default.ImmutableArraySingleBackup, ApiCaller.Of(context), context.RequestAborted);
    }

    /// <exception cref="RefusedException">PermissionDenied: the daemon would write files as root where another user may not.</exception>
    private static Task OnlyRoot(HttpContext context, RequestDelegate serve) => ApiCaller.Of(context) is { UserId: 0 }
        ? serve(context)
        : throw Errors.Denied(
            "only root can create a backup schedule, because its files are written as root", "kctl backup vm works for every user");
}
