using System.Collections.Immutable;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>
/// The NICs of all nodes, the members of groups and the other nodes by which one wanted state differs from the one before. If the kernel matches the old
/// state, only these have to be read, compared and changed. The work of the kernel therefore does not depend on the number of NICs or nodes.
/// </summary>
internal sealed record NicChange(ImmutableArray<WantedNetwork> Added, ImmutableArray<WantedNetwork> Removed)
{
    /// <summary>
    /// The guests of all hosts that have left or joined a group which a rule on this host names, and the nodes that may no longer or may now send tunnel
    /// packets, as nftables elements.
    /// </summary>
    private Difference<(string Set, string Element)> Members { get; init; } = new([], []);

    public RemoteChange Remote { get; private init; } = RemoteChange.None;

    /// <summary>True if the addresses of the other nodes have changed.</summary>
    public bool HasOtherNodes { get; private init; }

    /// <summary>True if the kernel needs no change: other nodes have come or gone, and this one has no tunnels.</summary>
    public bool IsEmpty => Added.IsEmpty && Removed.IsEmpty && !Members.Both.Any() && !Remote.Entries.Any();

    /// <summary>Returns null if the states differ in anything else, or if the difference needs a comparison with other parts of the state.</summary>
    public static NicChange? Between(DesiredState before, DesiredState now)
    {
        if (!before.IsForSameNode(now.Node) || (before.DeletionsHeldBack ?? now.DeletionsHeldBack) is not null
            || before.Networks.Length != now.Networks.Length)
        {
            return null;
        }

        // The other sets of groups contain ranges, which depend on each other.
        Difference<(string Set, string Element)> members = Difference.Between(before.NftGroups, now.NftGroups);
        if (members.Both.Any(e => e.Set is not (GroupFilter.Sources4 or GroupFilter.Sources6)))
        {
            return null;
        }

        Difference<(string Set, string Element)> nodes = Difference.Between(before.NftShared, now.NftShared);
        members = nodes.Both.Any() && now.HasTunnels ? new([.. members.Gone, .. nodes.Gone], [.. members.New, .. nodes.New]) : members;
        RemoteChange remote = RemoteChange.None;
        HashSet<WantedNetwork> added = new(ReferenceEqualityComparer.Instance), removed = new(ReferenceEqualityComparer.Instance);
        foreach ((WantedNetwork old, WantedNetwork wanted) in before.Networks.Zip(now.Networks))
        {
            // Only overlays keep their objects. The others have few.
            if (ReferenceEquals(old, wanted) || (old.Of is null && wanted.Of is null && old.Nics.IsEmpty && wanted.Nics.IsEmpty && old.HasSameObjects(wanted)))
            {
                continue;
            }

            // Whether guests get out is read only for networks that have some, so the first and the last one need a complete read.
            bool isTransit = wanted.Nft?.Overlay == TransitIntent.Name;
            if (((old.Of is null || wanted.Of is null) && !isTransit) || old.Nics.IsEmpty != wanted.Nics.IsEmpty || remote.With(old, wanted) is not { } more)
            {
                return null;
            }

            remote = more;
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

        // The device of another program stays after its NIC, and only a complete read lists it as a port again. A NIC with a new name keeps its device.
        if (AdoptedOf(removed).Except(AdoptedOf(added)).Any())
        {
            return null;
        }

        // The port of a guest with rules must be deleted before its elements, and the first and the last one of them also change chains.
        WantedNetwork[] nics = [.. added, .. removed];
        var all = new NicChange([.. added], [.. removed]) { Members = members, Remote = remote, HasOtherNodes = nodes.Both.Any() };
        bool isSame = all is { IsEmpty: true, HasOtherNodes: false };
        return isSame || nics.Any(n => !n.IsSeparable || n.Nic?.Filter is not null) || !remote.IsApartFrom(nics.Select(n => n.Nic!)) ? null : all;
    }

    /// <summary>The devices of these NICs on this node.</summary>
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
    public Difference<(string Set, string Element)> NftElements => Difference.Between<(string, string)>([.. Elements(Removed), .. Members.Gone], [.. Elements(Added), .. Members.New]);

    public static IEnumerable<Neighbour> Neighbours(ImmutableArray<WantedNetwork> nics) => nics.SelectMany(n => n.Neighbours).Select(n => n.Value);

    private static IEnumerable<Link.Adopted> AdoptedOf(IEnumerable<WantedNetwork> nics) => nics.SelectMany(n => n.Links).Select(l => l.Value).OfType<Link.Adopted>();

    private static IEnumerable<(string, string)> Elements(ImmutableArray<WantedNetwork> nics) => nics.SelectMany(n => n.Nft?.Elements ?? []);
}
