using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Requests;
using Kcore.Gossip;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Peers.Forwarding;

/// <summary>Finds the node that a request names, so that it can be forwarded there.</summary>
internal sealed class TargetNode(CatalogHub catalog, LocalNode self, NodeProxy proxy)
{
    /// <summary>Returns a step for <see cref="ApiRoute.Through"/> that forwards a request whose query names another node.</summary>
    /// <param name="subject">The object of the request for error messages, such as <c>this NIC</c>.</param>
    public Func<HttpContext, RequestDelegate, Task> Named(string subject) =>
        (context, serve) => Other(context.Request.Query["targetNode"]) is { } other ? proxy.ForwardAsync(context, other, subject) : serve(context);

    /// <returns>Null if the request names no node or this one.</returns>
    /// <exception cref="RefusedException">NotFound: no node has this name or id.</exception>
    public NodeId? Other(string? target)
    {
        if (string.IsNullOrWhiteSpace(target))
        {
            return null;
        }

        string wanted = target.Trim();
        NodeId node = catalog.Current.Current.FindNode(wanted)
            ?? throw Errors.NotFound($"node '{wanted}' does not exist", Remedy.ListNodes);
        return node == self.Id ? null : node;
    }
}
