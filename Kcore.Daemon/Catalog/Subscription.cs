using System.Collections.Frozen;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Catalog;

/// <summary>The kinds of facts that wake a loop. A change of the members wakes every subscriber.</summary>
internal sealed class Subscription : ISubscription<CatalogSnapshot>
{
    private readonly FrozenSet<FactKind> _kinds;

    private Subscription(IEnumerable<FactKind> kinds) => _kinds = kinds.ToFrozenSet();

    /// <summary>The kinds that change when a guest is created, started, stopped or deleted.</summary>
    public static IReadOnlyList<FactKind> GuestKinds { get; } = [FactKind.Nic, FactKind.Lease, FactKind.Pool, FactKind.Vm];

    /// <summary>All facts apart from <see cref="GuestKinds"/>.</summary>
    public static Subscription AllButGuests { get; } = AllBut(GuestKinds);

    /// <summary>The facts of the nodes about themselves and their addresses, and the settings of the cluster.</summary>
    public static Subscription Nodes { get; } = To(FactKind.Node, FactKind.Mesh, FactKind.Admission, FactKind.Removal, FactKind.Setting);

    public static Subscription To(params IEnumerable<FactKind> kinds) => new(kinds);

    public static Subscription AllBut(params IEnumerable<FactKind> kinds) => new(Enum.GetValues<FactKind>().Except(kinds));

    public Subscription And(params IEnumerable<FactKind> kinds) => new(_kinds.Concat(kinds));

    public bool Concerns(CatalogSnapshot before, CatalogSnapshot now) =>
        before.Gossip.Members != now.Gossip.Members
        || before.Gossip.HasAgreed != now.Gossip.HasAgreed
        || before.Gossip.IsStrained != now.Gossip.IsStrained
        || !before.Missing.SequenceEqual(now.Missing)
        || now.View.Facts.KindsChangedSince(before.View.Facts).Any(_kinds.Contains);
}
