using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Api.Tasks;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Storage.Events;
using Kcore.Daemon.Vms;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Seed;
using Kcore.Gossip;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Api;

/// <summary>Serves the routes of VMs. Forwards requests for VMs of other nodes.</summary>
internal sealed class VmEndpoints(
    LocalNode self, VmRoutes vmRoutes, TargetNode target, TargetChoice choice, VmService vms, LocalVms locals, IVmMover moves,
    VmPrechecks prechecks, ArrivalEndpoints arrivals, DiskService disks, VmNicService nics, VmReports reports, ConsoleEndpoints consoles, DiskReader reader,
    DiskWriter writer, NodeProxy proxy, EventLog events, VmChanges settings, VmPower power, VmRename rename) : IApiEndpoints
{
    public void Map(IEndpointRouteBuilder routes)
    {
        arrivals.Map(routes);
        routes.MapGet(Routes.Vms, context => ApiMessage.Reply(context, reports.List(), ApiJson.Default.ImmutableArrayVmSummary));
        routes.MapPost(Routes.Vms, CreateAsync);
        routes.MapGet(Routes.Disks + "/{name}", target.Serve("this disk", ReceiveDiskAsync));
        routes.MapPost(Routes.Disks + "/{name}", target.Serve("this disk", async context =>
        {
            using var uefiVariables = new MemoryStream();
            await context.Request.Body.CopyToAsync(uefiVariables, context.RequestAborted);
            writer.Complete(
                ApiMessage.Value(context, "name"), Query(context, "id"), Query(context, "image"), context.Request.Query["instance"], uefiVariables.ToArray(),
                context.Request.Query["uuid"], new DiskOrigin(context.Request.Query["backup"], context.Request.Query["copyOf"]));
            await ApiMessage.Reply(context, new ChangeReceipt("received", "Disk", ApiMessage.Value(context, "name"), self.Name), ApiJson.Default.ChangeReceipt);
        }));
        routes.MapDelete(Routes.Disks + "/{name}", target.Serve("this disk", context =>
        {
            writer.Forget(ApiMessage.Value(context, "name"), Query(context, "id"));
            return ApiMessage.Reply(context, new ChangeReceipt("deleted", "Disk", ApiMessage.Value(context, "name"), self.Name), ApiJson.Default.ChangeReceipt);
        }));
        vmRoutes.Map(routes.MapGet, "", (context, name) => ApiMessage.Reply(context, reports.Describe(locals.Find(name)), ApiJson.Default.VmDetail));
        vmRoutes.Map(routes.MapPatch, "", async (context, name) =>
        {
            SetVmRequest request = await ApiMessage.Body(context, ApiJson.Default.SetVmRequest);
            await ReplyAsync(context, await settings.SetAsync(name, request, ApiCaller.Of(context)?.ForPaths, context.RequestAborted));
        });
        vmRoutes.Map(routes.MapGet, Routes.Ping, async (context, name) => await ApiMessage.Reply(context, await reports.PingAsync(locals.Find(name), context.RequestAborted), ApiJson.Default.VmPing));
        vmRoutes.Map(routes.MapPost, Routes.Start, async (context, name) => await ReplyAsync(context, await power.StartAsync(name, context.RequestAborted)));
        vmRoutes.Map(routes.MapPost, Routes.Stop, async (context, name) =>
            await ReplyAsync(context, await power.StopAsync(name, await StopOf(context), context.RequestAborted)));
        vmRoutes.Map(routes.MapPost, Routes.Restart, async (context, name) =>
            await ReplyAsync(context, await power.RestartAsync(name, await StopOf(context), context.RequestAborted)));
        routes.MapPost(Routes.Vms + "/{name}" + Routes.Move, MoveAsync);
        vmRoutes.Map(routes.MapPost, Routes.Rename, async (context, name) =>
            await ReplyAsync(context, await rename.RunAsync(name, await ApiMessage.Body(context, ApiJson.Default.RenameVmRequest), context.RequestAborted)));
        vmRoutes.Map(routes.MapGet, Routes.Console, (context, name) => consoles.AttachAsync(context, locals.Find(name).Name));
        vmRoutes.Map(routes.MapGet, Routes.Screen, (context, name) => consoles.ScreenAsync(context, locals.Find(name)));
        vmRoutes.Map(routes.MapGet, Routes.Disk, (context, name) => reader.ServeAsync(
            locals.Find(name),
            snapshot: null,
            DiskQuery.Of(parameter => context.Request.Query[parameter]),
            () => ApiMessage.UpgradeAsync(context, Routes.DiskProtocol, $"kctl export vm {name} {name}.qcow2"),
            context.RequestAborted));
        vmRoutes.Map(routes.MapGet, Routes.Log, (context, name) => consoles.LogAsync(context, locals.Find(name).Name));
        vmRoutes.Map(routes.MapDelete, "", async (context, name) => await ReplyAsync(
            context, await vms.DeleteAsync(name, context.Flag("force"), context.Flag("keepDisk"), context.RequestAborted)));
    }

    private async Task MoveAsync(HttpContext context)
    {
        (string name, NodeId node) = reports.Locate(ApiMessage.Value(context, "name"));
        MoveVmRequest request = await ApiMessage.Body(context, ApiJson.Default.MoveVmRequest);
        if (node != self.Id)
        {
            proxy.CheckFirstHop(ApiCaller.Of(context), $"VM '{name}'");
        }

        await ProgressLines.ServeAsync(context, lines => moves.MoveAsync(
            ApiMessage.Value(context, "name"), request, ApiCaller.Of(context), lines.WriteAsync, context.RequestAborted));
    }

    private Task ReceiveDiskAsync(HttpContext context)
    {
        (string vm, string id) = (ApiMessage.Value(context, "name"), Query(context, "id"));
        long bytes = ApiQuery.Bytes("bytes", Query(context, "bytes"));
        Task<Stream> Accept() => ApiMessage.UpgradeAsync(context, Routes.DiskProtocol);
        return context.Request.Query["disk"] is [{ } disk]
            ? writer.ServeDataDiskAsync(vm, id, disk, context.Request.Query["storage"], bytes, Accept, context.RequestAborted)
            : writer.ServeAsync(vm, id, bytes, Accept, context.RequestAborted);
    }

    private static string Query(HttpContext context, string name) => (string?)context.Request.Query[name] ?? "";

    private async Task CreateAsync(HttpContext context)
    {
        CreateVmRequest body = await PlacedAsync(context, GuestPassword.Hashed(await ApiMessage.Body(context, ApiJson.Default.CreateVmRequest)));
        NodeId? wanted = target.Other(body.TargetNode) ?? (string.IsNullOrWhiteSpace(body.TargetNode) ? null : self.Id);
        NodeId? present = context.Flag("update") ? reports.PlaceOf(body.Name, wanted) : null;
        if ((present ?? wanted ?? self.Id) is var node && node != self.Id)
        {
            if (wanted is not null && node != wanted)
            {
                choice.CheckVersion(node);
            }

            await proxy.ForwardAsync(context, node, $"VM '{body.Name}'", body, ApiJson.Default.CreateVmRequest);
            return;
        }

        bool dryRun = context.Flag("dryRun");
        var request = VmRequest.Check(body, ApiCaller.Of(context)?.ForPaths);
        bool isMoving = present == self.Id && wanted is not null && wanted != self.Id;

        ImmutableArray<VmNic> checkable = dryRun ? Checkable(context, request) : request.Nics;
        if (context.Flag("update") && await settings.UpdateAsync(body, request, dryRun || isMoving, context.RequestAborted) is { } compared)
        {
            if (dryRun && !isMoving)
            {
                await prechecks.CheckChangeAsync(
                    locals.Find(request.Name), request, body.Nics is { IsDefaultOrEmpty: false } ? checkable : [], context.RequestAborted);
            }

            VmReceipt receipt = await disks.AddMissingAsync(request, compared, dryRun || isMoving, context.RequestAborted);
            receipt = await nics.ApplyAsync(body, request, receipt, dryRun || isMoving, context.RequestAborted);
            await ProgressLines.ServeAsync(context, async lines => await lines.WriteAsync(new VmProgress
            {
                Vm = isMoving ? await MoveAsync(body, wanted!.Value, receipt, dryRun, lines, ApiCaller.Of(context), context.RequestAborted) : receipt,
            }));
            return;
        }

        await ProgressLines.ServeAsync(context, lines => CreateHereAsync(context, body, request, dryRun, lines.WriteAsync));
    }

    private async Task CreateHereAsync(HttpContext context, CreateVmRequest body, VmRequest request, bool dryRun, Func<VmProgress, Task> report)
    {
        Witnesses.Exclude(self, "VMs");
        if (dryRun)
        {
            request = request with { Nics = Checkable(context, request) };
            disks.CheckSpace(request, Query(context, "plannedBytes").Split(',').Select(text => ApiQuery.Bytes("plannedBytes", text)));
        }

        await prechecks.CheckNewAsync(body, request, dryRun, dryRun && context.Flag("plannedDisk"), context.RequestAborted);

        // The name is not in the path of this request.
        using IDisposable onBehalf = events.Actors.Begin(EventActors.Current, request.Name, dryRun ? [] : ["VmCreated", "VmStarted"]);
        await vms.CreateAsync(request, dryRun, report, context.RequestAborted);
    }

    /// <summary>Leaves out the NICs on networks that will be created before the VM, because a dry run cannot check them.</summary>
    private static ImmutableArray<VmNic> Checkable(HttpContext context, VmRequest request) =>
        [.. request.Nics.Where(n => !context.Request.Query["plannedNetwork"].Contains(n.Network))];

    /// <summary>Returns a request that names the node instead of <see cref="CreateVmRequest.AnyNode"/>. A VM that exists stays where it is.</summary>
    private async Task<CreateVmRequest> PlacedAsync(HttpContext context, CreateVmRequest body)
    {
        CreateVmRequest plain = body with { AnyNode = null };
        ApiCaller? caller = ApiCaller.Of(context);

        // A witness chooses a node without being asked to, unless the caller is going to send the disks to it.
        bool isPassedOn = self.IsWitness && string.IsNullOrWhiteSpace(body.TargetNode) && caller?.ForwardedBy is null && !context.Flag("plannedDisk");
        if (body.AnyNode != true && !isPassedOn)
        {
            return plain;
        }

        var request = VmRequest.Check(body, caller?.ForPaths);
        if (reports.PlaceOf(request.Name, preferred: null) is { } place)
        {
            return isPassedOn && !context.Flag("update") ? plain with { TargetNode = place.ToString() } : plain;
        }

        string dryRun = Routes.Vms + (context.Flag("dryRun") ? context.Request.QueryString.Value : "?dryRun=true");
        Task CheckAsync(NodeId node) => node == self.Id
            ? CreateHereAsync(context, plain, request, dryRun: true, _ => Task.CompletedTask)
            : proxy.SendAsync(
                node, HttpMethod.Post, dryRun, plain, ApiJson.Default.CreateVmRequest, ApiJson.Default.VmProgress, caller, context.RequestAborted);
        return plain with { TargetNode = (await choice.ChooseForNewAsync(request.Name, CheckAsync, caller, context.RequestAborted)).ToString() };
    }

    /// <summary>Moves a VM whose manifest names another node. All other changes are made there, because a change may start or stop the VM.</summary>
    /// <param name="body">The request for the VM, which <see cref="VmChanges"/> has compared with the VM.</param>
    /// <param name="changes">The result of this comparison.</param>
    private async Task<VmReceipt> MoveAsync(CreateVmRequest body, NodeId to, VmReceipt changes, bool dryRun, ProgressLines lines, ApiCaller? caller, CancellationToken token)
    {
        VmReceipt? moved = null;
        VmRecord vm = locals.Find(body.Name);
        if (dryRun)
        {
            await choice.CheckAsync(vm, to, token);
        }
        else
        {
            await moves.MoveAsync(
                $"{vm.Name}@{self.Id}",
                new MoveVmRequest { To = to.ToString() },
                caller,
                p => (moved = p.Vm ?? moved) is null ? lines.WriteAsync(p) : Task.CompletedTask,
                token);
            if (!changes.Fields.IsEmpty)
            {
                moved = (await proxy.SendAsync(to, HttpMethod.Post, $"{Routes.Vms}?update=true", body, ApiJson.Default.CreateVmRequest, ApiJson.Default.VmProgress, caller, token)).Vm;
            }
        }

        return (moved ?? changes) with { Verb = "updated", Fields = [.. changes.Fields, "targetNode"] };
    }

    private static async Task<StopVmRequest> StopOf(HttpContext context) =>
        context.Request.ContentLength is null or 0 ? new StopVmRequest() : await ApiMessage.Body(context, ApiJson.Default.StopVmRequest);

    private static Task ReplyAsync(HttpContext context, VmReceipt receipt) => ApiMessage.Reply(context, receipt, ApiJson.Default.VmReceipt);
}
