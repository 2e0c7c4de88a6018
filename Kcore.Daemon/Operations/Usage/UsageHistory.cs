using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>
/// Measures this host and its guests, for <see cref="RecentUsage"/>. The memory is bounded: older points and further guests are not kept.
/// The figures of the host and its running VMs also go to the <see cref="UsageArchive"/>.
/// </summary>
internal sealed class UsageHistory(
    LocalNode self, UsageMeter meter, RecentUsage recent, UsageArchive archive, TimeProvider time, ILogger logger)
    : HostReconciler("the history of the usage", time, logger)
{
    public static readonly TimeSpan Interval = RecentUsage.Interval;

    /// <summary>The name of the points of the host. No guest can have it.</summary>
    private const string HostName = "";

    /// <summary>With more guests, those with the first names are kept.</summary>
    private const int GuestsMax = 256;

    private readonly Lock _turn = new();
    private UsageReading? _last;

    /// <summary>Call this when the daemon stops.</summary>
    public void Store()
    {
        lock (_turn)
        {
            recent.Store();
            archive.Store();
        }
    }

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        UsageReading now = await meter.ReadAsync(token);
        if (_last is null)
        {
            using Lock.Scope one = _turn.EnterScope();
            recent.Load(Time.GetUtcNow());
        }
        else
        {
            Add(now.Since(_last, self.Name), now.TrafficSince(_last));
        }

        _last = now;
        read.Within(Interval);
    }

    private void Add(NodeUsage point, (double Received, double Sent) cards)
    {
        var host = new GuestUsage(
            HostName, point.Cpu, point.UsedMemoryBytes, cards.Received, cards.Sent, point.Guests.Sum(g => g.Dropped))
        {
            Disk = DiskActivity.Sum(point.Guests.Select(g => g.Disk)),
        };
        lock (_turn)
        {
            recent.Add(Time.GetUtcNow(), [host, .. point.Guests.Take(GuestsMax)]);
            archive.Add(Time.GetUtcNow(), point.Guests.Where(g => g.Cpu is not null).Take(GuestsMax).Append(host));
        }
    }

    /// <param name="guest">Null returns the figures of the host. Its traffic is that of its network cards.</param>
    /// <param name="range"><c>hour</c>, <c>day</c> or <c>week</c>. Null means the hour.</param>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public UsageSeries Report(string? guest, string? range)
    {
        lock (_turn)
        {
            return range?.Trim().ToUpperInvariant() switch
            {
                null or "" or "HOUR" => new UsageSeries(
                    self.Name, guest, (int)Interval.TotalSeconds, [.. recent.Points.Select(p => PointOf(p, guest ?? HostName))]),
                "DAY" => Archived(guest, TimeSpan.FromDays(1), UsageArchive.Slot),
                "WEEK" => Archived(guest, UsageArchive.Retention, TimeSpan.FromHours(1)),
                _ => throw Errors.Invalid($"range '{range}' is not hour, day or week"),
            };
        }
    }

    private UsageSeries Archived(string? guest, TimeSpan range, TimeSpan interval) =>
        new(self.Name, guest, (int)interval.TotalSeconds, archive.Read(guest ?? HostName, Time.GetUtcNow(), range, interval));

    private static GuestUsage PointOf(ImmutableArray<GuestUsage> all, string name) =>
        all.FirstOrDefault(g => g.Name == name) ?? new GuestUsage(name, null, null, 0, 0, 0);
}
