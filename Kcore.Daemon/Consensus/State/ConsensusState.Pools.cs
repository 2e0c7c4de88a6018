using System.Net;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Outcome = Kcore.Daemon.Consensus.Replication.ApplyOutcome<
    Kcore.Daemon.Consensus.State.ConsensusResult,
    Kcore.Daemon.Consensus.State.ConsensusChange>;

namespace Kcore.Daemon.Consensus.State;

// Address pools and leases.
public sealed partial class ConsensusState
{
    private const uint VniMax = 0xFF_FFFF;

    private Outcome Apply(ulong index, ConsensusCommand.CreatePool create)
    {
        if (_tables.Pools.TryGetValue(create.Network, out AddressPool? known))
        {
            return known.Spec == create
                ? Unchanged
                : Refuse(ErrorCode.AlreadyExists, $"Network '{known.Spec.Name}' has a pool with other values.");
        }

        if (_tables.DeletedPools.Contains(create.Network))
        {
            return Refuse(ErrorCode.FailedPrecondition, $"Network '{create.Name}' ({create.Network}) was deleted.");
        }

        if (Reject(create) is { } reason)
        {
            return Refuse(ErrorCode.InvalidArgument, $"Network '{create.Name}': {reason}");
        }

        foreach (AddressPool other in _tables.Pools.Values)
        {
            if (FindClash(other.Spec, create) is { } clash)
            {
                return new Outcome(clash, []);
            }
        }

        var pool = new AddressPool(create, index);

        // The lost voters may have created this pool already and allocated addresses from it.
        if (_tables.RecoveredIndex != 0)
        {
            pool.SkipAhead(index, ReservesOf(pool));
        }

        _tables.Pools.Add(create.Network, pool);
        _tables.WasUsed = true;
        return Change(Announce(pool));
    }

    private Outcome Apply(ConsensusCommand.DeletePool delete)
    {
        if (!_tables.Pools.TryGetValue(delete.Network, out AddressPool? pool))
        {
            // Also remember the deletion if the pool was never created, because a delayed CreatePool may still arrive.
            _tables.DeletedPools.Add(delete.Network);
            _tables.Retired.ForgetOn(delete.Network);
            return Unchanged;
        }

        if (pool.LeaseCount > 0)
        {
            return Refuse(
                ErrorCode.FailedPrecondition,
                $"Network '{pool.Spec.Name}' still holds {pool.LeaseCount} addresses; detach the NICs first.");
        }

        _tables.Pools.Remove(delete.Network);
        _tables.DeletedPools.Add(delete.Network);
        IEnumerable<ConsensusChange> parked = ParkedIn(pool).Select(row => new ConsensusChange.Removed(row));

        // Requests on a deleted network are refused anyway, so its released attachments no longer have to be remembered.
        _tables.Retired.ForgetOn(delete.Network);
        return new Outcome(ConsensusResult.Done.Instance, [.. parked, new ConsensusChange.PoolRemoved(delete.Network)]);
    }

    // A NIC without a lease needs no change, because the command that adds the lease has the present name.
    private Outcome Apply(ulong index, ConsensusCommand.RenameLease rename) =>
        _tables.Leases.TryGetValue(rename.Attachment, out LeaseFact? lease) && lease.Node == rename.NodeUid && lease.NicName != rename.NicName
            ? Change(Announce(Mark(lease with { NicName = rename.NicName }, lease.Orphaned, index)))
            : Unchanged;

