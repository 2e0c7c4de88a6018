using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Gossip;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>Reads the timeline from its keepers.</summary>
internal sealed class TimelineReports(LocalNode self, ICatalog catalog, TimelineStore store, NodeSurvey survey)
{
    private const int UsualLimit = 200, LimitMax = 1000, NameMax = 256;

    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static TimelineQuery QueryOf(IQueryCollection query)
    {
        string? text = TextOf(query, "limit");
        int limit = UsualLimit;
        bool isNumber = text is null || int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out limit);
        if (!isNumber || limit is 0 or > LimitMax)
        {
            throw Errors.Invalid($"limit is a number from 1 to {LimitMax}");
        }

        return new TimelineQuery(limit, TextOf(query, "vm"), TextOf(query, "user"));
    }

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

    private static string? TextOf(IQueryCollection query, string name)
    {
        string text = query[name].ToString().Trim();
        if (text.Length > NameMax)
        {
            throw Errors.Invalid($"{name} has more than {NameMax} characters");
        }

        return text.Length == 0 ? null : text;
    }
}
