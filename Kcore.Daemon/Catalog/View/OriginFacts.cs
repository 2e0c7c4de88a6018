using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.View;

/// <summary>
/// The decoded facts of one origin. While a fact does not change, gossip keeps the same entry object, so only changed entries are decoded again. Unchanged
/// lists stay the same objects. Results that depend only on them can therefore be reused.
/// </summary>
internal sealed class OriginFacts
{
    private readonly ImmutableArray<CatalogEntry> _entries;
    private readonly object?[] _facts;
    private readonly ImmutableArray<NodeFact> _nodes;

    /// <param name="parts">The places where the facts differ from those of the last result.</param>
    private OriginFacts(NodeId origin, ImmutableArray<CatalogEntry> entries, object?[] facts, OriginFacts? last, ImmutableArray<(Range Old, Range New)> parts)
    {
        (Origin, _entries, _facts) = (origin, entries, facts);
        object?[] old = last?._facts ?? [];
        _nodes = Of(last?._nodes, f => f as NodeFact);
        Participations = Of(last?.Participations, f => f as ParticipationFact);
        Nics = Of(last?.Nics, f => f as HostedNic);
        Vms = Of(last?.Vms, f => f as HostedVm);
        Claims = Of(last?.Claims, f => f as ClaimFact);
        Leases = Of(last?.Leases, f => f as LeaseFact);
        Reserved = Of(last?.Reserved, f => f is LeaseFact { IsReserved: true, IsNextAddress: false } lease ? lease : null);
        Findings = Of(last?.Findings, f => f as FindingFact);
        Floating = Of(last?.Floating, f => f as FloatingFact);
        Others = Of(
            last?.Others,
            f => f is NodeFact or ParticipationFact or HostedNic or HostedVm or ClaimFact or LeaseFact or FindingFact or FloatingFact ? null : f);

        ImmutableArray<T> Of<T>(ImmutableArray<T>? before, Func<object?, T?> of)
            where T : class => Select(before ?? [], old, facts, parts, of);
    }

    public NodeId Origin { get; }

    public ImmutableArray<CatalogEntry> Entries => _entries;

    public NodeFact? Node => _nodes.LastOrDefault();

    public ImmutableArray<ParticipationFact> Participations { get; }

    public ImmutableArray<HostedNic> Nics { get; }

    public ImmutableArray<HostedVm> Vms { get; }

    public ImmutableArray<ClaimFact> Claims { get; }

    public ImmutableArray<LeaseFact> Leases { get; }

    /// <summary>The <see cref="Leases"/> that reserve an address for a NIC.</summary>
    public ImmutableArray<LeaseFact> Reserved { get; }

    public ImmutableArray<FindingFact> Findings { get; }

    public ImmutableArray<FloatingFact> Floating { get; }

    /// <summary>All other facts. There are never many.</summary>
    public ImmutableArray<object> Others { get; }

    /// <param name="entries">All live entries of one origin, at least one, in any order.</param>
    /// <param name="last">The last result. It is returned again if nothing has changed.</param>
    public static OriginFacts Read(ImmutableArray<CatalogEntry> entries, OriginFacts? last)
    {
        if (last is not null && last._entries == entries)
        {
            return last;
        }

        var change = new ListChange<CatalogEntry>(last?._entries ?? [], entries);
        return last is not null && change.Parts.IsEmpty ? last
            : new OriginFacts(entries[0].Origin, entries, change.Renew<object?>(last?._facts, Read), last, change.Parts);
    }

    private static object? Read(CatalogEntry entry) => FactReader.Read(entry) switch
    {
        NicFact nic => new HostedNic(entry.Origin, nic),
        VmFact vm => new HostedVm(entry.Origin, vm),
        object other => other,
        null => null,
    };

    /// <summary>
    /// Returns the facts of one kind. There can be thousands, so only those in the changed places are examined. The others are copied from the last result.
    /// </summary>
    /// <param name="last">The result for <paramref name="old"/>. It is returned again if nothing has changed.</param>
    /// <param name="of">Returns null for a fact of another kind.</param>
    private static ImmutableArray<T> Select<T>(ImmutableArray<T> last, object?[] old, object?[] facts, ImmutableArray<(Range Old, Range New)> parts, Func<object?, T?> of)
        where T : class
    {
        ImmutableArray<T>.Builder? found = null;
        int copied = 0;
        foreach ((Range gone, Range come) in parts)
        {
            T[] lost = Among(old.AsSpan(gone)), made = Among(facts.AsSpan(come));
            if (!lost.AsSpan().SequenceEqual(made, ReferenceEqualityComparer.Instance))
            {
                int start = CountBefore(gone.Start.Value);
                found ??= ImmutableArray.CreateBuilder<T>(last.Length + made.Length);
                found.AddRange(last.AsSpan()[copied..start]);
                found.AddRange(made);
                copied = start + lost.Length;
            }
        }

        found?.AddRange(last.AsSpan()[copied..]);
        return found?.DrainToImmutable() ?? last;

        // Allocates nothing for the many kinds that a change does not concern.
        T[] Among(ReadOnlySpan<object?> some)
        {
            List<T>? ofKind = null;
            foreach (object? fact in some)
            {
                if (of(fact) is { } wanted)
                {
                    (ofKind ??= []).Add(wanted);
                }
            }

            return ofKind?.ToArray() ?? [];
        }

        // Returns how many facts of this kind are before a place. Compares only references, which needs no access to the facts.
        int CountBefore(int place)
        {
            while (place > 0)
            {
                if (of(old[--place]) is { } previous)
                {
                    int index = copied;
                    while (index < last.Length && !ReferenceEquals(last[index], previous))
                    {
                        index++;
                    }

                    return index < last.Length ? index + 1 : copied;
                }
            }

            return 0;
        }
    }
}
