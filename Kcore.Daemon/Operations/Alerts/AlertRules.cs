using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Alerts;

/// <summary>The cluster at one moment, as the sender sees it.</summary>
/// <param name="Findings">The findings of all nodes, in words that do not depend on the sender.</param>
/// <param name="Members">All members that have not left.</param>
/// <param name="Now">Monotonic time.</param>
internal sealed record AlertSituation(FindingReport Findings, ImmutableArray<Member> Members, TimeSpan Now, DateTimeOffset Clock);

/// <summary>Decides when the incidents of one alert begin and end. Pure: the caller passes the time and the source of ids.</summary>
internal sealed class AlertRules(Alert alert, Func<string> newId)
{
    /// <summary>Limit of the incidents that are open or undelivered. Warnings may use half of it, so that they cannot displace a failure.</summary>
    public const int Capacity = 200;

    /// <summary>A recurring problem ends when it has been gone for this long.</summary>
    public static readonly TimeSpan Calm = TimeSpan.FromMinutes(30);

    /// <summary>An incident is kept for this time after its end, to recognise a recurring problem.</summary>
    public static readonly TimeSpan Retention = TimeSpan.FromHours(1);

    /// <summary>After a change of the members, the sender waits this long for the catalog, which shows what another sender has delivered.</summary>
    private static readonly TimeSpan Settling = TimeSpan.FromSeconds(10);

    /// <summary>How long an update waits for failovers that are in progress, so that one message tells of all VMs.</summary>
    private static readonly TimeSpan Failovers = TimeSpan.FromMinutes(3);

    /// <summary>After this many updates, a part of a problem ends only after <see cref="Calm"/>, because it may be flapping.</summary>
    private const int PromptUpdates = 4;

    /// <summary>More marks do not fit into a setting beside the texts. The incident then has their number, after a <c>#</c>.</summary>
    private const int PartsMax = 50;

    private const int ObjectsMax = 10;

    private readonly HoldingSince<string> _present = new();
    private readonly HoldingSince<(string Incident, Change Change)> _changed = new();
    private readonly HoldingSince<string> _absent = new();
    private readonly HoldingSince<NodeId> _active = new();

    private enum Change
    {
        None,

        /// <summary>The problem has ended on some of its nodes.</summary>
        Shrunk,

        /// <summary>A warning has become a failure, or a failure has hit further VMs.</summary>
        Worse,

        /// <summary>The problem has reached further nodes.</summary>
        Spread,
    }

    /// <summary>Prefers the node that has delivered the test message. Nodes that see the same members choose the same sender.</summary>
    public static Member? SenderOf(Alert alert, IEnumerable<Member> capable) =>
        capable.Where(m => m.IsActive).OrderBy(m => m.Name != alert.Home).ThenBy(m => m.Name, StringComparer.Ordinal).ThenBy(m => m.Id).FirstOrDefault();

    /// <summary>Returns the incident with the oldest message that is not delivered, or null.</summary>
    /// <param name="refusals">How often the receiver has refused the message of an incident. Such a message goes behind the others.</param>
    public static Incident? FirstWaiting(IEnumerable<Incident> incidents, Func<Incident, int> refusals) =>
        incidents.Where(i => i.Waiting > 0).MinBy(i => (refusals(i), WaitingSince(i)));

    public static DateTimeOffset WaitingSince(Incident incident) =>
        incident is { Delivered: not Delivered.Nothing, Ended: { } ended } ? ended : incident.Revised ?? incident.Began;

    public static bool IsExpired(Incident incident, DateTimeOffset clock) =>
        incident.Delivered == Delivered.End && (clock - incident.Ended)?.Duration() >= Retention;

    /// <summary>False while the catalog may lack the incidents of a node that has just appeared. Nothing may be sent then.</summary>
    public bool IsSettled(AlertSituation now) => now.Members.Where(m => m.IsActive).All(m => _active.IsFor(m.Id, Settling, now.Now));

