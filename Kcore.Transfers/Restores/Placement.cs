using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Restores;

/// <param name="FormerNode">The node that the VM had.</param>
/// <param name="IsTied">Whether it has a network that connects only the guests of one node.</param>
internal sealed record UnplacedVm(string Name, long MemoryBytes, string? FormerNode, bool IsTied);

/// <summary>Spreads restored VMs over the nodes that exist now. Pure.</summary>
internal static class Placement
{
    /// <summary>
    /// If each node had some of the VMs before, these return to it while they fit. All others go to the node with the most capacity, the largest first.
    /// Tied VMs of one former node stay together.
    /// </summary>
    /// <param name="free">For each node, the memory that is not promised to VMs. Not empty.</param>
    /// <returns>The node for each VM.</returns>
    public static Dictionary<string, string> Of(IReadOnlyCollection<UnplacedVm> vms, IReadOnlyDictionary<string, long> free)
    {
        var left = new SortedDictionary<string, long>(free.ToDictionary(StringComparer.Ordinal), StringComparer.Ordinal);
        bool keepsHomes = left.Keys.All(node => vms.Any(vm => vm.FormerNode == node));
        Dictionary<string, string> places = new(StringComparer.Ordinal);
        IEnumerable<(UnplacedVm[] Vms, long Bytes, string? Home)> units =
            from unit in vms.GroupBy(vm => vm.IsTied ? (vm.FormerNode, null) : ((string?)null, (string?)vm.Name))
            let home = keepsHomes && unit.First().FormerNode is { } former && left.ContainsKey(former) ? unit.First().FormerNode : null
            let bytes = unit.Sum(vm => vm.MemoryBytes)
            orderby home is null, bytes descending
            select (unit.ToArray(), bytes, home);
        foreach ((UnplacedVm[] together, long bytes, string? home) in units)
        {
            string node = home is not null && left[home] >= bytes ? home : left.MaxBy(n => n.Value).Key;
            left[node] -= bytes;
            Array.ForEach(together, vm => places[vm.Name] = node);
        }

        return places;
    }

    /// <summary>Returns the nodes that take new VMs, each with its <see cref="NodeCapacity"/>.</summary>
    public static Dictionary<string, long> FreeOf(IEnumerable<NodeSummary> nodes, UsageReport usage) => usage.Nodes.OrEmpty()
        .Where(load => nodes.Any(node => node.Name == load.Node && node is { Status: "alive", Drained: false, Witness: not true }))
        .DistinctBy(load => load.Node)
        .ToDictionary(load => load.Node, NodeCapacity.Of, StringComparer.Ordinal);
}
