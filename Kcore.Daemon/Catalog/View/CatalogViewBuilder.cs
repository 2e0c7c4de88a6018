using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Globalization;
using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.View;

/// <summary>
/// Computes the catalog view from all live entries. Partial results whose input did not change since the last call are reused as the same objects. Not
/// thread-safe.
/// </summary>
internal sealed class CatalogViewBuilder
{
    // An origin can have claims on two spellings of a name with the same stamp. The spelling then decides.
    private static readonly Comparer<(ClaimStamp Stamp, string Name)> Latest = Comparer<(ClaimStamp Stamp, string Name)>.Create(
        (a, b) => a.Stamp.CompareTo(b.Stamp) is not 0 and int order ? order : string.CompareOrdinal(a.Name, b.Name));

    private readonly Kept<OtherFacts> _others = new();
    private readonly Kept<NetworkNames> _names = new();
    private readonly Kept<NetworkNames> _apart = new();
    private readonly Kept<FrozenDictionary<NetworkUid, ImmutableArray<(NodeId Node, ParticipationFact Fact)>>> _participants = new();
    private readonly Kept<NetworkNics> _nics = new();
    private readonly NicResolver _resolver = new();
    private readonly Kept<HostedVm[]> _vms = new();
    private Dictionary<NodeId, OriginFacts> _origins = [];
    private ImmutableArray<FloatingAddress> _floating = [];
    private ImmutableDictionary<AttachmentId, LeaseFact> _leases = ImmutableDictionary<AttachmentId, LeaseFact>.Empty;

    private sealed record NetworkNames(
        ImmutableSortedDictionary<string, Network> Overlays, ImmutableArray<Network> Locals, FrozenDictionary<NetworkUid, Network> ByUid, ImmutableArray<ClaimFact> Verdicts, ulong Counter);

    public static CatalogView Build(IEnumerable<CatalogEntry> entries) => new CatalogViewBuilder().Next(OriginEntries.Of(entries));

    /// <param name="entries">
    /// All live entries, at least one for each origin. If nothing changed for an origin, its array may be the same as in the last call.
    /// </param>
    public CatalogView Next(ImmutableArray<OriginEntries> entries)
    {
        Dictionary<NodeId, OriginFacts> origins = entries.ToDictionary(o => o.Origin, o => OriginFacts.Read(o.Entries, _origins.GetValueOrDefault(o.Origin)));
        ImmutableDictionary<AttachmentId, LeaseFact> leases = _leases = Leases(_origins.GetValueOrDefault(NodeId.Raft)?.Leases ?? [], origins.GetValueOrDefault(NodeId.Raft)?.Leases ?? []);
        _origins = origins;
        OriginFacts[] said = [.. origins.Values];
        OtherFacts others = _others.Of([.. Parts(said, o => o.Others)], last => new OtherFacts(said.SelectMany(o => o.Others), last));
        OriginFacts[] present = others.Removals.Count == 0 ? said : [.. said.Where(o => !others.Removals.ContainsKey(o.Origin))];
        NetworkNames names = _names.Of([.. Parts(said, o => o.Claims), .. others.Removals.Values], _ => Name(said, others.Removals));
        names = Apart(names, others.Pools);
        ImmutableArray<HostedVm> vms = ImmutableCollectionsMarshal.AsImmutableArray(
            _vms.Of([.. Parts(present, o => o.Vms)], _ => Sorted(present.SelectMany(o => o.Vms))));
        HostedVm[] deleted = others.Protections.Count == 0
            ? []
            : [.. vms.Where(v => others.Protections.GetValueOrDefault(v.Fact.Id) is { IsDeleted: true } row && row.Owner != v.Node)];
        NetworkNics nics = _nics.Of(
            [.. Parts(present, o => o.Nics), leases, .. others.Moves, .. deleted],
            _ => _resolver.Resolve(present.ToDictionary(o => o.Origin, o => NicsOf(o, deleted)), leases, others.Moves));
        var nodes = new Dictionary<NodeId, NodeFact>(present.Length);
        foreach (OriginFacts origin in present)
        {
            if (origin.Node is { } node)
            {
                nodes.Add(origin.Origin, node);
            }
        }

        var view = new CatalogView
        {
            Origins = origins,
            Networks = names.Overlays,
            LocalNetworks = names.Locals,
            Verdicts = names.Verdicts,
            NetworksByUid = names.ByUid,
            Nodes = nodes,
            Participants = _participants.Of([.. Parts(present, o => o.Participations)], last => TakePart(present, last)),
            NicsByNetwork = nics.Here,
            Macs = nics.Macs,
            Vms = WithoutLost(vms, others.Protections),
            Moves = others.Moves,
            Protections = others.Protections,
            Arriving = nics.Arriving,
            Pools = others.Pools,
            Leases = leases,
            Parked = others.Parked,
            Mesh = others.Mesh,
            Admissions = others.Admissions,
            Removals = others.Removals,
            Backups = others.Backups,
            Voters = [.. nodes.Where(n => n.Value.Votes).Select(n => n.Key).Order()],
            LogLevel = others.LogLevel,
            Dissolved = others.Dissolved,
            Settings = others.Settings,
            Groups = others.Groups,
            ClaimCounter = Math.Max(names.Counter, others.SettingCounter),
        };
        ImmutableArray<FloatingAddress> floating = FloatingAddress.Resolve(present, view);
        _floating = floating.SequenceEqual(_floating) ? _floating : floating;
        return view with { Floating = _floating };
    }

