namespace Kcore.Contracts;

/// <summary>The one rule by which creations, migrations, drains, restores and upgrades rank the nodes for a VM: the most capacity comes first.</summary>
public static class NodeCapacity
{
    /// <summary>Returns the bytes that stay free if all VMs use their whole memory. A guest that has just started uses only a small part of it.</summary>
    public static long Of(NodeUsage node) =>
        FreeOf(node) - Math.Max(0, (node.VmMemoryBytes ?? 0) - (node.Guests.IsDefault ? 0 : node.Guests.Sum(g => g?.MemoryBytes ?? 0)));

    /// <summary>Returns the bytes that are free now. A running VM needs them to migrate to the node.</summary>
    public static long FreeOf(NodeUsage node) => node.MemoryBytes - node.UsedMemoryBytes;
}
