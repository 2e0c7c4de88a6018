using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

public sealed class RetentionTests
{
    private static readonly TimeZoneInfo _berlin = TimeZoneInfo.FromSerializedString(
        "Berlin;60;Berlin;Berlin;Berlin;[01:01:0001;12:31:9999;60;[0;02:00:00;3;5;0;];[0;03:00:00;10;5;0;];];");

    [Fact]
    public void The_last_backup_of_each_day_week_and_month_is_kept()
    {
        DateTimeOffset[] nightly = [.. Enumerable.Range(0, 100).Select(day => new DateTimeOffset(2026, 9, 14, 1, 0, 0, TimeSpan.Zero).AddDays(day))];

        Assert.Equal(
            ["2026-10-31", "2026-11-30", "2026-12-20", "2026-12-21", "2026-12-22"],
            Kept(new Retention(3, 2, 3), nightly, TimeZoneInfo.Utc).Select(b => $"{b:yyyy-MM-dd}"));
    }

    /// <summary>The clock leaps on the 100th night, and stays ahead.</summary>
    [Fact]
    public void After_a_leap_of_the_clock_the_backups_reach_as_far_back_as_with_the_true_time()
    {
        var keep = new Retention(3, 2, 3);
        var first = new DateTimeOffset(2026, 9, 14, 1, 0, 0, TimeSpan.Zero);
        int Oldest(Retention retention, int nights, int leap) =>
            retention.Kept([.. Enumerable.Range(0, nights).Select(n => first.AddDays(n < 100 ? n : n + leap))], TimeZoneInfo.Utc).Min();

        Assert.True(Oldest(keep, 101, leap: 20) > Oldest(keep, 101, leap: 0));
        Assert.All(
            from leap in Enumerable.Range(1, 70) from nights in Enumerable.Range(101, 40) select (Leap: leap, Nights: nights),
            run => Assert.InRange(Oldest(keep.AfterLeap(), run.Nights, run.Leap), 0, Oldest(keep, run.Nights, leap: 0)));
    }

    /// <summary>In UTC, the backups of two nights at 01:00 fall on one day when the summer time begins.</summary>
    [Fact]
    public void A_day_begins_at_midnight_of_the_host()
    {
        DateTimeOffset[] nights = [.. Enumerable.Range(27, 4).Select(day => new DateTime(2026, 3, day, 1, 0, 0)).Select(t => new DateTimeOffset(t, _berlin.GetUtcOffset(t)))];

        Assert.Equal(4, new Retention(4, 0, 0).Kept(nights, _berlin).Count);
    }

    [Fact]
    public void A_policy_that_is_applied_after_each_backup_keeps_the_same_as_one_that_is_applied_once()
    {
        for (int seed = 1; seed <= 300; seed++)
        {
            var random = new Random(seed);
            var keep = new Retention(random.Next(5), random.Next(4), random.Next(4));
            DateTimeOffset now = new(2026, random.Next(1, 13), random.Next(1, 29), 0, 0, 0, TimeSpan.Zero);
            List<DateTimeOffset> all = [], present = [];
            for (int i = 0; i < 60; i++)
            {
                now += TimeSpan.FromHours(random.Next(1, 80));
                all.Add(now);
                present.Add(now);
                present = Kept(keep, present, _berlin);
                Assert.Contains(now, present);
                Assert.True(present.Count <= Math.Max(1, keep.Daily + keep.Weekly + keep.Monthly), $"seed {seed}");
            }

            Assert.True(present.SequenceEqual(Kept(keep, all, _berlin)), $"seed {seed}");
        }
    }

    /// <summary>The schedule has run for 100 nights. In the next one, the clock is wrong by some days.</summary>
    [Theory]
    [InlineData(365)]
    [InlineData(40)]
    [InlineData(-3)]
    [InlineData(-45)]
    [InlineData(-9000)]
    public void A_night_with_a_wrong_clock_costs_no_backup(int error)
    {
        var keep = new Retention(7, 4, 3);
        DateTimeOffset first = new(2026, 9, 14, 1, 0, 0, TimeSpan.Zero);
        List<DateTimeOffset> right = [], wrong = [];
        for (int night = 0; night < 140; night++)
        {
            DateTimeOffset now = first.AddDays(night), odd = first.AddDays(100 + error).AddHours(1);
            right = Kept(keep, [.. right, now], TimeZoneInfo.Utc);
            wrong = Kept(keep, [.. wrong, night == 100 ? odd : now], TimeZoneInfo.Utc);

            Assert.Empty(right.Except([.. wrong, first.AddDays(100)]));
            Assert.True(night is < 100 or >= 107 || wrong.Contains(odd), $"night {night}");
        }
    }

    [Theory]
    [InlineData(365)]
    [InlineData(-400)]
    public void During_and_after_weeks_with_a_wrong_clock_the_backups_of_the_last_nights_stay(int error)
    {
        DateTimeOffset first = new(2026, 9, 14, 1, 0, 0, TimeSpan.Zero);
        List<DateTimeOffset> all = [], present = [];
        for (int night = 0; night < 160; night++)
        {
            all.Add(first.AddDays(night is >= 100 and < 130 ? night + error : night));
            present = Kept(new Retention(7, 4, 3), [.. present, all[^1]], TimeZoneInfo.Utc);

            Assert.Empty(all.TakeLast(7).Except(present));
            Assert.InRange(present.Count, 1, 28);
        }
    }

    private static List<DateTimeOffset> Kept(Retention keep, IReadOnlyList<DateTimeOffset> times, TimeZoneInfo zone) =>
        [.. keep.Kept(times, zone).Order().Select(i => times[i])];
}
