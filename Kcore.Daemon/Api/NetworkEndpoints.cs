using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.HostBridges;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Routing;
using static Kcore.Daemon.Api.ApiMessage;

namespace Kcore.Daemon.Api;

/// <summary>Serves the routes of networks and their addresses.</summary>
internal sealed class NetworkEndpoints(NetworkService networks, NetworkReports networkReports, AddressDecisions addresses, AddressAnswers ips, DataplaneReports kernel, HostBridgeLoop bridges, SubnetUsers containers) : IApiEndpoints
{
    /// <summary>A plan contains all networks of a file. Other requests contain one object, and have a smaller limit.</summary>
    private const long PlanMaxBytes = 16 << 20;

    public void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet(Routes.Networks, context => Reply(
            context,
            !context.Flag("specs") ? networkReports.List(context.Flag("all"))
                : !context.Flag("all") ? networkReports.Specs()
                : throw new RefusedException(ErrorCode.InvalidArgument, "specs and all exclude each other, because no request creates the network 'default'"),
            ApiJson.Default.ImmutableArrayNetworkSummary));
        routes.MapGet(Routes.Networks + "/{name}", context => Reply(context, networkReports.Describe(Value(context, "name"), context.Request.Query["targetNode"]), ApiJson.Default.NetworkDetail));
        routes.MapPost(Routes.Networks, Serve(ApiJson.Default.CreateNetworkRequest, ApiJson.Default.ChangeReceipt, async (context, request, token) =>
        {
            bool updates = context.Flag("update");
            return context.Flag("dryRun") ? (await networks.TryAsync([request], updates, token))[0]
                : request is { MoveHostIp: true, AllNodes: not true } ? await CreateOnHostAsync(request, token)
                : await networks.CreateAsync(request, updates, token);
        }));
        routes.MapPost(Routes.NetworkPlan, async context =>
        {
            context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = PlanMaxBytes;
            NetworkPlanRequest request = await Body(context, ApiJson.Default.NetworkPlanRequest);
            await Reply(
                context,
                await networks.TryAsync(request.Networks, updates: context.Flag("update", usual: true), context.RequestAborted),
                ApiJson.Default.ImmutableArrayChangeReceipt);
        });
        routes.MapDelete(Routes.Networks + "/{name}", Serve(ApiJson.Default.ChangeReceipt, async (context, token) =>
        {
            CheckPorts(Value(context, "name"));
            await containers.CheckAsync(Value(context, "name"), context.Request.Query["targetNode"], ApiCaller.Of(context), token);
            return await networks.DeleteAsync(Value(context, "name"), context.Request.Query["targetNode"], token);
        }));
        routes.MapPost(Routes.Networks + "/{name}" + Routes.Reclaim, Serve(ApiJson.Default.ChangeReceipt, (context, token) => addresses.ReclaimAsync(Value(context, "name"), token)));
        routes.MapPost(Routes.Networks + "/{name}" + Routes.ReleaseOrphans, Serve(
            ApiJson.Default.ReleaseOrphansRequest,
            ApiJson.Default.ReleasedOrphans,
            (context, request, token) => addresses.ReleaseOrphansAsync(Value(context, "name"), request, token)));
        routes.MapGet(Routes.Ips, Serve(
            ApiJson.Default.NetworkAddresses, (context, token) => ips.AnswerAsync(context.Request.Query["network"], context.Flag("local"), token)));
    }

    /// <summary>Moves the address of the host to a bridge and creates the network there.</summary>
    private async Task<ChangeReceipt> CreateOnHostAsync(CreateNetworkRequest request, CancellationToken token)
    {
        CreateNetworkRequest onBridge = await bridges.MoveAsync(request, token);
        try
        {
            return await networks.CreateAsync(onBridge, updates: false, token) with { ConfirmWithinSeconds = (int)HostBridgeLoop.ConfirmWithin.TotalSeconds };
        }
        catch
        {
            await bridges.UndoAsync();
            throw;
        }
    }

    /// <exception cref="RefusedException">Guests of other programs use the bridge of the network on this node. Deleting it would cut them off.</exception>
    private void CheckPorts(string network)
    {
        GuestPort[] ports = [.. kernel.Status.Current.GuestPorts.Where(p => p.Bridge == DerivedNames.Bridge(network.Trim()))];
        if (ports is [var first, ..])
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition,
                $"network '{network.Trim()}' is in use by guests of other programs",
                [.. ports.Select(p => $"{p.Device} on {p.Bridge}"), "a guest that is shut down leaves the bridge, too"],
                $"ip link set {KctlCommand.Quoted(first.Device)} nomaster");
        }
    }
}
