using System.Collections.Immutable;
using Kcore.Daemon.Dataplane.Desired;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>The nftables elements by which one wanted state differs from the one before.</summary>
/// <param name="Single">Elements that only one NIC or one member of a group needs. There can be thousands of others in their sets.</param>
/// <param name="Sets">The new content of the other changed sets. Networks can share an element, and one range can contain another.</param>
internal sealed record ElementChange(
    Difference<(string Set, string Element)> Single, IReadOnlyDictionary<string, ImmutableSortedSet<string>> Sets)
{
    public static ElementChange None { get; } = new(new([], []), ImmutableDictionary<string, ImmutableSortedSet<string>>.Empty);

    public bool IsEmpty => Sets.Count == 0 && !Single.Both.Any();

    /// <param name="removed">The NICs that only the earlier state has.</param>
    /// <param name="added">The NICs that only the later state has.</param>
    /// <param name="overlays">The overlays that only the later state has. All other networks must need the same elements in both.</param>
    public static ElementChange Between(
        DesiredState before, DesiredState now, IEnumerable<WantedNetwork> removed, IEnumerable<WantedNetwork> added,
        IEnumerable<WantedNetwork> overlays)
    {
        Difference<(string Set, string Element)> groups = Difference.Between(before.NftGroups, now.NftGroups);
        HashSet<string> sets =
        [
            .. groups.Both.Select(e => e.Set).Where(set => set is not (GroupFilter.Sources4 or GroupFilter.Sources6)),
            .. Difference.Between(before.NftShared, now.NftShared).Both.Where(_ => now.HasTunnels).Select(e => e.Set),
            .. Difference.Between(before.NftHost, now.NftHost).Both.Where(_ => now.Networks.Any(n => n.Nft is not null))
                .Select(e => e.Set),
            .. overlays.SelectMany(o => o.Nft!.Elements).Select(e => e.Set),
        ];
        return new ElementChange(Difference.Between(Of(removed, groups.Gone), Of(added, groups.New)), now.NftSets(sets));

        // Ranges of a NIC begin with its device, so they contain none of another NIC.
        ImmutableArray<(string, string)> Of(IEnumerable<WantedNetwork> nics, ImmutableArray<(string Set, string Element)> members) =>
        [
            .. from set in nics.SelectMany(n => n.Nft?.Elements ?? []).Concat(members).GroupBy(e => e.Set, e => e.Element)
               where !sets.Contains(set.Key)
               from element in Subnets.Collapse(set, DesiredState.SetNamed(set.Key))
               select (set.Key, element),
        ];
    }

    /// <summary>Returns the elements to remove from and to add to the tables of the earlier state. Null if chains change too.</summary>
    public Difference<(string Set, string Element)>? In(NftTables tables)
    {
        Difference<(string Set, string Element)> all = new(
            [.. Single.Gone, .. Sets.SelectMany(s => Present(s.Key).Where(e => !s.Value.Contains(e)), (s, e) => (s.Key, e))],
            [.. Single.New, .. Sets.SelectMany(s => s.Value.Where(e => !Present(s.Key).Contains(e)), (s, e) => (s.Key, e))]);

        // The tables lack the sets that no chain uses.
        return IsEmpty || NftSkeleton.With(tables.With(all.Gone, all.New).Elements).Skeleton.SequenceEqual(tables.Skeleton)
            ? new(all.Gone.RemoveAll(IsUnused), all.New.RemoveAll(IsUnused))
            : null;

        ImmutableSortedSet<string> Present(string set) => tables.Elements.GetValueOrDefault(set) ?? [];

        bool IsUnused((string Set, string) element) => !tables.Elements.ContainsKey(element.Set);
    }
}
