using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms;
using Kcore.Daemon.Vms.Protection;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Api;

/// <summary>
/// Routes on which the node of a protected VM writes the copy of its disk on this node (<see cref="ICopyHost"/>), and the route of <c>kctl failover vm</c>.
/// </summary>
internal sealed class CopyEndpoints(
    LocalNode self, CopyIntake intake, CopyStore store, VmOwnership ownership, VmFailover failover, LocalVms locals, VmRoutes vmRoutes) : IApiEndpoints
{
    public const string Announcement = "/announcement";
    public const string Report = "/report";
    public const string Firmware = "/firmware";

    private const string Root = "/v1/copies";
    private const string Copy = "/{copy}";
    private const string DataDisks = "/disks/";

    /// <summary>Limit in bytes for the record and the packed UEFI variables.</summary>
    private const long MaxRecord = 3 * ArrivalEndpoints.MaxRecord;
    private const long MaxReport = 64 * 1024;

    public static string PathOf(UInt128 vm) => string.Create(CultureInfo.InvariantCulture, $"{Root}/{vm:x32}");

    public static string PathOf(VmRecord vm) => string.Create(CultureInfo.InvariantCulture, $"{PathOf(vm.Id)}/{vm.Protection?.Copy:x32}");

    /// <summary>Returns where a disk is copied.</summary>
    public static string PathOf(VmRecord vm, string disk) => PathOf(vm) + (disk == VmDisk.Boot ? "" : DataDisks + disk);

    /// <summary>Whether other nodes send this request every few seconds, so that it does not belong into the log.</summary>
    public static bool IsRoutine(PathString path) =>
        path.StartsWithSegments(Root, StringComparison.Ordinal)
        && (path.Value!.EndsWith(Report, StringComparison.Ordinal) || path.Value.EndsWith(Firmware, StringComparison.Ordinal));

    public void Map(IEndpointRouteBuilder routes)
    {
        vmRoutes.Map(routes.MapPost, Routes.Failover, async (context, name) =>
            await ApiMessage.Reply(
                context, await failover.RunAsync(locals.FindReady(name), context.Flag("force")), ApiJson.Default.VmReceipt));
        NodeRoutes.Map(routes.MapGet, Root, "", 0, (context, id) => ApiMessage.Reply(context, ownership.HoldingOf(id), CopyJson.Default.VmHolding));
        NodeRoutes.Map(routes.MapPost, Root, Copy + Announcement, MaxRecord, AnnounceAsync);
        NodeRoutes.Map(routes.MapPost, Root, Copy + Firmware, MaxRecord, StoreFirmwareAsync);
        NodeRoutes.Map(routes.MapGet, Root, Copy, 0, (context, id) => ServeAsync(context, id, VmDisk.Boot));
        NodeRoutes.Map(routes.MapGet, Root, Copy + DataDisks + "{disk}", 0, (context, id) => ServeAsync(context, id, ApiMessage.Value(context, "disk")));
        NodeRoutes.Map(routes.MapPost, Root, Copy + Report, MaxReport, async (context, id) =>
        {
            CopyReport report = await ApiMessage.Body(context, CopyJson.Default.CopyReport);
            await ApiMessage.Reply(context, store.Accept(id, NodeRoutes.NumberOf(context, "copy"), report), CopyJson.Default.CopyAnswer);
        });

        // The announcement of older versions. They send no history, so nothing here may be overwritten for them.
        NodeRoutes.Map(routes.MapPost, Root, Copy, MaxRecord, (_, _) => throw new RefusedException(
            ErrorCode.Unavailable, $"node {self.Name} keeps the copy only after an upgrade of kcored on the node of the VM", next: "kctl get nodes -o wide"));
    }

    private Task ServeAsync(HttpContext context, UInt128 id, string disk) =>
        store.ServeAsync(id, NodeRoutes.NumberOf(context, "copy"), disk, () => ApiMessage.UpgradeAsync(context, Routes.DiskProtocol), context.RequestAborted);

    private async Task StoreFirmwareAsync(HttpContext context, UInt128 id)
    {
        if (!NodeId.TryParse((string?)context.Request.Query["from"], out NodeId from))
        {
            throw new RefusedException(ErrorCode.InvalidArgument, "the request does not name the node of the VM");
        }

        store.StoreFirmware(from, id, NodeRoutes.NumberOf(context, "copy"), await ApiMessage.Body(context, CopyJson.Default.FirmwareUpdate));
        await ApiMessage.Reply(context, new CopyAnswer(null), CopyJson.Default.CopyAnswer);
    }

    private async Task AnnounceAsync(HttpContext context, UInt128 id)
    {
        CopyAnnouncement announcement = await ApiMessage.Body(context, CopyJson.Default.CopyAnnouncement);
        if (VmJson.Read(announcement.Record) is not { } vm || vm.Id != id || !NodeId.TryParse((string?)context.Request.Query["from"], out NodeId from))
        {
            throw new RefusedException(ErrorCode.FailedPrecondition, $"node {self.Name} cannot read the record of the VM: the nodes run different versions", next: "kctl get nodes");
        }

        await ApiMessage.Reply(context, await intake.ReceiveAsync(from, vm, announcement, context.RequestAborted), CopyJson.Default.CopyBases);
    }
}
