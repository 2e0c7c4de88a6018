using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>Reads the timeline from its keepers.</summary>
internal sealed class TimelineReports(LocalNode self, ICatalog catalog, TimelineStore store, NodeSurvey survey)
{
    public async Task<TimelineReport> ReportAsync(TimelineQuery query, CancellationToken token)
    {
        EventReport found = await EventsAsync(query, token);
        return new TimelineReport([.. TimelineFold.Of(found.Events, query).TakeLast(query.Limit)], found.Missing);
    }

    /// <summary>This node adds its own events, because the keepers may not have them yet, or may be out of reach.</summary>
    public async Task<EventReport> EventsAsync(TimelineQuery query, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        EventReport own = TimelineEndpoints.Answer(store, query);
        IEnumerable<Member> keepers = TimelineKeepers.Of(now).Where(node => node != self.Id).Select(now.MemberOf).OfType<Member>();
        ImmutableArray<NodeReply<EventReport>> replies = await survey.AskAsync(
            keepers, TimelineEndpoints.PathOf(self.Id, query), ApiJson.Default.EventReport, _ => Task.FromResult(own),
            caller: null, token);
        return new EventReport(
            [.. TimelineEvents.Merged(own.Events.Concat(replies.SelectMany(reply => reply.Answer?.Events ?? [])))],
            [.. replies.Select(reply => reply.Failure).OfType<string>()]);
    }
}