    private Outcome Apply(ulong index, ConsensusCommand.Allocate allocate)
    {
        if (_tables.Leases.TryGetValue(allocate.Attachment, out LeaseFact? held))
        {
            return Repeat(index, held, allocate);
        }

        if (_tables.Retired.Contains(allocate.Attachment))
        {
            return Refuse(ErrorCode.FailedPrecondition, $"Attachment {allocate.Attachment} was released; a new attach needs a new id.");
        }

        if (RejectAge(index, allocate.ValidUntil) is { } refused)
        {
            return new Outcome(refused, []);
        }

        if (!_tables.Pools.TryGetValue(allocate.Network, out AddressPool? pool))
        {
            return Refuse(ErrorCode.NotFound, $"Network {allocate.Network} has no pool.");
        }

        if (_tables.RemovedNodes.ContainsKey(allocate.NodeUid))
        {
            return Refuse(ErrorCode.FailedPrecondition, $"Node {allocate.NodeUid} was removed from the cluster.");
        }

        ulong mac = AddressPool.MacNumber(allocate.Mac);
        if (RejectMac(allocate.Mac, mac) is { } noMac)
        {
            return new Outcome(noMac, []);
        }

        if (pool.TryGetHolder(mac, out AttachmentId holder))
        {
            if (_tables.Leases[holder] is var orphan && IsHeir(orphan, allocate))
            {
                return Inherit(index, orphan, allocate);
            }

            return MacTaken(pool, allocate.Mac, holder);
        }

        if (allocate.Wanted is not null && RejectWanted(pool, allocate.Wanted, allocate) is { } refusal)
        {
            return new Outcome(refusal, []);
        }

        uint? next = allocate.IsRecyclable ? pool.Recycled ?? pool.Next : pool.Next;
        if ((allocate.Wanted is { } wanted ? Ipv4.ToNumber(wanted) : next) is not { } address)
        {
            return Refuse(ErrorCode.ResourceExhausted, ExhaustionOf(pool));
        }

        pool.Grant(address, mac, allocate.Attachment, index);
        var lease = new LeaseFact(allocate.Attachment, allocate.Network, Ipv4.ToAddress(address), allocate.Mac, allocate.NodeUid, allocate.NicName, index)
        {
            ChangedIndex = index,
        };
        _tables.Leases.Add(allocate.Attachment, lease);
        return new Outcome(Grant(pool, lease), [Announce(lease)]);
    }

    private static string ExhaustionOf(AddressPool pool)
    {
        int resting = pool.Returned.RestingCount;
        long released = pool.Size - pool.LeaseCount - pool.ParkedCount - pool.HeldBack.Count - resting;
        return $"Network '{pool.Spec.Name}' ({pool.Spec.Subnet}) has no address left: of {pool.Size}, {pool.LeaseCount} are in use"
            + (pool.ParkedCount > 0 ? $", {pool.ParkedCount} in the emergency reserves of the nodes" : "")
            + (pool.HeldBack.Count > 0 ? $", {pool.HeldBack.Count} blocked until kctl cluster recover-finalize" : "")
            + (released > 0 ? $", {released} belonged to deleted guests" : "")
            + (resting > 0 ? $", {resting} free again within 10 minutes. Wait, and repeat the command." : ".");
    }

    private Outcome Apply(ulong index, ConsensusCommand.Release release)
    {
        if (!_tables.Leases.TryGetValue(release.Attachment, out LeaseFact? lease))
        {
            return Retire(index, release.Attachment, release.Network);
        }

        if (lease.Node != release.NodeUid)
        {
            return Refuse(
                ErrorCode.FailedPrecondition,
                $"Attachment {release.Attachment} lives on node {lease.Node}; only that node can release it.");
        }

        ConsensusChange.Removed ended = End(lease, index, index, release.Holder);
        if (release.Holder == NextHolder.Anyone)
        {
            _tables.Pools[lease.Network].Recycle(Ipv4.ToNumber(lease.Address));
        }

        return Change(ended);
    }

    private Outcome Apply(ulong index, ConsensusCommand.Keep keep)
    {
        if (!_tables.Leases.TryGetValue(keep.Attachment, out LeaseFact? lease))
        {
            return Retire(index, keep.Attachment, keep.Network);
        }

        if (lease.IsReserved)
        {
            return Unchanged;
        }

        if (lease.Node != keep.NodeUid)
        {
            return Refuse(ErrorCode.FailedPrecondition, $"Attachment {keep.Attachment} lives on node {lease.Node}; only that node can give its NIC up.");
        }

        LeaseFact kept = lease with { Node = default, Orphaned = false, ChangedIndex = index };
        _tables.Leases[keep.Attachment] = kept;
        _tables.Pools[lease.Network].NoteChange(index);
        return Change(Announce(kept));
    }

