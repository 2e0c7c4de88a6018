using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;
using Outcome = Kcore.Daemon.Consensus.Replication.ApplyOutcome<
    Kcore.Daemon.Consensus.State.ConsensusResult,
    Kcore.Daemon.Consensus.State.ConsensusChange>;

namespace Kcore.Daemon.Consensus.State;

// Addresses of nodes in the encrypted mesh.
public sealed partial class ConsensusState
{
    /// <summary>The node's address in the encrypted mesh, or null.</summary>
    public IPAddress? MeshAddress(NodeId nodeUid) => _tables.Mesh.Find(nodeUid)?.Address;

    private Outcome Apply(ulong index, ConsensusCommand.JoinMesh join)
    {
        if (_tables.Mesh.Find(join.NodeUid) is not null)
        {
            return Unchanged;
        }

        if (!_tables.Nodes.ContainsKey(join.NodeUid))
        {
            return Refuse(ErrorCode.NotFound, $"There is no node {join.NodeUid}.");
        }

        return _tables.Mesh.Add(join.NodeUid, index) is { } row
            ? Change(Announce(row))
            : Refuse(ErrorCode.ResourceExhausted, $"All addresses of the mesh ({MeshPool.Text}) are held.");
    }
}
