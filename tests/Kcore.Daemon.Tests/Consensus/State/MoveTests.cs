using System.Buffers.Binary;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Tests.Consensus.State;

/// <summary>One log entry hands a NIC over. Before this entry the NIC belongs to the old node, and after it to the new one.</summary>
public sealed class MoveTests
{
    private const uint A = 9;
    private const uint B = 8;

    [Fact]
    public void A_lease_is_the_old_nodes_until_it_is_handed_over_and_the_new_ones_from_then_on()
    {
        ConsensusState state = Held();
        MoveFact begun = Assert.Single(state.Do(Begin(70), 10).Changes.Facts<MoveFact>());
        Assert.Equal((Nic(), 10ul, 0ul, 10ul), (begun.Nic, begun.Begun, begun.HandedOver, begun.ChangedIndex));
        Assert.Equal(Commands.Id(A), NodeOf(state));
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Commands.ReleaseOn(1, node: B), 11).Refusal().Code);

        Assert.Collection(
            state.Do(new ConsensusCommand.HandOver(new MoveId(Commands.Id(70))), 12).Changes,
            c => Assert.True(((ConsensusChange.Put)c).Fact is LeaseFact { Index: 12, ChangedIndex: 12 } lease && lease.Node.Value == Commands.Id(B)),
            c => Assert.Equal(12ul, Assert.IsType<MoveFact>(((ConsensusChange.Put)c).Fact).HandedOver));
        Assert.Equal(Commands.Id(B), NodeOf(state));

        // The NIC keeps its address, no other NIC can get it, and only the new node can release it.
        Assert.Equal("10.250.0.3", state.Do(Commands.Allocate(2), 13).Address());
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Commands.ReleaseOn(1), 14).Refusal().Code);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Commands.Allocate(1), 15).Refusal().Code);
        Assert.Single(state.Do(Commands.ReleaseOn(1, node: B), 16).Changes.Gone<LeaseFact>());
        Assert.Equal("10.250.0.4", state.Do(Commands.Allocate(3), 17).Address());
    }

    [Fact]
    public void A_move_ends_when_both_nodes_have_acknowledged_it_and_late_duplicates_change_nothing()
    {
        ConsensusState state = Held();
        state.Do(Begin(70), 10);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Known(70, B), 11).Refusal().Code);
        state.Do(new ConsensusCommand.HandOver(new MoveId(Commands.Id(70))), 12);
        Assert.True(Assert.Single(state.Do(Known(70, B), 13).Changes.Facts<MoveFact>()) is { TargetKnows: true, SourceKnows: false, ChangedIndex: 13 });
        Assert.Empty(state.Do(Known(70, B), 14).Changes);
        Assert.Empty(state.Do(Known(70, 7), 15).Changes);
        Assert.Equal(new MoveId(Commands.Id(70)), Assert.Single(state.Do(Known(70, A), 16).Changes.Gone<MoveFact>()).Move);

        // Late duplicates of every step change nothing, even after the NIC has moved back.
        state.Do(Begin(71, from: B, to: A), 20);
        state.Do(new ConsensusCommand.HandOver(new MoveId(Commands.Id(71))), 21);
        foreach (ConsensusCommand late in (ConsensusCommand[])[new ConsensusCommand.HandOver(new MoveId(Commands.Id(70))), Known(70, A), Known(70, B)])
        {
            Kcore.Daemon.Consensus.Replication.ApplyOutcome<ConsensusResult, ConsensusChange> outcome = state.Do(late, 22);
            Assert.Equal((ConsensusResult.Done.Instance, 0), (outcome.Result, outcome.Changes.Length));
        }

        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Begin(70), 23).Refusal().Code);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(new ConsensusCommand.AbortMove(new MoveId(Commands.Id(70))), 24).Refusal().Code);
        Assert.Equal(Commands.Id(A), NodeOf(state));
    }

    [Fact]
    public void A_move_that_was_given_up_neither_begins_again_nor_is_handed_over()
    {
        ConsensusState state = Held();
        state.Do(Begin(70), 10);
        Assert.Equal(new MoveId(Commands.Id(70)), Assert.Single(state.Do(new ConsensusCommand.AbortMove(new MoveId(Commands.Id(70))), 11).Changes.Gone<MoveFact>()).Move);
        Assert.Empty(state.Do(new ConsensusCommand.AbortMove(new MoveId(Commands.Id(70))), 12).Changes);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(new ConsensusCommand.HandOver(new MoveId(Commands.Id(70))), 13).Refusal().Code);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Begin(70), 14).Refusal().Code);

        // The command that aborts a move may arrive before the command that begins it.
        Assert.Equal(ConsensusResult.Done.Instance, state.Do(new ConsensusCommand.AbortMove(new MoveId(Commands.Id(72))), 15).Result);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Begin(72), 16).Refusal().Code);
        Assert.Equal(ErrorCode.Unavailable, state.Do(Begin(73) with { ValidUntil = 16 }, 17).Refusal().Code);
        Assert.Equal(ErrorCode.NotFound, state.Do(new ConsensusCommand.HandOver(new MoveId(Commands.Id(74))), 18).Refusal().Code);
        Assert.Single(state.Do(Begin(75), 19).Changes);
        Assert.Equal(Commands.Id(A), NodeOf(state));
    }

    [Fact]
    public void A_NIC_moves_to_one_place_at_a_time_and_only_from_where_it_is()
    {
        ConsensusState state = Held();
        state.Do(Begin(70), 10);
        Assert.Empty(state.Do(Begin(70), 11).Changes);
        Assert.Equal(ErrorCode.AlreadyExists, state.Do(Begin(70, to: 7), 12).Refusal().Code);
        Assert.Contains("node-8", state.Do(Begin(71, to: 7), 13).Refusal().Text, StringComparison.Ordinal);
        state.Do(new ConsensusCommand.AbortMove(new MoveId(Commands.Id(70))), 14);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Begin(71, from: B, to: 7), 15).Refusal().Code);
        Assert.Equal(ErrorCode.InvalidArgument, state.Do(Begin(71, from: A, to: A), 15).Refusal().Code);
        Assert.Equal(ErrorCode.NotFound, state.Do(Begin(71, to: 6), 15).Refusal().Code);
        Assert.Equal(ErrorCode.NotFound, state.Do(With(Nic() with { Attachment = new AttachmentId(Commands.Id(99)) }), 15).Refusal().Code);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(With(Nic() with { Mac = Commands.Mac(5) }), 15).Refusal().Code);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(With(Nic() with { Address = IPAddress.Parse("10.250.0.9") }), 15).Refusal().Code);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(With(Nic() with { IsLeased = false }), 15).Refusal().Code);
        state.Do(new ConsensusCommand.MarkOrphaned(new AttachmentId(Commands.Id(1)), new NodeId(Commands.Id(A))), 16);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Begin(71), 17).Refusal().Code);
    }

    [Fact]
    public void What_ends_a_lease_ends_its_move_and_a_node_that_is_removed_neither_gives_nor_takes()
    {
        ConsensusState state = Held();
        state.Do(Begin(70), 10);
        Assert.Collection(
            state.Do(Commands.ReleaseOn(1), 11).Changes, c => Assert.IsType<LeaseFact>(((ConsensusChange.Removed)c).Fact), c => Assert.Equal(Commands.Id(70), Assert.IsType<MoveFact>(((ConsensusChange.Removed)c).Fact).Move.Value));
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(new ConsensusCommand.HandOver(new MoveId(Commands.Id(70))), 12).Refusal().Code);

        state.Do(Commands.Allocate(1 + 1), 13);
        state.Do(With(Nic() with { Attachment = new AttachmentId(Commands.Id(2)), Name = "nic-2", Mac = Commands.Mac(2), Address = IPAddress.Parse("10.250.0.3") }), 14);
        Assert.Contains(state.Do(new ConsensusCommand.NodeRemove(new NodeId(Commands.Id(B)), ReleaseLeases: true), 15).Changes.Gone<MoveFact>(), m => m.Move == new MoveId(Commands.Id(71)));
        Assert.Equal(ErrorCode.NotFound, state.Do(Begin(76), 16).Refusal().Code);
    }

    [Fact]
    public void Nobody_waits_for_the_word_of_a_node_that_was_removed()
    {
        ConsensusState state = Held();
        state.Do(Begin(70), 10);
        state.Do(new ConsensusCommand.HandOver(new MoveId(Commands.Id(70))), 11);
        state.Do(Known(70, B), 12);
        Assert.Contains(state.Do(new ConsensusCommand.NodeRemove(new NodeId(Commands.Id(A)), ReleaseLeases: true), 13).Changes.Gone<MoveFact>(), m => m.Move == new MoveId(Commands.Id(70)));
        Assert.Equal(Commands.Id(B), NodeOf(state));
    }

    [Fact]
    public void All_NICs_of_a_guest_are_handed_over_by_one_entry_or_none_is()
    {
        ConsensusState state = Held();
        MovingNic bridged = Nic() with { Attachment = new AttachmentId(Commands.Id(50)), Network = new NetworkUid(Commands.Id(51)), Address = null, IsLeased = false };
        MovingNic elsewhere = bridged with { Attachment = new AttachmentId(Commands.Id(52)), To = new NodeId(Commands.Id(7)) };
        Assert.Equal(4, Assert.Single(state.Do(All(), 9).Changes.Facts<LogLevelFact>()).Level);
        state.Do(Begin(70), 10);
        Assert.Equal(ErrorCode.NotFound, state.Do(All(70, 71), 11).Refusal().Code);
        state.Do(With(bridged), 12);
        state.Do(new ConsensusCommand.BeginMove(new MoveId(Commands.Id(72)), elsewhere, 10_000), 13);
        Assert.Equal(ErrorCode.InvalidArgument, state.Do(All(70, 71, 72), 14).Refusal().Code);
        state.Do(new ConsensusCommand.AbortMove(new MoveId(Commands.Id(72))), 15);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(All(70, 72), 16).Refusal().Code);
        Assert.Equal(Commands.Id(A), NodeOf(state));
        Assert.All(state.EnumerateAll().Facts<MoveFact>(), m => Assert.True(m.IsPending));

        Assert.Equal([17ul, 17ul], state.Do(All(71, 70, 71), 17).Changes.Facts<MoveFact>().Select(m => m.HandedOver));
        Assert.Equal(Commands.Id(B), NodeOf(state));
        Assert.Empty(state.Do(All(70, 71), 18).Changes);

        // A late duplicate changes nothing, even after one of the NICs has returned.
        state.Do(Known(70, A), 19);
        state.Do(Known(70, B), 20);
        state.Do(new ConsensusCommand.BeginMove(new MoveId(Commands.Id(73)), Nic(from: B, to: A), 10_000), 21);
        state.Do(new ConsensusCommand.HandOver(new MoveId(Commands.Id(73))), 22);
        Assert.Empty(state.Do(All(70, 71), 23).Changes);
        Assert.Equal(Commands.Id(A), NodeOf(state));
    }

    [Fact]
    public void A_NIC_without_a_lease_moves_by_the_same_rules()
    {
        ConsensusState state = Held();
        MovingNic bridged = Nic() with { Attachment = new AttachmentId(Commands.Id(50)), Network = new NetworkUid(Commands.Id(51)), Address = null, IsLeased = false, Netns = "/run/netns/pc", Ifname = "eth0", AllowSpoofing = true };
        Assert.Equal(bridged, Assert.Single(state.Do(With(bridged), 10).Changes.Facts<MoveFact>()).Nic);
        Assert.True(Assert.Single(state.Do(new ConsensusCommand.HandOver(new MoveId(Commands.Id(71))), 11).Changes.Facts<MoveFact>()).HandedOver == 11);
        Assert.Empty(state.Do(new ConsensusCommand.HandOver(new MoveId(Commands.Id(71))), 12).Changes);
    }

    [Fact]
    public void The_move_of_a_trunk_has_its_VLANs_and_needs_nodes_that_know_them()
    {
        ConsensusState state = Held(), restored = new();
        MovingNic trunk = Nic() with { Attachment = new(Commands.Id(50)), Network = new(Commands.Id(51)), Address = null, IsLeased = false, Vlans = "1,5-9" };

        Assert.Equal(16, Assert.Single(state.Do(With(trunk), 10).Changes.Facts<LogLevelFact>()).Level);
        restored.Restore(state.TakeSnapshot());

        Assert.Equal(trunk, Assert.Single(restored.EnumerateAll().Facts<MoveFact>()).Nic);
    }

    [Fact]
    public void Moves_and_what_is_remembered_of_them_outlive_a_snapshot_and_not_their_time()
    {
        ConsensusState state = Held();
        state.Do(Begin(70), 10);
        state.Do(new ConsensusCommand.HandOver(new MoveId(Commands.Id(70))), 11);
        state.Do(Known(70, A), 12);
        state.Do(Begin(71, from: B, to: A), 13);
        state.Do(new ConsensusCommand.AbortMove(new MoveId(Commands.Id(72))), 14);
        var restored = new ConsensusState();
        restored.Restore(state.TakeSnapshot());
        Assert.Equal(state.TakeSnapshot(), restored.TakeSnapshot());
        Assert.Equal(state.EnumerateAll().ToArray(), restored.EnumerateAll().ToArray());
        Assert.Equal(2, restored.EnumerateAll().Facts<MoveFact>().Count());
        Assert.Equal(ErrorCode.FailedPrecondition, restored.Do(Begin(72), 15).Refusal().Code);

        ulong later = 14 + ConsensusState.RequestLifetime;
        Assert.Equal(ErrorCode.FailedPrecondition, restored.Do(Begin(72) with { ValidUntil = later }, later).Refusal().Code);
        int before = restored.TakeSnapshot().Length;
        restored.Do(new ConsensusCommand.HashState(), later + 1);
        Assert.True(restored.TakeSnapshot().Length < before);
    }

    [Fact]
    public void A_snapshot_with_an_impossible_move_is_refused()
    {
        ConsensusState state = Held();

        // In this snapshot, the source node of the move does not hold the lease, so it could not be handed over.
        state.Do(Begin(70), 10);
        byte[] whole = state.TakeSnapshot();
        int from = whole.AsSpan().LastIndexOf(Uid.Bytes(Commands.Id(A)));
        BinaryPrimitives.WriteUInt128BigEndian(whole.AsSpan(from), Commands.Id(7));
        Assert.Throws<InvalidDataException>(() => new ConsensusState().Restore(whole));
    }

    private static ConsensusState Held()
    {
        ConsensusState state = Commands.Founded();
        foreach (uint node in (uint[])[A, B, 7])
        {
            state.Do(new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(node), Commands.Id(node * 10)), $"node-{node}"), 2);
        }

        state.Do(Commands.Pool(), 3);
        state.Do(Commands.Allocate(1), 4);
        return state;
    }

    private static MovingNic Nic(uint from = A, uint to = B) => new(
        new AttachmentId(Commands.Id(1)), new NetworkUid(Commands.Id(1)), "nic-1", Commands.Mac(1), IPAddress.Parse("10.250.0.2"), new NodeId(Commands.Id(from)), new NodeId(Commands.Id(to)), IsLeased: true);

    private static ConsensusCommand.BeginMove Begin(uint move, uint from = A, uint to = B) => new(new MoveId(Commands.Id(move)), Nic(from, to), 10_000);

    private static ConsensusCommand.BeginMove With(MovingNic nic) => new(new MoveId(Commands.Id(71)), nic, 10_000);

    private static ConsensusCommand.HandOverAll All(params uint[] moves) => new([.. moves.Select(m => new MoveId(Commands.Id(m)))]);

    private static ConsensusCommand.AcknowledgeMove Known(uint move, uint node) => new(new MoveId(Commands.Id(move)), new NodeId(Commands.Id(node)));

    private static UInt128 NodeOf(ConsensusState state) => state.TryGetLease(new AttachmentId(Commands.Id(1)), out LeaseFact? lease) ? lease.Node.Value : UInt128.Zero;
}
