using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;

namespace Kcore.Daemon.Tests.Consensus.State;

/// <summary>
/// Released addresses are allocated again after a quarantine. The subnet has three addresses (.2, .3 and .4), because the others are excluded.
/// </summary>
public sealed class AddressReuseTests
{
    private const ulong Minute = 60_000;

    private static readonly string[] Excluded = ["10.250.0.5", "10.250.0.6"];

    private ulong _index = 10;
    private ulong _clock;

    [Fact]
    public void A_released_address_is_given_again_after_all_others_and_ten_minutes()
    {
        ConsensusState state = Made(AddressReuse.Quarantine);
        Assert.Equal("10.250.0.2", Take(state, 1).Address());
        Do(state, Commands.ReleaseOn(1));
        Advance(state, 1);
        Advance(state, 30);

        // The quarantine is over, but the other addresses have never been allocated and come first.
        Assert.Equal(ErrorCode.AlreadyExists, Take(state, 2, "10.250.0.2").Refusal().Code);
        Assert.Equal("10.250.0.3", Take(state, 2).Address());
        Assert.Equal("10.250.0.4", Take(state, 3).Address());
        Assert.Equal("10.250.0.2", Take(state, 4).Address());
        Assert.Equal(ErrorCode.ResourceExhausted, Take(state, 5).Refusal().Code);

        Do(state, Commands.ReleaseOn(3));
        Advance(state, 1);
        Advance(state, 9);
        Assert.Equal(ErrorCode.ResourceExhausted, Take(state, 6).Refusal().Code);
        Assert.Contains("1 free again within 10 minutes", Take(state, 6).Refusal().Text, StringComparison.Ordinal);
        Advance(state, 1);
        Assert.Equal("10.250.0.4", Take(state, 7).Address());
    }

    [Theory]
    [InlineData(AddressReuse.Never)]
    [InlineData(AddressReuse.Quarantine)]
    public void The_address_of_a_short_lived_guest_is_available_at_once_and_before_unused_ones(AddressReuse reuse)
    {
        ConsensusState state = Made(reuse);
        Assert.Equal("10.250.0.2", Do(state, Commands.Allocate(1) with { IsRecyclable = true }).Address());
        Do(state, Commands.ReleaseOn(1) with { Holder = NextHolder.Anyone });
        Assert.Equal(3, Statistics(state).Free);

        // Other guests still get an unused address.
        Assert.Equal("10.250.0.3", Take(state, 2).Address());
        Assert.Equal("10.250.0.2", Do(state, Commands.Allocate(3) with { IsRecyclable = true }).Address());
        Do(state, Commands.ReleaseOn(3) with { Holder = NextHolder.Anyone });
        Assert.Equal("10.250.0.2", Do(state, Commands.Allocate(4, wanted: "10.250.0.2") with { IsRecyclable = true }).Address());
        Assert.Equal(ErrorCode.AlreadyExists, Do(state, Commands.Allocate(5, wanted: "10.250.0.2") with { IsRecyclable = true }).Refusal().Code);
    }

    [Fact]
    public void An_address_rests_from_the_first_time_the_clock_is_read_after_its_release()
    {
        ConsensusState state = Made(AddressReuse.Quarantine);
        Fill(state);
        ulong before = _index;
        Do(state, Commands.ReleaseOn(1));

        // The leader read its clock before the release, but the command reached the log after it.
        Do(state, new ConsensusCommand.AdvanceClock(before, _clock += 5 * Minute));
        Advance(state, 5);
        Advance(state, 5);
        Assert.Equal(0, Statistics(state).Free);
        Advance(state, 5);
        Assert.Equal(("10.250.0.2", 1, 0), (Statistics(state).Next?.ToString(), Statistics(state).Free, Statistics(state).Resting));
    }

    [Fact]
    public void The_clock_never_goes_back_and_does_not_jump_far()
    {
        ConsensusState state = Made(AddressReuse.Quarantine);
        Do(state, new ConsensusCommand.AdvanceClock(1, 50 * Minute));
        Assert.Empty(Do(state, new ConsensusCommand.AdvanceClock(1, 20 * Minute)).Changes);
        Assert.Equal(50 * Minute, state.Clock);
        Assert.Equal(ErrorCode.InvalidArgument, Do(state, new ConsensusCommand.AdvanceClock(1, (110 * Minute) + 1)).Refusal().Code);
        Assert.Equal(ErrorCode.InvalidArgument, Do(state, new ConsensusCommand.AdvanceClock(1, ulong.MaxValue)).Refusal().Code);
        Assert.Equal(ErrorCode.InvalidArgument, Do(state, new ConsensusCommand.AdvanceClock(_index + 1, 51 * Minute)).Refusal().Code);
        Assert.Equal(50 * Minute, state.Clock);
    }

    [Fact]
    public void Where_addresses_are_never_reused_neither_time_nor_fullness_gives_one_again()
    {
        ConsensusState state = Made(AddressReuse.Never);
        Fill(state);
        Do(state, Commands.ReleaseOn(2));
        Advance(state, 1);
        Advance(state, 50);
        Assert.Equal(ErrorCode.ResourceExhausted, Take(state, 9).Refusal().Code);
        Assert.Equal(ErrorCode.AlreadyExists, Take(state, 9, "10.250.0.3").Refusal().Code);
    }

