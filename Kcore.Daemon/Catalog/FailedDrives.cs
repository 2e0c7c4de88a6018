using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog;

/// <summary>The nodes with a <see cref="DriveFact"/>. Pure.</summary>
internal static class FailedDrives
{
    /// <returns>Null if all drives of the node work.</returns>
    public static DriveFact? Of(NodeId node, CatalogSnapshot now) =>
        now.View.Origins.GetValueOrDefault(node)?.Others.OfType<DriveFact>().FirstOrDefault();

    /// <summary>Returns why a node cannot keep a VM or its replica. Null if the drives that the VM needs work.</summary>
    /// <param name="storages">As for <see cref="DriveFact.Affects"/>.</param>
    public static string? FaultOf(NodeId node, IEnumerable<string> storages, CatalogSnapshot now)
    {
        DriveFact? failed = Of(node, now);
        return failed?.Affects(storages) == true ? failed.Fault : null;
    }

    /// <param name="storages">As for <see cref="DriveFact.Affects"/>.</param>
    /// <exception cref="RefusedException">FailedPrecondition: a drive that the VM needs on this node has failed.</exception>
    public static void Exclude(NodeId node, IEnumerable<string> storages, CatalogSnapshot now)
    {
        DriveFact? failed = Of(node, now);
        if (failed?.Affects(storages) == true)
        {
            string which = failed.Storages is null ? "" : $" with a disk in a failed storage ({failed.Storages})";
            throw Errors.Precondition($"node {now.NameOf(node)} takes no VMs and no replicas{which}: {failed.Fault}", Remedy.ShowStatus);
        }
    }

    /// <summary>Each node derives these itself. A node with a hanging drive may block while it collects its own findings.</summary>
    public static IEnumerable<Finding> FindingsOf(CatalogSnapshot now) => Finding.ClusterWide(
        from node in now.Gossip.Members.Members
        let failed = Of(node.Id, now)
        where node.IsActive && failed is not null
        select FindingKinds.DriveFailed.For(node.Name, $"node {node.Name}: {failed.Fault}", ShowKernelLog(node, now)));

    /// <summary>The kernel names the device and the kind of each I/O error.</summary>
    public static Remedy ShowKernelLog(Member node, CatalogSnapshot now) =>
        Remedy.Run($"ssh root@{now.HostAddressOf(node)} dmesg --level=crit,err,warn");
}
