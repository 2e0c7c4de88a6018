using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>Decides when incidents begin, change and end. Pure: the caller passes the time, and records the results.</summary>
internal sealed class IncidentRules
{
    /// <summary>A failure becomes an incident after this time, and ends when it has been gone as long.</summary>
    public static readonly TimeSpan Lasting = TimeSpan.FromSeconds(15);

    private const int OpenMax = 50, RecordsMax = 6, LinesMax = 20, ObjectsMax = 100;

    private readonly HoldingSince<string> _present = new();
    private readonly HoldingSince<(string Cause, DateTimeOffset Since)> _absent = new();

    /// <summary>Call this when another node is the recorder.</summary>
    public void Reset()
    {
        _present.Clear();
        _absent.Clear();
    }

    /// <param name="open">The incidents that have no end in the timeline.</param>
    /// <param name="now">Monotonic time.</param>
    public List<(EventType Type, RecordedIncident Incident)> Next(
        FindingReport findings, IReadOnlyCollection<RecordedIncident> open, TimeSpan now, DateTimeOffset clock)
    {
        Dictionary<string, RecordedIncident> seen = findings.Groups.SelectMany(group => IncidentsOf(group, clock))
            .DistinctBy(incident => incident.Cause).ToDictionary(incident => incident.Cause);

        // A finding that has become the consequence of another one has not ended.
        HashSet<string> lasting = [.. findings.All.Where(Counts).Select(CauseOf)];
        _present.Update(seen.Keys.Except(open.Select(incident => incident.Cause)), now);
        _absent.Update(open.Where(known => !lasting.Contains(known.Cause)).Select(known => (known.Cause, known.Since)), now);

        List<(EventType, RecordedIncident)> changes = [];
        foreach (RecordedIncident incident in open)
        {
            if (_absent.IsFor((incident.Cause, incident.Since), Lasting, now))
            {
                changes.Add((EventTypes.IncidentEnded, incident with { Until = clock - Lasting }));
            }
            else if (incident.Records.Length < RecordsMax && seen.TryGetValue(incident.Cause, out RecordedIncident? present))
            {
                RecordedIncident grown = Grown(incident, present);
                if (grown.Consequences.Length > incident.Consequences.Length)
                {
                    changes.Add((EventTypes.IncidentChanged, grown));
                }
            }
        }

        IEnumerable<RecordedIncident> fresh =
            from incident in seen.Values
            let delay = incident.IsPlanned ? TimeSpan.Zero : Lasting
            where _present.IsFor(incident.Cause, delay, now)
            select incident with { Since = clock - delay };
        changes.AddRange(fresh.Take(OpenMax - open.Count).Select(incident => (EventTypes.IncidentBegan, incident)));
        return changes;
    }

    private static bool Counts(FindingInfo finding) =>
        finding.Is(FindingKinds.NodeRebooting) || finding is { Severity: FindingInfos.Failure, Nature: null };

    /// <summary>Each lost node is an incident of its own, because one can stay dead for weeks.</summary>
    private static string CauseOf(FindingInfo finding) =>
        LostNodes.IsLoss(finding) ? $"{FindingTitles.IdOf(finding)}@{finding.Object}" : FindingTitles.IdOf(finding);

    private static IEnumerable<RecordedIncident> IncidentsOf(FindingGroup shown, DateTimeOffset clock)
    {
        ImmutableArray<AffectedVm> vms = [.. (shown.Summary.Vms ?? []).Concat(shown.Following.SelectMany(f => f.Vms ?? []))];
        IEnumerable<string> lines = (shown.Summary.Consequences ?? []).Select(following => following.Title)
            .Concat(vms.Where(VmFates.IsFate).Select(vm => vm.Text!));
        return
            from finding in shown.Own.Where(Counts)
            group finding by CauseOf(finding) into same
            let first = same.First()
            let title = LostNodes.IsLoss(first) ? FindingTitles.TitleOf([first], "") : shown.Summary.Title
            let lost = first.Is(FindingKinds.QuorumLost) ? shown.Following.Where(LostNodes.IsLoss) : []
            let objects = same.Concat(lost).SelectMany(ObjectsOf).Concat(vms.Select(vm => $"vm/{vm.Name}"))
            select new RecordedIncident(same.Key, clock, title, first.Is(FindingKinds.NodeRebooting))
            {
                Objects = [.. objects.Distinct().Take(ObjectsMax)],
                Consequences = [.. lines.Distinct().Take(LinesMax)],
            };
    }

    private static IEnumerable<string> ObjectsOf(FindingInfo finding) =>
        new[] { finding.Object, finding.Node is null ? null : FindingKey.ObjectOfNode(finding.Node) }.OfType<string>();

    private static RecordedIncident Grown(RecordedIncident known, RecordedIncident present) => known with
    {
        Objects = [.. known.Objects.Union(present.Objects).Take(ObjectsMax)],
        Consequences = [.. known.Consequences.Union(present.Consequences.Append(present.Title)).Except([known.Title]).Take(LinesMax)],
    };
}
