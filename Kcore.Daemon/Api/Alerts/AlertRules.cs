using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Api.Alerts;

/// <summary>The cluster at one moment, as the sender sees it.</summary>
/// <param name="Findings">The findings of all nodes, in words that do not depend on the sender.</param>
/// <param name="Members">All members that have not left.</param>
/// <param name="Now">Monotonic time.</param>
internal sealed record AlertSituation(ImmutableArray<FindingInfo> Findings, ImmutableArray<Member> Members, TimeSpan Now, DateTimeOffset Clock);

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

    private readonly HoldingSince<FindingKey> _present = new();
    private readonly HoldingSince<string> _absent = new();
    private readonly HoldingSince<NodeId> _active = new();

    /// <summary>Prefers the node that has delivered the test message. Nodes that see the same members choose the same sender.</summary>
    public static Member? SenderOf(Alert alert, IEnumerable<Member> capable) =>
        capable.Where(m => m.IsActive).OrderBy(m => m.Name != alert.Home).ThenBy(m => m.Name, StringComparer.Ordinal).ThenBy(m => m.Id).FirstOrDefault();

    /// <summary>Returns the incident with the oldest message that is not delivered, or null.</summary>
    public static Incident? FirstWaiting(IEnumerable<Incident> incidents) => incidents.Where(i => i.Waiting > 0).MinBy(WaitingSince);

    public static DateTimeOffset WaitingSince(Incident incident) =>
        incident is { Delivered: not Delivered.Nothing, Ended: { } ended } ? ended : incident.Began;

    public static bool IsExpired(Incident incident, DateTimeOffset clock) =>
        incident.Delivered == Delivered.End && (clock - incident.Ended)?.Duration() >= Retention;

    /// <summary>False while the catalog may lack the incidents of a node that has just appeared. Nothing may be sent then.</summary>
    public bool IsSettled(AlertSituation now) => now.Members.Where(m => m.IsActive).All(m => _active.IsFor(m.Id, Settling, now.Now));

    /// <summary>Returns the incidents that are new or have changed.</summary>
    public ImmutableArray<Incident> Review(AlertSituation now, IReadOnlyCollection<Incident> incidents)
    {
        Member[] down = [.. now.Members.Where(m => m.Status != MemberStatus.Alive)];
        FindingInfo[] causes =
            [.. now.Findings.Where(f => !down.Any(node => Follows(f, node)) && !f.Text.Contains(alert.Undeliverable(), StringComparison.Ordinal))];
        HashSet<FindingKey> present = [.. now.Findings.Select(KeyOf)];
        Incident[] open = [.. incidents.Where(i => i.Ended is null)];

        // The findings of a node that is down are unknown, not solved.
        Incident[] absent = [.. open.Where(i => !present.Contains(KeyOf(i.Finding)) && !down.Any(m => m.Name == i.Finding.Node || IsDeath(i.Finding, m)))];
        _present.Update(causes.Select(KeyOf), now.Now);
        _absent.Update(absent.Select(i => i.Id), now.Now);
        _active.Update(now.Members.Where(m => m.IsActive).Select(m => m.Id), now.Now);
        if (!IsSettled(now))
        {
            return [];
        }

        int used = incidents.Count(i => i.Delivered != Delivered.End);
        return
        [
            .. absent.Select(i => End(i, now)).OfType<Incident>(),
            .. causes.ExceptBy(open.Select(i => KeyOf(i.Finding)), KeyOf)
                .Where(f => _present.IsFor(KeyOf(f), FindingChanges.Lasting, now.Now))
                .OrderBy(IsWarning)
                .TakeWhile((f, index) => used + index < (IsWarning(f) ? Capacity / 2 : Capacity))
                .Select(f => new Incident(newId(), alert.Id, f, now.Clock)
                {
                    Details = down.FirstOrDefault(m => IsDeath(f, m)) is { } dead ? Consequences(dead, now) : null,
                    IsRecurring = incidents.Any(i => now.Clock - i.Ended < Retention && KeyOf(i.Finding) == KeyOf(f)),
                    IsFromMinority = f.Node is null && 2 * down.Length > now.Members.Length,
                }),
        ];
    }

    private Incident? End(Incident incident, AlertSituation now) => incident switch
    {
        // A sender that reached neither the other nodes nor the receiver was cut off itself. The others have reported that.
        { IsFromMinority: true, Delivered: Delivered.Nothing } => incident with { Ended = now.Clock, Delivered = Delivered.End },
        _ when _absent.IsFor(incident.Id, incident.IsRecurring ? Calm : FindingChanges.Lasting, now.Now) => incident with { Ended = now.Clock },
        _ => null,
    };

    private static string? Consequences(Member dead, AlertSituation now) =>
        now.Findings.Where(f => Follows(f, dead)).Select(f => AlertMessage.OneLine($"Also: {f.Text}")).ToArray() is [_, ..] lines
            ? string.Join('\n', lines)
            : null;

    /// <summary>Whether a finding only repeats that a node is down. Failures of VMs and the loss of the quorum are news of their own.</summary>
    private static bool Follows(FindingInfo finding, Member node) => !IsDeath(finding, node)
        && (IsWarning(finding) || finding.Check is "members" or "catalog" or "paths")
        && finding.Text.Split([' ', ',', ':', ';', '(', ')']).Contains(node.Name, StringComparer.Ordinal);

    private static bool IsDeath(FindingInfo finding, Member node) => finding.Text == ClusterFindings.TextOf(node.Name, MemberStatus.Dead);

    private static bool IsWarning(FindingInfo finding) => finding.Severity == "warning";

    private static FindingKey KeyOf(FindingInfo finding) => FindingKey.Of($"{finding.Check}/{finding.Severity}/{finding.Node}", finding.Text);
}
