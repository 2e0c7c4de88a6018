using System.Collections.Concurrent;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Api.Alerts;

/// <param name="Incident">The incident whose message is due. Null for a heartbeat.</param>
internal sealed record DeliveryStep(Alert Alert, Incident? Incident);

/// <summary>Sends waiting messages and heartbeats. Each receiver gets its messages in order, and no receiver waits for another one.</summary>
internal sealed class AlertDelivery(LocalNode self, AlertStore store, Webhook webhook, Sendmail sendmail, TimeProvider time, ILogger logger)
    : Upkeep<DeliveryStep>("alerts", time, logger)
{
    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromMinutes(1);

    /// <summary>When the following heartbeat is due, by the name of the alert.</summary>
    private readonly ConcurrentDictionary<string, TimeSpan> _heartbeats = new(StringComparer.Ordinal);

    public override IEnumerable<Finding> Findings => base.Findings.Select(f => f with { Check = "alerts", Next = "kctl get alerts" }).Concat(
        from alert in store.Current.Alerts
        where AlertRequest.RecipientsOf(alert.Spec.To) is not null && !Sendmail.IsInstalled
        select new Finding("alerts", Severity.Warning, $"{Sendmail.Missing}, so it could not send alert '{alert.Spec.Name}'", "apt-get install msmtp-mta"));

    protected override int AtOnce => int.MaxValue;

    /// <summary>Chat services limit the rate of their webhooks.</summary>
    protected override TimeSpan Settling => TimeSpan.FromSeconds(1);

    /// <summary>Returns why the receiver has not accepted the message, or null.</summary>
    public Task<string?> SendAsync(Alert alert, AlertMessage message, CancellationToken token) => AlertRequest.RecipientsOf(alert.Spec.To) is { } recipients
        ? sendmail.SendAsync(message.ToMail(recipients), token)
        : webhook.PostAsync(new Uri(alert.Spec.To), message, alert.Spec.Plain == true, token);

    protected override IEnumerable<DeliveryStep> Due(Watch read)
    {
        // Each review replaces this snapshot, so new incidents and due heartbeats need no signal of their own.
        foreach (Alert alert in read.Read(store.Sending).Where(a => store.Current.Alerts.Contains(a)))
        {
            if (AlertRules.FirstWaiting(store.Current.Incidents[alert.Id]) is { } incident)
            {
                yield return new DeliveryStep(alert, incident);
            }

            if (alert.Spec.Heartbeat is not null && Now >= _heartbeats.GetValueOrDefault(alert.Spec.Name))
            {
                yield return new DeliveryStep(alert, null);
            }
        }
    }

    protected override object KeyOf(DeliveryStep step) => (step.Alert.Id, step.Incident is null);

    protected override Task<StepFailure?> DoAsync(DeliveryStep step, CancellationToken token) =>
        step.Incident is { } incident ? DeliverAsync(step.Alert, incident, token) : BeatAsync(step.Alert, token);

    private async Task<StepFailure?> DeliverAsync(Alert alert, Incident incident, CancellationToken token)
    {
        if (await SendAsync(alert, AlertMessage.Of(incident, alert.Spec.Name, self.Name), token) is { } failure)
        {
            return new StepFailure($"{alert.Undeliverable()} to {AlertRequest.Redacted(alert.Spec.To)}: {failure}");
        }

        await store.UpdateAsync(alert, all => all.Where(i => i.Id == incident.Id).Select(i => i with { Delivered = incident.Delivered + 1 }), token);
        return null;
    }

    private async Task<StepFailure?> BeatAsync(Alert alert, CancellationToken token)
    {
        if (await webhook.GetAsync(new Uri(alert.Spec.Heartbeat!), token) is { } failure)
        {
            return new StepFailure($"the heartbeat of alert '{alert.Spec.Name}' fails: {failure}");
        }

        _heartbeats[alert.Spec.Name] = Now + HeartbeatInterval;
        return null;
    }
}
