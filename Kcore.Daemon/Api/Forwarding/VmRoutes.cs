using Kcore.Daemon.Api.Requests;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms;
using Kcore.Gossip;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Api.Forwarding;

/// <summary>Leads requests for a VM to the node that has it.</summary>
internal sealed class VmRoutes(LocalNode self, VmReports reports, NodeProxy proxy)
{
    /// <summary>A step for <see cref="ApiRoute.Through"/>. The handler gets the name without <c>@NODE</c>.</summary>
    public Task OwnerAsync(HttpContext context, RequestDelegate serve) => ServeAsync(context, serve, reports.Locate);

    /// <param name="locate">Finds the node that serves the request.</param>
    public Task ServeAsync(HttpContext context, RequestDelegate serve, Func<string, (string Name, NodeId Node)> locate)
    {
        (string name, NodeId node) = locate(ApiMessage.Value(context, "name"));
        context.Request.RouteValues["name"] = name;
        return node == self.Id ? serve(context) : proxy.ForwardAsync(context, node, $"VM '{name}'");
    }
}
