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

    private const int OpenMax = 50, SameMax = 10, RecordsMax = 6, LinesMax = 20, ObjectsMax = 100;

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
        HashSet<string> lasting = [.. findings.All.Where(Counts).Select(IncidentCauses.Of)];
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
                if (grown.Consequences.Length > incident.Consequences.Length || grown.Following.Length > incident.Following.Length)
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

    private static IEnumerable<RecordedIncident> IncidentsOf(FindingGroup shown, DateTimeOffset clock)
    {
        // A failure of all nodes must leave room for other incidents.
        IGrouping<string, FindingInfo>[] causes = [.. shown.Own.Where(Counts).GroupBy(IncidentCauses.Of).OrderBy(same => same.Key)];
        return causes.Take(SameMax).Select(same => IncidentOf(same.Key, [.. same], shown, isAlone: causes.Length == 1, clock));
    }

    /// <param name="isAlone">Whether the group has no other incident.</param>
    private static RecordedIncident IncidentOf(string cause, FindingInfo[] same, FindingGroup shown, bool isAlone, DateTimeOffset clock)
    {
        FindingInfo first = same[0];
        FindingInfo[] following = [.. shown.Following.Where(finding => same.Contains(shown.RootOf(finding)))];
        AffectedVm[] vms = [.. same.Concat(following).SelectMany(shown.VmsOf)];
        IEnumerable<string> titles = isAlone
            ? (shown.Summary.Consequences ?? []).Select(consequence => consequence.Title)
            : following.Where(finding => finding.KnownKind() is not { IsOver: true }).Select(finding => finding.Text);
        IEnumerable<FindingInfo> lost = first.Is(FindingKinds.QuorumLost) ? following.Where(LostNodes.IsLoss) : [];
        IEnumerable<string> objects = same.Concat(lost).SelectMany(ObjectsOf).Concat(vms.Select(vm => $"vm/{vm.Name}"));
        string title = isAlone && !LostNodes.IsLoss(first) ? shown.Summary.Title : FindingTitles.TitleOf(same, "");
        return new RecordedIncident(cause, clock, title, first.Is(FindingKinds.NodeRebooting))
        {
            Kind = $"{first.Check}/{first.Kind}",
            Objects = [.. objects.Distinct().Take(ObjectsMax)],
            Following = [.. following.Where(Counts).Select(IncidentCauses.Of).Distinct().Take(ObjectsMax)],
            Consequences = [.. titles.Concat(vms.Where(VmFates.IsFate).Select(vm => vm.Text!)).Distinct().Take(LinesMax)],
        };
    }

    private static IEnumerable<string> ObjectsOf(FindingInfo finding) =>
        new[] { finding.Object, finding.Node is null ? null : FindingKey.ObjectOfNode(finding.Node) }.OfType<string>();

    private static RecordedIncident Grown(RecordedIncident known, RecordedIncident present) => known with
    {
        Objects = [.. known.Objects.Union(present.Objects).Take(ObjectsMax)],
        Following = [.. known.Following.Union(present.Following).Take(ObjectsMax)],
        Consequences = [.. known.Consequences.Union(present.Consequences.Append(present.Title)).Except([known.Title]).Take(LinesMax)],
    };
}
