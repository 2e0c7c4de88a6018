using System.Collections.Immutable;

namespace Kcore.Daemon.Dataplane;

/// <summary>The number of matching frames and their total size in bytes.</summary>
internal readonly record struct FrameCount(ulong Packets, ulong Bytes)
{
    /// <summary>The time until the element with this counter disappears if no packet matches it. Null if it stays.</summary>
    public TimeSpan? Expires { get; init; }
}

/// <summary>
/// The nftables tables of Kcore in parsed form: the fixed chains and rules, and the variable set elements. Rules never name a network, so a change of networks
/// or members changes only elements.
/// </summary>
/// <param name="Skeleton">One line per table, set, chain and rule, in listing order. Manual changes to the tables are detected here.</param>
/// <param name="Elements">The elements by "family set-name", each in one canonical spelling.</param>
internal sealed record NftTables(
    ImmutableArray<string> Skeleton,
    ImmutableSortedDictionary<string, ImmutableSortedSet<string>> Elements)
{
    /// <summary>The counters of the elements. They are not part of the comparison, because they change with the traffic.</summary>
    public ImmutableDictionary<(string Set, string Element), FrameCount> Counts { get; init; } =
        ImmutableDictionary<(string Set, string Element), FrameCount>.Empty;

    /// <summary>Returns the tables without some elements and with others.</summary>
    public NftTables With(IEnumerable<(string Set, string Element)> gone, IEnumerable<(string Set, string Element)> added)
    {
        ImmutableSortedDictionary<string, ImmutableSortedSet<string>>.Builder elements = Elements.ToBuilder();
        foreach ((string set, string element) in gone)
        {
            elements[set] = elements.GetValueOrDefault(set, []).Remove(element);
        }

        foreach ((string set, string element) in added)
        {
            elements[set] = elements.GetValueOrDefault(set, []).Add(element);
        }

        return this with { Elements = elements.ToImmutable(), Counts = Counts.RemoveRange(gone) };
    }

    /// <summary>Returns the elements that other tables do not have.</summary>
    public IEnumerable<(string Set, string Element)> Except(NftTables other) =>
        from set in Elements
        let known = other.Elements.GetValueOrDefault(set.Key) ?? []
        from element in set.Value
        where !known.Contains(element)
        select (set.Key, element);

    public bool Equals(NftTables? other) =>
        other is not null
        && Skeleton.AsSpan().SequenceEqual(other.Skeleton.AsSpan())
        && Elements.Count == other.Elements.Count
        && Elements.All(pair =>
            other.Elements.TryGetValue(pair.Key, out ImmutableSortedSet<string>? elements)
            && Same(pair.Value, elements));

    /// <summary>Compares two sets. If both have the same order, a sequential comparison avoids the lookups.</summary>
    private static bool Same(ImmutableSortedSet<string> a, ImmutableSortedSet<string> b) =>
        ReferenceEquals(a, b) || (a.Count == b.Count && (a.KeyComparer.Equals(b.KeyComparer) ? a.SequenceEqual(b) : a.All(b.Contains)));

    public override int GetHashCode() => HashCode.Combine(Skeleton.Length, Elements.Count);
}