    // The Allocate command may still be in transit. Remember the release, so that the command is refused when it arrives.
    private Outcome Retire(ulong index, AttachmentId attachment, NetworkUid network)
    {
        if (!_tables.DeletedPools.Contains(network))
        {
            _tables.Retired.TryAdd(attachment, network, index);
        }

        return Unchanged;
    }

    // A request expires at most RequestLifetime entries after the commit index that its proposer knew. That index is older than any release of the attachment.
    // A release is remembered for the same number of entries, so a request that is still valid always finds it.
    private static ConsensusResult.Refused? RejectAge(ulong index, ulong validUntil) =>
        validUntil < index ? new ConsensusResult.Refused(
            ErrorCode.Unavailable, $"The request came at entry {index} and was valid until {validUntil}; ask again.")
        // This also happens if the proposer has not yet learnt that the log was recovered: the log was longer before the recovery.
        : validUntil > index + RequestLifetime ? new ConsensusResult.Refused(
            ErrorCode.Unavailable, $"The request came at entry {index} and would be valid until {validUntil}, which is further than releases are remembered.")
        : null;

    /// <param name="lease">The lease to end.</param>
    /// <param name="index">The log index of the current entry.</param>
    /// <param name="retired">
    /// The log index to remember the release under, or <see cref="RetiredAttachments.Undated"/> to remember it until the network is deleted.
    /// </param>
    /// <param name="next">Who can get the address next.</param>
    private ConsensusChange.Removed End(LeaseFact lease, ulong index, ulong retired, NextHolder next = NextHolder.ByNetwork)
    {
        AddressPool pool = _tables.Pools[lease.Network];
        pool.Release(Ipv4.ToNumber(lease.Address), AddressPool.MacNumber(lease.Mac), index);
        if (next == NextHolder.SameName)
        {
            pool.KeepFor(lease.NicName, Ipv4.ToNumber(lease.Address));
        }

        _tables.Leases.Remove(lease.AttachmentId);
        _tables.Retired.TryAdd(lease.AttachmentId, lease.Network, retired);
        return new ConsensusChange.Removed(lease);
    }

    // The same attachment asks again, because the previous answer was lost. It gets the same answer, unless the request differs from the existing lease.
    private Outcome Repeat(ulong index, LeaseFact held, ConsensusCommand.Allocate allocate)
    {
        AddressPool pool = _tables.Pools[held.Network];
        bool isSame = held.Network == allocate.Network
            && held.Node == allocate.NodeUid
            && AddressPool.MacNumber(held.Mac) == AddressPool.MacNumber(allocate.Mac)
            && (allocate.Wanted is null || allocate.Wanted.Equals(held.Address));
        return isSame
            ? new Outcome(Grant(pool, held), held.Orphaned ? [Announce(Mark(held, isOrphaned: false, index))] : [])
            : Refuse(
                ErrorCode.FailedPrecondition,
                $"Attachment {held.AttachmentId} holds {held.Address} on network '{pool.Spec.Name}' for another NIC or node.");
    }

    private static ConsensusResult.Granted Grant(AddressPool pool, LeaseFact lease) =>
        new(lease.Address, pool.Spec.Subnet.PrefixLength, pool.Spec.Gateway);

