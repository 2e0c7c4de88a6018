using Kcore.Daemon.Api.Requests;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Tests.Api;

public sealed class ReleasedRoutesTests
{
    /// <summary>The routes of commit ad5b5cc. <c>Kcore.Ctl.Tests/Released</c> has its commands and JSON members.</summary>
    private const string Released = """
        DELETE /v1/arrivals/{id}
        DELETE /v1/images/{name}
        DELETE /v1/networks/{name}
        DELETE /v1/nics/{network}/{name}
        DELETE /v1/nodes/{name}
        DELETE /v1/reservations/{network}/{name}
        DELETE /v1/vms/{name}
        GET /metrics
        GET /v1/cluster
        GET /v1/cluster/keys
        GET /v1/digest
        GET /v1/doctor
        GET /v1/events
        GET /v1/images
        GET /v1/ips
        GET /v1/neighbours
        GET /v1/networks
        GET /v1/networks/{name}
        GET /v1/nics
        GET /v1/nodes
        GET /v1/nodes/{name}
        GET /v1/plan
        GET /v1/status
        GET /v1/usage
        GET /v1/usage/history
        GET /v1/version
        GET /v1/vms
        GET /v1/vms/{name}
        GET /v1/vms/{name}/console
        GET /v1/vms/{name}/log
        GET /v1/vms/{name}/ping
        PATCH /v1/vms/{name}
        POST /v1/arrivals/{id}
        POST /v1/arrivals/{id}/disk
        POST /v1/arrivals/{id}/take-over
        POST /v1/cluster/join
        POST /v1/cluster/keys
        POST /v1/cluster/recover-finalize
        POST /v1/cluster/settings
        POST /v1/cluster/token
        POST /v1/cluster/transfer-leader
        POST /v1/images
        POST /v1/network-plan
        POST /v1/networks
        POST /v1/networks/{name}/reclaim
        POST /v1/networks/{name}/release-orphans
        POST /v1/nics
        POST /v1/nics/{network}/{name}/move
        POST /v1/node/confirm
        POST /v1/node/drain
        POST /v1/node/leave
        POST /v1/node/reset
        POST /v1/node/wireguard-key
        POST /v1/reservations
        POST /v1/vms
        POST /v1/vms/{name}/move
        POST /v1/vms/{name}/restart
        POST /v1/vms/{name}/start
        POST /v1/vms/{name}/stop
        """;

    [Fact]
    public async Task Every_released_route_still_exists()
    {
        await using WebApplication app = ApiHost.NewBuilder().Build();
        foreach (INodeEndpoints endpoints in DeclaredRoutes.Endpoints<INodeEndpoints>())
        {
            endpoints.Map(app);
        }

        IEnumerable<string> betweenNodes =
            from endpoint in ((IEndpointRouteBuilder)app).DataSources.SelectMany(s => s.Endpoints).OfType<RouteEndpoint>()
            from method in endpoint.Metadata.GetRequiredMetadata<IHttpMethodMetadata>().HttpMethods
            select $"{method} {endpoint.RoutePattern.RawText}";
        Assert.Empty(Released.Split('\n').Except(betweenNodes).Except(DeclaredRoutes.All.Select(r => $"{r.Method} {r.Path}")));
    }
}
