using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;
using Outcome = Kcore.Daemon.Consensus.Replication.ApplyOutcome<
    Kcore.Daemon.Consensus.State.ConsensusResult,
    Kcore.Daemon.Consensus.State.ConsensusChange>;

namespace Kcore.Daemon.Consensus.State;

// The emergency reserve: parked addresses, which a node gets in advance to use them while the log is unavailable.
// No other node can get a parked address until its holder has reported what happened to it. No time-out or change of leader ends the reservation, because the
// holder may have assigned the address to a NIC just before it was disconnected.
// A reservation ends in one of four ways:
// 1. The holder reports that a NIC uses the address (UseReserve).
// 2. The holder returns the address (ReturnReserve), after it has durably recorded locally that it will not use it.
// 3. The holder was removed or has lost its record. A running guest may then use the address, so it is retired: it counts as allocated, without a holder. Only
// Reclaim by an operator makes it available again.
// 4. The cluster is recovered. The lost voters may have received reports that the recovered log lacks, so all parked addresses are blocked.
public sealed partial class ConsensusState
{
    /// <summary>The addresses in a node's emergency reserve on a network.</summary>
    public IReadOnlyList<ParkedAddress> ParkedFor(NetworkUid network, NodeId nodeUid) =>
        _tables.Pools.TryGetValue(network, out AddressPool? pool) ? [.. ParkedFor(pool, nodeUid)] : [];

    /// <summary>The id of the node's record that the log accepts; <see cref="UInt128.Zero"/> before the first one.</summary>
    public UInt128 HolderOf(NodeId nodeUid) => _tables.ReserveHolders.GetValueOrDefault(nodeUid);

    private Outcome Apply(ulong index, ConsensusCommand.GrantReserve grant)
    {
        if (grant.Holder == UInt128.Zero)
        {
            return Refuse(ErrorCode.InvalidArgument, "A reserve needs a holder.");
        }

        if (RejectStranger(grant.NodeUid) is { } stranger)
        {
            return new Outcome(stranger, []);
        }

        if (!_tables.Pools.TryGetValue(grant.Network, out AddressPool? pool))
        {
            return Refuse(ErrorCode.NotFound, $"Network {grant.Network} has no pool.");
        }

        var changes = new List<ConsensusChange>();
        UInt128 known = _tables.ReserveHolders.GetValueOrDefault(grant.NodeUid);
        if (known != grant.Holder)
        {
            if (known != grant.Instead)
            {
                return new Outcome(new ConsensusResult.Parked(known, []), []);
            }

            changes.AddRange(RetireReserveOf(grant.NodeUid, index));
            _tables.ReserveHolders[grant.NodeUid] = grant.Holder;
        }

        // During a recovery nothing is granted, because it is unknown which of the highest addresses are in use.
        int most = _tables.RecoveredIndex == 0 ? pool.Spec.Reserve : 0;
        for (int have = pool.ParkedOf(grant.NodeUid).Count(); have < most; have++)
        {
            if (pool.Park(grant.NodeUid, index) is not { } address)
            {
                break;
            }

            changes.Add(Announce(new ParkedFact(grant.Network, Ipv4.ToAddress(address), grant.NodeUid, index) { ChangedIndex = index }));
        }

        return new Outcome(new ConsensusResult.Parked(grant.Holder, [.. ParkedFor(pool, grant.NodeUid)]), [.. changes]);
    }

