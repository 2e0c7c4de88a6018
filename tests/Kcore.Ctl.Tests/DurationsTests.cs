using FsCheck;
using FsCheck.Fluent;
using Kcore.Client;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Tests;

public sealed class DurationsTests
{
    [Theory]
    [InlineData("500ms", 0.5)]
    [InlineData("90", 90)]
    [InlineData("1.5h", 5400)]
    [InlineData("1h30m", 5400)]
    [InlineData(" 1min 30s ", 90)]
    [InlineData("3d", 259_200)]
    [InlineData("2 weeks", 1_209_600)]
    public void Durations_are_read_as_people_and_other_programs_write_them(string text, double seconds) =>
        Assert.Equal(seconds, Durations.Parse(text, TimeSpan.FromDays(30)).TotalSeconds);

    [Theory]
    [InlineData("")]
    [InlineData("m")]
    [InlineData("-5m")]
    [InlineData("5x")]
    [InlineData("1h30")]
    [InlineData("1..5h")]
    [InlineData("31d")]
    [InlineData("1e3s")]
    [InlineData("NaN")]
    public void Anything_else_is_refused(string text) => Assert.Throws<ProblemException>(() => Durations.Parse(text, TimeSpan.FromDays(30)));

    [Fact]
    public void An_age_is_read_as_it_is_written() => Prop.ForAll<NonNegativeInt>(seconds =>
    {
        var age = TimeSpan.FromSeconds(seconds.Get % 300_000_000);
        TimeSpan read = Durations.Parse(TimeText.Age(age), TimeSpan.FromDays(3650));
        return read <= age && read >= age / 2;
    }).QuickCheckThrowOnFailure();
}
