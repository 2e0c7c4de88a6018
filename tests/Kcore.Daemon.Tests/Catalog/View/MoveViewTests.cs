using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog.View;

/// <summary>While a NIC moves, all nodes must agree on where it is, in whatever order the entries arrive.</summary>
public sealed class MoveViewTests
{
    private static readonly CatalogEntry There = Nic(A, NicFact(1, 5, "web-01", 1, "10.88.0.2", 5));
    private static readonly CatalogEntry Prepared = Nic(B, NicFact(1, 5, "web-01", 1, "10.88.0.2") with { State = ObjectState.Prepared });
    private static readonly CatalogEntry Before = Lease(1, 5, "10.88.0.2", A);
    private static readonly CatalogEntry After = Lease(1, 5, "10.88.0.2", B, 20);
    private static readonly CatalogEntry Pending = Move(70, 5, begun: 10);
    private static readonly CatalogEntry Over = Move(70, 5, begun: 10, handedOver: 20);

    [Fact]
    public void Until_the_hand_over_a_NIC_is_on_the_old_node_and_known_to_arrive_on_the_new_one()
    {
        CatalogView view = CatalogViewBuilder.Build([There, Prepared, Before, Pending]);
        Assert.Equal(A, Assert.Single(view.Nics).Node);
        Assert.Equal(B, Assert.Single(view.Arriving).Value.Node);
    }

    [Theory]
    [InlineData(70u, true)]
    [InlineData(69u, false)]
    [InlineData(null, true)]
    public void A_prepared_NIC_counts_for_a_move_unless_it_names_another_one(uint? named, bool counts)
    {
        NicFact fact = NicFact(1, 5, "web-01", 1, "10.88.0.2") with { PreparedFor = named is { } move ? new MoveId(move) : null };

        CatalogView view = CatalogViewBuilder.Build([There, Nic(B, fact), Before, Pending]);

        Assert.Equal(counts, view.ArrivingBy(new MoveId(70), fact.AttachmentId) is not null);
    }

    [Fact]
    public void A_NIC_is_on_the_node_that_has_its_lease_even_while_the_old_node_still_states_it()
    {
        foreach (CatalogEntry move in (CatalogEntry[])[Pending, Over])
        {
            CatalogView view = CatalogViewBuilder.Build([There, Prepared, After, move]);
            Assert.Equal(B, Assert.Single(view.Nics).Node);
            Assert.Empty(view.Arriving);
        }

        Assert.Equal(B, Assert.Single(CatalogViewBuilder.Build([There, Prepared, After]).Nics).Node);
    }

    [Fact]
    public void A_node_cannot_claim_a_MAC_whose_lease_another_node_has()
    {
        CatalogEntry liar = Nic(B, NicFact(1, 5, "web-01", 1, "10.88.0.2", ulong.MaxValue));
        Assert.Equal(A, Assert.Single(CatalogViewBuilder.Build([There, liar, Before]).Nics).Node);
    }

    [Fact]
    public void A_move_counts_only_from_the_log_and_under_its_own_key()
    {
        CatalogEntry forged = Entry(C, FactKeys.Move(new MoveId(70)), FactKind.Move, Pending.Value);
        CatalogEntry misfiled = Entry(NodeId.Raft, FactKeys.Move(new MoveId(71)), FactKind.Move, Pending.Value);
        Assert.Empty(CatalogViewBuilder.Build([forged, misfiled]).Moves);
    }
}
