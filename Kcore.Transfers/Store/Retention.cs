using System.Collections.Immutable;

namespace Kcore.Transfers.Store;

/// <summary>Decides which backups of a series are kept: the last one of each of the latest days, weeks and months that have one.</summary>
/// <param name="Daily">Number of days.</param>
/// <param name="Weekly">Number of weeks. A week begins on Monday.</param>
/// <param name="Monthly">Number of months.</param>
/// <param name="Last">Number of the latest backups that are kept in addition.</param>
public sealed record Retention(int Daily, int Weekly, int Monthly, int Last = 0)
{
    /// <summary>A longer pause between two backups suggests a clock that is ahead.</summary>
    private static readonly TimeSpan Jump = TimeSpan.FromDays(32);

    /// <summary>The name of the time zone in which days begin. Null means that of this host, as does a name that the host does not know.</summary>
    public string? Zone { get; init; }

    /// <summary>
    /// The series of a command that names none. Commands with other numbers continue it, and commands that count other periods have a series of their own.
    /// The slash cannot be part of the name of a schedule.
    /// </summary>
    public string Series =>
        $"command{(Last > 0 ? "/last" : "")}{(Daily > 0 ? "/daily" : "")}{(Weekly > 0 ? "/weekly" : "")}{(Monthly > 0 ? "/monthly" : "")}";

    /// <summary>
    /// Returns the retention for a clock that may have leapt ahead. Skipped periods have no backup and do not count, so a leap of any
    /// length shortens only two periods of each kind: those in which it begins and ends.
    /// </summary>
    public Retention AfterLeap()
    {
        static int Widened(int periods) => periods == 0 ? 0 : periods + 2;
        return this with { Daily = Widened(Daily), Weekly = Widened(Weekly), Monthly = Widened(Monthly) };
    }

    /// <summary>
    /// Returns the indexes of the backups to keep. The last one is always among them. If a clock was wrong, the times disagree with the order. A backup is
    /// then kept if either of the two says so.
    /// </summary>
    /// <param name="times">The times of the backups, in the order in which they were made.</param>
    /// <param name="zone">Decides where a day begins.</param>
    public ImmutableHashSet<int> Kept(IReadOnlyList<DateTimeOffset> times, TimeZoneInfo zone)
    {
        // A backup whose time is doubtful stays, and takes the place of no other one.
        int last = times.Count - 1;
        ILookup<bool, int> isDoubtful = Enumerable.Range(0, times.Count)
            .ToLookup(i => times[i] > times[last] || (i == last && i > 0 && times[i] - times[i - 1] > Jump));
        return
        [
            .. Enumerable.Range(0, times.Count).TakeLast(Math.Max(Last, 1)),
            .. isDoubtful[true],
            .. LastOf(Daily, day => day),
            .. LastOf(Weekly, day => day.AddDays(-(((int)day.DayOfWeek + 6) % 7))),
            .. LastOf(Monthly, day => day.AddDays(1 - day.Day)),
        ];

        // A period is identified by its first day.
        IEnumerable<int> LastOf(int count, Func<DateOnly, DateOnly> periodOf)
        {
            DateOnly[] periods = [.. times.Select(time => periodOf(DateOnly.FromDateTime(TimeZoneInfo.ConvertTime(time, zone).DateTime)))];
            int[] ends = [.. isDoubtful[false].Where(i => i == last || periods[i] != periods[i + 1])];
            HashSet<DateOnly> latest = [.. ends.Select(i => periods[i]).Distinct().OrderDescending().Take(count)];
            return ends.TakeLast(count).Union(ends.Where(i => latest.Contains(periods[i])));
        }
    }
}
