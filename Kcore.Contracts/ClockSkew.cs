namespace Kcore.Contracts;

/// <summary>Compares times that come from different clocks, or from one clock before and after it was set.</summary>
public static class ClockSkew
{
    /// <summary>If two clocks differ by more than this, one of them is wrong.</summary>
    public static readonly TimeSpan Max = TimeSpan.FromMinutes(5);

    /// <summary>Whether the date of something that has happened lies in the future. Such a date says nothing about its age.</summary>
    public static bool IsFuture(DateTimeOffset? date, DateTimeOffset now) => date - now > Max;

    /// <summary>Returns a key that sorts dates: first none, then those in the future, then the plausible ones.</summary>
    public static (bool IsPlausible, DateTimeOffset? Date) Rank(DateTimeOffset? date, DateTimeOffset? now) =>
        (date is not null && !IsFuture(date, now ?? DateTimeOffset.MaxValue), date);

    /// <summary>Whether two clocks show the same time, apart from the usual skew.</summary>
    public static bool Agree(DateTimeOffset one, DateTimeOffset other) => (one - other).Duration() <= Max;
}
