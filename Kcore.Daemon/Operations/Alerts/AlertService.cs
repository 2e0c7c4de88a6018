using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;

namespace Kcore.Daemon.Operations.Alerts;

/// <summary>Creates, lists, tests and deletes alerts.</summary>
internal sealed class AlertService(
    LocalNode self, AlertStore store, AlertDelivery delivery, Webhook webhook, EventLog events, TimeProvider time)
{
    /// <summary>Each alert has an outbox in the catalog, which all nodes keep in memory.</summary>
    private const int AlertsMax = 8;

    public ImmutableArray<AlertSummary> List() =>
    [
        .. from alert in store.Current.Alerts
           let incidents = store.Current.Incidents[alert.Id]
           select new AlertSummary(
               alert.Spec.Name,
               ShownUrl.OfReceiver(alert.Spec.To),
               alert.Spec.Heartbeat is { } heartbeat ? ShownUrl.OfReceiver(heartbeat) : null,
               store.SenderOf(alert)?.Name,
               incidents.Count(i => i is { Ended: null, Finding.Nature: null }),
               incidents.Sum(i => i.Waiting))
           {
               Format = AlertRequest.RecipientsOf(alert.Spec.To) is null ? AlertFormat.Of(alert.Spec).Name : "mail",
               Failure = delivery.FailureOf(alert)?.ForAdmin,
           },
    ];

    /// <summary>A repeated request sends the test message again, so that a user can test each node.</summary>
    public async Task<ChangeReceipt> CreateAsync(CreateAlertRequest request, CancellationToken token)
    {
        var alert = new Alert(AlertStore.NewId(), AlertRequest.Check(request), self.Name);
        string name = alert.Spec.Name, to = ShownUrl.OfReceiver(alert.Spec.To);
        Alert? present = Find(name);
        if (present is not null && request.Format is null)
        {
            // The URL selects the format only for a new alert.
            alert = alert with { Spec = alert.Spec with { Format = present.Spec.Format } };
        }

        if (present is not null && present.Spec != alert.Spec)
        {
            throw Errors.Exists($"alert '{name}' exists already, with other settings", Remedy.Run($"kctl delete alert {name}"));
        }

        if (present is null && store.Current.Alerts.Length >= AlertsMax)
        {
            throw Errors.Exhausted($"a cluster can have at most {AlertsMax} alerts", Remedy.ListAlerts);
        }

        string note = await SendTestAsync(alert, token);
        if (present is null)
        {
            await store.SetAsync(name, alert, token);
            events.Add(EventTypes.AlertCreated, $"alert '{name}' sends to {to}", self.Id.ToString());
        }

        return new ChangeReceipt(present is null ? "created" : "unchanged", "Alert", name, self.Name) { Warnings = [note] };
    }

    /// <exception cref="RefusedException">NotFound, or FailedPrecondition if the receiver does not accept the message.</exception>
    public async Task<ChangeReceipt> TestAsync(string name, CancellationToken token)
    {
        Alert alert = Existing(name);
        return new ChangeReceipt("tested", "Alert", alert.Spec.Name, self.Name) { Warnings = [await SendTestAsync(alert, token)] };
    }

    /// <returns>A note that tells the user what to check.</returns>
    private async Task<string> SendTestAsync(Alert alert, CancellationToken token)
    {
        if (alert.Spec.Heartbeat is { } url && await webhook.GetAsync(new Uri(url), token) is { } cause)
        {
            throw Errors.Precondition($"node {self.Name} cannot send the heartbeat to {ShownUrl.OfReceiver(url)}: {cause.ForAdmin}");
        }

        if (await delivery.SendAsync(alert, AlertMessage.Test(alert.Id, alert.Spec.Name, self.Name, time.GetUtcNow()), token) is { } failure)
        {
            throw Errors.Precondition(
                $"node {self.Name} cannot send the test message to {ShownUrl.OfReceiver(alert.Spec.To)}: {failure.ForAdmin}",
                failure.Reason == Sendmail.Missing ? Remedy.Run("apt-get install msmtp-mta") : null,
                failure.IsAboutContent ? [$"the format was {AlertFormat.Of(alert.Spec).Name}; --format selects another one", "nothing was changed"]
                    : ["nothing was changed"]);
        }

        string to = ShownUrl.OfReceiver(alert.Spec.To);
        return AlertRequest.RecipientsOf(to) is null
            ? $"a test message was sent to {to} in the format {AlertFormat.Of(alert.Spec).Name}; check that it is shown"
            : $"a test message to {to} was handed to sendmail; check that it arrives";
    }

    public async Task<ChangeReceipt> DeleteAsync(string text, CancellationToken token)
    {
        string name = Existing(text).Spec.Name;
        await store.SetAsync(name, null, token);
        events.Add(EventTypes.AlertDeleted, $"alert '{name}' deleted", self.Id.ToString());
        return new ChangeReceipt("deleted", "Alert", name, self.Name);
    }

    private Alert Existing(string name) =>
        Find(name.Trim())
            ?? throw Errors.NotFound($"alert '{name.Trim()}' does not exist", Remedy.ListAlerts);

    private Alert? Find(string name) => store.Current.Alerts.FirstOrDefault(a => a.Spec.Name == name);
}
