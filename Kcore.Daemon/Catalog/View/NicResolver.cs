using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.View;

/// <param name="Here">See <see cref="CatalogView.NicsByNetwork"/>.</param>
/// <param name="Macs">See <see cref="CatalogView.Macs"/>.</param>
/// <param name="Arriving">See <see cref="CatalogView.Arriving"/>.</param>
internal sealed record NetworkNics(
    ImmutableSortedDictionary<NetworkUid, ImmutableArray<HostedNic>> Here, ImmutableDictionary<(NetworkUid, PhysicalAddress), int> Macs, FrozenDictionary<AttachmentId, HostedNic> Arriving);

/// <summary>
/// Selects one NIC if several nodes publish the same MAC on a network. The node that holds the lease wins, so that a move takes effect in one step when the lease
/// changes its owner. Otherwise the later lease or move wins, then the smaller node id. Networks without a change are not resolved again.
/// Not thread-safe.
/// </summary>
internal sealed class NicResolver
{
    private static readonly Comparer<HostedNic> ByName = Comparer<HostedNic>.Create((a, b) =>
        string.Compare(a.Fact.Name, b.Fact.Name, StringComparison.OrdinalIgnoreCase) is not 0 and int similar ? similar
        : string.CompareOrdinal(a.Fact.Name, b.Fact.Name) is not 0 and int name ? name
        : a.Fact.AttachmentId.CompareTo(b.Fact.AttachmentId) is not 0 and int attachment ? attachment
        : a.Node.CompareTo(b.Node));

    // All published NICs, by node and by network, and their number for each MAC.
    private Dictionary<NodeId, ImmutableArray<HostedNic>> _nodes = [];
    private readonly Dictionary<NetworkUid, ImmutableArray<HostedNic>> _networks = [];
    private ImmutableDictionary<(NetworkUid, PhysicalAddress), int> _macs = ImmutableDictionary<(NetworkUid, PhysicalAddress), int>.Empty;

    // The MACs that several NICs of a network have.
    private readonly HashSet<(NetworkUid Network, PhysicalAddress)> _shared = [];

    // The networks whose result contains only some of their NICs. It depends on the leases and moves as well.
    private HashSet<NetworkUid> _contested = [];
    private ImmutableSortedDictionary<NetworkUid, ImmutableArray<HostedNic>> _here = ImmutableSortedDictionary<NetworkUid, ImmutableArray<HostedNic>>.Empty;

    /// <param name="present">The NICs that each node publishes.</param>
    public NetworkNics Resolve(
        Dictionary<NodeId, ImmutableArray<HostedNic>> present, IReadOnlyDictionary<AttachmentId, LeaseFact> leases, ImmutableArray<MoveFact> moves)
    {
        // Lease and move change with the same log entry, but their facts can arrive one after the other. The lease decides.
        HashSet<(NetworkUid, AttachmentId, NodeId)> expected =
        [
            .. moves.Where(m => m.IsPending && leases.GetValueOrDefault(m.Nic.Attachment)?.Node != m.Nic.To).Select(m => (m.Nic.Network, m.Nic.Attachment, m.Nic.To)),
        ];
        HashSet<NetworkUid> changed = [.. _contested, .. expected.Select(e => e.Item1)];
        Update(present, changed);

        List<HostedNic> arriving = [];
        ImmutableSortedDictionary<NetworkUid, ImmutableArray<HostedNic>>.Builder here = _here.ToBuilder();
        _contested = [];
        foreach (NetworkUid network in changed)
        {
            if (!_networks.TryGetValue(network, out ImmutableArray<HostedNic> told))
            {
                here.Remove(network);
                continue;
            }

            ILookup<bool, HostedNic>? parts = expected.Count == 0 ? null : told.ToLookup(n => expected.Contains((network, n.Fact.AttachmentId, n.Node)));
            arriving.AddRange(parts?[true] ?? []);
            ImmutableArray<HostedNic> nics = parts is null ? told : [.. parts[false]];
            nics = _shared.Any(s => s.Network == network) ? Winners(nics, leases, moves) : nics;
            if (nics.Length < told.Length)
            {
                _contested.Add(network);
            }

            if (nics.IsEmpty)
            {
                here.Remove(network);
            }
            else if (!here.TryGetValue(network, out ImmutableArray<HostedNic> last) || !last.AsSpan().SequenceEqual(nics.AsSpan(), ReferenceEqualityComparer.Instance))
            {
                here[network] = nics;
            }
        }

        _here = here.ToImmutable();
        return new NetworkNics(_here, _macs, arriving.OrderBy(n => n.Node).DistinctBy(n => n.Fact.AttachmentId).ToFrozenDictionary(n => n.Fact.AttachmentId));
    }

