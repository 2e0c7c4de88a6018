using Kcore.Contracts;
using Kcore.Daemon.Vms;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Running;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Api;

/// <summary>Serves the <see cref="FirmwareFiles"/> of VMs and of their snapshots, for backups and copies.</summary>
internal sealed class FirmwareEndpoints(
    VmRoutes vmRoutes, LocalVms locals, VmSnapshots snapshots, VmDirectories directories, TimeProvider time) : IApiEndpoints
{
    public void Map(IEndpointRouteBuilder routes)
    {
        MapBoth("", (_, vm) => directories.Of(locals.Find(vm).Name).Firmware);
        MapBoth(SnapshotEndpoints.One, (context, vm) => snapshots.Find(locals.Find(vm), ApiMessage.Value(context, "snapshot")).Firmware);

        void MapBoth(string below, Func<HttpContext, string, FirmwareFiles> find)
        {
            vmRoutes.Map(routes.MapGet, below + Routes.UefiVariables, (context, vm) => ReplyAsync(context, find(context, vm).Variables));
            vmRoutes.Map(routes.MapGet, below + Routes.Tpm, (context, vm) => ReplyAsync(context, find(context, vm).Tpm));
        }
    }

    private async Task ReplyAsync(HttpContext context, string path) =>
        await context.Response.Body.WriteAsync((await FirmwareContent.CaptureAsync(path, time, context.RequestAborted)).Pack(), context.RequestAborted);
}
