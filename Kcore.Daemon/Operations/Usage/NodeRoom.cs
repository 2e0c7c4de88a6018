using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>Completes the figures that <see cref="NodeCapacity"/> needs. Pure.</summary>
internal static class NodeRoom
{
    /// <summary>Adds the memory that is given to VMs, from the catalog.</summary>
    public static NodeUsage WithVms(NodeUsage node, CatalogSnapshot now) => node with
    {
        VmMemoryBytes = now.View.Vms
            .Where(v => v.Fact.State is not (VmState.Stopped or VmState.Failed or VmState.Deleting) && now.NameOf(v.Node) == node.Node)
            .Sum(v => v.Fact.UntilRestart?.MemoryBytes ?? v.Fact.MemoryBytes),
    };
}
