using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.Health;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Reports;

/// <summary>Advice on the removal of a dead node. It never suggests a removal that ends a VM which a failover or a restore could still save.</summary>
/// <param name="Text">The consequence or the condition of the removal.</param>
internal sealed record RemovalAdvice(string Text, Remedy Next)
{
    /// <summary>Advice for a user who looks at the node. It suggests no failover, because a VM with a current replica starts by itself.</summary>
    public static RemovalAdvice ForDead(NodeId node, CatalogSnapshot now) => AtRisk(node, now) is { } row
        ? new RemovalAdvice($"do not remove the node yet: {TextOf(row, now)}", Remedy.ListVms)
        : Leaving(node, now) ?? Restore(node, now, "start the host again, or restore its VMs before you remove the node")
            ?? new RemovalAdvice(
                "start the host again; remove the node only if it is gone for good", Remedy.Run($"kctl node remove {now.NameOf(node)}"));

    /// <summary>Advice after a removal was refused because the node has guests.</summary>
    public static RemovalAdvice ForRefusal(NodeId node, CatalogSnapshot now) => AtRisk(node, now) is { } row
        ? new RemovalAdvice($"{TextOf(row, now)}; --force gives the VM up", Remedy.FailOver(row.Name))
        : Leaving(node, now) ?? Restore(node, now, "--force removes the node with its VMs") ?? new RemovalAdvice(
            "--force is for a node that does not come back: it ends these guests, and only NICs with the same names can request their addresses again"
                + ManualRestore(node, now),
            Remedy.Run($"kctl node remove {now.NameOf(node)} --force"));

    /// <summary>The cluster knows only the backups of its schedules. The user may have made others.</summary>
    private static string ManualRestore(NodeId node, CatalogSnapshot now) =>
        now.View.Vms.Where(vm => vm.Node == node).Select(vm => vm.Fact.Name).Min(StringComparer.Ordinal) is { } name
            ? $". No schedule has a backup of its VMs; if you have made one, restore it first: kctl restore vm {name} --from DIRECTORY"
            : "";

    /// <summary>Finds a VM of the node that has a replica, or a replica on the node whose VM is down too. An outdated replica counts.</summary>
    private static ProtectionFact? AtRisk(NodeId node, CatalogSnapshot now) => now.View.Protections.Values
        .Where(row => row.Ending == ReplicationEnd.None && !now.View.Removals.ContainsKey(row.Owner) && !now.View.Removals.ContainsKey(row.Copy))
        .Where(row => row.Owner == node || (row.Copy == node && now.MemberOf(row.Owner) is not { Status: MemberStatus.Alive }))
        .Where(row => !UnusableReplica.IsReported(row, now.View))
        .MinBy(row => row.Name, StringComparer.Ordinal);

    /// <summary>Finds a VM that the Raft log has given to a live node, which does not list it yet.</summary>
    private static RemovalAdvice? Leaving(NodeId node, CatalogSnapshot now) => (
        from vm in now.View.Vms
        let row = now.View.Protections.GetValueOrDefault(vm.Fact.Id)
        where vm.Node == node && row is { Ending: ReplicationEnd.None } && row.Owner != node && now.MemberOf(row.Owner) is { IsActive: true }
        select new RemovalAdvice($"wait until VM {row.Name} has failed over to node {now.NameOf(row.Owner)}", Remedy.ListVms))
        .FirstOrDefault();

    private static RemovalAdvice? Restore(NodeId node, CatalogSnapshot now, string text) => (
        from vm in now.View.Vms
        where vm.Node == node
        let next = RestoreAdvice.CommandFor(vm.Fact, now)
        where next is not null
        select new RemovalAdvice($"VM {vm.Fact.Name} can continue on another node with its backup; {text}", next)).FirstOrDefault();

    private static string TextOf(ProtectionFact row, CatalogSnapshot now) =>
        $"VM {row.Name} of node {now.NameOf(row.Owner)} can continue with its replica on node {now.NameOf(row.Copy)}";
}
