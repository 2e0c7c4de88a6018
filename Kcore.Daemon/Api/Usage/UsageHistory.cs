using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Api.Usage;

/// <summary>
/// Measures this host and its guests, and keeps the last hour in memory. The memory is bounded: older points and further guests are not kept.
/// The figures of the host and its running VMs also go to the <see cref="UsageArchive"/>.
/// </summary>
internal sealed class UsageHistory(LocalNode self, UsageMeter meter, UsageArchive archive, TimeProvider time, ILogger logger)
    : HostUpkeep("the history of the usage", time, logger)
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(15);

    /// <summary>The name of the points of the host. No guest can have it.</summary>
    private const string HostName = "";

    private const int PointsMax = 240;

    /// <summary>With more guests, those with the first names are kept.</summary>
    private const int GuestsMax = 256;

    private readonly Lock _turn = new();
    private readonly Queue<NodeUsage> _points = new();
    private UsageReading? _last;

    protected override Task CheckAsync(Watch read, CancellationToken token)
    {
        UsageReading now = meter.Read();
        if (_last is not null)
        {
            Add(now.Since(_last, self.Name));
        }

        _last = now;
        read.Within(Interval);
        return Task.CompletedTask;
    }

    public void Add(NodeUsage point)
    {
        lock (_turn)
        {
            _points.Enqueue(point.Guests.Length <= GuestsMax ? point : point with { Guests = point.Guests[..GuestsMax] });
            while (_points.Count > PointsMax)
            {
                _points.Dequeue();
            }

            archive.Add(Time.GetUtcNow(), point.Guests.Where(g => g.Cpu is not null).Take(GuestsMax).Append(PointOf(point, guest: null)));
        }
    }

    /// <param name="guest">Null returns the figures of the host. Its traffic is that of all its guests.</param>
    /// <param name="range"><c>hour</c>, <c>day</c> or <c>week</c>. Null means the hour.</param>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public UsageSeries Report(string? guest, string? range)
    {
        lock (_turn)
        {
            return range?.Trim().ToUpperInvariant() switch
            {
                null or "" or "HOUR" => new UsageSeries(self.Name, guest, (int)Interval.TotalSeconds, [.. _points.Select(p => PointOf(p, guest))]),
                "DAY" => Archived(guest, TimeSpan.FromDays(1), UsageArchive.Slot),
                "WEEK" => Archived(guest, UsageArchive.Retention, TimeSpan.FromHours(1)),
                _ => throw Errors.Invalid($"range '{range}' is not hour, day or week"),
            };
        }
    }

    private UsageSeries Archived(string? guest, TimeSpan range, TimeSpan interval) =>
        new(self.Name, guest, (int)interval.TotalSeconds, archive.Read(guest ?? HostName, Time.GetUtcNow(), range, interval));

    private static GuestUsage PointOf(NodeUsage all, string? guest) => guest is null
        ? new GuestUsage(HostName, all.Cpu, all.UsedMemoryBytes, all.Guests.Sum(g => g.Received), all.Guests.Sum(g => g.Sent), all.Guests.Sum(g => g.Dropped))
        : all.Guests.FirstOrDefault(g => g.Name == guest) ?? new GuestUsage(guest, null, null, 0, 0, 0);
}
