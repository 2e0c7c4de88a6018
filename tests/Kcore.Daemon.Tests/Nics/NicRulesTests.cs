using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Tests.Attachments;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Nics;

/// <summary>What a node does for a NIC: for its address, and as the source or the target of a move, regardless of when it learns about the move.</summary>
public sealed class NicRulesTests
{
    private static readonly AttachmentRecord Fresh = AttachmentTableTests.Record(7);
    private static readonly AttachmentRecord Leased = Fresh with { Address = IPAddress.Parse("10.88.0.2") };
    private static readonly AttachmentRecord Reserved = Leased with { Grant = 12 };
    private static readonly NicObservations Refused = new() { Refused = ImmutableHashSet.Create(Fresh.Id) };
    private static readonly NicObservations Lost = new() { Lost = ImmutableHashSet.Create(Fresh.Id) };

    private static readonly CatalogEntry Pending = Move(70, 5, begun: 10);
    private static readonly CatalogEntry Over = Move(70, 5, begun: 10, handedOver: 20);

    [Fact]
    public void A_nic_without_an_address_asks_for_one_until_the_log_refuses_permanently()
    {
        Assert.IsType<NicStep.Acquire>(Next(Fresh));
        Assert.Null(Next(Fresh, Refused));
    }

    [Fact]
    public void A_guest_is_known_to_use_its_IPv6_address_from_the_first_packet_on()
    {
        AttachmentRecord other = Leased with { Id = new AttachmentId(8), Device = "vnet3" };
        CatalogView view = Snapshot([Claim(Created(A, "prod", 1, 1, Overlay() with { Prefix6 = IPAddress.Parse("2001:db8:5:1::") }))]).View;
        AttachmentSet set = Set(Leased, other);
        Assert.False(other.UsesAddressIn(view.NetworksByUid[other.Network].Prefix6));

        AttachmentRecord heard = Assert.Single(NicRules.Heard("tap-gone vnet3", view, set));
        Assert.Equal(other.Id, heard.Id);
        Assert.True(heard.UsesAddressIn(view.NetworksByUid[other.Network].Prefix6));
        Assert.False(heard.UsesAddressIn(IPNetwork.Parse("2001:db8:5:2::/64")));
        Assert.Empty(NicRules.Heard("vnet3", view, Set(Leased, heard)));
        Assert.Empty(NicRules.Heard("", view, set));
    }

    [Fact]
    public void A_leased_nic_needs_nothing_unless_the_log_has_lost_its_lease()
    {
        Assert.Null(Next(Leased));
        Assert.IsType<NicStep.Adopt>(Next(Leased, Lost));
    }

    [Fact]
    public void An_address_from_the_reserve_is_reported_once_the_previous_lease_of_the_mac_has_ended()
    {
        AttachmentRecord before = Fresh with { Id = new AttachmentId(6), Releasing = true };
        Assert.IsType<NicStep.Commit>(Next(Reserved));
        Assert.IsType<NicStep.Commit>(Next(Reserved, Lost));
        Assert.IsType<NicStep.Release>(Assert.Single(Plan(Set(Reserved, before))));
        Assert.Contains(Plan(Set(Reserved, before with { Network = new NetworkUid(99) })), step => step is NicStep.Commit);
    }

    [Fact]
    public void A_detached_nic_gives_its_address_back_in_every_state() =>
        Assert.All([Fresh, Leased, Reserved], nic => Assert.IsType<NicStep.Release>(Next(nic with { Releasing = true }, Refused)));

    [Fact]
    public void A_released_address_stays_available_for_the_name()
    {
        Assert.Equal(NextHolder.SameName, Released(Leased));
        Assert.Equal(NextHolder.Anyone, Released(Leased with { Rest = TimeSpan.Zero }));

        static NextHolder Released(AttachmentRecord nic) => Assert.IsType<ConsensusCommand.Release>(NicRules.Command(new NicStep.Release(nic), default, 0)).Holder;
    }

    [Fact]
    public void A_kept_address_of_the_reserve_is_reported_first()
    {
        AttachmentRecord kept = Reserved with { Releasing = true, Keep = true };
        Assert.IsType<NicStep.Commit>(Next(kept));
        Assert.IsType<NicStep.Release>(Next(kept, Refused));
        Assert.IsType<ConsensusCommand.Keep>(NicRules.Command(new NicStep.Release(kept with { Grant = null }), default, 0));
    }

    [Fact]
    public void A_nic_of_a_local_network_never_asks_the_log()
    {
        Assert.All([Fresh, Leased], nic => Assert.Null(Next(nic with { Local = true }, Lost)));
        Assert.IsType<NicStep.Remove>(Next(Leased with { Local = true, Releasing = true }));
    }

    [Fact]
    public void The_target_creates_the_device_waits_for_the_hand_over_takes_the_NIC_over_and_acknowledges()
    {
        Assert.IsType<NicStep.Prepare>(Next(B, [Pending]));
        Assert.Null(Next(B, [Pending], Prepared));
        Assert.IsType<NicStep.TakeOver>(Next(B, [Over], Prepared));
        Assert.IsType<NicStep.Acknowledge>(Next(B, [Over], Owned(since: 20)));
        Assert.Null(Next(B, [Move(70, 5, 10, 20, targetKnows: true)], Owned(since: 20)));
    }

