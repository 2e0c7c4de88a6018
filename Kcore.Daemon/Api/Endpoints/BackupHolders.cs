using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Gossip;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>Finds the live nodes that have backups of a VM. The nodes of a schedule may have different directories at its path.</summary>
internal sealed class BackupHolders(BackupRestore restores, LocalNode self, CatalogHub catalog, NodeProxy proxy)
{
    /// <summary>Asks one node for each directory.</summary>
    /// <exception cref="RefusedException">The refusal of the first node, if all refuse.</exception>
    public async Task<IReadOnlyList<BackupHolder>> ListAsync(HttpContext context, ScheduleState state, string vm)
    {
        List<BackupHolder> holders = [];
        RefusedException? first = null;
        foreach (BackupHolder node in CandidatesOf(context, state, vm))
        {
            try
            {
                if (holders.TrueForAll(other => node.Directory is not null && node.Directory != other.Directory))
                {
                    holders.Add(node with { Backups = await ListOnAsync(context, node.Node, state.Schedule, vm) });
                }
            }
            catch (RefusedException e)
            {
                first ??= e;
            }
        }

        return holders.Count > 0 ? holders : throw first!;
    }

    /// <summary>Returns the node that restores a backup. If no node has it, the restore says why, and suggests another one.</summary>
    /// <param name="backup">Null means the latest one.</param>
    public async Task<NodeId> FindAsync(HttpContext context, ScheduleState state, string vm, string? backup)
    {
        BackupHolder[] nodes = CandidatesOf(context, state, vm);
        if (nodes.Length == 1)
        {
            return nodes[0].Node;
        }

        try
        {
            return (await ListAsync(context, state, vm)).MaxBy(holder => holder.Backups.Any(b => b.Name == backup))!.Node;
        }
        catch (RefusedException e) when (e.Problem.Code != ErrorCode.Unavailable)
        {
            return nodes[0].Node;
        }
    }

    /// <summary>This node is always a candidate, because it may have mounted the share without being a node of the schedule.</summary>
    private BackupHolder[] CandidatesOf(HttpContext context, ScheduleState state, string vm)
    {
        ImmutableArray<BackupReader> readers = state.Vms.FirstOrDefault(v => v.Vm == vm)?.Reach.Readers ?? [];
        IEnumerable<BackupHolder> others =
            from reader in readers.Concat(state.Schedule.Nodes.Select(node => new BackupReader(node, null, null)))
            from member in catalog.Current.Current.Gossip.Members.Members
            where member.Name == reader.Node && member.Status == MemberStatus.Alive && ApiCaller.Of(context)?.ForwardedBy is null
            select new BackupHolder(member.Id, reader.Sight?.Directory, []);
        return [.. others.Append(new BackupHolder(self.Id, null, [])).DistinctBy(holder => holder.Node)];
    }

    private Task<ImmutableArray<SingleBackup>> ListOnAsync(HttpContext context, NodeId node, BackupSchedule schedule, string vm)
    {
        if (node == self.Id)
        {
            return restores.ListAsync(schedule.Spec.To!, vm, context.RequestAborted);
        }

        string path = $"{Routes.Backups}/{Uri.EscapeDataString(schedule.Name)}{Routes.BackupVms}/{Uri.EscapeDataString(vm)}";
        return proxy.SendAsync(
            node, HttpMethod.Get, path, null, ApiJson.Default.ImmutableArraySingleBackup, ApiCaller.Of(context), context.RequestAborted);
    }
}

/// <param name="Directory">The id of its directory. Null if it is not known.</param>
internal sealed record BackupHolder(NodeId Node, string? Directory, ImmutableArray<SingleBackup> Backups);
