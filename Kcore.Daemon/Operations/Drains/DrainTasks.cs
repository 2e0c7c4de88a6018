using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Operations.Departures;
using Kcore.Daemon.Operations.Placement;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Drains;

/// <summary>Drains a node. The moves are a task of the serving node.</summary>
internal sealed class DrainTasks(
    LocalNode self, CatalogHub catalog, NodeDepartures departures, TargetNode target, NodeProxy proxy, VmReports reports, TaskBoard tasks, IVmMover mover)
{
    /// <param name="name">Null for this node.</param>
    public async Task<ChangeReceipt> DrainAsync(string? name, DrainRequest request, bool isDry, ApiCaller? caller, CancellationToken token)
    {
        NodeId? other = target.Other(name);
        var plain = new DrainRequest { Undo = request.Undo };
        if (request.Move != true && request with { Move = null } != plain)
        {
            throw Errors.Invalid("bytesPerSecond and timeoutSeconds limit the moves of VMs, so they need move");
        }

        // Refuses wrong limits before the node is drained.
        MoveLimits.Of(new MoveVmRequest { BytesPerSecond = request.BytesPerSecond, TimeoutSeconds = request.TimeoutSeconds });
        if (other is not null)
        {
            proxy.CheckFirstHop(caller, "this command");
        }

        if (isDry)
        {
            CatalogSnapshot now = catalog.Current.Current;
            return new ChangeReceipt(request.Undo ? "would undrain" : "would drain", "Node", now.NameOf(other ?? self.Id), self.Name)
            {
                Warnings = request.Undo ? null : [.. DrainWarnings.Of(other ?? self.Id, now)],
            };
        }

        ChangeReceipt receipt = await (other is { } node
            ? proxy.SendAsync(node, HttpMethod.Post, Routes.Drain, plain, ApiJson.Default.DrainRequest, ApiJson.Default.ChangeReceipt, caller, token)
            : departures.DrainAsync(plain, token));
        if (request.Move == true)
        {
            bool IsDrained() => catalog.Current.Current.View.Nodes.GetValueOrDefault(other ?? self.Id) is { Drained: true };
            receipt = receipt with { Task = tasks.Start(new DrainMoves(receipt.Name, request, reports.List(), IsDrained, mover, caller).Plan).Id };
        }

        return receipt;
    }
}