    [Fact]
    public void The_source_keeps_the_NIC_until_the_hand_over_removes_it_and_acknowledges()
    {
        Assert.Null(Next(A, [Pending], Owned()));
        Assert.IsType<NicStep.LetGo>(Next(A, [Over], Owned()));
        Assert.IsType<NicStep.Acknowledge>(Next(A, [Over]));
        Assert.Null(Next(A, [Move(70, 5, 10, 20, sourceKnows: true)]));
        Assert.Null(Next(C, [Over], Owned()));
    }

    [Fact]
    public void A_target_that_missed_the_hand_over_still_creates_the_device()
    {
        Assert.IsType<NicStep.Prepare>(Next(B, [Over]));
        Assert.IsType<NicStep.Prepare>(Next(B, [Over], Prepared with { PreparedFor = new MoveId(69) }));
    }

    [Fact]
    public void A_NIC_that_was_detached_right_after_its_move_is_not_created_again()
    {
        var observed = new NicObservations { TakenOver = ImmutableHashSet.Create(new MoveId(70)) };
        Assert.IsType<NicStep.Acknowledge>(Assert.Single(NicRules.Plan(B, View(Over), Set(), observed)));
    }

    [Fact]
    public void A_NIC_that_moved_back_is_not_removed_because_of_an_older_move()
    {
        CatalogEntry back = Move(71, 5, begun: 30, handedOver: 40, from: B, to: A);
        Assert.IsType<NicStep.Acknowledge>(NicRules.Plan(A, View(Over, back), Set(Owned(since: 40)), new NicObservations()).First());
        Assert.True(Owned(since: 40).IsHere(View(Over, back), A));
        Assert.True((Prepared with { PreparedFor = new MoveId(71) }).IsHere(View(Over, back), A));
        Assert.False(Owned().IsHere(View(Over), A));
        Assert.True(Owned().IsHere(View(Pending), A));
    }

    [Fact]
    public void A_NIC_that_leaves_before_its_arrival_was_processed_leaves_no_record()
    {
        CatalogEntry on = Move(71, 5, begun: 30, handedOver: 40, from: B, to: A);
        Assert.IsType<NicStep.Prepare>(Next(B, [Over, on]));
        Assert.IsType<NicStep.TakeOver>(Next(B, [Over, on], Prepared));
        Assert.Contains(NicRules.Plan(B, View(Over, on), Set(Owned(since: 20)), new NicObservations()), step => step is NicStep.LetGo);
        Assert.IsType<NicStep.Acknowledge>(Next(B, [Move(70, 5, 10, 20, targetKnows: true), on]));
    }

    [Fact]
    public void An_arrival_that_was_never_processed_waits_for_the_return_of_its_NIC()
    {
        CatalogEntry away = Move(71, 5, begun: 30, handedOver: 40, from: B, to: A, targetKnows: true);
        AttachmentRecord returning = Prepared with { PreparedFor = new MoveId(72) };

        Assert.Null(Next(B, [Over, away, Move(72, 5, begun: 50)], returning));

        // The return was aborted.
        Assert.IsType<NicStep.Prepare>(Next(B, [Over, away], returning));
    }

    [Fact]
    public void A_prepared_NIC_is_handed_over_as_soon_as_its_lease_or_its_move_says_so()
    {
        Assert.True(Prepared.IsArriving(View(Pending, Lease(1, 5, "10.88.0.2", A)), B));
        Assert.False(Prepared.IsArriving(View(Over), B));
        Assert.False(Prepared.IsArriving(View(Pending, Lease(1, 5, "10.88.0.2", B, 20)), B));
        Assert.False(Owned().IsArriving(View(Pending), B));
    }

    [Fact]
    public void A_NIC_that_was_prepared_for_a_move_which_has_ended_is_removed()
    {
        Assert.Null(Next(Prepared));
        Assert.IsType<NicStep.Remove>(Next(Prepared, new NicObservations { Abandoned = ImmutableHashSet.Create(Prepared.Id) }));
    }

    private static AttachmentRecord Prepared => AttachmentTableTests.Record(1, address: "10.88.0.2") with { Network = new NetworkUid(5), PreparedFor = new MoveId(70) };

    private static AttachmentRecord Owned(ulong since = 0) => Prepared with { PreparedFor = null, Since = since };

    private static AttachmentSet Set(params AttachmentRecord[] records) => new(records.ToImmutableSortedDictionary(r => r.Id, r => r));

    private static CatalogView View(params CatalogEntry[] entries) => CatalogViewBuilder.Build(entries);

    private static IEnumerable<NicStep> Plan(AttachmentSet set) => NicRules.Plan(A, View(), set, new NicObservations());

    private static NicStep? Next(AttachmentRecord nic, NicObservations? observed = null) => NicRules.Plan(A, View(), Set(nic), observed ?? new NicObservations()).SingleOrDefault();

    private static NicStep? Next(NodeId node, CatalogEntry[] entries, params AttachmentRecord[] records) =>
        NicRules.Plan(node, View(entries), Set(records), new NicObservations()).SingleOrDefault();
}