    /// <summary>Removes VMs that another node has taken over or deleted. Their former node is probably off, so it cannot withdraw them itself.</summary>
    private static ImmutableArray<HostedVm> WithoutLost(ImmutableArray<HostedVm> vms, FrozenDictionary<UInt128, ProtectionFact> protections)
    {
        return protections.Count == 0 ? vms : vms.RemoveAll(IsLost);

        bool IsLost(HostedVm vm) => protections.TryGetValue(vm.Fact.Id, out ProtectionFact? row) && row.Owner != vm.Node
            && (row.IsDeleted || vms.Any(v => v.Node == row.Owner && v.Fact.Id == vm.Fact.Id));
    }

    /// <summary>Returns the NICs of a node without those of VMs that another node has taken over and deleted. Their names and addresses are free.</summary>
    private static ImmutableArray<HostedNic> NicsOf(OriginFacts origin, HostedVm[] deleted) => deleted.Any(v => v.Node == origin.Origin)
        ? origin.Nics.RemoveAll(n => deleted.Any(v => v.Node == n.Node && v.Fact.Attachments.Contains(n.Fact.AttachmentId)))
        : origin.Nics;

    /// <summary>Updates the leases by attachment id. Only the log grants leases, and there may be one for each NIC of the cluster.</summary>
    private ImmutableDictionary<AttachmentId, LeaseFact> Leases(ImmutableArray<LeaseFact> before, ImmutableArray<LeaseFact> now)
    {
        var change = new ListChange<LeaseFact>(before, now);
        ImmutableDictionary<AttachmentId, LeaseFact>.Builder leases = _leases.ToBuilder();
        foreach (LeaseFact old in change.Old)
        {
            leases.Remove(old.AttachmentId);
        }

        foreach (LeaseFact lease in change.New)
        {
            leases[lease.AttachmentId] = lease;
        }

        return leases.ToImmutable();
    }

    /// <summary>The input of a partial result. Origins without facts of the given kind do not affect the result, so they are omitted.</summary>
    private static IEnumerable<object> Parts<T>(OriginFacts[] said, Func<OriginFacts, ImmutableArray<T>> of)
    {
        foreach (OriginFacts origin in said)
        {
            if (of(origin) is { IsEmpty: false } facts)
            {
                yield return ImmutableCollectionsMarshal.AsArray(facts)!;
            }
        }
    }

