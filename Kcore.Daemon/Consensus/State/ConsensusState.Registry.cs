using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;
using Outcome = Kcore.Daemon.Consensus.Replication.ApplyOutcome<
    Kcore.Daemon.Consensus.State.ConsensusResult,
    Kcore.Daemon.Consensus.State.ConsensusChange>;

namespace Kcore.Daemon.Consensus.State;

// The identity of the cluster and its nodes.
public sealed partial class ConsensusState
{
    private Outcome Apply(ConsensusCommand.Found found)
    {
        if (found.ClusterId == UInt128.Zero || found.Epoch == 0)
        {
            return Refuse(ErrorCode.InvalidArgument, "A cluster needs an id and an epoch from 1.");
        }

        if (ClusterId != UInt128.Zero)
        {
            return ClusterId == found.ClusterId && Epoch == found.Epoch
                ? Unchanged
                : Refuse(ErrorCode.AlreadyExists, $"The cluster is {ClusterId:x32}, epoch {Epoch}.");
        }

        _tables.ClusterId = found.ClusterId;
        _tables.Epoch = found.Epoch;
        return Change(new ConsensusChange.Founded(found.ClusterId, found.Epoch));
    }

    private Outcome Apply(ulong index, ConsensusCommand.NodeAdd add)
    {
        if (add.Member.NodeUid == 0 || add.Member.StoreId == 0 || add.Name.Length == 0)
        {
            return Refuse(ErrorCode.InvalidArgument, "A node needs a uid, a store id and a name.");
        }

        var node = new AdmissionFact(new NodeId(add.Member.NodeUid), add.Member.StoreId, add.Name) { ChangedIndex = index };
        if (_tables.RemovedNodes.ContainsKey(node.Node))
        {
            return Refuse(
                ErrorCode.FailedPrecondition,
                $"Node {node.Node} was removed from this cluster and does not come back under this identity; it needs a new token.");
        }

        if (_tables.Nodes.Values.FirstOrDefault(n => n.Name == node.Name && n.Node != node.Node) is { } other)
        {
            return Refuse(ErrorCode.AlreadyExists, $"The name '{node.Name}' belongs to node {other.Node}; node {node.Node} needs another.");
        }

        if (_tables.Nodes.TryGetValue(node.Node, out AdmissionFact? known) && known.Store == node.Store && known.Name == node.Name)
        {
            return Unchanged;
        }

        return Change(Announce(_tables.Nodes[node.Node] = node with { Key = known?.Key }));
    }

    private Outcome Apply(ulong index, ConsensusCommand.RecordNodeKey record)
    {
        if (!_tables.Nodes.TryGetValue(record.NodeUid, out AdmissionFact? node))
        {
            return Refuse(ErrorCode.NotFound, $"There is no node {record.NodeUid}.");
        }

        return node.Key == record.Key
            ? Unchanged
            : Change(Announce(_tables.Nodes[node.Node] = node with { Key = record.Key, ChangedIndex = index }));
    }

    // The guests of a removed node may still run. Therefore its leases end only if the command asks for it. If addresses can be reused, the leases become
    // orphaned instead of ending.
    private Outcome Apply(ulong index, ConsensusCommand.NodeRemove remove)
    {
        if (!_tables.Nodes.TryGetValue(remove.NodeUid, out AdmissionFact? node))
        {
            return _tables.RemovedNodes.ContainsKey(remove.NodeUid)
                ? Unchanged
                : Refuse(ErrorCode.NotFound, $"There is no node {remove.NodeUid}.");
        }

        if (_tables.Nodes.Count == 1)
        {
            return Refuse(ErrorCode.FailedPrecondition, $"Node '{node.Name}' is all there is of this cluster.");
        }

        LeaseFact[] held = [.. _tables.Leases.Values.Where(lease => lease.Node == remove.NodeUid)];
        if (held.Length > 0 && !remove.ReleaseLeases)
        {
            return Refuse(
                ErrorCode.FailedPrecondition,
                $"Node '{node.Name}' still holds {held.Length} addresses; detach its NICs first.");
        }

        _tables.Nodes.Remove(remove.NodeUid);
        _tables.Mesh.Remove(remove.NodeUid);
        List<ConsensusChange> retired = RetireReserveOf(remove.NodeUid, index);
        _tables.ReserveHolders.Remove(remove.NodeUid);
        var removed = new RemovalFact(remove.NodeUid, node.Name) { ChangedIndex = index };
        _tables.RemovedNodes.Add(remove.NodeUid, removed);
        return new Outcome(
            ConsensusResult.Done.Instance,
            [.. WithoutNode(remove.NodeUid, index), .. held.Select(lease => EndOrOrphan(lease, index, remove.Holder)), .. retired, Announce(removed)]);
    }

    // Checked here and not by the proposer, because an earlier log entry may have created the first pool.
    private Outcome Apply(ulong index, ConsensusCommand.Dissolve dissolve)
    {
        if (dissolve.Target == UInt128.Zero || dissolve.Target == ClusterId)
        {
            return Refuse(ErrorCode.InvalidArgument, "A cluster can dissolve itself only into another one.");
        }

        if (DissolvedInto is { } target)
        {
            return target == dissolve.Target
                ? Unchanged
                : Refuse(ErrorCode.FailedPrecondition, $"This cluster dissolved itself into cluster {target:x32} already.");
        }

        if (!HasNeverAllocated)
        {
            return Refuse(ErrorCode.FailedPrecondition, "This cluster has had networks or protected VMs; it can't dissolve itself.");
        }

        _tables.DissolvedInto = dissolve.Target;
        _tables.DissolvedIndex = index;
        return Change(Announce(new DissolvedFact(dissolve.Target) { ChangedIndex = index }));
    }
}
