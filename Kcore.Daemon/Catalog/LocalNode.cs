using Kcore.Gossip;

namespace Kcore.Daemon.Catalog;

/// <summary>Properties of this node that do not change while the daemon runs.</summary>
/// <param name="WireguardPort">UDP port of the encrypted mesh.</param>
/// <param name="GossipPort">UDP and TCP port for membership and catalog.</param>
/// <param name="RaftPort">TCP port of the replicated log.</param>
internal sealed record LocalNode(
    NodeId Id, string Name, bool VxlanDisabled, string Version, ushort WireguardPort = 51820, ushort GossipPort = 7946, ushort RaftPort = 7947)
{
    /// <summary>The node only votes. It takes no VMs, copies, NICs or networks, and <see cref="VxlanDisabled"/> is set.</summary>
    public bool IsWitness { get; init; }

    /// <summary>The setting <c>node.site</c>. Null if the site follows from the subnet.</summary>
    public string? Site { get; init; }
}