    private static FrozenDictionary<NetworkUid, ImmutableArray<(NodeId Node, ParticipationFact Fact)>> TakePart(
        OriginFacts[] present, FrozenDictionary<NetworkUid, ImmutableArray<(NodeId Node, ParticipationFact Fact)>>? last)
    {
        var participants = new Dictionary<NetworkUid, List<(NodeId Node, ParticipationFact Fact)>>(last?.Count ?? 0);
        foreach (OriginFacts origin in present.OrderBy(o => o.Origin))
        {
            foreach (ParticipationFact fact in origin.Participations)
            {
                if (!participants.TryGetValue(fact.Network, out List<(NodeId, ParticipationFact)>? nodes))
                {
                    participants[fact.Network] = nodes = [];
                }

                nodes.Add((origin.Origin, fact));
            }
        }

        return participants.ToFrozenDictionary(p => p.Key, p =>
            last is not null && last.TryGetValue(p.Key, out ImmutableArray<(NodeId, ParticipationFact)> before) && before.AsSpan().SequenceEqual(CollectionsMarshal.AsSpan(p.Value))
                ? before
                : [.. p.Value]);
    }

    private static HostedVm[] Sorted(IEnumerable<HostedVm> vms) =>
        [.. vms.OrderBy(v => v.Fact.Name, StringComparer.Ordinal).ThenBy(v => v.Node).ThenBy(v => v.Fact.Id)];

    private static NetworkNames Name(OriginFacts[] said, FrozenDictionary<NodeId, RemovalFact> removals)
    {
        // The claims of a removed node on overlays count until another node has republished them (RemovalLoop).
        List<(NodeId Origin, ClaimFact Claim)> claims =
            [.. said.SelectMany(o => o.Claims.Where(c => c.Home is not { } home || !removals.ContainsKey(home)).Select(c => (o.Origin, c)))];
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
    private NetworkNames Apart(NetworkNames names, FrozenDictionary<NetworkUid, PoolFact> pools)
    {
        ImmutableArray<(Network Loser, Network Winner)> clashes = SubnetClashes.Of(names.Overlays.Values, n => pools.ContainsKey(n.Uid));
        return clashes.IsEmpty ? names : _apart.Of([names, .. clashes.SelectMany(c => (object[])[c.Loser, c.Winner])], _ =>
        {
            var losers = clashes.ToDictionary<(Network Loser, Network Winner), Network, Network>(c => c.Loser, c => c.Loser with
            {
                Overlap = $"subnet {c.Loser.Spec.Subnet} overlaps {c.Winner.Spec.Subnet} of network '{c.Winner.Name}', which keeps it; "
                    + Remedy.Run($"kctl delete network {c.Loser.Name}"),
            }, ReferenceEqualityComparer.Instance);
            return names with
            {
                Overlays = names.Overlays.ToImmutableSortedDictionary(n => n.Key, n => losers.GetValueOrDefault(n.Value, n.Value), StringComparer.Ordinal),
                ByUid = names.ByUid.ToFrozenDictionary(n => n.Key, n => losers.GetValueOrDefault(n.Value, n.Value)),
            };
        });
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

    /// <summary>A cached result that is reused as long as its input consists of the same objects.</summary>
    private sealed class Kept<T>
        where T : class
    {
        private object[] _parts = [];
        private T? _answer;

        /// <param name="parts">Everything that the result depends on.</param>
        /// <param name="make">Computes the result. Its parameter is the last result, or null.</param>
        public T Of(object[] parts, Func<T?, T> make)
        {
            if (_answer is null || !_parts.AsSpan().SequenceEqual(parts, ReferenceEqualityComparer.Instance))
            {
                (_answer, _parts) = (make(_answer), parts);
            }

            return _answer;
        }
    }
}
