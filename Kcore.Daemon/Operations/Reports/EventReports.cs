using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Operations.Timeline;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Operations.Reports;

/// <summary>Collects the latest events of this node, or of all nodes.</summary>
internal sealed class EventReports(CatalogHub catalog, EventLog events, TimelineReports timeline, NodeSurvey survey)
{
    /// <summary>Nodes that observe the same event record it within this time.</summary>
    private static readonly TimeSpan Spread = TimeSpan.FromMinutes(1);

    /// <param name="context">
    /// In its query, <c>all</c> asks all nodes, and <c>brief</c> leaves out the steps of moves. <c>limit</c> is the number of events, and <c>vm</c> selects
    /// those of one VM.
    /// </param>
    /// <param name="caller">The user on whose behalf the nodes are asked.</param>
    /// <param name="token">Ends the survey.</param>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public async Task<EventReport> ReportAsync(HttpContext context, ApiCaller? caller, CancellationToken token)
    {
        TimelineQuery query = TimelineQuery.Of(context.Request.Query);
        int limit = query.Limit;
        List<EventInfo> last = query.Vm is null && query.SelectsVms ? events.OfAllVms() : events.Last(limit, query.Vm);
        var own = new EventReport([.. last.Where(query.Matches).Take(limit).Reverse()], []);
        if (!context.Flag("all"))
        {
            return context.Flag("brief") ? new EventReport([.. WithoutSteps(own.Events)], []) : own;
        }

        string path = Routes.RecentEvents + query.ToQueryString();

        // The timeline also has the events of nodes that are dead or gone.
        Task<EventReport> kept = timeline.EventsAsync(query, token);
        ImmutableArray<NodeReply<EventReport>> replies = await survey.AskAsync(
            catalog.Current.Current.Surveyed, path, ApiJson.Default.EventReport, _ => Task.FromResult(own), caller, token);
        IEnumerable<EventInfo> all = replies.SelectMany(r => r.Answer?.Events ?? []).Concat((await kept).Events.Where(query.Matches));
        EventInfo[] merged = [.. Merge(all.DistinctBy(TimelineEvents.IdOf))];
        DateTimeOffset endOfPreviousVm = ReusedNames.EndOfPrevious(query.Vm, merged);
        merged = [.. merged.Where(e => e.Time > endOfPreviousVm)];
        IEnumerable<EventInfo> shown = context.Flag("brief") ? WithoutSteps(merged) : merged;
        return new EventReport([.. shown.TakeLast(limit)], [.. replies.Select(r => r.Failure).OfType<string>()]);
    }

    /// <summary>Orders events of several nodes by time. Of an event that several nodes have observed, such as the death of a node, only the first report remains.</summary>
    public static IEnumerable<EventInfo> Merge(IEnumerable<EventInfo> events)
    {
        Dictionary<(string, string?, string), EventInfo> seen = [];
        foreach (EventInfo e in events.OrderBy(e => e.Time).ThenBy(e => e.Sequence))
        {
            (string, string?, string) what = (e.Type, e.Node, e.Message);
            if (!seen.TryGetValue(what, out EventInfo? first) || first.Reporter == e.Reporter || e.Time - first.Time > Spread)
            {
                seen[what] = e;
                yield return e;
            }
        }
    }

    /// <summary>Leaves one event of each completed move of a VM: <c>VmMoved</c>, which names the user and both nodes.</summary>
    /// <param name="events">Ordered by time.</param>
    public static IEnumerable<EventInfo> WithoutSteps(IReadOnlyList<EventInfo> events)
    {
        ILookup<string?, EventInfo> byGuest = events.ToLookup(e => Detail(e, "vm") ?? Detail(e, "nic"), StringComparer.Ordinal);
        IEnumerable<EventInfo> moves = events.Where(e => e.Type == nameof(EventTypes.VmMoved));
        return events.Except(moves.SelectMany(move => StepsOf(move, byGuest[Detail(move, "vm")])));
    }

    private static IEnumerable<EventInfo> StepsOf(EventInfo move, IEnumerable<EventInfo> ofGuest)
    {
        string? target = Detail(move, "to");
        bool hasJustArrived = false;
        foreach (EventInfo e in ofGuest.Where(e => (e.Time - move.Time).Duration() <= Spread))
        {
            if (e.Type is nameof(EventTypes.NicHandedOver) or nameof(EventTypes.NicMoved)
                && Detail(e, "from") == move.Reporter && Detail(e, "to") == target)
            {
                yield return e;
            }
            else if (e.Reporter == target)
            {
                // A start by a user, or after a failure, is not part of the move.
                if (e.Type == nameof(EventTypes.VmArrived)
                    || (e.Type == nameof(EventTypes.VmStarted) && hasJustArrived && Detail(e, "user") is null))
                {
                    yield return e;
                }

                hasJustArrived = e.Type == nameof(EventTypes.VmArrived);
            }
        }
    }

    private static string? Detail(EventInfo e, string key) => e.Details.GetValueOrDefault(key);
}