    /// <summary>Returns the incidents that are new or have changed.</summary>
    public ImmutableArray<Incident> Review(AlertSituation now, IReadOnlyCollection<Incident> incidents)
    {
        Member[] down = [.. now.Members.Where(m => m.Status != MemberStatus.Alive)];
        Incident[] open = [.. incidents.Where(i => i.Ended is null)];
        ILookup<string, Incident> told = open.ToLookup(i => FindingTitles.IdOf(i.Finding), StringComparer.Ordinal);
        ILookup<string, FindingInfo> present = now.Findings.All.ToLookup(FindingTitles.IdOf, StringComparer.Ordinal);
        (FindingGroup Group, Incident? Incident)[] groups =
        [
            .. from shown in now.Findings.Groups
               select (shown, told[shown.Summary.Id].FirstOrDefault(i => i.Title is not null)
                   ?? open.FirstOrDefault(i => shown.Own.Any(f => FindingInfos.AreSame(i.Finding, f)))),
        ];
        FindingGroup[] fresh =
        [
            .. groups.Where(g => g.Incident is null).Select(g => g.Group)
                .Where(g => g.Summary.Category != FindingSummary.Acknowledged && g.Own.Any(f => IsNews(f, incidents))),
        ];
        Incident[] absent =
        [
            .. open.Where(i => !now.Findings.All.Any(f => FindingInfos.AreSame(i.Finding, f)))
                .Where(i => !groups.Any(g => g.Incident?.Id == i.Id) && !present[FindingTitles.IdOf(i.Finding)].Any(f => HasPart(i, f)))
                .Where(i => !IsPartlyUnknown(i, down) && !down.Any(m => IsDeathOf(m.Name, i.Finding))),
        ];
        (Incident Incident, FindingGroup Group, Change Change)[] changed =
        [
            .. from pair in groups
               where pair.Incident is not null
               let change = ChangeOf(pair.Group, pair.Incident, open)
               where change != Change.None && !(change == Change.Shrunk && IsPartlyUnknown(pair.Incident, down))
               select (pair.Incident, pair.Group, change),
        ];
        _present.Update(fresh.Select(g => g.Summary.Id), now.Now);
        _absent.Update(absent.Select(i => i.Id), now.Now);
        _changed.Update(changed.Select(c => (c.Incident.Id, c.Change)), now.Now);
        _active.Update(now.Members.Where(m => m.IsActive).Select(m => m.Id), now.Now);
        if (!IsSettled(now))
        {
            return [];
        }

        int used = incidents.Count(i => i.Delivered != Delivered.End);
        return
        [
            .. absent.Select(i => End(i, now)).OfType<Incident>(),
            .. changed.Select(c => Update(c.Incident, c.Group, c.Change, now)).OfType<Incident>(),
            .. fresh.Where(g => _present.IsFor(g.Summary.Id, FindingChanges.Lasting, now.Now))
                .TakeWhile((g, index) => used + index < (IsWarning(g.Own[0]) ? Capacity / 2 : Capacity))
                .Select(g => Showing(new Incident(newId(), alert.Id, g.Own[0], now.Clock), g) with
                {
                    IsRecurring = g.Own[0].Nature is null
                        && incidents.Any(i => now.Clock - i.Ended < Retention && g.Own.Any(f => FindingInfos.AreSame(i.Finding, f))),
                    IsFromMinority = g.Own[0].Node is null && 2 * down.Length > now.Members.Length,
                }),
        ];
    }

    private static Incident Showing(Incident incident, FindingGroup group)
    {
        FindingSummary summary = group.Summary;
        ImmutableArray<AffectedVm> vms =
            [.. (summary.Vms ?? []).Concat(group.Following.SelectMany(f => f.Vms ?? [])).DistinctBy(v => v.Name)];
        string[] lines =
        [
            .. summary.Details,
            .. VmFates.Lines((summary.Vms ?? []).Where(VmFates.IsFate)),
            .. (summary.Consequences ?? []).Select(following => $"Also: {following.Title}"),
        ];
        return incident with
        {
            Finding = AlertSettings.Limited(group.Own[0] with { Vms = vms.IsEmpty ? null : vms }),
            Title = summary.Title,
            Objects = [.. (summary.Objects ?? []).Take(ObjectsMax)],
            Parts = PartsOf(group),
            Details = lines is [] ? null : string.Join('\n', lines.Select(AlertMessage.OneLine)),
            States = summary.Vms?.CountBy(vm => vm.State).ToImmutableSortedDictionary(StringComparer.Ordinal),
        };
    }

    private static string PartsOf(FindingGroup group) =>
        group.Own.Length > PartsMax ? $"#{group.Own.Length}" : FindingMarks.Joined(group.Own.Select(FindingMarks.OfKey));