    /// <summary>Takes over what the nodes publish now, and adds the networks of changed NICs to <paramref name="changed"/>.</summary>
    private void Update(Dictionary<NodeId, ImmutableArray<HostedNic>> nodes, HashSet<NetworkUid> changed)
    {
        List<(HostedNic Nic, bool IsNew)> changes = [];
        foreach (NodeId node in _nodes.Keys.Union(nodes.Keys))
        {
            var change = new ListChange<HostedNic>(_nodes.GetValueOrDefault(node, []), nodes.GetValueOrDefault(node, []));
            changes.AddRange([.. change.Old.ToArray().Select(n => (n, false)), .. change.New.ToArray().Select(n => (n, true))]);
        }

        ImmutableDictionary<(NetworkUid, PhysicalAddress), int>.Builder macs = _macs.ToBuilder();
        foreach (IGrouping<NetworkUid, (HostedNic Nic, bool IsNew)> network in changes.GroupBy(c => c.Nic.Fact.Network))
        {
            changed.Add(network.Key);
            ImmutableArray<HostedNic> nics = Changed(_networks.GetValueOrDefault(network.Key, []), network);
            _networks[network.Key] = nics;
            if (nics.IsEmpty)
            {
                _networks.Remove(network.Key);
            }

            foreach ((HostedNic nic, bool isNew) in network)
            {
                (NetworkUid, PhysicalAddress) mac = (network.Key, nic.Fact.Mac);
                int count = macs.GetValueOrDefault(mac) + (isNew ? 1 : -1);
                if (count == 0)
                {
                    macs.Remove(mac);
                }
                else
                {
                    macs[mac] = count;
                }

                _ = count > 1 ? _shared.Add(mac) : _shared.Remove(mac);
            }
        }

        (_nodes, _macs) = (nodes, macs.ToImmutable());
    }

    /// <summary>Applies changes to an ordered list. Only the NICs next to a change are compared, because a network can have thousands.</summary>
    private static ImmutableArray<HostedNic> Changed(ImmutableArray<HostedNic> nics, IEnumerable<(HostedNic Nic, bool IsNew)> changes)
    {
        ImmutableArray<HostedNic>.Builder now = ImmutableArray.CreateBuilder<HostedNic>(nics.Length + 1);
        int copied = 0;

        // If a NIC is replaced, the old one comes first.
        foreach ((HostedNic nic, bool isNew) in changes.OrderBy(c => c.Nic, ByName).ThenBy(c => c.IsNew))
        {
            int found = nics.AsSpan()[copied..].BinarySearch(nic, ByName), end = copied + (found < 0 ? ~found : found);
            now.AddRange(nics.AsSpan()[copied..end]);
            copied = isNew ? end : end + 1;
            if (isNew)
            {
                now.Add(nic);
            }
        }

        now.AddRange(nics.AsSpan()[copied..]);
        return now.DrainToImmutable();
    }

    /// <param name="nics">Ordered by name.</param>
    private static ImmutableArray<HostedNic> Winners(
        ImmutableArray<HostedNic> nics, IReadOnlyDictionary<AttachmentId, LeaseFact> leases, ImmutableArray<MoveFact> moves)
    {
        Dictionary<PhysicalAddress, HostedNic> winners = new(nics.Length);
        foreach (HostedNic nic in nics)
        {
            if (!winners.TryAdd(nic.Fact.Mac, nic) && Claim(nic).CompareTo(Claim(winners[nic.Fact.Mac])) > 0)
            {
                winners[nic.Fact.Mac] = nic;
            }
        }

        return winners.Count == nics.Length ? nics : [.. nics.Where(n => ReferenceEquals(winners[n.Fact.Mac], n))];

        (bool, ulong, UInt128, UInt128) Claim(HostedNic nic) => (
            leases.TryGetValue(nic.Fact.AttachmentId, out LeaseFact? lease) && lease.Node == nic.Node,
            Since(nic), UInt128.MaxValue - nic.Node.Value, UInt128.MaxValue - nic.Fact.AttachmentId.Value);

        // On a bridge network, the hand-over counts before the target has published it.
        ulong Since(HostedNic nic) => moves
            .Where(m => !m.IsPending && m.Nic.Attachment == nic.Fact.AttachmentId && m.Nic.To == nic.Node && !leases.ContainsKey(m.Nic.Attachment))
            .Select(m => m.HandedOver).Append(nic.Fact.LeaseIndex).Max();
    }
}
