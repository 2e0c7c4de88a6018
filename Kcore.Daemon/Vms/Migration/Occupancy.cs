using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>A VM that is being created on a node, or is moving there.</summary>
internal sealed record PlannedVm(string Name, NodeId Node, long MemoryBytes, string? Apart);

/// <summary>Says for one VM where all others are or will be soon. Its companions are those that it should be apart from. Pure.</summary>
internal sealed class Occupancy
{
    private readonly PlannedVm[] _arriving;
    private readonly NodeId[] _companions, _replicas;

    /// <param name="chosen">The choices of this node. The catalog shows them a little later.</param>
    public Occupancy(string vm, string? apart, CatalogSnapshot now, params IEnumerable<PlannedVm> chosen)
    {
        HostedVm[] others = [.. now.View.Vms.Where(v => v.Fact.Name != vm && v.Fact.State != VmState.Deleting)];
        IEnumerable<PlannedVm> moving =
            from other in others
            where other.Fact.Destination is not null
            select new PlannedVm(other.Fact.Name, other.Fact.Destination!.Value, other.Fact.MemoryBytes, other.Fact.Apart);
        PlannedVm[] planned = [.. chosen.Concat(moving).Where(p => p.Name != vm).DistinctBy(p => p.Name)];
        _arriving = [.. planned.Where(p => !others.Any(v => v.Node == p.Node && v.Fact.Name == p.Name))];

        HostedVm[] known = [.. others.Where(v => apart is not null && v.Fact.Apart == apart)];
        _companions =
        [
            .. planned.Where(p => apart is not null && p.Apart == apart).Select(p => p.Node),
            .. known.Where(v => planned.All(p => p.Name != v.Fact.Name)).Select(v => v.Node),
        ];
        _replicas =
            [.. known.DistinctBy(v => v.Fact.Id).Select(v => now.View.Protections.GetValueOrDefault(v.Fact.Id)?.Copy).OfType<NodeId>()];
    }

    public int CompanionsOn(NodeId node) => _companions.Count(n => n == node);

    /// <summary>Less is better. After a failover, the replica of a companion would run on the node too.</summary>
    public (int Companions, int Replicas) CrowdOn(NodeId node) => (CompanionsOn(node), _replicas.Count(n => n == node));

    /// <summary>Returns the <see cref="NodeCapacity"/> that the arriving VMs leave.</summary>
    public long CapacityOf(NodeId node, NodeUsage usage) =>
        NodeCapacity.Of(usage) - _arriving.Where(p => p.Node == node).Sum(p => p.MemoryBytes);
}
