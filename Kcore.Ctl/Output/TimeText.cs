using System.Globalization;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

/// <summary>Formats times in tables.</summary>
/// <param name="IsExact">True for <c>-o wide</c>.</param>
internal readonly record struct TimeText(DateTimeOffset Now, bool IsExact)
{
    /// <summary>Returns the age of a time, such as <c>2m</c>, or the time itself.</summary>
    public string Of(DateTimeOffset? time) =>
        time is not { } at ? "" : IsExact ? EventText.Time(at) : ClockSkew.IsFuture(at, Now) ? In(at) : Age(Now - at);

    /// <summary>Returns when something has happened, such as <c>2m ago</c>.</summary>
    public static string Ago(DateTimeOffset time, DateTimeOffset now) =>
        ClockSkew.IsFuture(time, now) ? $"dated {Age(time - now)} in the future" : $"{Age(now - time)} ago";

    /// <summary>Returns how long it takes until a time, such as <c>in 3h</c>, or the time itself.</summary>
    public string In(DateTimeOffset? time) => time is not { } at ? "" : IsExact ? EventText.Time(at) : at <= Now ? "now" : $"in {Age(at - Now)}";

    /// <summary>Formats a duration with its largest unit. A future time, which a clock of another host can cause, has the age zero.</summary>
    public static string Age(TimeSpan age) => age switch
    {
        { Ticks: < 0 } => "0s",
        { TotalMinutes: < 2 } => Text(age.TotalSeconds, "s"),
        { TotalHours: < 2 } => Text(age.TotalMinutes, "m"),
        { TotalDays: < 2 } => Text(age.TotalHours, "h"),
        _ => Text(age.TotalDays, "d"),
    };

    private static string Text(double value, string unit) => Math.Floor(value).ToString(CultureInfo.InvariantCulture) + unit;
}
