using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.HostBridges;
using Kcore.Daemon.Operations.Networks;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes of networks.</summary>
internal sealed class NetworkEndpoints(
    NetworkService networks, NetworkReports reports, NetworkChanges changes, DataplaneReports kernel, HostBridgeLoop bridges, SubnetUsers containers)
    : IApiEndpoints
{
    /// <summary>A plan contains all networks of a file. Other requests contain one object, and have a smaller limit.</summary>
    private const long PlanMaxBytes = 16 << 20;

    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<ImmutableArray<NetworkSummary>>(Viewer, "/v1/networks?all!&each!&specs!", "listNetworks",
            "Lists the networks. `all` includes `default`. `each` has a row for each of several networks with one name. "
            + "`specs` returns the requests that create them again.")
            .Answers(call => List(call.Flag("all"), call.Flag("each"), call.Flag("specs"))).Shows(Shown.Networks),
        Get<ImmutableArray<ForwardedPort>>(Viewer, Routes.Ports, "listPorts", "Lists the forwarded ports of all networks.")
            .Answers(_ => reports.Ports()).Shows(Shown.Ports),
        Post<CreateNetworkRequest, ChangeReceipt>(Admin, "/v1/networks?dryRun!&update!", "createNetwork", "Creates a network.")
            .Answers((call, request) => CreateAsync(request, call.Flag("update"), call.Flag("dryRun"), call.Token)),
        Post<NetworkPlanRequest, ImmutableArray<ChangeReceipt>>(Admin, "/v1/network-plan?update!", "planNetworks",
            "Checks several networks against each other, and changes nothing. `update=false` refuses changes of existing networks.")
            .Answers((call, request) => networks.TryAsync(request.Networks, call.Flag("update", usual: true), call.Token)).Through(WithLargeBody),
        Get<NetworkDetail>(Viewer, "/v1/networks/{name}?targetNode", "getNetwork", "Describes a network.")
            .Answers(call => reports.Describe(call.Name, call.Query["targetNode"])).Shows(Shown.Network),
        Post<ChangeNetworkRequest, ChangeReceipt>(Admin, "/v1/networks/{name}?targetNode", "setNetwork",
            "Adds and removes forwarded ports, and changes the given settings.")
            .Answers((call, request) => changes.ChangeAsync(call.Name, call.Query["targetNode"], request, call.Caller, call.Token)),
        Delete<ChangeReceipt>(Admin, "/v1/networks/{name}?targetNode", "deleteNetwork",
            "Deletes a network. With `targetNode`, it is removed from this node only.")
            .Answers(DeleteAsync),
    ];

    private static Task WithLargeBody(HttpContext context, RequestDelegate serve)
    {
        context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = PlanMaxBytes;
        return serve(context);
    }

    private ImmutableArray<NetworkSummary> List(bool all, bool each, bool specs) => !specs ? reports.List(all, each)
        : !all ? reports.Specs()
        : throw Errors.Invalid("specs and all exclude each other, because no request creates the network 'default'");

    private async Task<ChangeReceipt> CreateAsync(CreateNetworkRequest request, bool updates, bool dryRun, CancellationToken token) =>
        dryRun ? (await networks.TryAsync([request], updates, token))[0]
        : request is { MoveHostIp: true, AllNodes: not true } ? await CreateOnHostAsync(request, token)
        : await networks.CreateAsync(request, updates, token);

    private async Task<ChangeReceipt> DeleteAsync(ApiCall call)
    {
        CheckPorts(call.Name);
        await containers.CheckAsync(call.Name, call.Query["targetNode"], call.Caller, call.Token);
        return await networks.DeleteAsync(call.Name, call.Query["targetNode"], call.Token);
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
            throw Errors.Precondition(
                $"network '{network.Trim()}' is in use by guests of other programs",
                Remedy.Run($"ip link set {ShellWord.Of(first.Device)} nomaster"),
                [.. ports.Select(p => $"{p.Device} on {p.Bridge}"), "a guest that is shut down leaves the bridge, too"]);
        }
    }
}
