using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Storage.Events;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using static Kcore.Daemon.Api.ApiMessage;

namespace Kcore.Daemon.Api.Alerts;

/// <summary>Creates, lists and deletes alerts.</summary>
internal sealed class AlertEndpoints(LocalNode self, AlertStore store, AlertDelivery delivery, Webhook webhook, EventLog events, TimeProvider time)
    : IApiEndpoints
{
    /// <summary>Each alert has an outbox in the catalog, which all nodes keep in memory.</summary>
    private const int AlertsMax = 8;

    public void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet(Routes.Alerts, context => Reply(context, List(store.Current), ApiJson.Default.ImmutableArrayAlertSummary));
        routes.MapPost(Routes.Alerts, Serve(ApiJson.Default.CreateAlertRequest, ApiJson.Default.ChangeReceipt, (_, body, token) => CreateAsync(body, token)));
        routes.MapDelete(Routes.Alerts + "/{name}", Serve(ApiJson.Default.ChangeReceipt, (context, token) => DeleteAsync(Value(context, "name"), token)));
    }

    private ImmutableArray<AlertSummary> List(AlertSettings now) =>
    [
        .. now.Alerts.Select(alert => new AlertSummary(
            alert.Spec.Name,
            AlertRequest.Redacted(alert.Spec.To),
            alert.Spec.Heartbeat is { } heartbeat ? AlertRequest.Redacted(heartbeat) : null,
            store.SenderOf(alert)?.Name,
            now.Incidents[alert.Id].Count(i => i.Ended is null),
            now.Incidents[alert.Id].Sum(i => i.Waiting))),
    ];

    /// <summary>A repeated request sends the test message again, so that a user can test each node.</summary>
    private async Task<ChangeReceipt> CreateAsync(CreateAlertRequest request, CancellationToken token)
    {
        var alert = new Alert(AlertStore.NewId(), AlertRequest.Check(request), self.Name);
        string name = alert.Spec.Name, to = AlertRequest.Redacted(alert.Spec.To);
        Alert? present = Find(name);
        if (present is not null && present.Spec != alert.Spec)
        {
            throw new RefusedException(ErrorCode.AlreadyExists, $"alert '{name}' exists already, with other settings", next: $"kctl delete alert {name}");
        }

        if (present is null && store.Current.Alerts.Length >= AlertsMax)
        {
            throw new RefusedException(ErrorCode.ResourceExhausted, $"a cluster can have at most {AlertsMax} alerts", next: "kctl get alerts");
        }

        await TestAsync(alert, token);
        if (present is null)
        {
            await store.SetAsync(name, alert, token);
            events.Add("AlertCreated", $"alert '{name}' sends to {to}", self.Id.ToString());
        }

        return new ChangeReceipt(present is null ? "created" : "unchanged", "Alert", name, self.Name) { Warnings = [$"a test message was sent to {to}"] };
    }

    private async Task TestAsync(Alert alert, CancellationToken token)
    {
        if (alert.Spec.Heartbeat is { } url && await webhook.GetAsync(new Uri(url), token) is { } cause)
        {
            throw new RefusedException(ErrorCode.FailedPrecondition, $"node {self.Name} cannot send the heartbeat to {AlertRequest.Redacted(url)}: {cause}");
        }

        if (await delivery.SendAsync(alert, AlertMessage.Test(alert.Id, alert.Spec.Name, self.Name, time.GetUtcNow()), token) is { } failure)
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition,
                $"node {self.Name} cannot send the test message to {AlertRequest.Redacted(alert.Spec.To)}: {failure}",
                ["nothing was changed"],
                failure == Sendmail.Missing ? "apt-get install msmtp-mta" : null);
        }
    }

    private async Task<ChangeReceipt> DeleteAsync(string text, CancellationToken token)
    {
        string name = Find(text.Trim())?.Spec.Name
            ?? throw new RefusedException(ErrorCode.NotFound, $"alert '{text.Trim()}' does not exist", next: "kctl get alerts");
        await store.SetAsync(name, null, token);
        events.Add("AlertDeleted", $"alert '{name}' deleted", self.Id.ToString());
        return new ChangeReceipt("deleted", "Alert", name, self.Name);
    }

    private Alert? Find(string name) => store.Current.Alerts.FirstOrDefault(a => a.Spec.Name == name);
}
