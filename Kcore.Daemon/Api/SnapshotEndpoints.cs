using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Hosting;

namespace Kcore.Daemon.Api;

/// <summary>Serves the routes of snapshots.</summary>
internal sealed class SnapshotEndpoints(
    VmRoutes vmRoutes, VmSnapshots snapshots, LocalVms locals, VmReports reports, DiskReader reader, CatalogHub catalog, NodeSurvey survey, LocalNode self,
    TaskBoard tasks, IHostApplicationLifetime daemon) : IApiEndpoints
{
    public const string One = Routes.VmSnapshots + "/{snapshot}";

    public void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet(Routes.Snapshots, async context => await ApiMessage.Reply(context, await ListAsync(context), ApiJson.Default.SnapshotReport));
        vmRoutes.Map(routes.MapPost, Routes.VmSnapshots, async (context, vm) =>
        {
            SnapshotRequest request = await ApiMessage.Body(context, ApiJson.Default.SnapshotRequest);
            await ProgressLines.FollowAsync(context, tasks.Start(new TaskPlan("snapshot", vm, $"take a snapshot of VM {vm}", async (task, token) =>
                task.Keep(new VmProgress { Snapshot = await snapshots.CreateAsync(vm, request, task.Report, token) }))));
        });
        vmRoutes.Map(routes.MapPost, One + Routes.Rollback, async (context, vm) =>
        {
            RollbackRequest request = await ApiMessage.Body(context, ApiJson.Default.RollbackRequest);
            await ProgressLines.FollowAsync(context, tasks.Start(RollbackOf(vm, NameIn(context), request.Force == true)));
        });
        vmRoutes.Map(routes.MapDelete, One, async (context, vm) =>
        {
            await snapshots.DeleteAsync(vm, NameIn(context), context.RequestAborted);
            await ApiMessage.Reply(context, new ChangeReceipt("deleted", "Snapshot", $"{vm}/{NameIn(context)}", self.Name), ApiJson.Default.ChangeReceipt);
        });
        vmRoutes.Map(routes.MapGet, One + Routes.Disk, (context, vm) => reader.ServeAsync(
            locals.Find(vm),
            snapshots.Find(locals.Find(vm), NameIn(context)),
            DiskQuery.Of(parameter => context.Request.Query[parameter]),
            () => ApiMessage.UpgradeAsync(context, Routes.DiskProtocol, $"kctl export vm {vm}/{NameIn(context)} {vm}.qcow2"),
            context.RequestAborted));
    }

    private static string NameIn(HttpContext context) => ApiMessage.Value(context, "snapshot");

    private TaskPlan RollbackOf(string vm, string snapshot, bool force) => new(
        "rollback",
        vm,
        $"roll VM {vm} back to snapshot {snapshot}",
        async (task, token) =>
            task.Keep(new VmProgress { Vm = await snapshots.RollBackAsync(vm, snapshot, force, task.Report, token, daemon.ApplicationStopping) }))
    {
        Events = ["VmRolledBack"],
        TooLate = () => locals.Find(vm).Phase != VmPhase.RollingBack ? null : new RefusedException(
            ErrorCode.FailedPrecondition,
            $"the disks of VM '{vm}' are already being replaced",
            ["the present disks become a snapshot, to which the VM can be rolled back"],
            $"kctl get snapshots {vm}"),
    };

    private async Task<SnapshotReport> ListAsync(HttpContext context)
    {
        (string Name, NodeId Node)? vm = (string?)context.Request.Query["vm"] is { Length: > 0 } text ? reports.Locate(text) : null;
        if (context.Flag("local"))
        {
            return new SnapshotReport([.. snapshots.List().Where(s => vm is null || s.Vm == vm.Value.Name)], []);
        }

        ImmutableArray<NodeReply<SnapshotReport>> replies = await survey.AskAsync(
            catalog.Current.Current.Surveyed.Where(m => vm is null || m.Id == vm.Value.Node),
            Routes.Snapshots + "?local=true",
            ApiJson.Default.SnapshotReport,
            _ => Task.FromResult(Own()),
            ApiCaller.Of(context),
            context.RequestAborted);
        return new SnapshotReport(
            [.. replies.SelectMany(r => r.Answer?.Snapshots ?? []).Where(s => vm is null || s.Vm == vm.Value.Name).OrderBy(s => s.Vm, StringComparer.Ordinal).ThenBy(s => s.CreatedAt)],
            [.. replies.Select(r => r.Failure).OfType<string>()]);
    }

    private SnapshotReport Own() => new(snapshots.List(), []);
}
