using System.Collections.Immutable;
using System.Text;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Api;

/// <summary>Decides which findings a node publishes. Every change reaches all nodes, so changes are debounced. Pure: the caller passes the time.</summary>
internal sealed class FindingSlots
{
    /// <summary>A finding is published when it has lasted this long.</summary>
    private static readonly TimeSpan Debounce = TimeSpan.FromSeconds(1);

    /// <summary>Interval at which texts are published again if only their numbers have changed.</summary>
    private static readonly TimeSpan Refresh = TimeSpan.FromMinutes(5);

    /// <summary>A daemon that has just started has not examined its host yet. It keeps the warnings of its last run for this time.</summary>
    private static readonly TimeSpan Startup = TimeSpan.FromSeconds(10);

    private readonly HoldingSince<(Severity, FindingKey)> _present = new();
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
                .Concat(published.Where(f => now < Startup && f.Severity == Severity.Warning))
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
                var old when isRefreshing || old.Remedy != fact.Remedy => fact with { Slot = old.Slot },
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
            : [.. facts[..Shown], facts[Shown] with { Text = $"{facts.Length - Shown} more findings are shown only on that node", Remedy = "kctl doctor" }];
    }

    /// <summary>A command that is too long is replaced, because a part of it could do harm.</summary>
    private static FindingFact FactOf(Finding finding)
    {
        string? command = Checks.NextOf(finding);
        bool fits = Encoding.UTF8.GetByteCount(command ?? "") <= FindingFact.RemedyBytes;
        return new FindingFact(0, finding.Check, finding.Severity, FactText.Shortened(finding.Text, FindingFact.TextBytes)!, fits ? command : "kctl doctor");
    }

    private static (Severity, FindingKey) KeyOf(FindingFact fact) => (fact.Severity, FindingKey.Of(fact.Check, fact.Text));
}
