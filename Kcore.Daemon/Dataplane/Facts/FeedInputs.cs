using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Facts;

/// <summary>The changes of the catalog that can change the intent, or the facts of this node.</summary>
internal sealed class FeedInputs : ISubscription<CatalogSnapshot>
{
    private static readonly Subscription _always = Subscription.Nodes.And(FactKind.Claim, FactKind.Nic, FactKind.Move, FactKind.Floating);
    private static readonly Subscription _vms = Subscription.To(FactKind.Vm);
    private static readonly Subscription _reports = Subscription.To(FactKind.Report, FactKind.Participation);

    public static FeedInputs All { get; } = new();

    public bool Concerns(CatalogSnapshot before, CatalogSnapshot now)
    {
        NodeId self = now.Gossip.Members.Self;
        return _always.Concerns(before, now)
            || before.View.NetworksByUid != now.View.NetworksByUid
            || before.View.NicTables.ByName != now.View.NicTables.ByName
            || before.View.Origins.Find(self) != now.View.Origins.Find(self)
            || now.View.Leases.ChangesSince(before.View.Leases).Any(lease => IsUsed(lease.Old, now) || IsUsed(lease.New, now))
            || (!now.View.Groups.IsEmpty && _vms.Concerns(before, now))
            || (_reports.Concerns(before, now) && NeedsReports(now));
    }

    /// <summary>The lease of a new guest usually arrives before its NIC.</summary>
    private static bool IsUsed(LeaseFact? lease, CatalogSnapshot now) => lease is not null
        && (lease.Node == now.Gossip.Members.Self
            || now.View.NicTables.Of(lease.AttachmentId).Any()
            || now.View.NetworksByUid.GetValueOrDefault(lease.Network)?.Spec.IsRouted == true
            || !now.View.Floating.IsEmpty);

    /// <summary>The reports of other nodes count only for absent nodes, and for encrypted networks (<see cref="OtherNodes"/>).</summary>
    private static bool NeedsReports(CatalogSnapshot now) =>
        now.View.Nodes.Keys.Any(node => now.Gossip.Members.Find(node) is not { IsActive: true })
        || now.View.Networks.Values.Any(IntentBuilder.IsEncrypted);
}
