using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Api.Metrics;
using Kcore.Daemon.Api.Usage;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Storage.Events;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Hosting;
using static Kcore.Daemon.Api.ApiMessage;

namespace Kcore.Daemon.Api;

/// <summary>Serves the state of this node: status, findings, plan, metrics and events.</summary>
internal sealed class StatusEndpoints(
    LocalNode self, StatusReports status, PlanReports plans, DoctorReports doctor, NodeMetrics metrics, UsageReports usage, UsageHistory history, TargetNode target, EventLog events, EventReports recent, IHostApplicationLifetime daemon) : IApiEndpoints
{
    private const int EventPage = 500;

    public void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet(Routes.Version, context => Reply(context, new VersionInfo(self.Version, self.Name), ApiJson.Default.VersionInfo));
        routes.MapGet(Routes.Metrics, context => MetricsServer.WriteAsync(context, metrics.Page()));
        routes.MapGet(Routes.Status, context => Reply(context, status.Report(), ApiJson.Default.StatusReport));
        routes.MapGet(Routes.Digest, DigestAsync);
        routes.MapGet(Routes.Plan, Serve(ApiJson.Default.PlanReport, (_, token) => plans.ReportAsync(token)));
        routes.MapGet(Routes.Doctor, Serve(ApiJson.Default.DoctorReport, (_, token) => doctor.ReportAsync(token)));
        routes.MapGet(Routes.Events, target.Serve("these events", EventsAsync));
        routes.MapGet(Routes.RecentEvents, target.Serve("these events", Serve(
            ApiJson.Default.EventReport, (context, token) => recent.ReportAsync(context, ApiCaller.Of(context), token))));
        routes.MapGet(Routes.Usage, Serve(
            ApiJson.Default.UsageReport, (context, token) => context.Flag("all") ? usage.AllAsync(ApiCaller.Of(context), token) : usage.OwnAsync(token)));
        routes.MapGet(Routes.UsageHistory, target.Serve("these figures", context => Reply(
            context,
            history.Report(context.Request.Query["guest"] is [{ Length: > 0 } guest] ? guest : null, context.Request.Query["range"]),
            ApiJson.Default.UsageSeries)));
    }

    private async Task DigestAsync(HttpContext context)
    {
        string? not = context.Request.Query["not"];

        // A waiting request must not delay the shutdown of the daemon.
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, daemon.ApplicationStopping);
        try
        {
            string digest = await status.DigestAsync(string.IsNullOrEmpty(not) ? null : not, ended.Token);
            context.Response.ContentType = "text/plain";
            await context.Response.WriteAsync(digest, ended.Token);
        }
        catch (OperationCanceledException) when (ended.IsCancellationRequested)
        {
            context.Abort();
        }
    }

    /// <summary>Sends one JSON object per line: the stored events, and with <c>follow=true</c> also new ones as they occur.</summary>
    private async Task EventsAsync(HttpContext context)
    {
        string? from = context.Request.Query["since"];
        long since = 0;
        if (!string.IsNullOrEmpty(from) && !long.TryParse(from, NumberStyles.None, CultureInfo.InvariantCulture, out since))
        {
            throw new RefusedException(ErrorCode.InvalidArgument, "since is not the sequence number of an event");
        }

        bool follow = context.Flag("follow");
        context.Response.ContentType = "application/x-ndjson";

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
