using Kcore.Contracts;
using Kcore.Daemon.Api.Departures;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Api.Tasks;

/// <summary>Serves the drain of a node. The moves are a task of the serving node, because the drained one may have an older version.</summary>
internal sealed class DrainTasks(
    LocalNode self, CatalogHub catalog, NodeDepartures departures, TargetNode target, NodeProxy proxy, VmReports reports, TaskBoard tasks, IVmMover mover)
{
    public async Task ServeAsync(HttpContext context)
    {
        NodeId? other = target.Other(context.Request.Query["targetNode"]);
        DrainRequest request = await ApiMessage.Body(context, ApiJson.Default.DrainRequest);
        var plain = new DrainRequest { Undo = request.Undo };
        if (request.Move != true && request with { Move = null } != plain)
        {
            throw new RefusedException(ErrorCode.InvalidArgument, "bytesPerSecond and timeoutSeconds limit the moves of VMs, so they need move");
        }

        // Refuses wrong limits before the node is drained.
        MoveLimits.Of(new MoveVmRequest { BytesPerSecond = request.BytesPerSecond, TimeoutSeconds = request.TimeoutSeconds });
        if (other is not null && request.Move != true)
        {
            await proxy.ForwardAsync(context, other.Value, "this command", plain, ApiJson.Default.DrainRequest);
            return;
        }

        ApiCaller? caller = ApiCaller.Of(context);
        ChangeReceipt receipt = await (other is { } node
            ? proxy.SendAsync(
                node, HttpMethod.Post, Routes.Drain, plain, ApiJson.Default.DrainRequest, ApiJson.Default.ChangeReceipt, caller, context.RequestAborted)
            : departures.DrainAsync(plain, context.RequestAborted));
        if (request.Move == true)
        {
            bool IsDrained() => catalog.Current.Current.View.Nodes.GetValueOrDefault(other ?? self.Id) is { Drained: true };
            receipt = receipt with { Task = tasks.Start(new DrainMoves(receipt.Name, request, reports.List(), IsDrained, mover, caller).Plan).Id };
        }

        await ApiMessage.Reply(context, receipt, ApiJson.Default.ChangeReceipt);
    }
}
