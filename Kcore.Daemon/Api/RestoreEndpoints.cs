using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Api;

/// <summary>Serves the routes by which kctl sends a backup to a VM that exists, and those for the state of a TPM.</summary>
internal sealed class RestoreEndpoints(VmRoutes vmRoutes, TargetNode target, VmRestores restores, LocalNode self) : IApiEndpoints
{
    private const string One = Routes.Transfers + "/{id}";

    public void Map(IEndpointRouteBuilder routes)
    {
        vmRoutes.Map(routes.MapGet, One, (context, vm) =>
            restores.HoldAsync(vm, IdIn(context), DisksIn(context.Request.Query), context.Request.Query["keepAs"], Accept(context), context.RequestAborted));
        vmRoutes.Map(routes.MapGet, One + "/{disk}", (context, vm) =>
            restores.ServeAsync(vm, IdIn(context), ApiMessage.Value(context, "disk"), Accept(context), context.RequestAborted));
        vmRoutes.Map(routes.MapPost, One, async (context, vm) =>
            await ReplyAsync(context, await restores.CompleteAsync(vm, IdIn(context), await BodyAsync(context), context.RequestAborted)));
        vmRoutes.Map(routes.MapPost, One + Routes.Tpm, async (context, vm) =>
        {
            restores.AddTpm(vm, IdIn(context), await BodyAsync(context));
            await ReplyAsync(context, vm);
        });
        routes.MapPost(Routes.Disks + "/{name}" + Routes.Tpm, target.Serve("this disk", async context =>
        {
            string vm = ApiMessage.Value(context, "name");
            restores.ReceiveTpm(vm, (string?)context.Request.Query["id"] ?? "", await BodyAsync(context));
            await ReplyAsync(context, vm);
        }));
    }

    private static string IdIn(HttpContext context) => ApiMessage.Value(context, "id");

    private static Func<Task<Stream>> Accept(HttpContext context) => () => ApiMessage.UpgradeAsync(context, Routes.DiskProtocol);

    private static ImmutableArray<IncomingDisk> DisksIn(IQueryCollection query) =>
        query["disk"].Count == query["bytes"].Count && query["disk"].Count == query["data"].Count
            ? [.. query["disk"].Zip(query["bytes"], query["data"])
                .Select(d => new IncomingDisk(d.First ?? "", ApiQuery.Bytes("bytes", d.Second), ApiQuery.Bytes("data", d.Third)))]
            : throw new RefusedException(ErrorCode.InvalidArgument, "each 'disk' in the query needs one 'bytes' and one 'data'");

    private static async Task<byte[]> BodyAsync(HttpContext context)
    {
        using var body = new MemoryStream();
        await context.Request.Body.CopyToAsync(body, context.RequestAborted);
        return body.ToArray();
    }

    private Task ReplyAsync(HttpContext context, string name) =>
        ApiMessage.Reply(context, new ChangeReceipt("received", "Disk", name, self.Name), ApiJson.Default.ChangeReceipt);
}
