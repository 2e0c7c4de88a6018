using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Decides how the cluster gives up a VM of a dead node. The row of the VM becomes a tombstone with another owner, as after a failover and a deletion. So all
/// nodes hide the VM and its NICs, and a host that returns gives the VM up. Pure.
/// </summary>
internal static class AbandonRules
{
    /// <summary>Finds a VM of a dead node. This may be one that was given up already, so that a repeated request completes an interrupted one.</summary>
    /// <param name="text"><c>NAME</c> or <c>NAME@NODE</c>.</param>
    /// <exception cref="RefusedException">NotFound, or FailedPrecondition if a node with the VM is not dead.</exception>
    public static HostedVm Find(string text, CatalogSnapshot now)
    {
        (string name, string? node) = text.Split('@', 2) is [var before, var after] ? (before, after) : (text, null);
        bool IsMeant(HostedVm vm) => vm.Fact.Name == name && (node is null || vm.Node == now.FindNode(node));
        HostedVm[] listed = [.. now.View.Vms.Where(IsMeant)];
        if (now.View.Vms.FirstOrDefault(vm => listed.Any(v => v.Fact.Id == vm.Fact.Id) && !IsDead(vm.Node, now)) is { } living)
        {
            throw NotDead(living, now);
        }

        IEnumerable<HostedVm> hidden =
            from vm in now.View.Origins.Values.SelectMany(origin => origin.Vms)
            where IsMeant(vm) && IsDead(vm.Node, now) && RowOf(vm, now) is { Ending: ReplicationEnd.DeletedKeepingDisks }
            orderby RowOf(vm, now)!.ChangedIndex descending
            select vm;
        return listed.Length > 1
            ? throw Errors.Precondition(
                $"VM '{name}' exists on {listed.Length} nodes", Remedy.ListVms, [.. listed.Select(v => now.NameOf(v.Node))])
            : listed.Concat(hidden).FirstOrDefault()
                ?? throw Errors.NotFound($"no dead node has a VM '{text}'", Remedy.ListVms);
    }

    /// <summary>Returns the nodes that the row of a VM names, and that may be able to run it.</summary>
    public static IEnumerable<NodeId> Holders(HostedVm vm, CatalogSnapshot now) => RowOf(vm, now) is { IsDeleted: false } row
        ? (row.Ending == ReplicationEnd.None ? new[] { row.Owner, row.Copy } : [row.Owner]).Where(node => now.MemberOf(node) is { IsActive: true })
        : [];

    /// <summary>Returns the next command for the log. Null if the VM is given up, and has no addresses.</summary>
    /// <param name="now">A catalog that has the log up to its index.</param>
    public static ConsensusCommand? Next(HostedVm vm, NodeId self, CatalogSnapshot now) => RowOf(vm, now) switch
    {
        { IsDeleted: true } => vm.Fact.Attachments.Select(now.View.Leases.GetValueOrDefault).FirstOrDefault(lease => lease?.Node == vm.Node) is { } held
            ? new ConsensusCommand.Release(held.AttachmentId, held.Node, held.Network, NextHolder.SameName)
            : null,

        // A complete row keeps its owner.
        { IsComplete: true } row => ProtectionRules.Command(OwnerStep.Degrade, row),
        { } row when row.Owner != vm.Node => new ConsensusCommand.EndReplication(row.Vm, row.ChangedIndex, ReplicationEnd.DeletedKeepingDisks),
        var row => new ConsensusCommand.PutProtection(
            new ProtectionFact(vm.Fact.Id, vm.Fact.Name, OwnerFor(row, self, now), vm.Node, IsComplete: false, IsClaimed: false),
            row?.ChangedIndex ?? now.Gossip.Log.Index),
    };

    private static ProtectionFact? RowOf(HostedVm vm, CatalogSnapshot now) => now.View.Protections.GetValueOrDefault(vm.Fact.Id);

    private static bool IsDead(NodeId node, CatalogSnapshot now) => now.MemberOf(node) is { IsActive: false } && !now.View.Removals.ContainsKey(node);

    /// <summary>Avoids a node with an unusable replica, because it would try to start the VM as the owner.</summary>
    private static NodeId OwnerFor(ProtectionFact? row, NodeId self, CatalogSnapshot now) => row?.Copy != self
        ? self
        : now.Gossip.Members.Members.FirstOrDefault(m => m.Id != self && m.IsActive && now.View.Admissions.Any(a => a.Node == m.Id))?.Id ?? self;

    private static RefusedException NotDead(HostedVm vm, CatalogSnapshot now) => now.MemberOf(vm.Node) is { Status: MemberStatus.Alive }
        ? Errors.Precondition($"VM '{vm.Fact.Name}' is on node {now.NameOf(vm.Node)}, which is not off", Remedy.ShowVm(vm.Fact.Name))
        : Errors.Precondition(
            $"VM '{vm.Fact.Name}' is on node {now.NameOf(vm.Node)}, which has been silent only for a moment",
            Remedy.ListNodes, "the command can be repeated in some seconds, when the node counts as dead");
}
