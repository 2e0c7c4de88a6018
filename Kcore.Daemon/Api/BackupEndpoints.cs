using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Gossip;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Hosting;

namespace Kcore.Daemon.Api;

/// <summary>
/// Serves the routes of backup schedules. All nodes know them, so only requests for single backups are forwarded, to the node that has the files.
/// </summary>
/// <param name="schedules">The schedules of the cluster.</param>
/// <param name="reports">What they have done.</param>
/// <param name="restores">Restores VMs.</param>
/// <param name="self">The serving node.</param>
/// <param name="catalog">Knows the other nodes.</param>
/// <param name="proxy">Forwards requests.</param>
/// <param name="daemon">Ends a restore. It continues if the user closes the connection.</param>
internal sealed class BackupEndpoints(
    BackupSchedules schedules, BackupReports reports, BackupRestore restores, LocalNode self, CatalogHub catalog, NodeProxy proxy, IHostApplicationLifetime daemon) : IApiEndpoints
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
        string vm = ApiMessage.Value(context, "vm");
        (string node, string directory) = restores.Find(ApiMessage.Value(context, "name"), vm);
        await (node != self.Name
            ? proxy.ForwardAsync(context, Find(node, needsLevel: true), $"the backups of VM '{vm}'")
            : ApiMessage.Reply(context, await restores.ListAsync(directory, vm, context.RequestAborted), ApiJson.Default.ImmutableArraySingleBackup));
    }

    /// <param name="needsLevel">Whether an older node would ignore a part of the request, and restore something else.</param>
    private NodeId Find(string node, bool needsLevel)
    {
        CatalogSnapshot now = catalog.Current.Current;
        BackupSchedules.CheckLevel(needsLevel ? [node] : [], now, "can only restore the latest backup, without options");
        return now.FindNode(node)
            ?? throw new RefusedException(ErrorCode.Unavailable, $"node {node}, which has the backups, has left the cluster", next: "kctl get nodes");
    }

    private async Task RestoreAsync(HttpContext context)
    {
        RestoreBackupRequest request = await ApiMessage.Body(context, ApiJson.Default.RestoreBackupRequest);
        (string node, string directory) = restores.Find(ApiMessage.Value(context, "name"), request.Vm);
        if (node != self.Name)
        {
            NodeId target = Find(node, needsLevel: request != new RestoreBackupRequest { Vm = request.Vm, As = request.As });
            await proxy.ForwardAsync(context, target, $"the backups of VM '{request.Vm}'", request, ApiJson.Default.RestoreBackupRequest);
            return;
        }

        await ProgressLines.ServeAsync(context, async lines =>
        {
            await lines.WriteAsync(new VmProgress { State = "Restoring" });
            await lines.WriteAsync(await restores.RunAsync(directory, request, daemon.ApplicationStopping));
        });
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
