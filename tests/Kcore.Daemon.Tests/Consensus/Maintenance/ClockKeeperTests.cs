using Kcore.Daemon.Consensus.Maintenance;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Tests.Consensus.State;

namespace Kcore.Daemon.Tests.Consensus.Maintenance;

public sealed class ClockKeeperTests
{
    private static readonly object Log = new();

    [Fact]
    public void The_clock_advances_by_the_time_since_its_last_change_and_only_while_addresses_are_in_quarantine()
    {
        var keeper = new ClockKeeper();
        keeper.Hear(Log, 1000, At(100));
        keeper.Hear(Log, 1000, At(101));
        Assert.Null(keeper.Due(isNeeded: true, 7, At(129)));
        Assert.Null(keeper.Due(isNeeded: false, 7, At(500)));
        Assert.Equal(new ConsensusCommand.AdvanceClock(7, 31_000), keeper.Due(isNeeded: true, 7, At(130)));

        // Another leader has advanced the clock.
        keeper.Hear(Log, 20_000, At(131));
        Assert.Null(keeper.Due(isNeeded: true, 8, At(160)));
        Assert.Equal(new ConsensusCommand.AdvanceClock(9, 50_500), keeper.Due(isNeeded: true, 9, At(161.5)));
    }

    [Fact]
    public void Time_that_passed_in_another_cluster_does_not_count()
    {
        var keeper = new ClockKeeper();
        keeper.Hear(Log, 0, At(0));
        keeper.Hear(new object(), 0, At(1000));
        Assert.Null(keeper.Due(isNeeded: true, 1, At(1001)));
    }

    [Fact]
    public void A_long_rest_of_the_clock_is_one_step_that_every_member_takes()
    {
        var keeper = new ClockKeeper();
        keeper.Hear(Log, 5, At(0));
        ConsensusCommand.AdvanceClock advance = keeper.Due(isNeeded: true, 1, TimeSpan.FromDays(30))!;
        Assert.Equal(5 + ConsensusState.ClockStepMax, advance.Millis);
        ConsensusState state = Commands.Founded();
        state.Do(new ConsensusCommand.AdvanceClock(1, 5), 2);
        Assert.IsType<ConsensusResult.Done>(state.Do(advance, 3).Result);
    }

    private static TimeSpan At(double seconds) => TimeSpan.FromSeconds(seconds);
}
