using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Health;

/// <summary>Finds VMs of this node that are not apart as requested. No text names another VM, which an operator may not see.</summary>
internal sealed class ApartFindings(LocalNode self, VmTable table, ICatalog catalog) : IFindingSource
{
    public IEnumerable<Finding> Findings => Of(table.Current.Current.Records.Values, self.Id, catalog.Current.Current);

    /// <summary>Warns of a VM that joins companions on a node.</summary>
    /// <param name="present">Null if the VM is new on the node.</param>
    public static IEnumerable<string> Warnings(VmRecord vm, VmRecord? present, NodeId node, CatalogSnapshot now) =>
        vm.Spec.Apart != present?.Spec.Apart && new Occupancy(vm.Name, vm.Spec.Apart, now).CompanionsOn(node) > 0
            ? [SharingOf(vm, node, now)
                + (BetterThan(node, vm, node, now) is { } to ? $"; next: {Remedy.Migrate(vm.Name, to).Command}" : "")]
            : [];

    internal static IEnumerable<Finding> Of(IEnumerable<VmRecord> own, NodeId self, CatalogSnapshot now) => own
        .Where(vm => vm is { Phase: VmPhase.Ready, IsWanted: true, Spec.Apart: not null })
        .GroupBy(vm => vm.Spec.Apart, StringComparer.Ordinal)
        .Select(vms => vms.ToArray() is [var only] ? OfReplica(only, self, now) : OfSharing(vms, self, now))
        .OfType<Finding>();

    /// <summary>Gives one finding for all VMs, because it must not advise to migrate them all to the same node.</summary>
    private static Finding OfSharing(IEnumerable<VmRecord> vms, NodeId self, CatalogSnapshot now)
    {
        (VmRecord vm, string? target) = vms.OrderByDescending(v => v.Name, StringComparer.Ordinal)
            .Select(v => (v, Target: BetterThan(self, v, self, now))).MinBy(choice => choice.Target is null);
        return FindingKinds.NotApart.For(
            vm.Name,
            SharingOf(vm, self, now) + (target is null ? ", and no node with fewer of them can take it now" : ""),
            target is null ? Remedy.ListNodes : Remedy.Migrate(vm.Name, target).Anywhere());
    }

    /// <summary>The replica does not move by itself, because the VM is not protected until the new one is complete.</summary>
    private static Finding? OfReplica(VmRecord vm, NodeId self, CatalogSnapshot now) =>
        vm.Protection is { IsChosen: false, Peer: { } peer } && BetterThan(peer, vm, self, now) is { } target
            ? FindingKinds.ReplicaNotApart.For(
                vm.Name,
                $"after a failover, {SharingOf(vm, peer, now)}",
                Remedy.Run($"kctl set vm {vm.Name} --replica-on {target}").Anywhere())
                .WithAdvice("turning its high availability off and on moves the replica to a better node")
            : null;

    private static string? BetterThan(NodeId node, VmRecord vm, NodeId self, CatalogSnapshot now)
    {
        var others = new Occupancy(vm.Name, vm.Spec.Apart, now);
        return others.CompanionsOn(node) is > 0 and var count
            ? ReplicaPlacement.Able(vm, self, now).Where(n => others.CompanionsOn(n) < count)
                .OrderBy(others.CrowdOn).ThenBy(n => n != VmPlacement.PreferredFor(vm, now))
                .ThenBy(now.NameOf, StringComparer.Ordinal).Select(now.NameOf).FirstOrDefault()
            : null;
    }

    private static string SharingOf(VmRecord vm, NodeId node, CatalogSnapshot now) =>
        $"VM '{vm.Name}' shares node {now.NameOf(node)} with another VM that is kept apart as '{vm.Spec.Apart}'";
}
