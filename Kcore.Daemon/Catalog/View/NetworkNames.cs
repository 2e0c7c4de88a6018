using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.View;

/// <summary>The networks that follow from the claims of all nodes.</summary>
/// <param name="Counter">The highest counter of all claims.</param>
internal sealed record NetworkNames(
    ImmutableSortedDictionary<string, Network> Overlays,
    ImmutableArray<Network> Locals,
    FrozenDictionary<NetworkUid, Network> ByUid,
    ImmutableArray<ClaimFact> Verdicts,
    ulong Counter)
{
    // An origin can have claims on two spellings of a name with the same stamp. The spelling then decides.
    private static readonly Comparer<(ClaimStamp Stamp, string Name)> Latest = Comparer<(ClaimStamp Stamp, string Name)>.Create(
        (a, b) => a.Stamp.CompareTo(b.Stamp) is not 0 and int order ? order : string.CompareOrdinal(a.Name, b.Name));

    public static NetworkNames Of(IEnumerable<ClaimFact> all, FrozenDictionary<NodeId, RemovalFact> removals)
    {
        // The claims of a removed node on overlays count until another node has republished them (RemovalLoop).
        List<(NodeId Origin, ClaimFact Claim)> claims =
            [.. all.Where(c => c.Home is not { } home || !removals.ContainsKey(home)).Select(c => (c.Stamp.Node, c))];
        ImmutableArray<Network> networks = ResolveNetworks(claims);
        return new NetworkNames(
            networks.Where(n => n.Home is null).ToImmutableSortedDictionary(n => n.Name, n => n, StringComparer.Ordinal),
            [.. networks.Where(n => n.Home is not null).OrderBy(n => n.Name, StringComparer.Ordinal).ThenBy(n => n.Home)],
            // Uids are random, but they come from other nodes. A duplicate uid must not cause an exception here.
            networks.OrderBy(n => n.Created).ThenBy(n => n.Name, StringComparer.Ordinal).ThenBy(n => n.Home).DistinctBy(n => n.Uid).ToFrozenDictionary(n => n.Uid),
            [.. Names(claims)
                .Select(g => g.MaxBy(c => (c.Claim.Stamp, c.Claim.Name), Latest).Claim)
                .OrderBy(c => c.Name, StringComparer.Ordinal).ThenBy(c => c.Home)],
            claims.Count == 0 ? 0 : claims.Max(c => c.Claim.Stamp.Counter));
    }

    /// <summary>Marks the overlays whose subnet belongs to another overlay. Returns the same object if there are none.</summary>
    public NetworkNames Apart(Func<Network, bool> hasPool)
    {
        ImmutableArray<(Network Loser, Network Winner)> clashes = SubnetClashes.Of(Overlays.Values, hasPool);
        if (clashes.IsEmpty)
        {
            return this;
        }

        var losers = clashes.ToDictionary<(Network Loser, Network Winner), Network, Network>(c => c.Loser, c => c.Loser with
        {
            Overlap = $"subnet {c.Loser.Spec.Subnet} overlaps {c.Winner.Spec.Subnet} of network '{c.Winner.Name}', which keeps it; "
                + Remedy.Run($"kctl delete network {c.Loser.Name}"),
        }, ReferenceEqualityComparer.Instance);
        return this with
        {
            Overlays =
                Overlays.ToImmutableSortedDictionary(n => n.Key, n => losers.GetValueOrDefault(n.Value, n.Value), StringComparer.Ordinal),
            ByUid = ByUid.ToFrozenDictionary(n => n.Key, n => losers.GetValueOrDefault(n.Value, n.Value)),
        };
    }

    /// <summary>
    /// Groups claims by name. Names that differ only in case are the same name. If both were created during a network partition, one of them wins.
    /// </summary>
    private static IEnumerable<IGrouping<(string, NodeId?), (NodeId Origin, ClaimFact Claim)>> Names(List<(NodeId Origin, ClaimFact Claim)> claims) =>
        claims.GroupBy(c => (c.Claim.Name.ToUpperInvariant(), c.Claim.Home));

    private static ImmutableArray<Network> ResolveNetworks(List<(NodeId Origin, ClaimFact Claim)> claims)
    {
        var winners = new List<Network>();
        foreach (IGrouping<(string, NodeId?), (NodeId Origin, ClaimFact Claim)> name in Names(claims))
        {
            (NodeId origin, ClaimFact claim) = name.MaxBy(c => (c.Claim.Stamp, c.Claim.Name), Latest);
            if (claim.Spec is not { } spec)
            {
                continue;
            }

            winners.Add(new Network(
                claim.Name,
                claim.Uid,
                spec,
                claim.Created,
                origin,
                null,
                [.. name.Where(c => c.Claim.Spec is not null && c.Claim.Uid != claim.Uid).OrderBy(c => (c.Claim.Stamp, c.Claim.Name), Latest).Select(Describe)])
            {
                Home = claim.Home,
            });
        }

        return [.. MarkNameConflicts(MarkVniConflicts(winners))];
    }

    /// <summary>
    /// Marks networks of single nodes that have the name of an overlay, because both need the same bridge. Such a creation is refused, unless it happens during
    /// a network partition. The overlay keeps the name, because it exists on every node.
    /// </summary>
    private static IEnumerable<Network> MarkNameConflicts(IEnumerable<Network> networks)
    {
        Network[] all = [.. networks];
        HashSet<string> overlays = new(all.Where(n => n.Home is null).Select(n => n.Name), StringComparer.OrdinalIgnoreCase);
        return all.Select(n => n.Home is not null && overlays.Contains(n.Name)
            ? n with { Conflict = $"the name belongs to an overlay, which is on every node" }
            : n);
    }

    /// <summary>If two overlays have the same VNI, the one that was created earlier keeps it. If both stamps are equal, the smaller name decides.</summary>
    private static IEnumerable<Network> MarkVniConflicts(List<Network> networks)
    {
        var holders = new Dictionary<uint, Network>();
        foreach (Network network in networks.OrderBy(n => n.Created).ThenBy(n => n.Name, StringComparer.Ordinal))
        {
            if (network.Spec.Type != NetworkType.Vxlan)
            {
                yield return network;
                continue;
            }

            uint vni = DerivedNames.Vni(network.Name);
            if (holders.TryAdd(vni, network))
            {
                yield return network;
            }
            else
            {
                yield return network with
                {
                    Conflict = string.Create(CultureInfo.InvariantCulture, $"VNI {vni} belongs to network '{holders[vni].Name}', created earlier"),
                };
            }
        }
    }

    private static string Describe((NodeId Origin, ClaimFact Claim) claim) =>
        $"'{claim.Claim.Name}' {claim.Claim.Spec!.TypeName} {claim.Claim.Spec.Gateway}/{claim.Claim.Spec.PrefixLength} claimed by node {claim.Origin.Short}";
}
