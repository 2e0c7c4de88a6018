using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Peers;

/// <summary>
/// Routes on which the owner of a protected VM maintains its replica on this node (<see cref="IReplicaHost"/>). The data of the disks
/// uses <see cref="ReplicaStreams"/>.
/// </summary>
internal sealed class ReplicaEndpoints(
    LocalNode self, ReplicaIntake intake, ReplicaStore store, ReplicaConfirmations confirmations, ProtectionEnd end,
    VmOwnership ownership) : INodeEndpoints
{
    public const string Announcement = "/announcement";
    public const string Report = "/report";
    public const string Firmware = "/firmware";
    public const string Confirmations = "/confirmations";
    public const string Stop = "/stop";

    private const string Root = "/v1/copies";

    /// <summary>Precedes the id of the node that sends a request for all its VMs.</summary>
    private const string OfNode = "/v1/copying-nodes";
    private const string Copy = "/{copy}";

    /// <summary>Limit in bytes for the record and the packed UEFI variables.</summary>
    private const long MaxRecord = 3 * ArrivalEndpoints.MaxRecord;
    private const long MaxReport = 64 * 1024;
    private const long MaxConfirmations = ReplicaIntake.DisksOfOneNode * 1024;

    public static string PathOf(UInt128 vm) => string.Create(CultureInfo.InvariantCulture, $"{Root}/{vm:x32}");

    public static string PathOf(NodeId sender) => string.Create(CultureInfo.InvariantCulture, $"{OfNode}/{sender.Value:x32}");

    public static string PathOf(UInt128 vm, UInt128? copy) => string.Create(CultureInfo.InvariantCulture, $"{PathOf(vm)}/{copy:x32}");

    public static string PathOf(VmRecord vm) => PathOf(vm.Id, vm.Protection?.Copy);

    /// <summary>Whether other nodes send this request every few seconds, so that it does not belong into the log.</summary>
    public static bool IsRoutine(PathString path) =>
        (path.StartsWithSegments(Root, StringComparison.Ordinal) || path.StartsWithSegments(OfNode, StringComparison.Ordinal))
        && new[] { Report, Firmware, Confirmations }.Any(end => path.Value!.EndsWith(end, StringComparison.Ordinal));

    public void Map(IEndpointRouteBuilder routes)
    {
        NodeRoutes.Map(routes.MapPost, OfNode, Confirmations, MaxConfirmations, async (context, _) =>
        {
            ConfirmationRequest[] reports = await ApiMessage.Body(context, ReplicaJson.Default.ConfirmationRequestArray);
            await ApiMessage.Reply(
                context, await confirmations.ConfirmAsync(reports, context.RequestAborted), ReplicaJson.Default.ConfirmationResultArray);
        });
        NodeRoutes.Map(routes.MapPost, OfNode, Stop, 0, async (context, id) =>
        {
            await end.NoteStopAsync(new NodeId(id), context.RequestAborted);
            await ApiMessage.Reply(context, new ReplicaAnswer(null), ReplicaJson.Default.ReplicaAnswer);
        });
        NodeRoutes.Map(
            routes.MapGet, Root, "", 0,
            (context, id) => ApiMessage.Reply(context, ownership.Answer(id), ReplicaJson.Default.VmHolding));
        NodeRoutes.Map(routes.MapPost, Root, Copy + Announcement, MaxRecord, AnnounceAsync);
        NodeRoutes.Map(routes.MapPost, Root, Copy + Firmware, MaxRecord, StoreFirmwareAsync);
        NodeRoutes.Map(routes.MapPost, Root, Copy + Report, MaxReport, async (context, id) =>
        {
            var report = new ConfirmationRequest(
                id, NodeRoutes.NumberOf(context, "copy"), await ApiMessage.Body(context, ReplicaJson.Default.ReplicaReport));
            await ApiMessage.Reply(
                context, await confirmations.AcceptAsync(report, context.RequestAborted), ReplicaJson.Default.ReplicaAnswer);
        });
    }

    private async Task StoreFirmwareAsync(HttpContext context, UInt128 id)
    {
        if (!NodeId.TryParse((string?)context.Request.Query["from"], out NodeId from))
        {
            throw Errors.Invalid("the request does not name the node of the VM");
        }

        store.StoreFirmware(
            from, id, NodeRoutes.NumberOf(context, "copy"), await ApiMessage.Body(context, ReplicaJson.Default.FirmwareUpdate));
        await ApiMessage.Reply(context, new ReplicaAnswer(null), ReplicaJson.Default.ReplicaAnswer);
    }

    private async Task AnnounceAsync(HttpContext context, UInt128 id)
    {
        ReplicaAnnouncement announcement = await ApiMessage.Body(context, ReplicaJson.Default.ReplicaAnnouncement);
        if (VmJson.Read(announcement.Record) is not { } vm || vm.Id != id || !NodeId.TryParse((string?)context.Request.Query["from"], out NodeId from))
        {
            throw Errors.Precondition(
                $"node {self.Name} cannot read the record of the VM: the nodes run different versions", Remedy.ListNodes);
        }

        await ApiMessage.Reply(
            context, await intake.ReceiveAsync(from, vm, announcement, context.RequestAborted), ReplicaJson.Default.CopyBases);
    }
}
