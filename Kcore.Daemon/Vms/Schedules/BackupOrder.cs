using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>
/// Orders backups, requests and cancellations by serial numbers, which are Lamport timestamps, because the clocks of their nodes may be
/// wrong. Dates decide only about facts without a number, which older versions have stored. Pure.
/// </summary>
internal static class BackupOrder
{
    public static ulong NextSerial(CatalogView view) =>
        view.Backups.Select(b => Math.Max(b.MadeSerial, Math.Max(b.RequestSerial, b.CancelSerial))).DefaultIfEmpty().Max() + 1;

    /// <summary>Returns the fact with the latest backup. Null if none has a backup.</summary>
    /// <param name="now">If it is known, a date in the future loses against all others.</param>
    public static BackupFact? Latest(IEnumerable<BackupFact> facts, DateTimeOffset? now = null)
    {
        BackupFact[] made = [.. facts.Where(b => b.Made is not null)];
        ulong highest = made.Select(b => b.MadeSerial).DefaultIfEmpty().Max();
        return made.Where(b => b.MadeSerial == 0 || b.MadeSerial == highest).MaxBy(b => ClockSkew.Rank(b.Made, now));
    }

    /// <summary>Whether something is dated at or after a moment. A date in the future does not prove that.</summary>
    public static bool IsSince(DateTimeOffset? date, DateTimeOffset? moment, DateTimeOffset now) =>
        date >= moment && !ClockSkew.IsFuture(date, now);

    /// <summary>Returns the dates of the requests that neither a backup nor a cancellation has followed.</summary>
    /// <param name="facts">Those of one VM in one schedule.</param>
    public static IEnumerable<DateTimeOffset?> OpenRequests(IReadOnlyCollection<BackupFact> facts, DateTimeOffset now)
    {
        // A request without a number waits for its date. Otherwise each backup would be older than the request, and would be repeated.
        return from request in facts
               where request.RequestSerial > 0 || request.Requested <= now
               where !facts.Any(b => Follows(b.MadeSerial, b.Made, request) || Follows(b.CancelSerial, b.Cancelled, request))
               select request.Requested;

        bool Follows(ulong serial, DateTimeOffset? date, BackupFact request) =>
            serial > 0 && request.RequestSerial > 0 ? serial > request.RequestSerial : IsSince(date, request.Requested, now);
    }
}
