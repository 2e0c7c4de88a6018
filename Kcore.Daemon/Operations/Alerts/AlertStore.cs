using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Alerts;

/// <summary>Reads and writes the <see cref="AlertSettings"/> in the catalog.</summary>
internal sealed class AlertStore(LocalNode self, ClusterLoop cluster, CatalogHub catalog) : IDisposable
{
    // Serializes the changes of this node. Otherwise the end of an incident could undo its delivery.
    private readonly SemaphoreSlim _turn = new(1, 1);
    private AlertSettings? _parsed;

    /// <summary>The alerts for which this node may send now. <see cref="AlertReview"/> is the only writer.</summary>
    public Published<IReadOnlyList<Alert>> Sending { get; } = new([]);

    public AlertSettings Current
    {
        get
        {
            ImmutableSortedDictionary<string, SettingFact> settings = catalog.Current.Current.View.Settings;
            return _parsed is { } parsed && ReferenceEquals(parsed.Source, settings) ? parsed : _parsed = new AlertSettings(settings);
        }
    }

    public static string NewId() => Guid.NewGuid().ToString("N");

    public Member? SenderOf(Alert alert)
    {
        CatalogSnapshot now = catalog.Current.Current;
        Member[] known = [.. now.Gossip.Members.Members.Where(m => now.View.Nodes.ContainsKey(m.Id))];

        // A node whose drive has failed may be unable to send the alert about it.
        return AlertRules.SenderOf(alert, known.Where(m => FailedDrives.Of(m.Id, now) is null))
            ?? AlertRules.SenderOf(alert, known);
    }

    /// <summary>Whether an alert exists, or this node has facts of a deleted one.</summary>
    public bool IsUsed(CatalogSnapshot now) => now.View.Settings.Values.Concat(Own(now)).Any(AlertSettings.IsUsed);

    /// <param name="alert">Null deletes the alert.</param>
    public async Task SetAsync(string name, Alert? alert, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        await ClusterSetting.SetAsync(self, cluster, catalog, AlertSettings.NameOf(name), alert is null ? "" : AlertSettings.ValueOf(alert), token);
    }

    /// <summary>Stores the incidents that a function derives from the present ones. Returns when the catalog shows them.</summary>
    public async Task UpdateAsync(Alert alert, Func<Incident[], IEnumerable<Incident>> change, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        Incident[] present = [.. Current.Incidents[alert.Id]];
        var stamp = new ClaimStamp(catalog.Current.Current.View.ClaimCounter + 1, self.Id, 0);
        SettingFact[] facts = [.. change(present).Select(i => new SettingFact(AlertSettings.NameOf(i), AlertSettings.ValueOf(i), stamp))];
        await PutAsync([.. facts.Select(FactCodec.Publish)], token);
        await catalog.Current.WhenAsync(now => facts.All(f => now.View.Settings.GetValueOrDefault(f.Name)?.Stamp.CompareTo(stamp) >= 0), token);
    }

    public async Task PruneAsync(DateTimeOffset clock, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        CatalogSnapshot now = catalog.Current.Current;
        IEnumerable<SettingFact> others = now.View.Origins.Where(o => o.Key != self.Id).SelectMany(o => o.Value.Others.OfType<SettingFact>());
        await PutAsync([.. Current.Obsolete(Own(now), others, clock).Select(FactCodec.Withdraw)], token);
    }

    public void Dispose() => _turn.Dispose();

    private IEnumerable<SettingFact> Own(CatalogSnapshot now) => now.View.Origins.GetValueOrDefault(self.Id)?.Others.OfType<SettingFact>() ?? [];

    private async Task PutAsync(ImmutableArray<LocalWrite> writes, CancellationToken token)
    {
        try
        {
            await (writes.IsEmpty ? Task.CompletedTask : cluster.PutAsync(writes, token));
        }
        catch (StorageException)
        {
            // A full disk must be reported too. Gossip publishes the facts anyway, and retries the write.
        }
    }
}
