using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Requests;

/// <summary>The public routes of one subject. The <see cref="RouteTable"/> has all that are registered.</summary>
internal interface IApiEndpoints
{
    IEnumerable<ApiRoute> Declare();
}

/// <summary>Routes that only other nodes call (<see cref="NodeRoutes"/>). No token reaches them.</summary>
internal interface INodeEndpoints
{
    void Map(IEndpointRouteBuilder routes);
}
