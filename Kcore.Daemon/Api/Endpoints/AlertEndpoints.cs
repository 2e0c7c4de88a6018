using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Operations.Alerts;
using Kcore.Daemon.Requests;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes of alerts.</summary>
internal sealed class AlertEndpoints(AlertService alerts) : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<ImmutableArray<AlertSummary>>(Admin, "/v1/alerts", "listAlerts", "Lists the receivers of alerts.")
            .Answers(_ => alerts.List()),
        Post<CreateAlertRequest, ChangeReceipt>(Admin, "/v1/alerts", "createAlert",
            "Creates a receiver of alerts, and sends it a test message. Without `format`, the URL selects the format.")
            .Answers((call, request) => alerts.CreateAsync(request, call.Token)),
        Post<ChangeReceipt>(Admin, "/v1/alerts/{name}/test", "testAlert", "Sends a test message from the serving node to a receiver of alerts.")
            .Answers(call => alerts.TestAsync(call.Name, call.Token)),
        Delete<ChangeReceipt>(Admin, "/v1/alerts/{name}", "deleteAlert", "Deletes a receiver of alerts.")
            .Answers(call => alerts.DeleteAsync(call.Name, call.Token)),
    ];
}
