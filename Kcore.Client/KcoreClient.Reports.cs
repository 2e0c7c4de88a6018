using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Client;

// Reports, events, alerts and tasks.
public sealed partial class KcoreClient
{
    public Reply<VersionInfo> GetVersion() => Get(Routes.Version, Json.VersionInfo);

    public Reply<StatusReport> GetStatus() => Get(Routes.Status, Json.StatusReport);

    public Reply<ChangeReceipt> AcknowledgeWarning(string id) => Post(Paths.Named("/v1/acknowledgements", id), []);

    public Reply<ChangeReceipt> UnacknowledgeWarning(string id) => Delete(Paths.Named("/v1/acknowledgements", id));

    public Reply<DoctorReport> GetDoctor() => Get(Routes.Doctor, Json.DoctorReport);

    public Reply<PlanReport> GetPlan() => Get(Routes.Plan, Json.PlanReport);

    public Reply<UsageReport> GetUsage(bool all = false) => Get(Routes.Usage.With("all", all), Json.UsageReport);

    public void StreamEvents(string? since, bool follow, Action<Reply<EventInfo>> onEvent, string? targetNode = null) => Connection.Lines(
        HttpMethod.Get,
        Routes.Events.With("since", since).With("follow", follow).With("targetNode", targetNode),
        null,
        TimeoutOf(follow),
        line => onEvent(Reply.Of(line, Json.EventInfo)));

    public Reply<EventReport> ListEvents(bool all = false, int? limit = null, string? vm = null, string? targetNode = null, bool brief = false) =>
        Get(Routes.RecentEvents.With("all", all).With("limit", limit).With("brief", brief).With("vm", vm).With("targetNode", targetNode), Json.EventReport);

    public Reply<TraceReport> Trace(string from, string to, bool ipv6 = false) =>
        Get(Routes.Trace.With("from", from).With("to", to).With("ipv6", ipv6), Json.TraceReport);

    public Reply<TimelineReport> GetTimeline(int? limit = null, string? vm = null, string? user = null) =>
        Get(Routes.Timeline.With("limit", limit).With("vm", vm).With("user", user), Json.TimelineReport);

    public Reply<ImmutableArray<AlertSummary>> ListAlerts() => List(Routes.Alerts, Json.ImmutableArrayAlertSummary);

    public Reply<ChangeReceipt> CreateAlert(CreateAlertRequest request) => Post(Routes.Alerts, Body(request, Json.CreateAlertRequest));

    public Reply<ChangeReceipt> TestAlert(string name) => Post(Paths.Named(Routes.Alerts, name) + Routes.Test, []);

    public Reply<ChangeReceipt> DeleteAlert(string name) => Delete(Paths.Named(Routes.Alerts, name));

    public Reply<TaskReport> ListTasks() => Get(Routes.Tasks, Json.TaskReport);

    public Reply<TransferReport> ListTransfers() => Get(Routes.OpenTransfers, Json.TransferReport);

    public void FollowTask(string id, Action<Reply<VmProgress>> onLine) =>
        Connection.Lines(HttpMethod.Get, Paths.Task(id), null, Timeout.InfiniteTimeSpan, line => onLine(ProgressOf(line)));

    public Reply<TaskInfo> CancelTask(string id) => Delete(Paths.Task(id), Json.TaskInfo);
}
