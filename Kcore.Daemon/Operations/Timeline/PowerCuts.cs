using Kcore.Contracts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>
/// Derives incidents from the hosts that have started uncleanly. No node can record a power cut of all hosts while it lasts. Pure.
/// </summary>
internal static class PowerCuts
{
    public const string Kind = "hosts/power-cut";

    /// <summary>Hosts that lose their power together have written their last sign of life at most this far apart.</summary>
    private static readonly TimeSpan Together = BootRecord.Interval + IncidentEffects.Delay;

    /// <param name="recorded">A single host needs no further incident if the others have recorded its loss.</param>
    public static IEnumerable<RecordedIncident> In(IEnumerable<EventInfo> events, IReadOnlyList<RecordedIncident> recorded)
    {
        List<List<Outage>> cuts = [];
        foreach (Outage outage in OutagesIn(events))
        {
            List<Outage>? cut = cuts.FindLast(known => outage.Since - known[0].Since <= Together && known.TrueForAll(outage.Overlaps));
            if (cut is null)
            {
                cuts.Add(cut = []);
            }

            cut.Add(outage);
        }

        return cuts.Where(cut => cut.Count > 1 || !recorded.Any(loss => IncidentEffects.Covers(loss, cut[0].Start))).Select(IncidentOf);
    }

    private static IEnumerable<Outage> OutagesIn(IEnumerable<EventInfo> events) =>
        from e in events
        where e.Type == nameof(EventTypes.HostStartedUncleanly)
        let since = RecordedIncident.TimeOf(e.Detail(BootRecord.SinceKey))
        where since <= e.Time
        orderby since
        select new Outage(since!.Value, e);

    private static RecordedIncident IncidentOf(List<Outage> cut)
    {
        string[] nodes = [.. cut.Select(outage => outage.Start.Reporter)];
        string title = $"power cut or crash of {FindingTitles.Listed(nodes)}";
        return new RecordedIncident($"{Kind}@{nodes[0]}", cut.Max(outage => outage.Since), title, IsPlanned: false)
        {
            Kind = Kind,
            Until = cut.Max(outage => outage.Start.Time),
            Objects = [.. nodes.Select(FindingKey.ObjectOfNode)],
            Following = [.. nodes.Select(IncidentCauses.OfLoss), IncidentCauses.OfQuorum],
            Records = [cut[0].Start],
        };
    }

    /// <param name="Since">The last sign of life of the host.</param>
    private sealed record Outage(DateTimeOffset Since, EventInfo Start)
    {
        public bool Overlaps(Outage other) => Since < other.Start.Time && other.Since < Start.Time;
    }
}
