using Kcore.Contracts;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using static Kcore.Daemon.Api.ApiMessage;

namespace Kcore.Daemon.Api;

/// <summary>Serves the route that changes single settings and published ports.</summary>
internal sealed class NetworkChangeEndpoints(NetworkChanges changes) : IApiEndpoints
{
    public void Map(IEndpointRouteBuilder routes) =>
        routes.MapPost(Routes.Networks + "/{name}", Serve(ApiJson.Default.ChangeNetworkRequest, ApiJson.Default.ChangeReceipt, (context, request, token) =>
            changes.ChangeAsync(Value(context, "name"), context.Request.Query["targetNode"], request, ApiCaller.Of(context), token)));
}
