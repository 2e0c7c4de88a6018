namespace Kcore.Transfers.Store;

/// <summary>Spreads the reading of stored data over the runs of a schedule, so that all of it is read within a week. Pure.</summary>
internal static class CheckShare
{
    /// <summary>Leaves one day of the week, because the next run can be a day away.</summary>
    private static readonly TimeSpan Round = TimeSpan.FromDays(6);

    /// <summary>Returns how much of an amount is due.</summary>
    /// <param name="last">When the last share was read. If it is not known, the share is that of one day.</param>
    public static long Of(long amount, DateTimeOffset? last, DateTimeOffset now)
    {
        TimeSpan elapsed = last <= now ? now - last.Value : TimeSpan.FromDays(1);
        return (long)Math.Ceiling(amount * Math.Min(1, elapsed / Round));
    }
}
