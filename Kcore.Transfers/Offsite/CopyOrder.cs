namespace Kcore.Transfers.Offsite;

/// <summary>
/// Orders the snapshots of a repository although clocks can be wrong. Each has a logical time (<see cref="CopyTags.Order"/>): that
/// of its latest backup, but later than that of the snapshots which it is known to follow. Pure.
/// </summary>
internal static class CopyOrder
{
    private static readonly TimeSpan Step = TimeSpan.FromSeconds(1), ClockError = TimeSpan.FromHours(1);

    /// <summary>Returns the logical time of a new snapshot. It follows those of its series, and all that are in the future.</summary>
    /// <param name="tags">Have the time of the latest backup.</param>
    public static DateTimeOffset Next(IEnumerable<ResticSnapshot> all, CopyTags tags, DateTimeOffset now) =>
        all.Where(other => tags.Continues(other) || TimeOf(other) > now).Select(other => TimeOf(other) + Step).Append(tags.Order).Max();

    public static ResticSnapshot[] NewestFirst(IEnumerable<ResticSnapshot> snapshots, DateTimeOffset now) =>
        [.. snapshots.OrderByDescending(snapshot => (!IsDoubtful(snapshot, now), TimeOf(snapshot), snapshot.Time))];

    /// <summary>Returns whether a snapshot has no logical time, and is dated in the future. It then counts as the oldest.</summary>
    public static bool IsDoubtful(ResticSnapshot snapshot, DateTimeOffset now) =>
        CopyTags.Of(snapshot) is null && snapshot.Time > now + ClockError;

    /// <summary>
    /// Returns the snapshots that a new one makes too old. The time since the previous copy does not count, because the clock may have
    /// jumped ahead. A snapshot is never older than one that it follows.
    /// </summary>
    /// <param name="series">The earlier snapshots of one VM and series, the newest first.</param>
    public static ResticSnapshot[] Expired(IEnumerable<ResticSnapshot> series, int days, DateTimeOffset now)
    {
        ResticSnapshot[] past = [.. series.Where(snapshot => snapshot.Time <= now).Reverse()];
        return [.. past.TakeWhile(snapshot => (past[^1].Time - snapshot.Time).TotalDays >= days)];
    }

    private static DateTimeOffset TimeOf(ResticSnapshot snapshot) => CopyTags.Of(snapshot)?.Order ?? snapshot.Time;
}