    [Fact]
    public void An_immediate_reclaim_frees_released_addresses_but_ends_no_quarantine()
    {
        ConsensusState state = Made(AddressReuse.Never);
        var reclaim = new ConsensusCommand.Reclaim(new NetworkUid(Commands.Id(1)), IsImmediate: true);
        Fill(state);
        Do(state, Commands.ReleaseOn(1));
        Do(state, reclaim with { IsImmediate = false });
        Do(state, Commands.ReleaseOn(2));
        Assert.Contains("1 belonged to deleted guests", Take(state, 9).Refusal().Text, StringComparison.Ordinal);

        Do(state, reclaim);

        Assert.Equal(19, state.RequiredLevel);
        Assert.Empty(Do(state, reclaim).Changes);
        Assert.Equal("10.250.0.3", Take(state, 9).Address());
        Assert.Contains("2 are in use, 1 free again within 10 minutes. Wait", Take(state, 10).Refusal().Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Reclaimed_addresses_rest_and_are_given_once_more()
    {
        ConsensusState state = Made(AddressReuse.Never);
        Fill(state);
        Do(state, Commands.ReleaseOn(2));
        Assert.Single(Do(state, new ConsensusCommand.Reclaim(new NetworkUid(Commands.Id(1)))).Changes);
        Assert.Empty(Do(state, new ConsensusCommand.Reclaim(new NetworkUid(Commands.Id(1)))).Changes);
        Assert.Equal(ErrorCode.ResourceExhausted, Take(state, 9).Refusal().Code);
        Advance(state, 1);
        Advance(state, 10);
        Assert.Equal("10.250.0.3", Take(state, 9).Address());
        Do(state, Commands.ReleaseOn(9));
        Advance(state, 1);
        Advance(state, 10);
        Assert.Equal(ErrorCode.ResourceExhausted, Take(state, 10).Refusal().Code);
        Assert.Equal(ErrorCode.NotFound, Do(state, new ConsensusCommand.Reclaim(new NetworkUid(Commands.Id(7)))).Refusal().Code);
    }

    [Fact]
    public void Addresses_are_given_again_in_a_circle_and_not_the_lowest_first()
    {
        ConsensusState state = Made(AddressReuse.Quarantine);
        Fill(state);
        Do(state, Commands.ReleaseOn(1));
        Do(state, Commands.ReleaseOn(2));
        Advance(state, 1);
        Advance(state, 10);
        Assert.Equal("10.250.0.2", Take(state, 11).Address());
        Do(state, Commands.ReleaseOn(11));
        Advance(state, 1);
        Advance(state, 10);
        Assert.Equal("10.250.0.3", Take(state, 12).Address());
        Assert.Equal("10.250.0.2", Take(state, 13).Address());
    }

    [Fact]
    public void What_rests_and_for_how_long_goes_with_a_snapshot()
    {
        ConsensusState state = Made(AddressReuse.Quarantine);
        Fill(state);
        Do(state, Commands.ReleaseOn(1));
        Advance(state, 1);
        Do(state, Commands.ReleaseOn(2));
        Advance(state, 9);
        var restored = new ConsensusState();
        restored.Restore(state.TakeSnapshot());
        Assert.Equal(state.TakeSnapshot(), restored.TakeSnapshot());
        Assert.Equal(state.Clock, restored.Clock);
        foreach (ConsensusState one in new[] { state, restored })
        {
            Assert.Equal(0, Statistics(one).Free);
            one.Do(new ConsensusCommand.AdvanceClock(_index, _clock + Minute), _index + 1);
            Assert.Equal(("10.250.0.2", 1), (Statistics(one).Next?.ToString(), Statistics(one).Free));
        }
    }

    [Fact]
    public void A_pool_that_reuses_is_another_than_one_that_does_not()
    {
        ConsensusState state = Made(AddressReuse.Quarantine);
        Assert.Equal(ErrorCode.AlreadyExists, Do(state, Commands.Pool(subnet: "10.250.0.0/29", exclusions: Excluded)).Refusal().Code);
    }

    private ConsensusState Made(AddressReuse reuse)
    {
        ConsensusState state = Commands.Founded();
        Do(state, Commands.Pool(subnet: "10.250.0.0/29", exclusions: Excluded) with { Reuse = reuse });
        return state;
    }

    private void Fill(ConsensusState state)
    {
        for (uint attachment = 1; attachment <= 3; attachment++)
        {
            Take(state, attachment).Address();
        }
    }

    private Kcore.Daemon.Consensus.Replication.ApplyOutcome<ConsensusResult, ConsensusChange> Take(ConsensusState state, uint attachment, string? wanted = null) =>
        Do(state, Commands.AllocateUntil(attachment, _index + 100, wanted: wanted));

    private void Advance(ConsensusState state, ulong minutes) =>
        Assert.IsType<ConsensusResult.Done>(Do(state, new ConsensusCommand.AdvanceClock(_index, _clock += minutes * Minute)).Result);

    private Kcore.Daemon.Consensus.Replication.ApplyOutcome<ConsensusResult, ConsensusChange> Do(ConsensusState state, ConsensusCommand command) =>
        state.Do(command, ++_index);

    private static PoolFact Statistics(ConsensusState state) => state.Statistics(new NetworkUid(Commands.Id(1)))!;
}
