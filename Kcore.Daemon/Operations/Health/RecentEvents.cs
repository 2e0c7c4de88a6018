using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Operations.Health;

/// <summary>
/// Shows some events as findings for an hour. Kcore has dealt with them, so nothing lasts that another finding could report, but people must learn of them.
/// </summary>
internal sealed class RecentEvents : IFindingSource
{
    public static readonly TimeSpan Shown = TimeSpan.FromHours(1);

    /// <summary>The number of stored events that are read at the start, and of events that are kept.</summary>
    private const int Remembered = 500;

    private readonly ICatalog _catalog;
    private readonly TimeProvider _time;
    private ImmutableList<EventInfo> _events = [];

    public RecentEvents(EventLog events, ICatalog catalog, TimeProvider time)
    {
        (_catalog, _time) = (catalog, time);
        events.Last(Remembered, vm: null).AsEnumerable().Reverse().ToList().ForEach(Take);
        events.Observe(Take);
    }

    public IEnumerable<Finding> Findings => _events.IsEmpty
        ? []
        : Of(_events.Where(e => (_time.GetUtcNow() - e.Time).Duration() < Shown), vm => _catalog.Current.Current.View.Vms.Any(v => v.Fact.Name == vm));

    /// <param name="events">Oldest first.</param>
    /// <param name="exists">Whether a VM of this name still exists.</param>
    internal static IEnumerable<Finding> Of(IEnumerable<EventInfo> events, Func<string, bool> exists) =>
        from item in events
        where item.Type == nameof(EventTypes.TaskInterrupted) || VmOf(item) is not { } vm || exists(vm)
        group item by KeyOf(item)!.Value into same
        select FindingOf(same.Key.Kind, same.Key.Name, [.. same]);

    private static string? VmOf(EventInfo item) => item.Details.GetValueOrDefault("vm");

    /// <returns>Null for the events that are no findings.</returns>
    private static (FindingKind Kind, string Name)? KeyOf(EventInfo item) => item.Type switch
    {
        nameof(EventTypes.VmCrashed) => (FindingKinds.VmCrashed, VmOf(item) ?? ""),
        nameof(EventTypes.VmTakenOver) when item.Details.GetValueOrDefault("from") is { } node => (FindingKinds.FailedOver, node),
        nameof(EventTypes.AutomaticStep) => (FindingKinds.AutomaticStep, $"{VmOf(item)}/{item.Time.ToUnixTimeSeconds()}"),
        nameof(EventTypes.HostStartedUncleanly) => (FindingKinds.UncleanStart, item.Reporter),
        nameof(EventTypes.TaskInterrupted) => (FindingKinds.TaskInterrupted, item.Details.GetValueOrDefault("task") ?? ""),
        _ => null,
    };

    private static Finding FindingOf(FindingKind kind, string name, EventInfo[] same)
    {
        EventInfo last = same[^1];
        string at = TimeOf(last);
        string[] vms = [.. same.Select(VmOf).OfType<string>().Distinct(StringComparer.Ordinal)];
        string times = same.Length == 1 ? $"at {at}" : $"{same.Length} times within an hour, last at {at}";
        string text = kind == FindingKinds.FailedOver ? FailoversFrom(name, same) : $"{last.Message} ({times})";
        Remedy next = last.Type switch
        {
            nameof(EventTypes.VmCrashed) => Remedy.ShowVm(vms[0]),
            nameof(EventTypes.TaskInterrupted) => Remedy.ListTasks,
            _ => Remedy.ListVms,
        };
        return kind.For(name, text, next).WithGuests(vms) with { Vms = vms };
    }

    /// <summary>A node can fail twice within an hour, so each VM stands behind the time of its own failover.</summary>
    private static string FailoversFrom(string node, EventInfo[] failovers)
    {
        IEnumerable<string> times =
            from failover in failovers
            group $"VM {VmOf(failover)}" by TimeOf(failover) into same
            select $"at {same.Key}: {string.Join(", ", same.Distinct(StringComparer.Ordinal))}";
        return $"failover from node {node} {string.Join("; ", times)}";
    }

    private static string TimeOf(EventInfo item) => item.Time.UtcDateTime.ToString("HH:mm 'UTC'", CultureInfo.InvariantCulture);

    private void Take(EventInfo item)
    {
        if (KeyOf(item) is not null)
        {
            ImmutableInterlocked.Update(ref _events, all => (all.Count < Remembered ? all : all.RemoveAt(0)).Add(item));
        }
    }
}
