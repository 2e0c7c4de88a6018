using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Outcome = Kcore.Daemon.Consensus.Replication.ApplyOutcome<
    Kcore.Daemon.Consensus.State.ConsensusResult,
    Kcore.Daemon.Consensus.State.ConsensusChange>;

namespace Kcore.Daemon.Consensus.State;

// Recovery after the loss of most voters. The copy of the log that an operator recovers from may lack the latest allocations of the lost voters.
public sealed partial class ConsensusState
{
    /// <summary>The log index of the latest recovery, or 0 if an operator has finished it. Thread-safe.</summary>
    public ulong RecoveredIndex => _tables.RecoveredIndex;

    /// <summary>Number of addresses in all pools that are blocked since the latest recovery.</summary>
    public long HeldBack => _tables.Pools.Values.Sum(pool => (long)pool.HeldBack.Count);

    private Outcome Apply(ulong index, ConsensusCommand.Recover recover)
    {
        if (recover.Epoch <= Epoch)
        {
            return recover.Epoch == Epoch
                ? Unchanged
                : Refuse(ErrorCode.FailedPrecondition, $"The cluster is in epoch {Epoch} already.");
        }

        _tables.Epoch = recover.Epoch;
        _tables.RecoveredIndex = index;

        // The lost voters may have created a pool that this log does not contain. Therefore the cluster must not be dissolved any more.
        _tables.WasUsed = true;
        var changes = new List<ConsensusChange>();
        foreach (AddressPool pool in _tables.Pools.Values)
        {
            changes.AddRange(ParkedIn(pool).Select(row => new ConsensusChange.Removed(row)));
            pool.SkipAhead(index, ReservesOf(pool));
            changes.Add(Announce(pool));
        }

        // The lost voters may have known that a copy is incomplete, so no copy may be used until its owner says that it is complete.
        foreach (ProtectionFact row in _tables.Protections.Rows.ToArray())
        {
            ProtectionFact doubtful = row with { IsComplete = false, IsClaimed = false, ChangedIndex = index };
            _tables.Protections.Put(doubtful);
            changes.Add(Announce(doubtful));
        }

        return new Outcome(ConsensusResult.Done.Instance, [.. changes]);
    }

    private Outcome Apply(ulong index, ConsensusCommand.AdoptLost adopt)
    {
        uint address = Ipv4.ToNumber(adopt.Address);
        if (_tables.Leases.TryGetValue(adopt.Attachment, out LeaseFact? held))
        {
            AddressPool known = _tables.Pools[held.Network];
            return !held.Address.Equals(adopt.Address) || held.Node != adopt.NodeUid || held.Network != adopt.Network
                ? Refuse(ErrorCode.AlreadyExists, $"Attachment {adopt.Attachment} holds {held.Address} on network '{known.Spec.Name}'.")
                : new Outcome(Grant(known, held), held.Orphaned ? [Announce(Mark(held, isOrphaned: false, index))] : []);
        }

        if (_tables.Retired.Contains(adopt.Attachment))
        {
            return Refuse(ErrorCode.FailedPrecondition, $"Attachment {adopt.Attachment} was released.");
        }

        if (_tables.RemovedNodes.ContainsKey(adopt.NodeUid))
        {
            return Refuse(ErrorCode.FailedPrecondition, $"Node {adopt.NodeUid} was removed from the cluster.");
        }

        if (!_tables.Pools.TryGetValue(adopt.Network, out AddressPool? pool))
        {
            return Refuse(ErrorCode.NotFound, $"Network {adopt.Network} has no pool.");
        }

        ulong mac = AddressPool.MacNumber(adopt.Mac);
        if (mac == 0 || (mac & 0x0100_0000_0000) != 0)
        {
            return Refuse(ErrorCode.InvalidArgument, $"{adopt.Mac} is no unicast MAC address.");
        }

        if (pool.TryGetHolder(mac, out AttachmentId holder))
        {
            return Refuse(
                ErrorCode.AlreadyExists,
                $"MAC {adopt.Mac} is in use on network '{pool.Spec.Name}' by NIC '{_tables.Leases[holder].NicName}'.");
        }

        if (!pool.TryAdopt(address, mac, adopt.Attachment, index))
        {
            return Refuse(
                ErrorCode.AlreadyExists, $"{adopt.Address} on network '{pool.Spec.Name}' was given to another since the cluster was recovered, or before.");
        }

        var lease = new LeaseFact(adopt.Attachment, adopt.Network, adopt.Address, adopt.Mac, adopt.NodeUid, adopt.NicName, index) { ChangedIndex = index };
        _tables.Leases.Add(adopt.Attachment, lease);
        return new Outcome(Grant(pool, lease), [Announce(lease)]);
    }

    // Assume one full reserve for each node. The lost voters granted more only if they refilled a reserve.
    private long ReservesOf(AddressPool pool) => (long)pool.Spec.Reserve * _tables.Nodes.Count;

    private Outcome FinishRecovery(ulong index)
    {
        if (_tables.RecoveredIndex == 0)
        {
            return Unchanged;
        }

        _tables.RecoveredIndex = 0;
        ImmutableArray<AddressPool> holding = [.. _tables.Pools.Values.Where(pool => pool.HeldBack.Count > 0)];
        foreach (AddressPool pool in holding)
        {
            pool.GiveBackHeld(index);
        }

        return new Outcome(ConsensusResult.Done.Instance, [.. holding.Select(Announce)]);
    }
}
