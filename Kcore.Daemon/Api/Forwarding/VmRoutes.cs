using System.Text.Json.Serialization.Metadata;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Api.Requests;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms;
using Kcore.Daemon.Vms.Requests;
using Kcore.Gossip;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Api.Forwarding;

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

            if (context.Request.Query.ContainsKey("dryRun") && ApiRoute.Of(context)?.Request != typeof(MoveVmRequest))
            {
                // An older node might make the change.
                catalog.Current.Current.Require(Feature.ChangeDryRuns, on: node);
            }

            if (await ChangesAddressAsync(context))
            {
                catalog.Current.Current.Require(Feature.AddressChanges, on: node);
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
        var settings = new CreateVmRequest { Name = name };
        Type? type = ApiRoute.Of(context)?.Request;
        if (type == typeof(SetVmRequest))
        {
            // Older nodes know this member, because they change the controllers of imported VMs.
            return VmField.FillFrom(settings, await PeekAsync(context, Replies.Json.SetVmRequest) with { Controller = null });
        }

        return type == typeof(VmDeviceRequest)
            ? settings with { Devices = [await PeekAsync(context, Replies.Json.VmDeviceRequest)] }
            : null;
    }

    private static async Task<bool> ChangesAddressAsync(HttpContext context) =>
        ApiRoute.Of(context)?.Request == typeof(SetVmRequest) && await PeekAsync(context, Replies.Json.SetVmRequest) is { Ip: not null };

    private static async Task<T> PeekAsync<T>(HttpContext context, JsonTypeInfo<T> type)
        where T : class
    {
        context.Request.Body = new MemoryStream(await ApiMessage.BytesAsync(context));
        T request = await ApiMessage.Body(context, type);
        context.Request.Body.Position = 0;
        return request;
    }
}
