using Kcore.Contracts;
using Kcore.Daemon.Api.Departures;
using Kcore.Daemon.Api.Web;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Networks;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using static Kcore.Daemon.Api.ApiMessage;

namespace Kcore.Daemon.Api;

/// <summary>Serves the routes of the cluster as a whole: members, settings, keys, joining and recovery.</summary>
internal sealed class ClusterEndpoints(
    ClusterReports cluster, NetworkService networks, AddressDecisions addresses, KeyReports keys, NodeDepartures departures, HttpsSetting https,
    ClusterAddressSetting address) : IApiEndpoints
{
    public void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet(Routes.Cluster, async context => await Reply(
            context,
            (await cluster.ReportAsync(context.RequestAborted)) with { Https = https.Report(), Address = address.Report() },
            ApiJson.Default.ClusterReport));
        routes.MapPost(Routes.ClusterSettings, async context =>
        {
            ClusterSettingsRequest request = await Body(context, ApiJson.Default.ClusterSettingsRequest);
            await Reply(context, await SetAsync(request, ApiCaller.Of(context), context.RequestAborted), ApiJson.Default.ChangeReceipt);
        });
        routes.MapPost(Routes.TransferLeader, async context =>
        {
            TransferLeaderRequest request = await Body(context, ApiJson.Default.TransferLeaderRequest);
            await Reply(context, await cluster.TransferLeaderAsync(request, context.RequestAborted), ApiJson.Default.ChangeReceipt);
        });
        routes.MapPost(Routes.RecoverFinalize, async context => await Reply(
            context, await addresses.FinishRecoveryAsync(context.RequestAborted), ApiJson.Default.ChangeReceipt));
        routes.MapGet(Routes.ClusterKeys, context => Reply(context, keys.Report(), ApiJson.Default.ClusterKeys));
        routes.MapPost(Routes.ClusterKeys, async context =>
        {
            RotateKeyRequest request = await Body(context, ApiJson.Default.RotateKeyRequest);
            await Reply(context, keys.Rotate(request), ApiJson.Default.ClusterKeys);
        });
        routes.MapPost(Routes.ClusterToken, context => Reply(context, keys.Token(), ApiJson.Default.JoinTokenReply));
        routes.MapPost(Routes.ClusterJoin, async context =>
        {
            JoinClusterRequest request = await Body(context, ApiJson.Default.JoinClusterRequest);
            ChangeReceipt receipt = keys.Join(request);
            await Reply(context, departures.JoinAnew() ? receipt with { Verb = "joining" } : receipt, ApiJson.Default.ChangeReceipt);
        });
        routes.MapGet(Routes.Neighbours, context => Reply(context, keys.Neighbours(), ApiJson.Default.ImmutableArrayLanNeighbour));
    }

    private Task<ChangeReceipt> SetAsync(ClusterSettingsRequest request, ApiCaller? caller, CancellationToken token) => request switch
    {
        { Https: null, Address: null } => networks.SetAsync(request, token),
        { Https: { } port } when request == new ClusterSettingsRequest { Https = port } => https.SetAsync(port, token),
        { Address: { } text } when request == new ClusterSettingsRequest { Address = text } => address.SetAsync(text, caller, token),
        _ => throw new RefusedException(ErrorCode.InvalidArgument, "the request has two settings", ["each setting needs a request of its own"]),
    };
}
