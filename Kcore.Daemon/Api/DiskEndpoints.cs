using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms;
using Kcore.Gossip;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Api;

/// <summary>Serves the routes of disks.</summary>
internal sealed class DiskEndpoints(VmRoutes vmRoutes, DiskService disks, VmReports reports, CatalogHub catalog, NodeSurvey survey, NodeProxy proxy, TargetNode target) : IApiEndpoints
{
    private const string One = Routes.VmDisks + "/{disk}";

    public void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet(Routes.Disks, async context => await ApiMessage.Reply(context, await ListAsync(context), ApiJson.Default.DiskReport));
        vmRoutes.Map(routes.MapPost, Routes.VmDisks, async (context, vm) =>
            await ReplyAsync(context, await disks.AttachAsync(vm, await ApiMessage.Body(context, ApiJson.Default.AttachDiskRequest), context.RequestAborted)));
        vmRoutes.Map(routes.MapPatch, One, async (context, vm) =>
            await ReplyAsync(context, await disks.SetAsync(vm, NameIn(context), await ApiMessage.Body(context, ApiJson.Default.SetDiskRequest), context.RequestAborted)));
        vmRoutes.Map(routes.MapDelete, One, async (context, vm) => await ReplyAsync(context, await disks.DetachAsync(vm, NameIn(context), context.RequestAborted)));
        routes.MapDelete(Routes.KeptDisks + "/{disk}", DeleteAsync);
    }

    private static string NameIn(HttpContext context) => ApiMessage.Value(context, "disk");

    private static Task ReplyAsync(HttpContext context, DiskInfo disk) => ApiMessage.Reply(context, disk, ApiJson.Default.DiskInfo);

    /// <summary>Deletes a kept disk of any node. If several have one with this name, the request must name the node.</summary>
    private async Task DeleteAsync(HttpContext context)
    {
        string name = NameIn(context);
        NodeId? node = target.Other(context.Request.Query["targetNode"]);
        if (node is null && string.IsNullOrWhiteSpace(context.Request.Query["targetNode"]))
        {
            DiskInfo[] found = [.. (await AskAsync(context, vm: null)).Disks.Where(d => d.Vm is null && d.Name == name).DistinctBy(d => d.Node)];
            node = found.Length <= 1 ? target.Other(found.FirstOrDefault()?.Node) : throw new RefusedException(
                ErrorCode.FailedPrecondition, $"{found.Length} nodes have a kept disk '{name}'", [.. found.Select(d => d.Node)], $"kctl delete disk {name} --target-node {found[0].Node}");
        }

        await (node is { } other ? proxy.ForwardAsync(context, other, $"disk '{name}'") : ApiMessage.Reply(context, disks.Delete(name), ApiJson.Default.ChangeReceipt));
    }

    private Task<DiskReport> ListAsync(HttpContext context)
    {
        (string Name, NodeId Node)? vm = (string?)context.Request.Query["vm"] is { Length: > 0 } text ? reports.Locate(text) : null;
        return context.Flag("local")
            ? Task.FromResult(new DiskReport([.. disks.List().Where(d => vm is null || d.Vm == vm.Value.Name)], []))
            : AskAsync(context, vm);
    }

    private async Task<DiskReport> AskAsync(HttpContext context, (string Name, NodeId Node)? vm)
    {
        ImmutableArray<NodeReply<DiskReport>> replies = await survey.AskAsync(
            catalog.Current.Current.Surveyed.Where(m => vm is null || m.Id == vm.Value.Node),
            Routes.Disks + "?local=true",
            ApiJson.Default.DiskReport,
            _ => Task.FromResult(Own()),
            ApiCaller.Of(context),
            context.RequestAborted);
        return new DiskReport(
            [.. replies.SelectMany(r => r.Answer?.Disks ?? []).Where(d => vm is null || d.Vm == vm.Value.Name).OrderBy(d => d.Vm is null).ThenBy(d => d.Vm, StringComparer.Ordinal).ThenBy(d => d.Name, StringComparer.Ordinal)],
            [.. replies.Select(r => r.Failure).OfType<string>()]);
    }

    private DiskReport Own() => new(disks.List(), []);
}
