using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Operations.Reports;
using Kcore.Daemon.Operations.Timeline;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Hosting;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes of events.</summary>
internal sealed class EventEndpoints(
    TargetNode target, EventLog events, EventReports recent, TimelineReports timeline, IHostApplicationLifetime daemon) : IApiEndpoints
{
    private const int EventPage = 500;

    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<EventInfo>(Viewer, "/v1/events?since&follow!&targetNode", "streamEvents", "Sends the events of a node after the sequence number `since`.")
            .Writes(call => EventsAsync(call.Http)).Through(target.Named("these events")).Shows(Shown.Event),
        Get<EventReport>(Viewer, "/v1/events/recent?all!&brief!&limit&vm&vms*&targetNode", "listEvents",
            "Lists the latest events of a node or all nodes, oldest first. `limit` is 200 by default, and at most 1000. "
            + "`vms` selects VMs by patterns. Its default is the patterns of the user.")
            .Answers(call => recent.ReportAsync(call.Http, call.Caller, call.Token)).Through(target.Named("these events")).Shows(Shown.Events),
        Get<TimelineReport>(Viewer, "/v1/timeline?limit&vm&vms*&user", "getTimeline",
            "Lists what users have done, and what has happened to VMs and nodes, oldest first. `limit` and `vms` are as for events.")
            .Answers(call => timeline.ReportAsync(TimelineQuery.Of(call.Http.Request.Query), call.Token)).Shows(Shown.Timeline),
    ];

    /// <summary>Sends one JSON object per line: the stored events, and with <c>follow=true</c> also new ones as they occur.</summary>
    private async Task EventsAsync(HttpContext context)
    {
        string? from = context.Request.Query["since"];
        long since = 0;
        if (!string.IsNullOrEmpty(from) && !long.TryParse(from, NumberStyles.None, CultureInfo.InvariantCulture, out since))
        {
            throw Errors.Invalid("since is not the sequence number of an event");
        }

        bool follow = context.Flag("follow");
        context.Response.ContentType = ProgressLines.MediaType;

        // A client that follows events must not delay the shutdown of the daemon.
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, daemon.ApplicationStopping);
        CancellationToken gone = ended.Token;
        using IDisposable? following = follow ? events.Follow() : null;
        try
        {
            while (true)
            {
                (_, long revision) = events.Latest.Read();
                List<EventInfo> page = events.Since(since, EventPage);
                foreach (EventInfo item in page)
                {
                    await JsonSerializer.SerializeAsync(context.Response.Body, item, ApiJson.Default.EventInfo, gone);
                    await context.Response.Body.WriteAsync("\n"u8.ToArray(), gone);
                    since = item.Sequence;
                }

                await context.Response.Body.FlushAsync(gone);
                if (page.Count == EventPage)
                {
                    continue;
                }

                if (!follow)
                {
                    return;
                }

                await events.Latest.ChangedSince(revision, gone);
            }
        }
        catch (OperationCanceledException) when (gone.IsCancellationRequested)
        {
            // The client closed the connection, or the daemon stops.
        }
    }
}
