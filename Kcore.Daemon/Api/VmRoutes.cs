using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms;
using Kcore.Gossip;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Api;

/// <summary>Adds routes below the path of a VM. The node that has the VM serves them.</summary>
internal sealed class VmRoutes(LocalNode self, VmReports reports, NodeProxy proxy)
{
    /// <param name="locate">Finds the node that serves the request, instead of <see cref="VmReports.Locate"/>.</param>
    public void Map(
        Func<string, RequestDelegate, IEndpointConventionBuilder> add, string path, Func<HttpContext, string, Task> serve,
        Func<string, (string Name, NodeId Node)>? locate = null) =>
        add(Routes.Vms + "/{name}" + path, async context =>
        {
            (string name, NodeId node) = (locate ?? reports.Locate)(ApiMessage.Value(context, "name"));
            await (node == self.Id ? serve(context, name) : proxy.ForwardAsync(context, node, $"VM '{name}'"));
        });
}
