using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.View;

/// <summary>
/// Selects one NIC if several nodes publish the same MAC on a network. The node that holds the lease wins, so that a move takes effect in one step when the lease
/// changes its owner. Otherwise the later lease or move wins, then the smaller node id. Only changed and contested NICs are examined.
/// Not thread-safe.
/// </summary>
internal sealed class NicResolver
{
    private readonly FactIndex<NicKey, HostedNic> _byName = new((_, nic) => NicKey.Of(nic));
    private readonly FactIndex<(AttachmentId, NodeId), HostedNic> _byAttachment = new((node, nic) => (nic.Fact.AttachmentId, node));

    // The MACs that several NICs of a network have.
    private readonly HashSet<(NetworkUid Network, PhysicalAddress)> _shared = [];
    private NicTables _last = NicTables.None;

    /// <param name="facts">The NICs that the nodes publish.</param>
    public NicTables Resolve(
        KeyedTable<FactKey, object> facts, IReadOnlyDictionary<AttachmentId, LeaseFact> leases, ImmutableArray<MoveFact> moves)
    {
        KeyedTable<NicKey, HostedNic> published = _byName.Of(facts);
        KeyedTable<(AttachmentId, NodeId), HostedNic> attachments = _byAttachment.Of(facts);
        ImmutableDictionary<(NetworkUid, PhysicalAddress), int> macs = _last.Macs;
        foreach (RowChange<(AttachmentId, NodeId), HostedNic> change in attachments.ChangesSince(_last.ByAttachment))
        {
            macs = Counted(macs, change.Old, -1);
            macs = Counted(macs, change.New, 1);
        }

        // Lease and move change with the same log entry, but their facts can arrive one after the other. The lease decides.
        HostedNic[] arriving =
        [
            .. from move in moves
               where move.IsPending && leases.GetValueOrDefault(move.Nic.Attachment)?.Node != move.Nic.To
               let nic = attachments.Find((move.Nic.Attachment, move.Nic.To))
               where nic?.Fact.Network == move.Nic.Network
               orderby nic.Node
               select nic,
        ];
        IEnumerable<HostedNic> losers =
            from network in _shared.Select(mac => mac.Network).Distinct()
            from nic in published.Range(key => key.Network.CompareTo(network))
            where _shared.Contains((network, nic.Fact.Mac)) && !arriving.Contains(nic)
            group nic by (network, nic.Fact.Mac) into rivals
            from loser in rivals.OrderByDescending(nic => ClaimOf(nic, leases, moves)).Skip(1)
            select loser;
        KeyedTable<NicKey, HostedNic> winners = arriving.Concat(losers).Aggregate(published, (all, nic) => all.Without(NicKey.Of(nic)));
        _last = new NicTables(
            winners.OrSame(_last.ByName),
            attachments,
            macs,
            arriving.DistinctBy(nic => nic.Fact.AttachmentId).ToFrozenDictionary(nic => nic.Fact.AttachmentId));
        return _last;
    }

    private ImmutableDictionary<(NetworkUid, PhysicalAddress), int> Counted(
        ImmutableDictionary<(NetworkUid, PhysicalAddress), int> macs, HostedNic? nic, int step)
    {
        if (nic is null)
        {
            return macs;
        }

        (NetworkUid, PhysicalAddress) mac = (nic.Fact.Network, nic.Fact.Mac);
        int count = macs.GetValueOrDefault(mac) + step;
        if (count > 1)
        {
            _shared.Add(mac);
        }
        else
        {
            _shared.Remove(mac);
        }

        return count == 0 ? macs.Remove(mac) : macs.SetItem(mac, count);
    }

    /// <summary>The NIC with the highest result wins.</summary>
    private static (bool, ulong, UInt128, UInt128) ClaimOf(
        HostedNic nic, IReadOnlyDictionary<AttachmentId, LeaseFact> leases, ImmutableArray<MoveFact> moves)
    {
        LeaseFact? lease = leases.GetValueOrDefault(nic.Fact.AttachmentId);

        // On a bridge network, the hand-over counts before the target has published it.
        ulong since = moves
            .Where(m => lease is null && !m.IsPending && m.Nic.Attachment == nic.Fact.AttachmentId && m.Nic.To == nic.Node)
            .Select(m => m.HandedOver).Append(nic.Fact.LeaseIndex).Max();
        return (lease?.Node == nic.Node, since, UInt128.MaxValue - nic.Node.Value, UInt128.MaxValue - nic.Fact.AttachmentId.Value);
    }
}
