using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.View;

/// <summary>The decoded facts of one origin, without its NICs and leases. Unchanged lists stay the same objects.</summary>
internal sealed class OriginFacts
{
    private readonly KeyedTable<AttachmentId, LeaseFact> _reserved;

    /// <param name="entries">All live entries of the origin.</param>
    /// <param name="facts">The facts of all origins.</param>
    /// <param name="changes">The changes of this origin since <paramref name="last"/>.</param>
    public OriginFacts(
        NodeId origin, KeyedTable<string, CatalogEntry> entries, FactTables facts, OriginFacts? last, IEnumerable<FactChange> changes)
    {
        (Origin, Entries) = (origin, entries);
        HashSet<FactKind> changed = [];
        _reserved = last?._reserved ?? KeyedTable<AttachmentId, LeaseFact>.Empty;
        foreach (FactChange change in changes)
        {
            changed.Add(change.Kind);
            if ((change.New ?? change.Old) is LeaseFact lease)
            {
                bool isReserved = change.New is LeaseFact { IsReserved: true, IsNextAddress: false };
                _reserved = _reserved.With(lease.AttachmentId, isReserved ? lease : null);
            }
        }

        Report = changed.Contains(FactKind.Report) ? (ReportFact?)facts.Of(FactKind.Report, origin).FirstOrDefault() : last?.Report;
        Participations = Of(FactKind.Participation, last?.Participations);
        Vms = Of(FactKind.Vm, last?.Vms);
        Claims = Of(FactKind.Claim, last?.Claims);
        Findings = Of(FactKind.Finding, last?.Findings);
        Floating = Of(FactKind.Floating, last?.Floating);
        Others = changed.Any(IsOther) ? [.. facts.Kinds.Where(IsOther).SelectMany(kind => facts.Of(kind, origin))] : last?.Others ?? [];

        ImmutableArray<T> Of<T>(FactKind kind, ImmutableArray<T>? before) =>
            changed.Contains(kind) ? [.. facts.Of(kind, origin).Cast<T>()] : before ?? [];
    }

    public NodeId Origin { get; }

    public KeyedTable<string, CatalogEntry> Entries { get; }

    /// <summary>Null until the node has published one.</summary>
    public ReportFact? Report { get; }

    /// <summary>The parts of the node in networks that <see cref="Report"/> does not list, such as all failed ones.</summary>
    public ImmutableArray<ParticipationFact> Participations { get; }

    public ImmutableArray<HostedVm> Vms { get; }

    public ImmutableArray<ClaimFact> Claims { get; }

    /// <summary>The leases that reserve an address for a NIC.</summary>
    public IEnumerable<LeaseFact> Reserved => _reserved.Values;

    public ImmutableArray<FindingFact> Findings { get; }

    public ImmutableArray<FloatingFact> Floating { get; }

    /// <summary>All other facts of a node, without its <see cref="NodeFact"/>. There are never many.</summary>
    public ImmutableArray<object> Others { get; }

    /// <summary>Returns what the node reports about a network, or null.</summary>
    public ParticipationFact? PartIn(NetworkUid network)
    {
        foreach (ParticipationFact fact in Participations)
        {
            if (fact.Network == network)
            {
                return fact;
            }
        }

        return Report?.Lists(network) == true ? ReportFact.Ready(network) : null;
    }

    private static bool IsOther(FactKind kind) =>
        kind is not (FactKind.Node or FactKind.Report or FactKind.Participation or FactKind.Nic or FactKind.Vm)
        && kind is not (FactKind.Claim or FactKind.Finding or FactKind.Floating)
        && FactCodec.TypeOf(kind) is { IsCommitted: false };
}
