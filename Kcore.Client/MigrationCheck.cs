using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Client;

/// <summary>A running VM that a drain could not move.</summary>
/// <param name="Reason">A sentence that names the VM.</param>
public sealed record PinnedVm(string Name, string Node, string Reason);

/// <summary>Asks the daemons for a dry run of each migration that a drain would make.</summary>
public sealed class MigrationCheck(KcoreClient client)
{
    public static bool IsPossible(IEnumerable<NodeSummary> nodes) => nodes.All(n => n.Status == "alive");

    /// <summary>Returns the VMs that cannot leave their node if these nodes are drained one at a time. The nodes must pass <see cref="IsPossible"/>.</summary>
    /// <exception cref="ProblemException">A node does not answer.</exception>
    public ImmutableArray<PinnedVm> PinnedOn(IEnumerable<string> nodes)
    {
        ImmutableArray<NodeUsage> usage = client.Usage().Nodes.OrEmpty();
        ILookup<string, VmSummary> running = client.Vms().Where(v => v.State is "Running" or "Paused").ToLookup(v => v.Node, StringComparer.Ordinal);
        List<PinnedVm> pinned = [];
        foreach (string node in nodes)
        {
            // A dry run sees only one VM, so add up the memory of all. A drain takes the VMs in the order of their names.
            var free = usage.Where(u => u.Node != node).DistinctBy(u => u.Node).ToDictionary(u => u.Node, NodeCapacity.FreeOf, StringComparer.Ordinal);
            foreach (VmSummary vm in running[node].OrderBy(v => v.Name, StringComparer.Ordinal))
            {
                if (ObstacleOf(vm, free) is { } reason)
                {
                    pinned.Add(new PinnedVm(vm.Name, node, reason.Contains($"'{vm.Name}'", StringComparison.Ordinal) ? reason : $"VM '{vm.Name}': {reason}"));
                }
            }
        }

        return [.. pinned];
    }

    /// <param name="free">The bytes that each other node has left. The VM takes its memory from the node that accepts it.</param>
    private string? ObstacleOf(VmSummary vm, Dictionary<string, long> free)
    {
        (string? chosen, Problem? refusal) = Try(vm, to: null);
        if (refusal is not null)
        {
            return refusal.Code == ErrorCode.NotFound ? null : string.Join("; ", refusal.Details.OrEmpty().Prepend(refusal.Message));
        }

        string? target = free.Where(node => node.Value >= vm.MemoryBytes)
            .OrderByDescending(node => (node.Key == chosen, node.Value))
            .Select(node => node.Key)
            .FirstOrDefault(node => node == chosen || Try(vm, node).Refusal is null);
        if (target is null)
        {
            return $"no node that accepts it has {ByteSize.Text(vm.MemoryBytes)} of memory left after the other VMs of node {vm.Node}";
        }

        free[target] -= vm.MemoryBytes;
        return null;
    }

    private (string? Node, Problem? Refusal) Try(VmSummary vm, string? to)
    {
        try
        {
            return (client.MoveVm($"{vm.Name}@{vm.Node}", new MoveVmRequest { To = to }, dryRun: true).Value.Vm.Node, null);
        }
        catch (ProblemException failure) when (failure.IsRefusal)
        {
            return (null, failure.Problem);
        }
    }
}
