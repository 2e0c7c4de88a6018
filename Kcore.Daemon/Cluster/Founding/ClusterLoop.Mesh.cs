using System.Net;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>What the loops of the mesh need to lead a node to its cluster. The join itself then runs inside the mesh.</summary>
internal sealed partial class ClusterLoop
{
    private const int MembersInMeshMax = 8;

    private volatile bool _hasMetMember;

    /// <summary>The addresses outside of the mesh at which members of a cluster with the mesh have answered, such as in the LAN.</summary>
    public Published<ValueList<IPAddress>> MembersInMesh { get; } = new([]);

    /// <summary>Known before gossip starts, unlike the cluster in <see cref="State"/>. Null outside of a cluster.</summary>
    public UInt128? ClusterId => parts.Identity.Cluster?.Id;

    /// <summary>Whether a member of another cluster, which this node may join, has answered a greeting.</summary>
    public bool HasMetMember => _hasMetMember;

    /// <summary>Makes this node greet an address in its next iteration. Thread-safe.</summary>
    public void Introduce(IPEndPoint endpoint) => _callers.Writer.TryWrite(new(endpoint, IsJoining: false, IsExpected: true));

    private void NoteForMesh(Encounter met)
    {
        if (met.Hello.Cluster is not { } other || other.Id == parts.Identity.Cluster?.Id || !MayJoin(met.Hello))
        {
            return;
        }

        _hasMetMember = true;
        IPAddress address = met.Endpoint.Address;
        bool isOutside = !MeshAddresses.IsInRangeOf(met.Hello.Endpoint.Address, address);
        if (met.Hello.IsInMesh && isOutside && !MembersInMesh.Current.Contains(address))
        {
            MembersInMesh.Replace([address, .. MembersInMesh.Current.Take(MembersInMeshMax - 1)]);
        }
    }
}
