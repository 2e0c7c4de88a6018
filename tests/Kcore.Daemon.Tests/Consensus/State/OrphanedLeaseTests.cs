using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Tests.Consensus.State;

public sealed class OrphanedLeaseTests
{
    private static readonly ConsensusCommand.MarkOrphaned Orphan = new(new AttachmentId(Commands.Id(1)), new NodeId(Commands.Id(9)));
    private static readonly ConsensusCommand.ReleaseOrphan Release = new(new AttachmentId(Commands.Id(1)));

    [Fact]
    public void An_orphaned_lease_keeps_its_address_and_its_network()
    {
        ConsensusState state = Held();
        Assert.True(Lease(state.Do(Orphan, 5)).Orphaned);
        Assert.Empty(state.Do(Orphan, 6).Changes);
        Assert.Equal(1, state.Statistics(new NetworkUid(Commands.Id(1)))!.Used);
        Assert.Equal("10.250.0.3", state.Do(Commands.Allocate(2), 7).Address());
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(new ConsensusCommand.DeletePool(new NetworkUid(Commands.Id(1))), 8).Refusal().Code);
        var restored = new ConsensusState();
        restored.Restore(state.TakeSnapshot());
        Assert.True(state.StateHash().SequenceEqual(restored.StateHash()));
        Assert.Single(restored.EnumerateAll().Facts<LeaseFact>(), lease => lease is { Orphaned: true, Index: 4, ChangedIndex: 5 });
    }

    [Fact]
    public void It_is_adopted_by_the_nic_that_shows_again_and_by_one_that_asks_again()
    {
        ConsensusState state = Held();
        state.Do(Orphan, 5);
        Assert.False(Lease(state.Do(new ConsensusCommand.Adopt(new AttachmentId(Commands.Id(1)), new NodeId(Commands.Id(9))), 6)).Orphaned);
        state.Do(Orphan, 7);
        Kcore.Daemon.Consensus.Replication.ApplyOutcome<ConsensusResult, ConsensusChange> asked = state.Do(Commands.Allocate(1), 8);
        Assert.Equal("10.250.0.2", asked.Address());
        Assert.False(Lease(asked).Orphaned);
        Assert.Empty(state.Do(Commands.Allocate(1), 9).Changes);
    }

    [Fact]
    public void An_operator_ends_only_what_is_orphaned()
    {
        ConsensusState state = Held();
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Release, 5).Refusal().Code);
        state.Do(Orphan, 6);
        Assert.Single(state.Do(Release, 7).Changes.Gone<LeaseFact>());
        Assert.Equal(ConsensusResult.Done.Instance, state.Do(Release, 8).Result);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Commands.Allocate(1), 9).Refusal().Code);
        Assert.Equal("10.250.0.3", state.Do(Commands.Allocate(2), 10).Address());
        Assert.Equal(ErrorCode.NotFound, state.Do(Release with { Attachment = new AttachmentId(Commands.Id(77)) }, 11).Refusal().Code);
    }

    [Fact]
    public void A_mark_names_the_node_it_means()
    {
        ConsensusState state = Held();
        Assert.Equal(ErrorCode.NotFound, state.Do(Orphan with { NodeUid = new NodeId(Commands.Id(8)) }, 5).Refusal().Code);
        Assert.Equal(ErrorCode.NotFound, state.Do(Orphan with { Attachment = new AttachmentId(Commands.Id(2)) }, 5).Refusal().Code);
    }

    [Fact]
    public void A_node_that_lost_its_records_gets_the_address_of_its_nic_again_under_a_new_attachment()
    {
        ConsensusState state = Held();
        ConsensusCommand.Allocate again = Again(2);
        Assert.Equal(ErrorCode.AlreadyExists, state.Do(again, 5).Refusal().Code);
        state.Do(Orphan, 6);
        Assert.Equal(ErrorCode.AlreadyExists, state.Do(again with { NicName = "another" }, 7).Refusal().Code);
        Assert.Equal(ErrorCode.AlreadyExists, state.Do(again with { NodeUid = new NodeId(Commands.Id(8)) }, 8).Refusal().Code);
        Assert.Equal(ErrorCode.AlreadyExists, state.Do(again with { Wanted = System.Net.IPAddress.Parse("10.250.0.9") }, 9).Refusal().Code);
        Kcore.Daemon.Consensus.Replication.ApplyOutcome<ConsensusResult, ConsensusChange> passed = state.Do(again, 10);
        Assert.Equal("10.250.0.2", passed.Address());
        Assert.Collection(
            passed.Changes,
            c => Assert.Equal(new AttachmentId(Commands.Id(1)), Assert.IsType<LeaseFact>(Assert.IsType<ConsensusChange.Removed>(c).Fact).AttachmentId),
            c => Assert.True(Assert.IsType<ConsensusChange.Put>(c).Fact is LeaseFact { Orphaned: false } lease && lease.AttachmentId.Value == Commands.Id(2)));

        // The old attachment has ended, and its MAC belongs to the new one.
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Commands.Allocate(1), 11).Refusal().Code);
        Assert.Equal(ErrorCode.AlreadyExists, state.Do(Again(3), 12).Refusal().Code);
        Assert.Equal(1, state.Statistics(new NetworkUid(Commands.Id(1)))!.Used);
        state.Do(Commands.ReleaseOn(2), 13);
        Assert.Equal(0, state.Statistics(new NetworkUid(Commands.Id(1)))!.Used);
    }

    [Fact]
    public void Where_addresses_are_given_again_a_removed_node_leaves_orphans_behind()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool() with { Reuse = AddressReuse.Quarantine }, 2);
        state.Do(new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(9), Commands.Id(90)), "n1"), 3);
        state.Do(new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(8), Commands.Id(80)), "n2"), 3);
        state.Do(Commands.Allocate(1), 4);
        Assert.True(Lease(state.Do(new ConsensusCommand.NodeRemove(new NodeId(Commands.Id(9)), ReleaseLeases: true), 5)).Orphaned);
        Assert.Equal((1, 0), (state.Statistics(new NetworkUid(Commands.Id(1)))!.Used, state.Statistics(new NetworkUid(Commands.Id(1)))!.Resting));

        // The NIC was created again on another host.
        Assert.Equal("10.250.0.2", state.Do(Again(2) with { NodeUid = new NodeId(Commands.Id(8)) }, 6).Address());
    }

    private static ConsensusState Held()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool(), 3);
        Assert.Equal("10.250.0.2", state.Do(Commands.Allocate(1), 4).Address());
        return state;
    }

    private static ConsensusCommand.Allocate Again(uint attachment) => Commands.Allocate(1) with { Attachment = new AttachmentId(Commands.Id(attachment)) };

    private static LeaseFact Lease(Kcore.Daemon.Consensus.Replication.ApplyOutcome<ConsensusResult, ConsensusChange> outcome) =>
        Assert.Single(outcome.Changes.Facts<LeaseFact>());
}
