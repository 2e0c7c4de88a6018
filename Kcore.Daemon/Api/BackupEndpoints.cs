using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Gossip;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Api;

/// <summary>
/// Serves the routes of backup schedules. All nodes know them, so only requests for single backups are forwarded, to a live node that has the files.
/// </summary>
internal sealed class BackupEndpoints(
    BackupSchedules schedules, BackupReports reports, BackupRestore restores, LocalNode self, CatalogHub catalog, NodeProxy proxy) : IApiEndpoints
{
    public void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet(Routes.Backups, context => ApiMessage.Reply(context, reports.List(), ApiJson.Default.ImmutableArrayBackupSummary));
        routes.MapPost(Routes.Backups, ApiMessage.Serve(ApiJson.Default.CreateBackupRequest, ApiJson.Default.ChangeReceipt, (context, request, token) =>
        {
            CheckCaller(context);
            return schedules.CreateAsync(request, context.Flag("update"), context.Flag("dryRun"), token);
        }));
        routes.MapDelete(Routes.Backups + "/{name}", ApiMessage.Serve(ApiJson.Default.ChangeReceipt, (context, token) => schedules.DeleteAsync(ApiMessage.Value(context, "name"), token)));
        routes.MapPost(Routes.Backups + "/{name}" + Routes.Run, ApiMessage.Serve(
            ApiJson.Default.RunBackupRequest, ApiJson.Default.ChangeReceipt, (context, request, token) => schedules.RunAsync(ApiMessage.Value(context, "name"), request, token)));
        routes.MapPost(Routes.Backups + "/{name}" + Routes.Restore, RestoreAsync);
        routes.MapGet(Routes.Backups + "/{name}" + Routes.BackupVms + "/{vm}", ListAsync);
    }

    private async Task ListAsync(HttpContext context)
    {
        (ScheduleState state, string vm) = (schedules.StateOf(ApiMessage.Value(context, "name")), ObjectName.Check(ApiMessage.Value(context, "vm"), "VM"));
        ImmutableArray<SingleBackup> backups = await OnFirstAsync(NodesOf(context, state, vm), node => ListOnAsync(context, node, state.Schedule, vm));
        await ApiMessage.Reply(context, backups, ApiJson.Default.ImmutableArraySingleBackup);
    }

    private async Task RestoreAsync(HttpContext context)
    {
        RestoreBackupRequest request = await ApiMessage.Body(context, ApiJson.Default.RestoreBackupRequest);
        (ScheduleState state, string vm) = (schedules.StateOf(ApiMessage.Value(context, "name")), ObjectName.Check(request.Vm, "VM"));
        _ = BackupRestore.OrderOf(state.Schedule.Spec.To!, request);
        NodeId[] nodes = NodesOf(context, state, vm);
        NodeId node = nodes is [var only] ? only : await OnFirstAsync(nodes, async candidate =>
        {
            // An older node cannot list, and knows only the backups that it has made itself.
            if (catalog.Current.Current.View.Nodes.GetValueOrDefault(candidate) is not { Level: < ScheduleRequest.OptionsLevel })
            {
                await ListOnAsync(context, candidate, state.Schedule, vm);
            }

            return candidate;
        });
        if (node == self.Id)
        {
            await ProgressLines.FollowAsync(context, restores.Start(state.Schedule.Spec.To!, request));
            return;
        }

        bool isPlain = request == new RestoreBackupRequest { Vm = request.Vm, As = request.As };
        CheckLevel(isPlain ? 0 : ScheduleRequest.OptionsLevel, node, "can only restore the latest backup, without options");
        CheckLevel((request.OtherMachine ?? request.OwnerIsOff) is null ? 0 : ScheduleRequest.SitesLevel, node, "knows neither otherMachine nor ownerIsOff");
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

        CheckLevel(ScheduleRequest.OptionsLevel, node, "can only restore the latest backup, without options");
        string path = $"{Routes.Backups}/{Uri.EscapeDataString(schedule.Name)}{Routes.BackupVms}/{Uri.EscapeDataString(vm)}";
        return proxy.SendAsync(node, HttpMethod.Get, path, null, ApiJson.Default.ImmutableArraySingleBackup, ApiCaller.Of(context), context.RequestAborted);
    }

    private void CheckLevel(int level, NodeId node, string lack)
    {
        CatalogSnapshot now = catalog.Current.Current;
        ScheduleRequest.CheckLevel(level, [now.NameOf(node)], now, lack);
    }

    /// <exception cref="RefusedException">PermissionDenied: the daemon would write files as root where another user may not.</exception>
    private static void CheckCaller(HttpContext context)
    {
        if (ApiCaller.Of(context) is not { UserId: 0 })
        {
            throw new RefusedException(ErrorCode.PermissionDenied, "only root can create a backup schedule, because its files are written as root", ["kctl backup vm works for every user"]);
        }
    }
}
