using Kcore.Daemon.Consensus.State;

namespace Kcore.Daemon.Tests.Consensus.State;

public sealed class StateComparisonTests
{
    [Fact]
    public void Equal_members_find_themselves_equal()
    {
        ConsensusState one = Commands.Founded(), other = Commands.Founded();
        var hashed = Assert.IsType<ConsensusResult.Hashed>(one.Do(new ConsensusCommand.HashState(), 5).Result);
        Assert.Equal(hashed, other.Do(new ConsensusCommand.HashState(), 5).Result);
        other.Do(Commands.Pool(), 6);
        Assert.Empty(other.Do(new ConsensusCommand.CompareState(hashed.Index, hashed.Hash), 7).Changes);
        Assert.Equal(new StateComparison(5, IsEqual: true), other.Comparison);
    }

    [Fact]
    public void A_member_that_differs_says_so_and_stays_as_it_is()
    {
        ConsensusState leader = Commands.Founded(), other = Commands.Founded();
        leader.Do(Commands.Pool(), 2);
        other.Do(Commands.Pool(exclusions: "10.250.0.9"), 2);
        var hashed = Assert.IsType<ConsensusResult.Hashed>(leader.Do(new ConsensusCommand.HashState(), 5).Result);
        other.Do(new ConsensusCommand.HashState(), 5);
        var compare = new ConsensusCommand.CompareState(hashed.Index, hashed.Hash);
        Assert.Empty(leader.Do(compare, 6).Changes);

        // All members return the same result. A member that differs also reports a change.
        Kcore.Daemon.Consensus.Replication.ApplyOutcome<ConsensusResult, ConsensusChange> outcome = other.Do(compare, 6);
        Assert.Equal(ConsensusResult.Done.Instance, outcome.Result);
        Assert.Equal((5UL, hashed.Hash), (Assert.IsType<ConsensusChange.StateDiffers>(Assert.Single(outcome.Changes)).Index, ((ConsensusChange.StateDiffers)outcome.Changes[0]).Leaders));
        Assert.Equal(new StateComparison(5, IsEqual: false), other.Comparison);

        // A later hash that is equal does not clear the difference.
        var own = Assert.IsType<ConsensusResult.Hashed>(other.Do(new ConsensusCommand.HashState(), 7).Result);
        other.Do(new ConsensusCommand.CompareState(own.Index, own.Hash), 8);
        Assert.Equal(new StateComparison(5, IsEqual: false), other.Comparison);
    }

    [Fact]
    public void A_member_without_a_hash_of_that_index_compares_nothing()
    {
        ConsensusState leader = Commands.Founded(), late = new();
        var hashed = Assert.IsType<ConsensusResult.Hashed>(leader.Do(new ConsensusCommand.HashState(), 5).Result);
        late.Restore(leader.TakeSnapshot());
        Assert.Empty(late.Do(new ConsensusCommand.CompareState(hashed.Index, hashed.Hash + 1), 6).Changes);
        Assert.Null(late.Comparison);

        // A member keeps only a limited number of hashes.
        for (ulong index = 6; index < 10; index++)
        {
            leader.Do(new ConsensusCommand.HashState(), index);
        }

        leader.Do(new ConsensusCommand.CompareState(hashed.Index, hashed.Hash), 11);
        Assert.Null(leader.Comparison);
    }
}
