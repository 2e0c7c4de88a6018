using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Gossip;
using Kcore.Transfers.Backups;
using Kcore.Transfers.Clones;
using Kcore.Transfers.Restores;
using Microsoft.AspNetCore.Http;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>
/// Serves the routes of backup schedules. All nodes know them, so only requests for single backups are forwarded, to a live node that has the files.
/// </summary>
internal sealed class BackupEndpoints(
    BackupSchedules schedules, BackupReports reports, BackupRestore restores, BackupDeletions deletions, DirectoryTests tests,
    LocalNode self, CatalogHub catalog, NodeProxy proxy)
    : IApiEndpoints
{
    private readonly BackupHolders _holders = new(restores, self, catalog, proxy);

    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<ImmutableArray<BackupSummary>>(Viewer, "/v1/backups", "listSchedules", "Lists the backup schedules.")
            .Answers(_ => reports.List()).Shows(Shown.Schedules),
        Post<CreateBackupRequest, ChangeReceipt>(Admin, "/v1/backups?update!&dryRun!", "createSchedule",
            "Creates a backup schedule. On the Unix socket, only root may do this. No answer contains its passwords.")
            .Answers((call, request) => schedules.CreateAsync(request, call.Flag("update"), call.Flag("dryRun"), call.Token)).Through(OnlyRoot),
        Patch<SetScheduleRequest, ChangeReceipt>(Admin, "/v1/backups/{name}?dryRun!", "setSchedule",
            "Changes the given settings of a schedule. 0, false, or an empty text or list removes a setting, except for the time zone. "
            + "On the Unix socket, only root may do this.")
            .Answers((call, request) => schedules.ChangeAsync(call.Name, request, call.Flag("dryRun"), call.Token)).Through(OnlyRoot),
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
        Post<DeleteBackupsRequest, VmProgress>(Admin, "/v1/backups/{name}/delete", "deleteBackups",
            "Deletes one backup, or all of a deleted VM, in a task that ends with `deleted`. On the Unix socket, only root may do this.")
            .Writes(DeleteAsync).Through(OnlyRoot),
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

    private async Task<ImmutableArray<SingleBackup>> ListAsync(ApiCall call)
    {
        (ScheduleState state, string vm) = (schedules.StateOf(call.Name), BackupRestore.CheckVm(call.Value("vm")));
        IEnumerable<SingleBackup> all = (await _holders.ListAsync(call.Http, state, vm)).SelectMany(holder => holder.Backups);
        return [.. all.DistinctBy(backup => backup.Name).OrderBy(backup => backup.Name, StringComparer.Ordinal)];
    }

    private async Task DeleteAsync(ApiCall call, DeleteBackupsRequest request)
    {
        ScheduleState state = schedules.StateOf(call.Name);
        DeleteJob job = BackupDeletions.JobOf(state, request);
        NodeId node = await _holders.FindAsync(call.Http, state, job.Vm.Name, job.Backup);
        await (node == self.Id
            ? ProgressLines.FollowAsync(call.Http, deletions.Start(state, job))
            : proxy.ForwardAsync(call.Http, node, $"the backups of VM '{job.Vm.Name}'", request, ApiJson.Default.DeleteBackupsRequest));
    }

    private async Task RestoreAsync(HttpContext context, RestoreBackupRequest request)
    {
        (ScheduleState state, string vm) = (schedules.StateOf(ApiMessage.Value(context, "name")), BackupRestore.CheckVm(request.Vm));
        var origin = new BackupOrigin(state.Schedule.Spec.To!) { Schedule = state.Schedule.Name };
        _ = BackupRestore.OrderOf(origin, request);
        NodeId node = await _holders.FindAsync(context, state, vm, request.Backup?.Trim());
        if (node == self.Id)
        {
            await ProgressLines.FollowAsync(context, restores.Start(origin, request));
            return;
        }

        CatalogSnapshot now = catalog.Current.Current;
        if (request.As is { } clone
            && CloneGroups.For([.. now.View.Groups.Select(g => g.Spec)], new CreateVmRequest { Name = vm }, clone.Trim()) is not null)
        {
            now.Require(Feature.InheritedGroups, on: node);
        }

        await proxy.ForwardAsync(context, node, $"the backups of VM '{vm}'", request, ApiJson.Default.RestoreBackupRequest);
    }

    /// <exception cref="RefusedException">PermissionDenied: the daemon would write files as root where another user may not.</exception>
    private static Task OnlyRoot(HttpContext context, RequestDelegate serve) => ApiCaller.Of(context) is { UserId: 0 }
        ? serve(context)
        : throw Errors.Denied(
            "only root can create a backup schedule or delete its backups, because its files are written as root",
            "kctl backup vm works for every user");
}
