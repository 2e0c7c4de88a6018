using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;

namespace Kcore.Daemon.Tests.Consensus.State;

/// <summary>
/// A delayed or repeated request can be committed after later ones. An attachment that was already released must not get a lease then, because nobody would
/// release it.
/// </summary>
public sealed class LateDuplicateTests
{
    private const ulong Lifetime = ConsensusState.RequestLifetime;

    [Fact]
    public void A_release_that_overtakes_its_allocate_keeps_it_from_being_granted()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool());
        Assert.IsType<ConsensusResult.Done>(state.Do(Commands.ReleaseOn(1), 10).Result);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Commands.AllocateUntil(1, 5 + Lifetime), 11).Refusal().Code);
        Assert.Equal(0, state.Statistics(new NetworkUid(Commands.Id(1)))!.Used);
    }

    [Fact]
    public void A_release_also_overtakes_the_pool()
    {
        ConsensusState state = Commands.Founded();
        Assert.IsType<ConsensusResult.Done>(state.Do(Commands.ReleaseOn(1), 10).Result);
        state.Do(Commands.Pool(), 11);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Commands.AllocateUntil(1, 5 + Lifetime), 12).Refusal().Code);
    }

    [Fact]
    public void A_request_that_is_too_old_is_not_carried_out_and_may_be_asked_again()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool());
        Assert.Equal(ErrorCode.Unavailable, state.Do(Commands.AllocateUntil(1, 5 + Lifetime), 6 + Lifetime).Refusal().Code);
        Assert.Equal("10.250.0.2", state.Do(Commands.AllocateUntil(1, 6 + (2 * Lifetime)), 7 + Lifetime).Address());

        // A request for an existing lease is answered even if it comes too late.
        Assert.Equal("10.250.0.2", state.Do(Commands.AllocateUntil(1, 5 + Lifetime), 8 + Lifetime).Address());
    }

    [Fact]
    public void A_request_cannot_make_itself_valid_for_longer_than_releases_are_remembered()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool());
        Assert.Equal(ErrorCode.Unavailable, state.Do(Commands.AllocateUntil(1, 11 + Lifetime), 10).Refusal().Code);
        Assert.Equal(ErrorCode.Unavailable, state.Do(Commands.AllocateUntil(1, ulong.MaxValue), 10).Refusal().Code);
        Assert.Equal("10.250.0.2", state.Do(Commands.AllocateUntil(1, 10 + Lifetime), 10).Address());
    }

    [Fact]
    public void Releases_are_forgotten_when_no_request_from_before_them_is_valid_any_more_and_not_a_moment_earlier()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool());
        for (uint i = 1; i <= 500; i++)
        {
            state.Do(Commands.AllocateUntil(i, 2 + Lifetime), 2);
            state.Do(Commands.ReleaseOn(i), 10);
        }

        Assert.Equal(500, state.RetiredCount);
        state.Do(Commands.ReleaseOn(1), 10 + Lifetime);
        Assert.Equal(500, state.RetiredCount);

        // The leader proposed this request before the release was committed. No valid request can be later.
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Commands.AllocateUntil(2, 9 + Lifetime), 9 + Lifetime).Refusal().Code);
        state.Do(Commands.Pool(), 11 + Lifetime);
        Assert.Equal(0, state.RetiredCount);
        Assert.Equal(ErrorCode.Unavailable, state.Do(Commands.AllocateUntil(2, 9 + Lifetime), 11 + Lifetime).Refusal().Code);
    }

    [Fact]
    public void What_is_remembered_of_releases_goes_with_a_snapshot()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool());
        state.Do(Commands.ReleaseOn(1), 10);
        var restored = new ConsensusState();
        restored.Restore(state.TakeSnapshot());
        Assert.Equal(ErrorCode.FailedPrecondition, restored.Do(Commands.AllocateUntil(1, 5 + Lifetime), 11).Refusal().Code);
        restored.Do(Commands.Pool(), 11 + Lifetime);
        state.Do(Commands.Pool(), 11 + Lifetime);
        Assert.Equal(0, restored.RetiredCount);
        Assert.True(state.StateHash().SequenceEqual(restored.StateHash()));
    }
}
