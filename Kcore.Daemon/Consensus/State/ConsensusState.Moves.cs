using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;
using Outcome = Kcore.Daemon.Consensus.Replication.ApplyOutcome<
    Kcore.Daemon.Consensus.State.ConsensusResult,
    Kcore.Daemon.Consensus.State.ConsensusChange>;

namespace Kcore.Daemon.Consensus.State;

// Moves of NICs between nodes. While a move is pending, the old node owns the NIC. A single log entry then makes the new node the owner.
// The move stays in the state until both nodes have confirmed the handover, so a node that was offline still finds it later.
public sealed partial class ConsensusState
{
    private Outcome Apply(ulong index, ConsensusCommand.BeginMove begin)
    {
        if (_tables.Moves.TryGet(begin.Move, out MoveFact? known))
        {
            return known.Nic == begin.Nic ? Unchanged : Refuse(ErrorCode.AlreadyExists, $"Move {begin.Move} is of another NIC.");
        }

        if (_tables.Moves.HowEnded(begin.Move) is { } isDone)
        {
            return Refuse(ErrorCode.FailedPrecondition, $"Move {begin.Move} {(isDone ? "is done" : "was given up")}.");
        }

        if ((RejectAge(index, begin.ValidUntil) ?? RejectMove(begin.Nic)) is { } refused)
        {
            return new Outcome(refused, []);
        }

        var row = new MoveFact(begin.Move, begin.Nic, index) { ChangedIndex = index };
        _tables.Moves.Put(row);
        return Change(Announce(row));
    }

    private ConsensusResult.Refused? RejectMove(MovingNic nic)
    {
        if (nic.From == nic.To)
        {
            return new ConsensusResult.Refused(ErrorCode.InvalidArgument, $"NIC '{nic.Name}' is on node {nic.To} already.");
        }

        if (!_tables.Nodes.ContainsKey(nic.To))
        {
            return new ConsensusResult.Refused(ErrorCode.NotFound, $"There is no node {nic.To}.");
        }

        if (_tables.RemovedNodes.ContainsKey(nic.From))
        {
            return new ConsensusResult.Refused(ErrorCode.FailedPrecondition, $"Node {nic.From} was removed from the cluster.");
        }

        if (_tables.Moves.PendingOf(nic.Attachment) is { } other)
        {
            return new ConsensusResult.Refused(
                ErrorCode.FailedPrecondition, $"NIC '{nic.Name}' is being moved already, to node '{_tables.Nodes[other.Nic.To].Name}'.");
        }

        bool isHeld = _tables.Leases.TryGetValue(nic.Attachment, out LeaseFact? lease);
        if (!nic.IsLeased)
        {
            return isHeld || _tables.Pools.ContainsKey(nic.Network)
                ? new ConsensusResult.Refused(ErrorCode.FailedPrecondition, $"NIC '{nic.Name}' is of an overlay; its address moves with it.")
                : null;
        }

        return !isHeld ? new ConsensusResult.Refused(ErrorCode.NotFound, $"Attachment {nic.Attachment} holds no address.")
            : lease!.Node != nic.From
                ? new ConsensusResult.Refused(ErrorCode.FailedPrecondition, $"NIC '{nic.Name}' is on node {lease.Node}, not on {nic.From}.")
            : lease.Orphaned
                ? new ConsensusResult.Refused(ErrorCode.FailedPrecondition, $"NIC '{nic.Name}' is known nowhere: its address is orphaned.")
            : lease.Network != nic.Network || AddressPool.MacNumber(lease.Mac) != AddressPool.MacNumber(nic.Mac) || nic.Address is null || !nic.Address.Equals(lease.Address)
                ? new ConsensusResult.Refused(ErrorCode.FailedPrecondition, $"NIC '{nic.Name}' has another network, MAC or address than its move says.")
            : null;
    }

    /// <summary>Hands over all moves or none. Moves that were handed over before are not changed.</summary>
    private Outcome HandOver(ulong index, ImmutableArray<MoveId> moves)
    {
        if (moves.Select(RejectHandOver).FirstOrDefault(r => r is not null) is { } refused)
        {
            return new Outcome(refused, []);
        }

        MoveFact[] rows = [.. _tables.Moves.Rows.Where(row => moves.Contains(row.Move))];
        return rows.DistinctBy(row => (row.Nic.From, row.Nic.To)).Count() > 1
            ? Refuse(ErrorCode.InvalidArgument, $"NICs '{rows[0].Nic.Name}' and '{rows[^1].Nic.Name}' move between different nodes.")
            : new Outcome(ConsensusResult.Done.Instance, [.. rows.Where(row => row.IsPending).SelectMany(row => HandOver(index, row))]);
    }

