using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Requests;
using Kcore.Gossip;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Peers.Forwarding;

/// <summary>Leads requests for a VM to the node that has it.</summary>
internal sealed class VmRoutes(LocalNode self, CatalogHub catalog, VmReports reports, NodeProxy proxy, TimeProvider time)
{
    /// <summary>At the end of a migration, nodes disagree about the place of the VM until gossip has reached all of them.</summary>
    private static readonly TimeSpan RetryLimit = TimeSpan.FromSeconds(5), Pause = TimeSpan.FromMilliseconds(50);

    /// <summary>A step for <see cref="ApiRoute.Through"/>. The handler gets the name without <c>@NODE</c>.</summary>
    public Task OwnerAsync(HttpContext context, RequestDelegate serve) => ServeAsync(context, serve, reports.Locate);

    /// <param name="locate">Finds the node that serves the request.</param>
    public async Task ServeAsync(HttpContext context, RequestDelegate serve, Func<string, (string Name, NodeId Node)> locate)
    {
        (string given, long begun) = (ApiMessage.Value(context, "name"), time.GetTimestamp());
        while (true)
        {
            (string name, NodeId node) = locate(given);
            context.Request.RouteValues["name"] = name;
            if (node == self.Id)
            {
                await serve(context);
                return;
            }

            if (await SettingsInAsync(context, name) is { } settings)
            {
                VmSetting.CheckKnown(settings, node, catalog.Current.Current);
            }

            if (await proxy.TryForwardAsync(context, node, $"VM '{name}'", mayRepeat: time.GetElapsedTime(begun) < RetryLimit))
            {
                return;
            }

            await Task.Delay(Pause, time, context.RequestAborted);
        }
    }

    /// <summary>Leaves unknown members to the node of the VM, which may be newer.</summary>
    private static async Task<CreateVmRequest?> SettingsInAsync(HttpContext context, string name)
    {
        if (ApiRoute.Of(context)?.Request != typeof(SetVmRequest))
        {
            return null;
        }

        context.Request.Body = new MemoryStream(await ApiMessage.BytesAsync(context));
        SetVmRequest request = await ApiMessage.Body(context, Replies.Json.SetVmRequest);
        context.Request.Body.Position = 0;
        return VmField.FillFrom(new CreateVmRequest { Name = name }, request);
    }
}