    private static ConsensusResult.Refused? RejectWanted(AddressPool pool, IPAddress wanted, ConsensusCommand.Allocate allocate)
    {
        uint address = Ipv4.ToNumber(wanted);
        string where = $"on network '{pool.Spec.Name}' ({pool.Spec.Subnet})";
        return !pool.IsHostAddress(address)
                ? new ConsensusResult.Refused(ErrorCode.InvalidArgument, $"{wanted} is no host address {where}.")
            : pool.IsReserved(address)
                ? new ConsensusResult.Refused(ErrorCode.FailedPrecondition, $"{wanted} is the gateway or excluded {where}.")
            : pool.IsParked(address)
                ? new ConsensusResult.Refused(ErrorCode.AlreadyExists, $"{wanted} is in the emergency reserve of a node {where}.")
            : pool.IsHeldBack(address)
                ? new ConsensusResult.Refused(
                    ErrorCode.AlreadyExists, $"{wanted} is held back {where} since the cluster was recovered: a NIC may have it; kctl cluster recover-finalize ends that.")
            : pool.LastNameOf(address) == allocate.NicName || (allocate.IsRecyclable && pool.IsRecycled(address))
                ? null
            : !pool.IsGrantable(address) && pool.LastNameOf(address) is { } name
                ? new ConsensusResult.Refused(ErrorCode.AlreadyExists, $"{wanted} was the address of NIC '{name}' {where}; only a NIC with this name gets it again.")
            : !pool.IsGrantable(address) && pool.IsReturned(address)
                ? new ConsensusResult.Refused(
                    ErrorCode.AlreadyExists, $"{wanted} was in use {where} and is given again only after {ReturnedAddresses.RestMillis / 60_000} minutes, when no other is left.")
            : !pool.IsGrantable(address)
                ? new ConsensusResult.Refused(ErrorCode.AlreadyExists, $"{wanted} is or was in use {where}; addresses are not reused.")
            : null;
    }

    private static string? Reject(ConsensusCommand.CreatePool create)
    {
        if (create.Name.Length == 0 || create.Network.Value == 0)
        {
            return "a pool needs the network's name and uid.";
        }

        if (create.Vni is 0 or > VniMax)
        {
            return $"VNI {create.Vni} is not in 1–{VniMax}.";
        }

        if (create.Subnet.PrefixLength is < 8 or > 30)
        {
            return $"the subnet {create.Subnet} is not between /8 and /30.";
        }

        var sequence = new AddressSequence(Ipv4.ToNumber(create.Subnet.BaseAddress), create.Subnet.PrefixLength);
        if (sequence.OrdinalOf(Ipv4.ToNumber(create.Gateway)) < 0)
        {
            return $"the gateway {create.Gateway} is no host address of {create.Subnet}.";
        }

        return create.Reserve is < 0 or > ReserveLimits.PerNodeMax ? $"an emergency reserve has 0 to {ReserveLimits.PerNodeMax} addresses for each node, not {create.Reserve}."
            : create.Reserve > 0 && create.Reserve > new AddressPool(create, 0).Size / 2 ? $"an emergency reserve of {create.Reserve} for each node is more than half of the addresses of {create.Subnet}."
            : null;
    }

    private static ConsensusResult.Refused? RejectMac(PhysicalAddress mac, ulong number) =>
        number == 0 || (number & 0x0100_0000_0000) != 0
            ? new ConsensusResult.Refused(ErrorCode.InvalidArgument, $"{mac} is no unicast MAC address.")
            : null;

    private Outcome MacTaken(AddressPool pool, PhysicalAddress mac, AttachmentId holder) => Refuse(
        ErrorCode.AlreadyExists,
        $"MAC {mac} is {(_tables.Leases[holder].IsReserved ? "reserved" : "in use")} on network '{pool.Spec.Name}' for NIC '{_tables.Leases[holder].NicName}'.");

    private static ConsensusResult.Refused? FindClash(ConsensusCommand.CreatePool old, ConsensusCommand.CreatePool added)
    {
        if (old.Name == added.Name)
        {
            return new ConsensusResult.Refused(
                ErrorCode.AlreadyExists,
                $"Network '{added.Name}' exists already, with VNI {old.Vni} and uid {old.Network}.");
        }

        if (old.Vni == added.Vni)
        {
            return new ConsensusResult.Refused(
                ErrorCode.AlreadyExists,
                $"Networks '{old.Name}' and '{added.Name}' have the same VNI {old.Vni}; give '{added.Name}' another name or an explicit VNI.");
        }

        return old.Subnet.Contains(added.Subnet.BaseAddress) || added.Subnet.Contains(old.Subnet.BaseAddress)
            ? new ConsensusResult.Refused(
                ErrorCode.FailedPrecondition,
                $"The subnet {added.Subnet} of network '{added.Name}' overlaps {old.Subnet} of network '{old.Name}'.")
            : null;
    }
}
