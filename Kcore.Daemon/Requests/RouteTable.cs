using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Requests;

/// <summary>All public routes.</summary>
internal sealed class RouteTable(IEnumerable<IApiEndpoints> endpoints)
{
    public ImmutableArray<ApiRoute> All { get; } = [.. endpoints.SelectMany(e => e.Declare()).Select(Checked)];

    public static RefusedException NoSuchResource() => new(
        new Problem(ErrorCode.NotFound, "there is no such resource", [$"GET {Routes.OpenApi} lists the routes"], null)
        {
            Reason = Reasons.NoSuchRoute,
        });

    /// <summary>Returns the ids of the operations that the caller of a request may use. A caller without a token has passed the Unix socket.</summary>
    public static ImmutableArray<string> OperationsOf(ApiCall call) =>
    [
        .. call.Http.RequestServices.GetRequiredService<RouteTable>().All
            .Where(route => call.Caller?.Grant is not { } grant || (route.Admits(grant.Account) && !route.AwaitsTotp(grant)))
            .Select(route => route.Id),
    ];

    public void Map(IEndpointRouteBuilder routes)
    {
        foreach (ApiRoute route in All)
        {
            routes.MapMethods(route.Path, [route.Method], route.Serve).WithMetadata(route);
        }
    }

    /// <summary>A forgotten filter would show the VMs of one team to all others.</summary>
    private static ApiRoute Checked(ApiRoute route) => route is { Audience: not Audience.Admin, NamesVm: false, Filter: null }
        ? throw new InvalidOperationException($"the route {route.Id} does not say what viewers and operators see of its answer")
        : route;
}
