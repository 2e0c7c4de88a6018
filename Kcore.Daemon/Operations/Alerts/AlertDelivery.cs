using System.Collections.Concurrent;
using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Operations.Alerts;

/// <param name="Incident">The incident whose message is due. Null for a heartbeat.</param>
internal sealed record DeliveryStep(Alert Alert, Incident? Incident);

/// <summary>Sends waiting messages and heartbeats. Each receiver gets its messages in order, and no receiver waits for another one.</summary>
internal sealed class AlertDelivery(LocalNode self, AlertStore store, Webhook webhook, Sendmail sendmail, TimeProvider time, ILogger logger)
    : Reconciler<DeliveryStep>("alerts", time, logger)
{
    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromMinutes(1);

    /// <summary>A shorter failure is no finding.</summary>
    private static readonly TimeSpan Lasting = TimeSpan.FromSeconds(15);

    /// <summary>When the following heartbeat is due, by the name of the alert.</summary>
    private readonly ConcurrentDictionary<string, TimeSpan> _heartbeats = new(StringComparer.Ordinal);

    /// <summary>The messages and the heartbeats that fail at present, by the id of their alert.</summary>
    private readonly ConcurrentDictionary<(string Alert, bool IsHeartbeat), Trouble> _troubles = [];

    public override IEnumerable<Finding> Findings => store.Current.Alerts.SelectMany(FindingsOf);

    protected override int AtOnce => int.MaxValue;

    /// <summary>Chat services limit the rate of their webhooks.</summary>
    protected override TimeSpan Settling => TimeSpan.FromSeconds(1);

    /// <summary>Returns why this node cannot deliver the messages of an alert now, or null.</summary>
    public DeliveryFailure? FailureOf(Alert alert) => _troubles.GetValueOrDefault((alert.Id, false))?.Failure;

    /// <summary>Returns why the receiver has not accepted the message, or null.</summary>
    public async Task<DeliveryFailure?> SendAsync(Alert alert, AlertMessage message, CancellationToken token) =>
        AlertRequest.RecipientsOf(alert.Spec.To) is not { } recipients
            ? await webhook.PostAsync(new Uri(alert.Spec.To), message, AlertFormat.Of(alert.Spec), token)
            : await sendmail.SendAsync(message.ToMail(recipients), token) is { } reason ? new DeliveryFailure(reason) : null;

    protected override IEnumerable<DeliveryStep> Plan(Watch read)
    {
        // Each review replaces this snapshot, so new incidents and due heartbeats need no signal of their own.
        foreach (Alert alert in read.Read(store.Sending).Where(a => store.Current.Alerts.Contains(a)))
        {
            Trouble? trouble = _troubles.GetValueOrDefault((alert.Id, false));
            Incident? incident = AlertRules.FirstWaiting(store.Current.Incidents[alert.Id], i => trouble?.Refusals.GetValueOrDefault(i.Id) ?? 0);
            if (incident is null)
            {
                _troubles.TryRemove((alert.Id, false), out _);
            }
            else if (!(Now < trouble?.NotBefore))
            {
                yield return new DeliveryStep(alert, incident);
            }

            // The server of the heartbeat is the only one that can still warn people if messages do not arrive.
            if (alert.Spec.Heartbeat is not null && trouble is null && Now >= _heartbeats.GetValueOrDefault(alert.Spec.Name))
            {
                yield return new DeliveryStep(alert, null);
            }
        }
    }

    protected override object KeyOf(DeliveryStep step) => (step.Alert.Id, step.Incident is null);

    protected override async Task<StepFailure?> DoAsync(DeliveryStep step, CancellationToken token)
    {
        (Alert alert, Incident? incident) = step;
        (string, bool) key = (alert.Id, incident is null);
        if (await (incident is null ? BeatAsync(alert, token) : DeliverAsync(alert, incident, token)) is not { } failure)
        {
            _troubles.TryRemove(key, out _);
            return null;
        }

        Trouble before = _troubles.GetValueOrDefault(key) ?? new Trouble(Now, failure, null, []);
        ImmutableDictionary<string, int> refusals = incident is not null && failure.IsAboutContent
            ? before.Refusals.SetItem(incident.Id, before.Refusals.GetValueOrDefault(incident.Id) + 1)
            : before.Refusals;
        _troubles[key] = new Trouble(before.Since, failure, Now + failure.RetryAfter, refusals);
        return new StepFailure(TextOf(alert, incident is null, failure));
    }

    private static string TextOf(Alert alert, bool isHeartbeat, DeliveryFailure failure) => isHeartbeat
        ? $"the heartbeat of alert '{alert.Spec.Name}' fails: {failure.Reason}"
        : $"alert '{alert.Spec.Name}' cannot be delivered to {ShownUrl.OfReceiver(alert.Spec.To)}: {failure.Reason}";

    private IEnumerable<Finding> FindingsOf(Alert alert)
    {
        foreach (bool isHeartbeat in (bool[])[false, true])
        {
            if (_troubles.GetValueOrDefault((alert.Id, isHeartbeat)) is { } trouble && Now - trouble.Since >= Lasting && store.SenderOf(alert)?.Id == self.Id)
            {
                FindingKind kind = isHeartbeat ? FindingKinds.HeartbeatFails : FindingKinds.AlertUndeliverable;
                yield return kind.For(alert.Spec.Name, TextOf(alert, isHeartbeat, trouble.Failure), Remedy.ListAlerts);
            }
        }

        if (AlertRequest.RecipientsOf(alert.Spec.To) is not null && !Sendmail.IsInstalled)
        {
            string text = $"{Sendmail.Missing}, so it could not send alert '{alert.Spec.Name}'";
            yield return FindingKinds.NoSendmail.For(alert.Spec.Name, text, Remedy.Run("apt-get install msmtp-mta"));
        }
    }

    private async Task<DeliveryFailure?> DeliverAsync(Alert alert, Incident incident, CancellationToken token)
    {
        var message = AlertMessage.Of(incident, alert.Spec.Name, self.Name);
        if (await SendAsync(alert, message, token) is { } failure
            && (!failure.IsAboutContent || await SendAsync(alert, message.Substitute(), token) is not null))
        {
            return failure;
        }

        await store.UpdateAsync(alert, all => all.Where(i => i.Id == incident.Id).Select(i => i.After(incident)), token);
        return null;
    }

    private async Task<DeliveryFailure?> BeatAsync(Alert alert, CancellationToken token)
    {
        DeliveryFailure? failure = await webhook.GetAsync(new Uri(alert.Spec.Heartbeat!), token);
        _heartbeats[alert.Spec.Name] = Now + (failure is null ? HeartbeatInterval : failure.RetryAfter ?? TimeSpan.Zero);
        return failure;
    }

    /// <param name="NotBefore">The end of the pause that the receiver has asked for.</param>
    /// <param name="Refusals">How often the receiver has refused the message of each incident.</param>
    private sealed record Trouble(TimeSpan Since, DeliveryFailure Failure, TimeSpan? NotBefore, ImmutableDictionary<string, int> Refusals);
}
