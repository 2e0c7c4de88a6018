using Kcore.Daemon.Cluster.Clocks;

namespace Kcore.Daemon.Tests.Cluster;

public sealed class ClockStateTests
{
    private static readonly DateTimeOffset _now = new(2030, 3, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly ClockState _right = new(_now);

    /// <summary>All numbers are days after the true time.</summary>
    [Theory]
    [InlineData(0, new int[0], "None", 0)]
    [InlineData(0, new[] { 0, 400 }, "None", 0)]
    [InlineData(0, new[] { -9000, -9000 }, "None", 0)]
    [InlineData(0, new[] { 400 }, "Disputed", 0)]
    [InlineData(400, new[] { 0 }, "Disputed", 400)]
    [InlineData(400, new[] { 0, 0 }, "Outvoted", 0)]
    [InlineData(-400, new[] { -400, 0, 0, 0 }, "Outvoted", 0)]
    [InlineData(-9000, new[] { 0 }, "Outvoted", 0)]
    [InlineData(-9000, new[] { -9000 }, "SetBack", 0)]
    [InlineData(-400, new[] { 0 }, "SetBack", 0)]
    [InlineData(-400, new int[0], "SetBack", 0)]
    public void The_majority_decides_and_without_one_the_time_does_not_go_back(int host, int[] peers, string fault, int counted)
    {
        ClockState state = _right.Next(TimeSpan.Zero, _now.AddDays(host), peers.Select(days => _now.AddDays(days)), isSynchronised: false);

        Assert.Equal((fault, _now.AddDays(counted)), (state.Fault.ToString(), state.Time));
    }

    [Fact]
    public void A_clock_that_has_leapt_ahead_is_right_as_soon_as_it_returns() =>
        Assert.Equal(new ClockState(_now.AddDays(3)), Alone(Alone(_right, 0, _now.AddYears(1)), 3, _now.AddDays(3)));

    [Fact]
    public void A_leap_stays_unconfirmed_until_a_time_server_or_a_majority_agrees()
    {
        DateTimeOffset later = _now.AddDays(120);
        ClockState leapt = Alone(Alone(_right, 0, _now.AddDays(20)), 100, later);

        Assert.Equal(TimeSpan.FromDays(20), leapt.Unconfirmed);
        Assert.Equal(TimeSpan.Zero, leapt.Next(TimeSpan.Zero, later, [], isSynchronised: true).Unconfirmed);
        Assert.Equal(TimeSpan.Zero, leapt.Next(TimeSpan.Zero, later, [later], isSynchronised: false).Unconfirmed);
    }

    [Fact]
    public void A_clock_that_was_ahead_from_the_start_is_right_after_a_confirmation_or_a_week()
    {
        ClockState doubted = Alone(new ClockState(_now.AddYears(1)), 0, _now);

        Assert.Equal(ClockFault.SetBack, doubted.Fault);
        Assert.Equal(_right, doubted.Next(TimeSpan.Zero, _now, [], isSynchronised: true));
        Assert.Equal(_right, doubted.Next(TimeSpan.Zero, _now, [_now], isSynchronised: false));
        Assert.Equal(new ClockState(_now.AddDays(8)), Alone(Alone(doubted, 7, _now.AddDays(7)), 1, _now.AddDays(8)));
    }

    [Fact]
    public void Time_goes_on_beside_an_impossible_clock_for_as_long_as_it_lasts()
    {
        ClockState state = Enumerable.Range(1, 30).Aggregate(_right, (last, day) => Alone(last, 1, DateTimeOffset.UnixEpoch.AddDays(day)));

        Assert.Equal((ClockFault.SetBack, _now.AddDays(30)), (state.Fault, state.Time));
    }

    [Fact]
    public void A_weekend_without_power_excuses_no_clock_that_returns_to_it_much_later()
    {
        ClockState later = Alone(Alone(_right, 0, _now.AddDays(2)), 100, _now.AddDays(102));

        Assert.Equal(later with { Fault = ClockFault.SetBack }, Alone(later, 0, _now));
    }

    [Fact]
    public void A_time_server_counts_more_than_other_nodes() => Assert.Equal(
        _right with { Fault = ClockFault.Disputed },
        _right.Next(TimeSpan.Zero, _now, [_now.AddYears(1), _now.AddYears(1)], isSynchronised: true));

    private static ClockState Alone(ClockState last, int days, DateTimeOffset host) =>
        last.Next(TimeSpan.FromDays(days), host, [], isSynchronised: false);
}
