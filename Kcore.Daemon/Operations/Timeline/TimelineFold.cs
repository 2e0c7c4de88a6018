using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Events;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>Makes one entry of each incident and of all that has followed from it by a declared cause. Pure.</summary>
internal static class TimelineFold
{
    /// <summary>The findings of one fault appear and end at most this far apart.</summary>
    private static readonly TimeSpan Spread = IncidentRules.Lasting + IncidentEffects.Delay;

    private static readonly string[] UserKeys = ["user", "login", "userNode", "via"];

    /// <param name="events">Oldest first, and each once.</param>
    public static IEnumerable<TimelineEntry> Of(IReadOnlyList<EventInfo> events, TimelineQuery query)
    {
        RecordedIncident[] recorded = [.. RecordedIncident.In(events)];
        List<RecordedIncident> incidents = Joined([.. recorded.Concat(PowerCuts.In(events, recorded)).OrderBy(one => one.Since)]);
        DateTimeOffset endOfPreviousVm = ReusedNames.EndOfPrevious(query.Vm, events);
        ILookup<int, EventInfo> caused = IncidentEffects.WithPrevious(events)
            .Where(step => step.Event.Detail(RecordedIncident.IdKey) is null && query.Matches(step.Event))
            .Where(step => step.Event.Time > endOfPreviousVm)
            .ToLookup(
                step => incidents.FindLastIndex(incident => IncidentEffects.Explains(incident, step.Event, step.Previous)),
                step => WithNodeName(step.Event));
        IEnumerable<TimelineEntry> folded =
            from item in incidents.Index()
            where caused.Contains(item.Index) || (query.Matches(item.Item) && item.Item.Since > endOfPreviousVm)
            select EntryOf(item.Item, [.. caused[item.Index]]);
        return folded.Concat(caused[-1].Select(e => new TimelineEntry(e))).OrderBy(entry => entry.Event.Time);
    }

    /// <summary>A reader on another node would misunderstand "this node".</summary>
    private static EventInfo WithNodeName(EventInfo e) =>
        e with { Message = e.Message.Replace("this node", $"node {e.Reporter}", StringComparison.Ordinal) };

    /// <param name="incidents">In the order of their beginning.</param>
    private static List<RecordedIncident> Joined(RecordedIncident[] incidents)
    {
        List<RecordedIncident> joined = [];
        foreach (RecordedIncident next in incidents)
        {
            int same = joined.FindLastIndex(known => IsSameFault(known, next));
            int cause = joined.FindLastIndex(known => Follows(next, known));
            if (same >= 0)
            {
                DateTimeOffset? end =
                    joined[same].Until is null || next.Until is null ? null : new[] { joined[same].Until, next.Until }.Max();
                joined[same] = With(joined[same], next) with { Until = end };
            }
            else if (cause >= 0)
            {
                joined[cause] = With(joined[cause], next);
            }
            else
            {
                // A consequence can be recorded a moment before its cause.
                List<RecordedIncident> early = joined.FindAll(known => Follows(known, next));
                joined.RemoveAll(early.Contains);
                joined.Add(early.Aggregate(next, With));
            }
        }

        return joined;
    }

    /// <summary>Two recorders can have seen one fault, and one fault can begin and end on several nodes at once.</summary>
    private static bool IsSameFault(RecordedIncident known, RecordedIncident next)
    {
        if (known.Cause == next.Cause)
        {
            return !(known.Until < next.Since);
        }

        bool endsTogether = known.Until == next.Until || (known.Until - next.Until)?.Duration() <= Spread;
        return !next.IsPlanned && endsTogether && next.Since - known.Since <= IncidentEffects.Delay
            && IncidentCauses.FailureOf(known.Cause) == IncidentCauses.FailureOf(next.Cause);
    }

    /// <summary>An incident that begins before its cause, or outlasts it, keeps its own row.</summary>
    private static bool Follows(RecordedIncident incident, RecordedIncident cause) =>
        cause.Following.Contains(incident.Cause) && incident.Since >= cause.Since - Spread
        && (cause.Until is null || incident.Until <= cause.Until + Spread);

    private static RecordedIncident With(RecordedIncident whole, RecordedIncident part) => whole with
    {
        Objects = [.. whole.Objects.Union(part.Objects)],
        Following = [.. whole.Following.Union(part.Following)],
        Consequences = [.. whole.Consequences.Append(part.Title).Union(part.Consequences).Except([whole.Title])],
    };

    private static TimelineEntry EntryOf(RecordedIncident incident, ImmutableArray<EventInfo> events)
    {
        EventInfo? request = events.FirstOrDefault(e => e.Type == nameof(EventTypes.NodeRebooting));
        EventInfo head = incident.Records[0] with
        {
            Time = incident.Since,
            Type = nameof(EventTypes.IncidentBegan),
            Message = incident.Title,
            Details = (request?.Details.Where(detail => UserKeys.Contains(detail.Key)) ?? [])
                .ToImmutableSortedDictionary(StringComparer.Ordinal),
        };
        return new TimelineEntry(head)
        {
            Incident = new TimelineIncident(incident.IsPlanned, incident.Until, incident.Objects, incident.Consequences, events),
        };
    }
}
