using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;
using Outcome = Kcore.Daemon.Consensus.Replication.ApplyOutcome<
    Kcore.Daemon.Consensus.State.ConsensusResult,
    Kcore.Daemon.Consensus.State.ConsensusChange>;

namespace Kcore.Daemon.Consensus.State;

// Orphaned leases: no node has the NIC any more. The guest may nevertheless still run, so the address stays allocated until the NIC reappears or an operator
// releases the lease.
public sealed partial class ConsensusState
{
    private Outcome Apply(ulong index, ConsensusCommand.MarkOrphaned mark) => Mark(index, mark.Attachment, mark.NodeUid, isOrphaned: true);

    private Outcome Apply(ulong index, ConsensusCommand.Adopt adopt) => Mark(index, adopt.Attachment, adopt.NodeUid, isOrphaned: false);

    private Outcome Apply(ulong index, ConsensusCommand.ReleaseOrphan release)
    {
        if (!_tables.Leases.TryGetValue(release.Attachment, out LeaseFact? lease))
        {
            return _tables.Retired.Contains(release.Attachment)
                ? Unchanged
                : Refuse(ErrorCode.NotFound, $"Attachment {release.Attachment} holds no address.");
        }

        return lease.Orphaned
            ? Change(End(lease, index, index))
            : Refuse(
                ErrorCode.FailedPrecondition,
                $"{lease.Address} is held by NIC '{lease.NicName}', which is known to node {lease.Node}; detach it there.");
    }

    private Outcome Mark(ulong index, AttachmentId attachment, NodeId nodeUid, bool isOrphaned)
    {
        if (!_tables.Leases.TryGetValue(attachment, out LeaseFact? lease) || lease.Node != nodeUid)
        {
            return Refuse(ErrorCode.NotFound, $"Attachment {attachment} of node {nodeUid} holds no address.");
        }

        return lease.Orphaned == isOrphaned ? Unchanged : Change(Announce(Mark(lease, isOrphaned, index)));
    }

    private LeaseFact Mark(LeaseFact lease, bool isOrphaned, ulong index)
    {
        LeaseFact marked = lease with { Orphaned = isOrphaned, ChangedIndex = index };
        _tables.Leases[lease.AttachmentId] = marked;
        _tables.Pools[lease.Network].NoteChange(index);
        return marked;
    }

    // Whether the request comes from the same NIC under a new attachment id. This happens if the address was reserved for the NIC, and after a node lost its
    // records or was removed.
    // For a node that still belongs to the cluster, only that node can take the lease over, because an unreachable node may still run the guest. A removed node
    // is disconnected from the overlay.
    private bool IsHeir(LeaseFact orphan, ConsensusCommand.Allocate allocate) =>
        orphan.NicName == allocate.NicName
        && (orphan.IsReserved || (orphan.Orphaned && (orphan.Node == allocate.NodeUid || _tables.RemovedNodes.ContainsKey(orphan.Node))))
        && (allocate.Wanted is null || allocate.Wanted.Equals(orphan.Address));

    private Outcome Inherit(ulong index, LeaseFact orphan, ConsensusCommand.Allocate allocate)
    {
        AddressPool pool = _tables.Pools[orphan.Network];
        pool.Pass(AddressPool.MacNumber(orphan.Mac), allocate.Attachment, index);
        _tables.Leases.Remove(orphan.AttachmentId);
        _tables.Retired.TryAdd(orphan.AttachmentId, orphan.Network, index);
        LeaseFact lease = orphan with
        {
            AttachmentId = allocate.Attachment,
            Node = allocate.NodeUid,
            Index = index,
            ChangedIndex = index,
            Orphaned = false,
        };
        _tables.Leases.Add(lease.AttachmentId, lease);
        return new Outcome(
            Grant(pool, lease),
            [new ConsensusChange.Removed(orphan), Announce(lease)]);
    }

    // An unreachable node may be removed while its guests still run. If released addresses can be reused, keep its leases as orphaned, so that no other guest
    // gets the same address.
    private ConsensusChange EndOrOrphan(LeaseFact lease, ulong index, NextHolder next) =>
        _tables.Pools[lease.Network].Spec.Reuse == AddressReuse.Never
            ? End(lease, index, RetiredAttachments.Undated, next)
            : Announce(Mark(lease, isOrphaned: true, index));
}
