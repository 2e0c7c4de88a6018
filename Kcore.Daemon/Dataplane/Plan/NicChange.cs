using System.Collections.Immutable;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>
/// The NICs and the members of groups by which one wanted state differs from the one before. If the kernel matches the old state, only these have to be read,
/// compared and changed. The processor time therefore does not depend on the number of NICs on the host.
/// </summary>
internal sealed record NicChange(ImmutableArray<WantedNetwork> Added, ImmutableArray<WantedNetwork> Removed)
{
    /// <summary>The guests of all hosts that have left or joined a group which a rule on this host names, as nftables elements.</summary>
    private (ImmutableArray<(string Set, string Element)> Gone, ImmutableArray<(string Set, string Element)> New) Members { get; init; } = ([], []);

    /// <summary>Returns null if the states differ in anything else, or if the difference needs a comparison with other parts of the state.</summary>
    public static NicChange? Between(DesiredState before, DesiredState now)
    {
        if (!before.Node.Equals(now.Node) || (before.DeletionsHeldBack ?? now.DeletionsHeldBack) is not null
            || before.Networks.Length != now.Networks.Length || !before.NftShared.AsSpan().SequenceEqual(now.NftShared.AsSpan()))
        {
            return null;
        }

        // The other sets of groups contain ranges, which depend on each other.
        var members = Difference(before.NftGroups, now.NftGroups);
        if (members.Gone.Concat(members.New).Any(e => e.Set is not (GroupFilter.Sources4 or GroupFilter.Sources6)))
        {
            return null;
        }

        HashSet<WantedNetwork> added = new(ReferenceEqualityComparer.Instance), removed = new(ReferenceEqualityComparer.Instance);
        foreach ((WantedNetwork old, WantedNetwork wanted) in before.Networks.Zip(now.Networks))
        {
            // Only overlays keep their objects. The others have few.
            if (ReferenceEquals(old, wanted) || (old.Of is null && wanted.Of is null && old.Nics.IsEmpty && wanted.Nics.IsEmpty && old.HasSameObjects(wanted)))
            {
                continue;
            }

            // Whether guests get out is read only for networks that have some, so the first and the last one need a complete read.
            if (old.Of is null || wanted.Of is null || old.Nics.IsEmpty || wanted.Nics.IsEmpty || old with { Of = null, Nics = [] } != wanted with { Of = null, Nics = [] })
            {
                return null;
            }

            var change = new ListChange<WantedNetwork>(old.Nics, wanted.Nics);
            removed.UnionWith([.. change.Old]);
            foreach (WantedNetwork nic in change.New)
            {
                if (!removed.Remove(nic))
                {
                    added.Add(nic);
                }
            }
        }

        // The port of a guest with rules must be deleted before its elements, and the first and the last one of them also change chains.
        return added.Count + removed.Count + members.Gone.Length + members.New.Length == 0 || added.Concat(removed).Any(n => !n.IsSeparable || n.Nic?.Filter is not null)
            ? null
            : new NicChange([.. added], [.. removed]) { Members = members };
    }

    /// <summary>The devices of all these NICs.</summary>
    public IEnumerable<string> Devices => Removed.Concat(Added).Select(n => n.Links[0].Value.Name).Distinct(StringComparer.Ordinal);

    /// <summary>
    /// The wanted state of the added NICs alone. Their nftables elements are not included, because the comparison of tables needs all elements
    /// (<see cref="NftElements"/>).
    /// </summary>
    public DesiredState Wanted(DesiredState whole) => new() { Node = whole.Node, Networks = [.. Added.Select(n => n with { Nft = null })] };

    /// <summary>Returns an intent whose overlays have only the added NICs.</summary>
    public DataplaneIntent Narrow(DataplaneIntent whole)
    {
        ILookup<string, LocalNicIntent> added = Added.ToLookup(n => n.Links[0].Origin.Overlay, n => n.Nic!, StringComparer.Ordinal);
        return whole with { Overlays = [.. whole.Overlays.Where(o => added.Contains(o.Name)).Select(o => o with { LocalNics = [.. added[o.Name]] })] };
    }

    /// <summary>The nftables elements to remove and to add.</summary>
    public (ImmutableArray<(string Set, string Element)> Gone, ImmutableArray<(string Set, string Element)> New) NftElements =>
        Difference([.. Elements(Removed), .. Members.Gone], [.. Elements(Added), .. Members.New]);

    public static IEnumerable<Neighbour> Neighbours(ImmutableArray<WantedNetwork> nics) => nics.SelectMany(n => n.Neighbours).Select(n => n.Value);

    private static IEnumerable<(string, string)> Elements(ImmutableArray<WantedNetwork> nics) => nics.SelectMany(n => n.Nft?.Elements ?? []);

    private static (ImmutableArray<(string Set, string Element)> Gone, ImmutableArray<(string Set, string Element)> New) Difference(
        ImmutableArray<(string, string)> before, ImmutableArray<(string, string)> now)
    {
        // Thousands of members can be equal, so only the part between the first and the last difference is searched.
        int same = before.AsSpan().CommonPrefixLength(now.AsSpan()), endOld = before.Length, endNew = now.Length;
        while (endOld > same && endNew > same && before[endOld - 1] == now[endNew - 1])
        {
            (endOld, endNew) = (endOld - 1, endNew - 1);
        }

        return ([.. before[same..endOld].Except(now[same..endNew])], [.. now[same..endNew].Except(before[same..endOld])]);
    }
}
