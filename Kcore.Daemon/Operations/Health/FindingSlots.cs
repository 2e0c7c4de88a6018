using System.Collections.Immutable;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Decides which findings a node publishes. Every change reaches all nodes, so changes are debounced. Pure: the caller passes the time.</summary>
internal sealed class FindingSlots
{
    /// <summary>A finding is published when it has lasted this long.</summary>
    private static readonly TimeSpan Debounce = TimeSpan.FromSeconds(1);

    /// <summary>Interval at which texts are published again if only their numbers have changed.</summary>
    private static readonly TimeSpan Refresh = TimeSpan.FromMinutes(5);

    /// <summary>A daemon that has just started has not examined its host yet. It keeps the warnings of its last run for this time.</summary>
    private static readonly TimeSpan Startup = TimeSpan.FromSeconds(10);

    private readonly HoldingSince<FindingKey> _present = new();
    private TimeSpan _refreshed;

    /// <summary>Returns the facts that the catalog should have. A finding keeps its slot.</summary>
    /// <param name="now">Time since the start of the daemon.</param>
    public ImmutableArray<FindingFact> Next(IEnumerable<Finding> findings, ImmutableArray<FindingFact> published, TimeSpan now)
    {
        var known = published.DistinctBy(KeyOf).ToDictionary(KeyOf);
        FindingFact[] present = [.. findings.Where(f => !f.IsClusterWide).Select(FactOf)];
        _present.Update(present.Select(KeyOf), now);
        FindingFact[] wanted = Limited(
        [
            .. present.Where(f => known.ContainsKey(KeyOf(f)) || _present.IsFor(KeyOf(f), Debounce, now))
                .Concat(published.Where(f => now < Startup && f is { Severity: Severity.Warning, Kind: not null }))
                .DistinctBy(KeyOf)
                .OrderByDescending(f => f.Severity)
                .ThenByDescending(f => known.ContainsKey(KeyOf(f))),
        ]);

        bool isRefreshing = now - _refreshed >= Refresh;
        _refreshed = isRefreshing ? now : _refreshed;
        var free = new Queue<int>(Enumerable.Range(0, FindingFact.Slots).Except(wanted.Select(KeyOf).Where(known.ContainsKey).Select(k => known[k].Slot)));
        return
        [
            .. wanted.Select(fact => known.GetValueOrDefault(KeyOf(fact)) switch
            {
                null => fact with { Slot = free.Dequeue() },
                var old when isRefreshing || Essence(old) != Essence(fact) => fact with { Slot = old.Slot },
                var old => old,
            }),
        ];
    }

    /// <summary>If there are too many findings, the last slot counts the rest.</summary>
    private static FindingFact[] Limited(FindingFact[] facts)
    {
        const int Shown = FindingFact.Slots - 1;
        return facts.Length <= FindingFact.Slots
            ? facts
            : [.. facts[..Shown], Rest(facts[Shown], facts.Length - Shown)];

        static FindingFact Rest(FindingFact first, int count) =>
            new(0, first.Check, first.Severity, $"{count} more findings are shown only on that node", Remedy.RunChecks.Command)
            {
                Kind = FindingKinds.TooMany.Name,
                Action = FindingFact.ActionOf(Remedy.RunChecks),
            };
    }

    /// <summary>A command that is too long is replaced, because a part of it could do harm.</summary>
    private static FindingFact FactOf(Finding finding)
    {
        Remedy? next = Checks.NextOf(finding);
        next = Encoding.UTF8.GetByteCount(next?.Command ?? "") <= FindingFact.RemedyBytes ? next : Remedy.RunChecks;
        string? action = next is null ? null : FindingFact.ActionOf(next);
        string? subject = finding.Key.Object is "" ? null : FactText.Shortened(finding.Key.Object, FindingFact.PartBytes);
        string? vms = finding.Key.Vm is null ? NamesOf(finding.Vms) : null;
        int room = FindingFact.TextBytes - Encoding.UTF8.GetByteCount(finding.Key.Kind + subject + vms + action);
        string text = FactText.Shortened(finding.Text, room)!;
        int adviceStart = finding.Text.Length - (finding.Advice?.Length ?? 0);
        return new FindingFact(0, finding.Check, finding.Severity, text, next?.Command)
        {
            Kind = finding.Key.Kind,
            Object = subject,
            Vms = vms,
            Action = action,
            Nature = finding.Nature,
            AdviceStart = adviceStart < text.Length ? adviceStart : 0,
            Involves = ObjectsOf(finding, room - Encoding.UTF8.GetByteCount(text)),
        };
    }

    /// <returns>Null unless all fit, because a part of the list would hide that the text names further guests.</returns>
    private static string? ObjectsOf(Finding finding, int freeBytes)
    {
        string? objects = finding.Involves is null ? null : string.Join(' ', finding.Involves);
        return Encoding.UTF8.GetByteCount(objects ?? "") <= Math.Min(freeBytes, FindingFact.PartBytes) ? objects : null;
    }

    private static string? NamesOf(IReadOnlyList<string> vms)
    {
        int bytes = 0;
        return vms.Count == 0 ? null : string.Join(' ', vms.TakeWhile(vm => (bytes += Encoding.UTF8.GetByteCount(vm) + 1) <= FindingFact.PartBytes));
    }

    private static FindingFact Essence(FindingFact fact) =>
        fact with { Slot = 0, AdviceStart = 0, Text = FindingText.WithoutNumbers(fact.Text) };

    private static FindingKey KeyOf(FindingFact fact) => fact.Key();
}
