using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Records;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>
/// Measures this host and its guests, for <see cref="RecentUsage"/>. The memory is bounded: older points and further guests are not kept.
/// The figures of the host and its running VMs also go to the <see cref="UsageArchive"/>.
/// </summary>
internal sealed class UsageHistory(
    LocalNode self, UsageMeter meter, RecentUsage recent, UsageArchive archive, VmTable vms, TimeProvider time, ILogger logger)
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
        UsageReading now = await meter.SampleAsync(token);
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
        GuestUsage[] guests = [.. point.Guests.Select(Keyed)];
        lock (_turn)
        {
            recent.Add(Time.GetUtcNow(), [host, .. guests.Take(GuestsMax)]);
            archive.Add(Time.GetUtcNow(), guests.Where(g => g.Cpu is not null).Take(GuestsMax).Append(host));
        }
    }

    /// <param name="guest">Null returns the figures of the host. Its traffic is that of its network cards.</param>
    /// <param name="range"><c>hour</c>, <c>day</c> or <c>week</c>. Null means the hour.</param>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public UsageSeries Report(string? guest, string? range)
    {
        string name = guest ?? HostName;
        VmRecord? vm = VmOf(name);
        using Lock.Scope one = _turn.EnterScope();
        DateTimeOffset now = Time.GetUtcNow();
        (TimeSpan interval, Func<string, ImmutableArray<GuestUsage>> read) = range?.Trim().ToUpperInvariant() switch
        {
            null or "" or "HOUR" => (Interval, RecentOf),
            "DAY" => Archived(TimeSpan.FromDays(1), UsageArchive.Slot),
            "WEEK" => Archived(UsageArchive.Retention, TimeSpan.FromHours(1)),
            _ => throw Errors.Invalid($"range '{range}' is not hour, day or week"),
        };
        ImmutableArray<GuestUsage> points = read(name);
        if (vm is not null)
        {
            // Version 0.4.0 has stored the figures of VMs by name. Those from before the creation belong to a deleted VM.
            int first = points.Length - (int)((now - vm.CreatedAt) / interval);
            points = [.. read(KeyOf(vm.Id)).Select((own, index) => own.Cpu is null && index >= first ? Either(points[index], own) : own)];
        }

        return new UsageSeries(self.Name, guest, (int)interval.TotalSeconds, [.. points.Select(point => point with { Name = name })]);

        (TimeSpan, Func<string, ImmutableArray<GuestUsage>>) Archived(TimeSpan length, TimeSpan step) =>
            (step, key => archive.Read(key, now, length, step));

        static GuestUsage Either(GuestUsage named, GuestUsage own) => named.Cpu is null ? own : named;
    }

    /// <summary>Returns the figures of a VM that this node has had, or has got from another one.</summary>
    public UsagePast PastOf(UInt128 vm, DateTimeOffset since)
    {
        string key = KeyOf(vm);
        using Lock.Scope one = _turn.EnterScope();
        IEnumerable<TimedUsage> points =
            from measured in recent.Timed
            from point in measured.Figures
            where measured.At > since && point.Name == key && point.Cpu is not null
            select new TimedUsage(measured.At, point);
        return new UsagePast([.. points], archive.Since(key, since, Time.GetUtcNow()));
    }

    /// <summary>Adds the figures of other nodes.</summary>
    public void Adopt(IReadOnlyCollection<UsagePast> pasts)
    {
        using Lock.Scope one = _turn.EnterScope();
        recent.Adopt(pasts.SelectMany(past => past.Recent));
        archive.Adopt([.. pasts.SelectMany(past => past.Slots)]);
    }

    /// <summary>The figures of a VM are stored by its id, so that they follow a rename. No guest can have this name.</summary>
    private static string KeyOf(UInt128 vm) => string.Create(CultureInfo.InvariantCulture, $"/{vm:x}");

    private VmRecord? VmOf(string guest) => vms.Current.Current.Find(guest) is { IsHere: true } vm ? vm : null;

    private GuestUsage Keyed(GuestUsage point) => VmOf(point.Name) is { } vm ? point with { Name = KeyOf(vm.Id) } : point;

    private ImmutableArray<GuestUsage> RecentOf(string key) =>
        [.. recent.Points.Select(all => all.FirstOrDefault(point => point.Name == key) ?? new GuestUsage(key, null, null, 0, 0, 0))];
}