    private ConsensusResult.Refused? RejectHandOver(MoveId move) =>
        _tables.Moves.TryGet(move, out _) ? null : _tables.Moves.HowEnded(move) switch
        {
            true => null,
            false => new ConsensusResult.Refused(ErrorCode.FailedPrecondition, $"Move {move} was given up."),
            null => new ConsensusResult.Refused(ErrorCode.NotFound, $"There is no move {move}."),
        };

    private IEnumerable<ConsensusChange> HandOver(ulong index, MoveFact row)
    {
        row = row with { HandedOver = index, ChangedIndex = index };
        _tables.Moves.Put(row);

        // The same entry takes the lease from the old node and gives it to the new one, so the lease never has two owners.
        if (row.Nic.IsLeased)
        {
            LeaseFact lease = _tables.Leases[row.Nic.Attachment] with { Node = row.Nic.To, Index = index, ChangedIndex = index, Orphaned = false };
            _tables.Leases[lease.AttachmentId] = lease;
            _tables.Pools[lease.Network].NoteChange(index);
            yield return Announce(lease);
        }

        yield return Announce(row);
    }

    private Outcome Apply(ulong index, ConsensusCommand.AbortMove abort)
    {
        if (_tables.Moves.TryGet(abort.Move, out MoveFact? row))
        {
            return row.IsPending
                ? Change(EndMove(row, index, isDone: false))
                : Refuse(ErrorCode.FailedPrecondition, $"NIC '{row.Nic.Name}' was handed over already.");
        }

        if (_tables.Moves.HowEnded(abort.Move) is true)
        {
            return Refuse(ErrorCode.FailedPrecondition, $"Move {abort.Move} is done.");
        }

        // The BeginMove may still be in transit. Remember the move as aborted, so that it is refused when it arrives.
        _tables.Moves.End(abort.Move, index, isDone: false);
        return Unchanged;
    }

    private Outcome Apply(ulong index, ConsensusCommand.AcknowledgeMove known) =>
        !_tables.Moves.TryGet(known.Move, out MoveFact? row) ? Unchanged
        : row.IsPending ? Refuse(ErrorCode.FailedPrecondition, $"NIC '{row.Nic.Name}' was not handed over.")
        : Acknowledge(row, known.NodeUid, index) is { } change ? Change(change)
        : Unchanged;

    private ConsensusChange? Acknowledge(MoveFact row, NodeId node, ulong index)
    {
        MoveFact heard = row with { SourceKnows = row.SourceKnows || node == row.Nic.From, TargetKnows = row.TargetKnows || node == row.Nic.To };
        if (heard == row)
        {
            return null;
        }

        if (heard is { SourceKnows: true, TargetKnows: true })
        {
            return EndMove(row, index, isDone: true);
        }

        heard = heard with { ChangedIndex = index };
        _tables.Moves.Put(heard);
        return Announce(heard);
    }

    private ConsensusChange.Removed EndMove(MoveFact row, ulong index, bool isDone)
    {
        _tables.Moves.End(row.Move, index, isDone);
        return new ConsensusChange.Removed(row);
    }

    // A removed node never confirms anything. Abort its pending moves, and treat its missing confirmations as given.
    private IEnumerable<ConsensusChange> WithoutNode(NodeId node, ulong index)
    {
        foreach (MoveFact row in _tables.Moves.Rows.Where(row => row.Nic.From == node || row.Nic.To == node).ToArray())
        {
            if (row.IsPending)
            {
                yield return EndMove(row, index, isDone: false);
            }
            else if (Acknowledge(row, node, index) is { } change)
            {
                yield return change;
            }
        }
    }

    /// <summary>If a lease ended, also aborts the pending move of its NIC.</summary>
    private Outcome WithoutMovesOf(ulong index, Outcome outcome)
    {
        List<ConsensusChange>? ended = null;
        foreach (ConsensusChange change in outcome.Changes)
        {
            if (change is ConsensusChange.Removed { Fact: LeaseFact lease } && _tables.Moves.PendingOf(lease.AttachmentId) is { } row)
            {
                (ended ??= []).Add(EndMove(row, index, isDone: false));
            }
        }

        return ended is null ? outcome : outcome with { Changes = [.. outcome.Changes, .. ended] };
    }
}