    private static bool HasPart(Incident incident, FindingInfo finding) =>
        FindingMarks.Split(incident.Parts).Contains(FindingMarks.OfKey(finding), StringComparer.Ordinal);

    /// <summary>The findings of a node that is down are unknown, not solved.</summary>
    private static bool IsPartlyUnknown(Incident incident, Member[] down) => incident.Finding.Node is { } node
        && (down.Any(m => m.Name == node) || down.Any(m => HasPart(incident, incident.Finding with { Node = m.Name })));

    private static Change ChangeOf(FindingGroup group, Incident incident, Incident[] open)
    {
        bool hasSpread = incident.Parts switch
        {
            null => group.Own.Any(f => !open.Any(i => FindingInfos.AreSame(i.Finding, f))),
            ['#', .. var number] when int.TryParse(number, CultureInfo.InvariantCulture, out int count) => group.Own.Length > count,
            _ => group.Own.Any(f => !HasPart(incident, f)),
        };
        bool hasMoreVms = (group.Summary.Vms ?? []).CountBy(vm => vm.State)
            .Any(s => s.Key != VmFates.FailingOver && s.Value > (incident.States?.GetValueOrDefault(s.Key) ?? 0));
        bool matters = group.Summary.Category is not (FindingSummary.Note or FindingSummary.Acknowledged);
        return matters && hasSpread ? Change.Spread
            : matters && !IsWarning(group.Own[0]) && (IsWarning(incident.Finding) || hasMoreVms) ? Change.Worse
            : incident.Parts is { } parts && parts != PartsOf(group) ? Change.Shrunk
            : Change.None;
    }

    private static bool HasToldOfDeath(Incident incident, string? node) =>
        incident.Finding.Is(FindingKinds.NodeDead) && !incident.IsFromMinority
        && (incident.Finding.Object == node || HasPart(incident, incident.Finding with { Object = node }));

    private static bool IsDeathOf(string node, FindingInfo finding) =>
        finding.Is(FindingKinds.NodeDead) && finding.Object == FindingKey.ObjectOfNode(node);

    private static bool IsWarning(FindingInfo finding) => finding.Severity == FindingInfos.Warning;

    /// <summary>The message about a dead node has told of its failovers, and explains its unclean start.</summary>
    private bool IsNews(FindingInfo finding, IReadOnlyCollection<Incident> incidents) => finding.Nature switch
    {
        FindingInfos.Note => false,
        FindingInfos.Event => !incidents.Any(i => HasToldOfDeath(i, finding.Object)),
        _ => FindingInfos.KeyOf(finding).Key != alert.Undeliverable(),
    };

    /// <summary>A warning that has ended on some of its nodes causes no message.</summary>
    private Incident? Update(Incident incident, FindingGroup group, Change change, AlertSituation now)
    {
        bool isNews = change != Change.Shrunk || !IsWarning(incident.Finding);
        TimeSpan wait = !isNews || (change == Change.Shrunk && incident.Revision >= PromptUpdates) ? Calm
            : change != Change.Spread && (group.Summary.Vms ?? []).Any(vm => vm.State == VmFates.FailingOver) ? Failovers
            : FindingChanges.Lasting;
        return !_changed.IsFor((incident.Id, change), wait, now.Now) ? null
            : isNews ? Showing(incident, group) with { Revision = incident.Revision + 1, Revised = now.Clock }
            : Showing(incident, group);
    }

    private Incident? End(Incident incident, AlertSituation now) => incident switch
    {
        // A sender that reached neither the other nodes nor the receiver was cut off itself. The others have reported that.
        { IsFromMinority: true, Delivered: Delivered.Nothing } => incident with { Ended = now.Clock, Delivered = Delivered.End },
        _ when !_absent.IsFor(incident.Id, incident.IsRecurring ? Calm : FindingChanges.Lasting, now.Now) => null,
        { Finding.Nature: FindingInfos.Event, Delivered: Delivered.Beginning } => incident with { Ended = now.Clock, Delivered = Delivered.End },
        _ when incident.Finding.Is(FindingKinds.NodeDead) && !now.Members.Any(m => IsDeathOf(m.Name, incident.Finding)) =>
            incident with { Ended = now.Clock, IsRemoved = true },
        _ => incident with { Ended = now.Clock },
    };
}
