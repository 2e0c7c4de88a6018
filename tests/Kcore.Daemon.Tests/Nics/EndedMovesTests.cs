using System.Collections.Immutable;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Tests.Attachments;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Nics;

/// <summary>When a NIC that was prepared for a move is given up.</summary>
public sealed class EndedMovesTests
{
    private static readonly TimeSpan Wait = EndedMoves.UnseenWait;
    private static readonly AttachmentRecord Prepared = AttachmentTableTests.Record(1, address: "10.88.0.2") with { Network = new NetworkUid(5), PreparedFor = new MoveId(70) };

    [Fact]
    public void A_move_that_this_daemon_has_seen_ends_as_soon_as_it_is_gone()
    {
        var ended = new EndedMoves();
        Assert.Empty(Find(ended, TimeSpan.Zero, Move(70, 5, begun: 10)));
        Assert.Equal(Prepared.Id, Assert.Single(Find(ended, TimeSpan.Zero)));
    }

    [Fact]
    public void A_move_is_forgotten_when_neither_the_catalog_nor_a_NIC_names_it()
    {
        var ended = new EndedMoves();
        Find(ended, TimeSpan.Zero, Move(70, 5, begun: 10));
        ended.Find(B, CatalogViewBuilder.Build([]), Set(Prepared with { PreparedFor = null }), TimeSpan.Zero);
        Assert.Empty(Find(ended, TimeSpan.Zero));
    }

    [Fact]
    public void After_a_start_the_committed_facts_must_have_arrived_for_a_while()
    {
        var ended = new EndedMoves();
        Assert.Empty(Find(ended, TimeSpan.Zero));
        Assert.True(ended.IsWaiting);
        Assert.Empty(Find(ended, Wait));
        Assert.Empty(Find(ended, Wait - TimeSpan.FromTicks(1), Admitted(B)));
        Assert.Single(Find(ended, Wait, Admitted(B)));
    }

    [Fact]
    public void A_NIC_of_this_node_was_prepared_for_no_move()
    {
        var ended = new EndedMoves();
        AttachmentRecord owned = Prepared with { PreparedFor = null };
        ended.Find(B, CatalogViewBuilder.Build([Admitted(B)]), Set(owned), TimeSpan.Zero);
        Assert.Empty(ended.Find(B, CatalogViewBuilder.Build([Admitted(B)]), Set(owned), Wait));
    }

    private static IReadOnlySet<AttachmentId> Find(EndedMoves ended, TimeSpan now, params CatalogEntry[] entries) => ended.Find(B, CatalogViewBuilder.Build(entries), Set(Prepared), now);

    private static AttachmentSet Set(AttachmentRecord nic) => new(ImmutableSortedDictionary<AttachmentId, AttachmentRecord>.Empty.Add(nic.Id, nic));
}