    private Outcome Apply(ulong index, ConsensusCommand.UseReserve use)
    {
        uint address = Ipv4.ToNumber(use.Address);
        ulong mac = AddressPool.MacNumber(use.Mac);
        if (_tables.Leases.TryGetValue(use.Attachment, out LeaseFact? held))
        {
            return held.Network == use.Network && held.Node == use.NodeUid && AddressPool.MacNumber(held.Mac) == mac && Ipv4.ToNumber(held.Address) == address
                ? new Outcome(Grant(_tables.Pools[held.Network], held), held.Orphaned ? [Announce(Mark(held, isOrphaned: false, index))] : [])
                : Refuse(
                    ErrorCode.FailedPrecondition,
                    $"Attachment {held.AttachmentId} holds {held.Address} on network '{_tables.Pools[held.Network].Spec.Name}' for another NIC or node.");
        }

        if (_tables.Retired.Contains(use.Attachment))
        {
            return Refuse(ErrorCode.FailedPrecondition, $"Attachment {use.Attachment} was released; a new attach needs a new id.");
        }

        if (RejectStranger(use.NodeUid) is { } stranger)
        {
            return new Outcome(stranger, []);
        }

        if (!_tables.Pools.TryGetValue(use.Network, out AddressPool? pool))
        {
            return Refuse(ErrorCode.NotFound, $"Network {use.Network} has no pool.");
        }

        if (RejectMac(use.Mac, mac) is { } noMac)
        {
            return new Outcome(noMac, []);
        }

        if (!pool.IsParked(address, use.NodeUid, use.GrantIndex))
        {
            return Refuse(
                ErrorCode.FailedPrecondition,
                $"{use.Address} on network '{pool.Spec.Name}' is not in the emergency reserve of node {use.NodeUid}, or not as it was granted at {use.GrantIndex}.");
        }

        if (pool.TryGetHolder(mac, out AttachmentId owner))
        {
            return MacTaken(pool, use.Mac, owner);
        }

        pool.Use(address, mac, use.Attachment, index);
        var lease = new LeaseFact(use.Attachment, use.Network, use.Address, use.Mac, use.NodeUid, use.NicName, index) { ChangedIndex = index };
        _tables.Leases.Add(use.Attachment, lease);
        return new Outcome(Grant(pool, lease), [new ConsensusChange.Removed(new ParkedFact(use.Network, use.Address, use.NodeUid, use.GrantIndex)), Announce(lease)]);
    }

    private Outcome Apply(ulong index, ConsensusCommand.ReturnReserve back)
    {
        uint address = Ipv4.ToNumber(back.Address);
        if (!_tables.Pools.TryGetValue(back.Network, out AddressPool? pool) || !pool.IsParked(address, back.NodeUid, back.GrantIndex))
        {
            return Unchanged;
        }

        if (back.WasUsed)
        {
            pool.Spend(address, index);
        }
        else
        {
            pool.Unpark(address, index);
        }

        return Change(new ConsensusChange.Removed(new ParkedFact(back.Network, back.Address, back.NodeUid, back.GrantIndex)));
    }

    // Retire the addresses even if the network reuses released ones. The node never confirmed that it stopped using them.
    private List<ConsensusChange> RetireReserveOf(NodeId nodeUid, ulong index)
    {
        var changes = new List<ConsensusChange>();
        foreach (AddressPool pool in _tables.Pools.Values)
        {
            foreach ((uint address, ulong grant) in pool.ParkedOf(nodeUid).ToArray())
            {
                pool.Retire(address, index);
                changes.Add(new ConsensusChange.Removed(new ParkedFact(pool.Spec.Network, Ipv4.ToAddress(address), nodeUid, grant)));
            }
        }

        return changes;
    }

    private ConsensusResult.Refused? RejectStranger(NodeId nodeUid) =>
        _tables.Nodes.ContainsKey(nodeUid) ? null
        : _tables.RemovedNodes.ContainsKey(nodeUid)
            ? new ConsensusResult.Refused(ErrorCode.FailedPrecondition, $"Node {nodeUid} was removed from the cluster.")
            : new ConsensusResult.Refused(ErrorCode.NotFound, $"There is no node {nodeUid}.");

    private static IEnumerable<ParkedAddress> ParkedFor(AddressPool pool, NodeId nodeUid) =>
        pool.ParkedOf(nodeUid).Select(row => new ParkedAddress(Ipv4.ToAddress(row.Address), row.GrantIndex));

    private static IEnumerable<ParkedFact> ParkedIn(AddressPool pool) => pool.Parked.Select(row =>
        new ParkedFact(pool.Spec.Network, Ipv4.ToAddress(pool.AddressAt(row.Ordinal)), row.Parking.NodeUid, row.Parking.GrantIndex)
        {
            ChangedIndex = row.Parking.GrantIndex,
        });
}
