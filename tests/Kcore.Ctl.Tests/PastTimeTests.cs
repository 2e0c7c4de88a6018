using System.Globalization;
using Kcore.Ctl.Commands.Arguments;

namespace Kcore.Ctl.Tests;

public sealed class PastTimeTests
{
    [Theory]
    [InlineData("today", "2026-01-05T22:00Z")]
    [InlineData("Yesterday", "2026-01-04T22:00Z")]
    [InlineData("90m", "2026-01-05T21:30Z")]
    [InlineData("2026-01-02", "2026-01-02T00:00Z")]
    [InlineData("2026-01-02 08:00+01:00", "2026-01-02T07:00Z")]
    public void Days_begin_at_local_midnight_and_dates_are_UTC(string text, string expected) =>
        Assert.Equal(DateTimeOffset.Parse(expected, CultureInfo.InvariantCulture), PastTime.Parse(text, new JustAfterMidnight()));

    private sealed class JustAfterMidnight : TimeProvider
    {
        public override TimeZoneInfo LocalTimeZone => TimeZoneInfo.CreateCustomTimeZone("east", TimeSpan.FromHours(2), null, null);

        public override DateTimeOffset GetUtcNow() => new(2026, 1, 5, 23, 0, 0, TimeSpan.Zero);
    }
}
