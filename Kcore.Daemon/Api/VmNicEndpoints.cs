using Kcore.Contracts;
using Kcore.Daemon.Vms;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Api;

/// <summary>Serves the routes for the NICs of VMs.</summary>
internal sealed class VmNicEndpoints(VmRoutes vmRoutes, VmNicService nics) : IApiEndpoints
{
    public void Map(IEndpointRouteBuilder routes)
    {
        vmRoutes.Map(routes.MapPost, Routes.VmNics, async (context, vm) => await ApiMessage.Reply(
            context, await nics.AttachAsync(vm, await ApiMessage.Body(context, ApiJson.Default.VmNicRequest), context.RequestAborted), ApiJson.Default.NicInfo));
        vmRoutes.Map(routes.MapDelete, Routes.VmNics + "/{nic}", async (context, vm) => await ApiMessage.Reply(
            context, await nics.DetachAsync(vm, ApiMessage.Value(context, "nic"), context.RequestAborted), ApiJson.Default.NicInfo));
    }
}
