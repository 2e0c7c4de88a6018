using Kcore.Contracts;
using Kcore.Daemon.Api.Departures;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Api.Tasks;
using Kcore.Daemon.Dataplane.HostBridges;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using static Kcore.Daemon.Api.ApiMessage;

namespace Kcore.Daemon.Api;

/// <summary>Serves the routes of nodes.</summary>
internal sealed class NodeEndpoints(
    NodeReports nodeReports, NodeRemovals removals, NodeDepartures departures, DrainTasks drains, MeshReports mesh, HostBridgeLoop bridges,
    LanBridgeRecords lanBridges, TargetNode target)
    : IApiEndpoints
{
    public void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet(Routes.Nodes, context => Reply(context, nodeReports.List(), ApiJson.Default.ImmutableArrayNodeSummary));
        routes.MapGet(Routes.Nodes + "/{name}", context => Reply(context, nodeReports.Describe(Value(context, "name")), ApiJson.Default.NodeDetail));
        routes.MapDelete(Routes.Nodes + "/{name}", Serve(
            ApiJson.Default.ChangeReceipt,
            (context, token) => removals.RemoveAsync(Value(context, "name"), context.Flag("force"), token)));
        routes.MapPost(Routes.Drain, drains.ServeAsync);
        routes.MapPost(Routes.Leave, target.Serve(
            "this command", Serve(ApiJson.Default.LeaveRequest, ApiJson.Default.ChangeReceipt, (_, request, token) => departures.LeaveAsync(request, token))));
        routes.MapPost(Routes.Reset, Serve(ApiJson.Default.ResetRequest, ApiJson.Default.ChangeReceipt, (_, request, token) => departures.ResetAsync(request, token)));
        routes.MapPost(Routes.Confirm, Serve(ApiJson.Default.ChangeReceipt, (_, token) => bridges.ConfirmAsync(token)));
        routes.MapPost(Routes.RetryBridge, context => Reply(context, lanBridges.Retry(), ApiJson.Default.ChangeReceipt));
        routes.MapPost(Routes.WireguardKey, context => Reply(context, mesh.Rotate(), ApiJson.Default.ChangeReceipt));
    }
}
