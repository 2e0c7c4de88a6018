using Kcore.Daemon.Catalog;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Operations.Alerts;

/// <summary>Turns findings into incidents, for the alerts whose sender is this node. Without an alert, it only waits for one.</summary>
internal sealed class AlertReview(LocalNode self, ICatalog catalog, AlertStore store, AllFindings findings, TimeProvider time, ILogger logger)
    : HostReconciler("the incidents of alerts", time, logger)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    private Dictionary<Alert, AlertRules> _rules = [];

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        if (!store.IsUsed(read.Read(catalog.Current, store.IsUsed)) && _rules.Count == 0)
        {
            return;
        }

        read.Within(Interval);
        CatalogSnapshot now = read.Read(catalog.Current, s => s.Gossip.Members.Members.Count(m => m.IsActive));
        _rules = store.Current.Alerts.Where(a => store.SenderOf(a)?.Id == self.Id)
            .ToDictionary(a => a, a => _rules.GetValueOrDefault(a) ?? new AlertRules(a, AlertStore.NewId));
        var situation = new AlertSituation(
            _rules.Count == 0 ? new FindingReport([], [], []) : findings.ReadShared(),
            [.. now.Members.Where(m => m.Status != MemberStatus.Left)],
            Now,
            Time.GetUtcNow());
        foreach ((Alert alert, AlertRules rules) in _rules)
        {
            await store.UpdateAsync(alert, incidents => rules.Review(situation, incidents), token);
        }

        store.Sending.Replace([.. _rules.Where(r => r.Value.IsSettled(situation)).Select(r => r.Key)]);
        await store.PruneAsync(situation.Clock, token);
    }
}
