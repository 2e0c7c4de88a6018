using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;
using Outcome = Kcore.Daemon.Consensus.Replication.ApplyOutcome<
    Kcore.Daemon.Consensus.State.ConsensusResult,
    Kcore.Daemon.Consensus.State.ConsensusChange>;

namespace Kcore.Daemon.Consensus.State;

// Protected VMs. The log decides which of two hosts may run the VM.
public sealed partial class ConsensusState
{
    private Outcome Apply(ulong index, ConsensusCommand.PutProtection put)
    {
        if ((RejectChanged(put.Row.Vm, put.Seen) ?? RejectRow(put.Row)) is { } refused)
        {
            return new Outcome(refused, []);
        }

        ProtectionFact row = put.Row with { ChangedIndex = index };
        _tables.Protections.Put(row);
        _tables.WasUsed = true;
        return Change(Announce(row));
    }

    private Outcome Apply(ulong index, ConsensusCommand.EndProtection end)
    {
        ProtectionFact? row = _tables.Protections.Find(end.Vm);
        if (row is not null && RejectChanged(end.Vm, end.Seen) is { } refused)
        {
            return new Outcome(refused, []);
        }

        // The command that adds the row may still be in transit, so remember the end even if there is no row.
        _tables.Protections.End(end.Vm, index);
        return row is null ? Unchanged : Change(new ConsensusChange.Removed(row));
    }

    private Outcome Apply(ulong index, ConsensusCommand.EndReplication end)
    {
        if (RejectChanged(end.Vm, end.Seen) is { } refused)
        {
            return new Outcome(refused, []);
        }

        if (_tables.Protections.Find(end.Vm) is not { } row || !ProtectionTable.IsEnding(end.Ending))
        {
            return Refuse(ErrorCode.InvalidArgument, $"VM {end.Vm:x32} has no row, or the reason for the end of its copy is unknown.");
        }

        row = row with { IsComplete = false, IsClaimed = false, Ending = end.Ending, ChangedIndex = index };
        _tables.Protections.Put(row);
        return Change(Announce(row));
    }

    private Outcome Apply(ulong index, ConsensusCommand.FailOver take)
    {
        if (RejectChanged(take.Vm, take.Seen) is { } refused)
        {
            return new Outcome(refused, []);
        }

        if (_tables.Protections.Find(take.Vm) is not { IsComplete: true, IsClaimed: true } row)
        {
            return Refuse(ErrorCode.FailedPrecondition, $"VM {take.Vm:x32} has no complete copy whose host has claimed it.");
        }

        if (_tables.Moves.Rows.FirstOrDefault(move => take.Moves.Contains(move.Move) && (move.Nic.From, move.Nic.To) != (row.Owner, row.Copy)) is { } other)
        {
            return Refuse(ErrorCode.InvalidArgument, $"NIC '{other.Nic.Name}' does not move from the owner of VM '{row.Name}' to the host of its copy.");
        }

        Outcome moved = HandOver(index, take.Moves);
        if (moved.Result is ConsensusResult.Refused)
        {
            return moved;
        }

        row = row with { Owner = row.Copy, Copy = row.Owner, IsComplete = false, IsClaimed = false, ChangedIndex = index };
        _tables.Protections.Put(row);
        return moved with { Changes = [.. moved.Changes, Announce(row)] };
    }

    private ConsensusResult.Refused? RejectChanged(UInt128 vm, ulong seen) =>
        _tables.Protections.Find(vm) is { IsDeleted: true } ? new ConsensusResult.Refused(ErrorCode.FailedPrecondition, $"VM {vm:x32} was deleted.")
        : _tables.Protections.IsUnchanged(vm, seen) ? null
        : new ConsensusResult.Refused(ErrorCode.FailedPrecondition, $"The protection of VM {vm:x32} has changed since log index {seen}.");

    private ConsensusResult.Refused? RejectRow(ProtectionFact row)
    {
        if (!ProtectionTable.IsConsistent(row))
        {
            return new ConsensusResult.Refused(ErrorCode.InvalidArgument, "A protected VM needs an id, a name and two different nodes, and only a complete copy can be claimed.");
        }

        // A node that was removed stays in the row until the other one replaces it.
        ProtectionFact? known = _tables.Protections.Find(row.Vm);
        NodeId[] added = [.. new[] { row.Owner, row.Copy }.Where(node => node != known?.Owner && node != known?.Copy && !_tables.Nodes.ContainsKey(node))];
        return added.Length > 0 ? new ConsensusResult.Refused(ErrorCode.FailedPrecondition, $"There is no node {added[0]}.")
            : known is { IsComplete: true } && known.Owner != row.Owner
                ? new ConsensusResult.Refused(ErrorCode.FailedPrecondition, $"VM '{row.Name}' has a complete copy, so only its host can take the VM over.")
            : null;
    }
}
