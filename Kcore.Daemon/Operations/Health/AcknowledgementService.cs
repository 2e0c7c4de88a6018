using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Writes the <see cref="Acknowledgements"/>: for users, and when they expire.</summary>
internal sealed class AcknowledgementService(
    LocalNode self, ClusterLoop cluster, CatalogHub catalog, AllFindings findings, EventLog events, TimeProvider time, ILogger logger)
    : HostReconciler("the acknowledged warnings", time, logger), IDisposable
{
    private const string Kind = "Warning";

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);

    private readonly AcknowledgementExpiry _expiry = new();
    private readonly SemaphoreSlim _turn = new(1, 1);

    private Acknowledgements Stored => new(catalog.Current.Current.View);

    public async Task<ChangeReceipt> AcknowledgeAsync(string id, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        FindingGroup group = Existing(id);
        if (group.Summary.Category == FindingSummary.Acknowledged)
        {
            return new ChangeReceipt("unchanged", Kind, id, self.Name);
        }

        if (group.Summary.Category != FindingSummary.Warning)
        {
            string why = group.Summary.Category == FindingSummary.Failure ? "is a failure" : "ends by itself";
            throw Errors.Precondition($"only a warning can be acknowledged, and '{id}' {why}", group.Summary.Action);
        }

        string user = EventActors.Current?.Name ?? "an unknown user";
        string value = new Acknowledgement(id, FindingMarks.Joined(group.Marks), user, Time.GetUtcNow(), self.Name).ToValue();
        if (Encoding.UTF8.GetByteCount(value) > SettingFact.ValueBytesMax)
        {
            throw Errors.Exhausted($"'{id}' has too many findings to be acknowledged", group.Summary.Action);
        }

        string setting = Stored.SettingFor(id) ?? throw Errors.Exhausted(
            $"at most {Acknowledgements.Capacity} warnings can be acknowledged", Remedy.ShowStatus);
        await ClusterSetting.SetAsync(self, cluster, catalog, setting, value, token);
        events.Add(EventTypes.WarningAcknowledged, $"acknowledged: {group.Summary.Title}", details: [("id", id)]);
        return new ChangeReceipt("acknowledged", Kind, id, self.Name);
    }

    public async Task<ChangeReceipt> UndoAsync(string id, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        string[] settings = [.. Stored.SettingsOf(id)];
        if (settings is [])
        {
            return new ChangeReceipt("unchanged", Kind, Existing(id).Summary.Id, self.Name);
        }

        foreach (string setting in settings)
        {
            await ClusterSetting.SetAsync(self, cluster, catalog, setting, "", token);
        }

        events.Add(EventTypes.WarningUnacknowledged, $"warning '{id}' is no longer acknowledged", details: [("id", id)]);
        return new ChangeReceipt("unacknowledged", Kind, id, self.Name);
    }

    public void Dispose() => _turn.Dispose();

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        read.Within(Interval);
        using Turn turn = await Turn.TakeAsync(_turn, token);
        foreach ((string setting, string value) in _expiry.Next(catalog.Current.Current, self.Id, () => findings.Read().All, Now))
        {
            await ClusterSetting.SetAsync(self, cluster, catalog, setting, value, token);
        }
    }

    private FindingGroup Existing(string id) => findings.Read().Groups.FirstOrDefault(group => group.Summary.Id == id)
        ?? throw Errors.NotFound($"there is no finding '{id}'", Remedy.ShowStatus);
}
