using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Api.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Api.Alerts;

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

    private readonly HoldingSince<(string?, FindingKey)> _present = new();
    private readonly HoldingSince<string> _worse = new();
    private readonly HoldingSince<string> _absent = new();
    private readonly HoldingSince<NodeId> _active = new();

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
        FindingInfo[] fresh = [.. now.Findings.Causes.Where(f => IsNews(f, incidents) && !open.Any(i => FindingInfos.AreSame(i.Finding, f)))];

        // The findings of a node that is down are unknown, not solved.
        Incident[] absent =
        [
            .. open.Where(i => !now.Findings.All.Any(f => FindingInfos.AreSame(i.Finding, f)))
                .Where(i => !down.Any(m => m.Name == i.Finding.Node || IsDeathOf(m.Name, i.Finding))),
        ];
        (Incident Incident, FindingInfo Finding)[] worse =
            [.. from i in open from f in now.Findings.Causes where FindingInfos.AreSame(i.Finding, f) && IsWorse(f, i) select (i, f)];
        _present.Update(fresh.Select(FindingInfos.KeyOf), now.Now);
        _absent.Update(absent.Select(i => i.Id), now.Now);
        _worse.Update(worse.Select(w => w.Incident.Id), now.Now);
        _active.Update(now.Members.Where(m => m.IsActive).Select(m => m.Id), now.Now);
        if (!IsSettled(now))
        {
            return [];
        }

        int used = incidents.Count(i => i.Delivered != Delivered.End);
        return
        [
            .. absent.Select(i => End(i, now)).OfType<Incident>(),
            .. from change in worse.DistinctBy(w => w.Incident.Id)
               let isInProgress = (change.Finding.Vms ?? []).Any(vm => vm.State == VmFates.FailingOver)
               where _worse.IsFor(change.Incident.Id, isInProgress ? Failovers : FindingChanges.Lasting, now.Now)
               select Showing(change.Incident, change.Finding) with { Revision = change.Incident.Revision + 1, Revised = now.Clock },
            .. fresh.DistinctBy(FindingInfos.KeyOf)
                .Where(f => _present.IsFor(FindingInfos.KeyOf(f), FindingChanges.Lasting, now.Now))
                .OrderBy(IsWarning)
                .TakeWhile((f, index) => used + index < (IsWarning(f) ? Capacity / 2 : Capacity))
                .Select(f => Showing(new Incident(newId(), alert.Id, f, now.Clock), f) with
                {
                    IsRecurring = f.Nature is null && incidents.Any(i => now.Clock - i.Ended < Retention && FindingInfos.AreSame(i.Finding, f)),
                    IsFromMinority = f.Node is null && 2 * down.Length > now.Members.Length,
                }),
        ];
    }

    private static Incident Showing(Incident incident, FindingInfo finding) => incident with
    {
        Finding = AlertSettings.Limited(finding),
        Details = finding.Details is { } lines ? string.Join('\n', lines.Select(AlertMessage.OneLine)) : null,
        States = finding.Vms?.CountBy(vm => vm.State).ToImmutableSortedDictionary(StringComparer.Ordinal),
    };

    /// <summary>Whether a warning has become a failure, or a failure has reached further VMs. VMs that have got back their replica are no news.</summary>
    private static bool IsWorse(FindingInfo finding, Incident incident) => !IsWarning(finding) && incident.Finding.Kind is not null
        && (IsWarning(incident.Finding) || (finding.Vms ?? []).CountBy(vm => vm.State)
            .Any(s => s.Key is not (VmFates.FailingOver or "unprotected") && s.Value > (incident.States?.GetValueOrDefault(s.Key) ?? 0)));

    /// <summary>Older versions have stored no key.</summary>
    private static bool IsDeathOf(string node, FindingInfo finding) =>
        finding.Kind is null ? finding.Text == $"node {node} is dead" : finding.Kind == "dead" && finding.Object == FindingKey.ObjectOfNode(node);

    private static bool IsWarning(FindingInfo finding) => finding.Severity == FindingInfos.Warning;

    /// <summary>The message about a dead node has told of its failovers, and explains its unclean start.</summary>
    private bool IsNews(FindingInfo finding, IReadOnlyCollection<Incident> incidents) => finding.Nature switch
    {
        FindingInfos.Note => false,
        FindingInfos.Event => !incidents.Any(i => i is { Finding.Kind: "dead", IsFromMinority: false } && i.Finding.Object == finding.Object),
        _ => FindingInfos.KeyOf(finding).Key != alert.Undeliverable(),
    };

    private Incident? End(Incident incident, AlertSituation now) => incident switch
    {
        // A sender that reached neither the other nodes nor the receiver was cut off itself. The others have reported that.
        { IsFromMinority: true, Delivered: Delivered.Nothing } => incident with { Ended = now.Clock, Delivered = Delivered.End },
        _ when !_absent.IsFor(incident.Id, incident.IsRecurring ? Calm : FindingChanges.Lasting, now.Now) => null,
        { Finding.Nature: FindingInfos.Event, Delivered: Delivered.Beginning } => incident with { Ended = now.Clock, Delivered = Delivered.End },
        { Finding.Kind: "dead" } when !now.Members.Any(m => IsDeathOf(m.Name, incident.Finding)) => incident with { Ended = now.Clock, IsRemoved = true },
        _ => incident with { Ended = now.Clock },
    };
}
