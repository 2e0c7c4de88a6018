using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Outcome = Kcore.Daemon.Consensus.Replication.ApplyOutcome<
    Kcore.Daemon.Consensus.State.ConsensusResult,
    Kcore.Daemon.Consensus.State.ConsensusChange>;

namespace Kcore.Daemon.Consensus.State;

// Changes of the address of a NIC. Its next address is a reservation whose id and MAC follow from the id of the NIC.
public sealed partial class ConsensusState
{
    private Outcome Apply(ulong index, ConsensusCommand.SetAddresses set)
    {
        LeaseFact? lease = _tables.Leases.GetValueOrDefault(set.Attachment);
        if (lease is null || lease.Node != set.NodeUid)
        {
            return Refuse(ErrorCode.NotFound, $"Attachment {set.Attachment} of node {set.NodeUid} holds no address.");
        }

        LeaseFact? next = NextOf(lease);
        bool keepsAddress = set.Address.Equals(lease.Address);
        if (keepsAddress && Equals(set.Next, next?.Address))
        {
            return Unchanged;
        }

        if (RejectAddresses(set, lease, next) is { } refusal)
        {
            return new Outcome(refusal, []);
        }

        AddressPool pool = _tables.Pools[lease.Network];
        List<ConsensusChange> changes = [];
        if (next is not null)
        {
            Drop(next, index);
        }

        if (!keepsAddress)
        {
            Drop(lease, index);
            changes.Add(Add(lease with { Address = set.Address, ChangedIndex = index }, pool));
        }

        if (set.Next is not null)
        {
            changes.Add(Add(lease.ReservationOf(set.Next, index), pool));
        }
        else if (next is not null)
        {
            changes.Add(new ConsensusChange.Removed(next));
        }

        return new Outcome(ConsensusResult.Done.Instance, [.. changes]);
    }

    private ConsensusResult.Refused? RejectAddresses(ConsensusCommand.SetAddresses set, LeaseFact lease, LeaseFact? next)
    {
        // The move has the present address, and the target node has created its device with it.
        if (_tables.Moves.PendingOf(lease.AttachmentId) is not null)
        {
            return new ConsensusResult.Refused(ErrorCode.Unavailable, $"NIC '{lease.NicName}' is being moved.");
        }

        // This also keeps a delayed duplicate from bringing a former address back.
        if (!IsOwn(set.Address))
        {
            return new ConsensusResult.Refused(ErrorCode.NotFound, $"{set.Address} is not reserved for NIC '{lease.NicName}'.");
        }

        if (set.Address.Equals(set.Next))
        {
            return new ConsensusResult.Refused(ErrorCode.InvalidArgument, $"NIC '{lease.NicName}' has {set.Address} already.");
        }

        if (set.Next is null || IsOwn(set.Next))
        {
            return null;
        }

        AddressPool pool = _tables.Pools[lease.Network];
        LeaseFact wanted = lease.ReservationOf(set.Next, index: 0);
        bool collides = _tables.Leases.ContainsKey(wanted.AttachmentId) || pool.TryGetHolder(AddressPool.MacNumber(wanted.Mac), out _);
        if (next is null && collides)
        {
            return new ConsensusResult.Refused(ErrorCode.AlreadyExists, $"Another NIC has the MAC {wanted.Mac} of the reservation.");
        }

        var request = new ConsensusCommand.Allocate(lease.AttachmentId, lease.Network, lease.NicName, lease.Mac, lease.Node, set.Next, 0);
        return RejectWanted(pool, set.Next, request);

        bool IsOwn(IPAddress address) => address.Equals(lease.Address) || address.Equals(next?.Address);
    }

    /// <summary>If a lease ended, also ends the reservation of its next address.</summary>
    private Outcome WithoutNextAddresses(ulong index, Outcome outcome)
    {
        List<ConsensusChange>? ended = null;
        foreach (ConsensusChange change in outcome.Changes)
        {
            if (change is ConsensusChange.Removed { Fact: LeaseFact lease } && NextOf(lease) is { } next)
            {
                Drop(next, index);
                ended ??= [];
                ended.Add(new ConsensusChange.Removed(next));
            }
        }

        return ended is null ? outcome : outcome with { Changes = [.. outcome.Changes, .. ended] };
    }

    private LeaseFact? NextOf(LeaseFact lease) =>
        _tables.Leases.GetValueOrDefault(lease.NextAddressId) is { IsNextAddress: true } next ? next : null;

    /// <summary>Ends a lease whose id may be used again. The NIC can request the address again.</summary>
    private void Drop(LeaseFact lease, ulong index)
    {
        AddressPool pool = _tables.Pools[lease.Network];
        pool.Release(Ipv4.ToNumber(lease.Address), AddressPool.MacNumber(lease.Mac), index);
        pool.KeepFor(lease.NicName, Ipv4.ToNumber(lease.Address));
        _tables.Leases.Remove(lease.AttachmentId);
    }

    private ConsensusChange Add(LeaseFact lease, AddressPool pool)
    {
        pool.Grant(Ipv4.ToNumber(lease.Address), AddressPool.MacNumber(lease.Mac), lease.AttachmentId, lease.ChangedIndex);
        _tables.Leases.Add(lease.AttachmentId, lease);
        return Announce(lease);
    }
}
