using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog;

public sealed class SubscriptionTests
{
    private static readonly CatalogEntry Web = Nic(B, NicFact(1, 1, "web", 1));

    private readonly CatalogViewBuilder _views = new();
    private readonly Published<CatalogSnapshot> _catalog = new(Snapshot([], Member(A)));

    [Fact]
    public void A_view_lists_its_changes_since_any_earlier_one()
    {
        CatalogView first = Publish(Node(A), Web);
        Publish(Node(A, "between"), Web, Node(C));
        CatalogView last = Publish(Node(A, "renamed"), Node(B));

        Assert.Equal(
            [(FactKind.Node, A, "node-a", "renamed"), (FactKind.Node, B, null, "node-b"), (FactKind.Nic, B, "web", null)],
            last.Facts.ChangesSince(first.Facts)
                .Select(change => (change.Kind, change.Key.Origin, NameOf(change.Old), NameOf(change.New))));

        static string? NameOf(object? fact) => (fact as NodeFact)?.Name ?? (fact as HostedNic)?.Fact.Name;
    }

    [Fact]
    public void Only_the_subscribed_kinds_and_the_members_end_a_wait()
    {
        Publish(Node(A));
        Task nodes = _catalog.ChangedSince(_catalog.Read(), Subscription.Nodes, default);
        Task claims = _catalog.ChangedSince(_catalog.Read(), Subscription.To(FactKind.Claim), default);

        Publish(Node(A), Web, Lease(1, 1, "10.88.0.2", B));
        Assert.Equal((false, false, 0), (nodes.IsCompleted, claims.IsCompleted, _catalog.Wakeups));

        Publish(Node(A), Node(B));
        Assert.Equal((true, false, 1), (nodes.IsCompleted, claims.IsCompleted, _catalog.Wakeups));

        _catalog.Replace(_catalog.Current with { Gossip = Snapshot([], Member(A), Member(B)).Gossip });
        Assert.True(claims.IsCompleted);
    }

    [Fact]
    public void A_change_between_the_read_and_the_wait_is_not_lost()
    {
        (CatalogSnapshot, long) seen = _catalog.Read();
        Publish(Node(A));
        Publish(Node(A), Web);

        Assert.True(_catalog.ChangedSince(seen, Subscription.Nodes, default).IsCompleted);
    }

    [Fact]
    public void A_selector_that_throws_wakes_its_reader_and_does_not_harm_the_writer()
    {
        Task woken = _catalog.ChangedSince(_catalog.Read().Revision, _ => throw new InvalidOperationException(), default);
        Publish(Node(A));

        Assert.True(woken.IsCompletedSuccessfully);
    }

    private CatalogView Publish(params CatalogEntry[] entries)
    {
        _catalog.Replace(_catalog.Current with { View = _views.Next(LiveEntries.Of(entries)) });
        return _catalog.Current.View;
    }
}
