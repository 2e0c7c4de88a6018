using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>Records the incidents of the whole cluster, if this node is the first keeper of the timeline.</summary>
internal sealed class IncidentLoop(
    LocalNode self, ICatalog catalog, AllFindings findings, TimelineStore store, EventLog events, TimeProvider time, ILogger logger)
    : HostReconciler("the incidents of the timeline", time, logger)
{
    private const int RecordsRead = 1000;

    private static readonly TimeSpan Pace = TimeSpan.FromSeconds(5);

    private readonly IncidentRules _rules = new();
    private (object? Written, RecordedIncident[] Open) _known = (null, []);
    private object? _recordedAt;

    protected override Task CheckAsync(Watch read, CancellationToken token)
    {
        read.Within(Pace);
        if (!IsRecorder(catalog.Current.Current) || !TryReadOpen())
        {
            _rules.Reset();
            return Task.CompletedTask;
        }

        // The rules would repeat a change that the store does not have yet.
        if (_known.Written == _recordedAt)
        {
            return Task.CompletedTask;
        }

        foreach ((EventType type, RecordedIncident incident) in _rules.Next(findings.ReadShared(), _known.Open, Now, Time.GetUtcNow()))
        {
            events.Add(type, incident.Title, details: incident.Details);
            _recordedAt = _known.Written;
        }

        return Task.CompletedTask;
    }

    /// <summary>A node that misses most others is probably cut off itself, and they record that.</summary>
    private bool IsRecorder(CatalogSnapshot now) =>
        TimelineKeepers.Of(now) is [var first, ..] && first == self.Id
        && 2 * now.Members.Count(m => m.Status == MemberStatus.Alive) >= now.Members.Count(m => m.Status != MemberStatus.Left);

    private bool TryReadOpen()
    {
        object written = store.Written.Current;
        try
        {
            if (written != _known.Written)
            {
                _known = (written, [.. RecordedIncident.In(store.LastOfIncidents(RecordsRead)).Where(incident => incident.Until is null)]);
            }

            return true;
        }
        catch (StorageException)
        {
            // A disk that fails has findings of its own.
            return false;
        }
    }
}
