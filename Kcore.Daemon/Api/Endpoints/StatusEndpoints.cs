using System.Collections.Immutable;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Operations.Metrics;
using Kcore.Daemon.Operations.Networks;
using Kcore.Daemon.Operations.Reports;
using Kcore.Daemon.Operations.Usage;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Transfers.Programs;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes for the state of the cluster: status, findings, plan, metrics and usage.</summary>
internal sealed class StatusEndpoints(
    LocalNode self, StatusReports status, AllFindings findings, PlanReports plans, DoctorReports doctor, NodeMetrics metrics, UsageReports usage,
    UsageHistory history, AcknowledgementService acknowledgements, TargetNode target, IHostApplicationLifetime daemon) : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<VersionInfo>(Viewer, "/v1/version", "getVersion", "Returns version and name of this node.")
            .Answers(_ => new VersionInfo(self.Version, self.Name) { Runtime = ProgramVersion.Runtime }).Shows(Shown.All),
        Get<JsonObject>(Viewer, "/v1/openapi.json", "getOpenApi", "Returns this description.")
            .Writes(call => DescribeAsync(call.Http)).Shows(Shown.All),
        Get<StatusReport>(Viewer, "/v1/status", "getStatus", "Returns this node's view of cluster, log and data plane.")
            .Answers(_ => status.Report()).Shows(Shown.Status),
        Get<ImmutableArray<FindingInfo>>(Viewer, "/v1/findings", "listFindings", "Lists the findings of all nodes, one for each cause.")
            .Answers(_ => findings.Read().Causes).Shows(Shown.Findings),
        Post<ChangeReceipt>(Admin, "/v1/acknowledgements/{id}", "acknowledgeWarning",
            "Acknowledges a warning in the `summary` of the status for the whole cluster, until it changes.")
            .Answers(call => acknowledgements.AcknowledgeAsync(call.Value("id"), call.Token)),
        Delete<ChangeReceipt>(Admin, "/v1/acknowledgements/{id}", "unacknowledgeWarning", "Shows an acknowledged warning again.")
            .Answers(call => acknowledgements.UndoAsync(call.Value("id"), call.Token)),
        Get<DoctorReport>(Viewer, "/v1/doctor", "getDoctor", "Runs every check.")
            .Answers(call => doctor.ReportAsync(call.Token)).Shows(Shown.Doctor),
        Get<PlanReport>(ViewerOfAll, "/v1/plan", "getPlan", "Tells what the next pass over the kernel would change.")
            .Answers(call => plans.ReportAsync(call.Token)).Shows(Shown.All),
        Get<string>(Viewer, "/v1/digest?not", "getDigest", "Returns the digest of the catalog. With `not`, it waits up to 30 s for another value.")
            .Writes(call => DigestAsync(call.Http)).Shows(Shown.All),
        Get<string>(ViewerOfAll, "/metrics", "getMetrics", "Returns metrics in the text format of Prometheus.")
            .Writes(call => MetricsServer.WriteAsync(call.Http, metrics.Page())).Shows(Shown.All),
        Get<UsageReport>(Viewer, "/v1/usage?all!", "getUsage", "Returns CPU, memory, disk and traffic of this node or all nodes, with guests.")
            .Answers(call => call.Flag("all") ? usage.AllAsync(call.Caller, call.Token) : usage.OwnAsync(call.Token))
            .Shows(Shown.Usage),
        Get<UsageSeries>(Viewer, "/v1/usage/history?guest&range&targetNode", "getUsageHistory",
            "Returns the figures of a node or guest for the last `hour`, `day` or `week`. Points are 15 s, 10 minutes or an hour apart. Day and week "
            + "cover only nodes and VMs. A point without `cpu` has no measurement.")
            .Answers(call => history.Report(call.Text("guest"), call.Query["range"])).Through(target.Named("these figures")).Shows(Shown.All),
    ];

    /// <summary>The table contains this class, so it cannot be a parameter of the constructor.</summary>
    private Task DescribeAsync(HttpContext context)
    {
        context.Response.ContentType = "application/json";
        JsonObject description = OpenApiDocument.Create(context.RequestServices.GetRequiredService<RouteTable>().All, self.Version);
        return context.Response.WriteAsync(description.ToJsonString(), context.RequestAborted);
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
}
