using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>Makes one entry of each incident and of the events that have followed from it. Pure.</summary>
internal static class TimelineFold
{
    /// <summary>The recorder notices a beginning or an end at most this late.</summary>
    private static readonly TimeSpan Before = TimeSpan.FromSeconds(10);

    /// <summary>An incident explains only what happens around its beginning and its end, because it can last for weeks.</summary>
    private static readonly TimeSpan After = TimeSpan.FromMinutes(5);

    private static readonly string[] UserKeys = ["user", "login", "userNode", "via"];

    /// <param name="events">Oldest first, and each once.</param>
    public static IEnumerable<TimelineEntry> Of(IReadOnlyList<EventInfo> events, TimelineQuery query)
    {
        List<RecordedIncident> incidents = Joined(RecordedIncident.In(events));
        ILookup<int, EventInfo> caused = events.Where(e => e.Detail(RecordedIncident.IdKey) is null && query.Matches(e))
            .Select(WithNodeName).ToLookup(e => incidents.FindLastIndex(incident => Explains(incident, e)));
        IEnumerable<TimelineEntry> folded =
            from item in incidents.Index()
            where caused.Contains(item.Index) || (query.User is null && (query.Vm is null || item.Item.Objects.Contains($"vm/{query.Vm}")))
            select EntryOf(item.Item, [.. caused[item.Index]]);
        return folded.Concat(caused[-1].Select(e => new TimelineEntry(e))).OrderBy(entry => entry.Event.Time);
    }

    /// <summary>A reader on another node would misunderstand "this node".</summary>
    private static EventInfo WithNodeName(EventInfo e) =>
        e with { Message = e.Message.Replace("this node", $"node {e.Reporter}", StringComparison.Ordinal) };

    /// <summary>Two nodes can have recorded the same fault, each from its side. A reboot hides no failure.</summary>
    private static List<RecordedIncident> Joined(IEnumerable<RecordedIncident> incidents)
    {
        List<RecordedIncident> joined = [];
        foreach (RecordedIncident next in incidents)
        {
            int index = joined.FindLastIndex(known => known.IsPlanned == next.IsPlanned && next.Since - known.Since <= After
                && !(known.Until < next.Since) && known.Objects.Intersect(next.Objects).Any());
            if (index < 0)
            {
                joined.Add(next);
                continue;
            }

            RecordedIncident first = joined[index];
            joined[index] = first with
            {
                Until = first.Until is null || next.Until is null ? null : new[] { first.Until, next.Until }.Max(),
                Objects = [.. first.Objects.Union(next.Objects)],
                Consequences = [.. first.Consequences.Append(next.Title).Union(next.Consequences).Except([first.Title])],
            };
        }

        return joined;
    }

    private static bool Explains(RecordedIncident incident, EventInfo e)
    {
        bool isDuring = e.Time >= incident.Since - Before && !(e.Time > incident.Until + After);
        bool isNear = incident.IsPlanned || e.Time <= incident.Since + After || e.Time >= incident.Until - Before;
        if (!isDuring || !isNear || e.Type == nameof(EventTypes.ClusterJoined))
        {
            return false;
        }

        bool concernsNode = new[] { e.Reporter, e.Detail("from"), e.Detail("to") }.OfType<string>()
            .Any(node => incident.Objects.Contains(FindingKey.ObjectOfNode(node)));
        if (incident.IsPlanned)
        {
            return concernsNode && IsStepOfReboot(e);
        }

        return e.Detail("user") is null && (concernsNode || incident.Objects.Contains($"vm/{e.Detail("vm")}"));
    }

    private static bool IsStepOfReboot(EventInfo e) => e.Type switch
    {
        nameof(EventTypes.VmMoved) or nameof(EventTypes.NodeDrained) or nameof(EventTypes.NodeUndrained)
            or nameof(EventTypes.NodeRebooting) => true,
        nameof(EventTypes.VmStarted) or nameof(EventTypes.VmStopped) => e.Detail("user") is null,
        _ => false,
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
