using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>The wanted state of the encrypted mesh on this node.</summary>
/// <param name="Address">This node's tunnel address inside the mesh.</param>
/// <param name="Mtu">The largest packet in bytes that fits into a WireGuard packet on the underlay.</param>
internal sealed record MeshIntent(IPAddress Address, int Mtu, ImmutableArray<MeshPeer> Peers)
{
    /// <summary>The name of the device, the same on every node.</summary>
    public const string Device = "kwg0";

    /// <summary>The default UDP port. An administrator can choose another one for each node. Each node publishes its port in the catalog.</summary>
    public const ushort Port = 51820;

    /// <summary>The UDP port on which this node listens.</summary>
    public ushort ListenPort { get; init; } = Port;

    public bool Equals(MeshIntent? other) =>
        other is not null && Address.Equals(other.Address) && Mtu == other.Mtu && ListenPort == other.ListenPort && Peers.SequenceEqual(other.Peers);

    public override int GetHashCode() => HashCode.Combine(Address, Mtu, Peers.Length);
}

/// <summary>Another node of the mesh.</summary>
/// <param name="Endpoint">The address and port that the node published.</param>
/// <param name="Address">The node's tunnel address inside the mesh. WireGuard accepts only packets with this source address from it.</param>
internal sealed record MeshPeer(string NodeName, WireguardKey Key, IPEndPoint Endpoint, IPAddress Address)
{
    /// <summary>True while this node leaves the first handshake to the peer (<see cref="HandshakeOrder"/>).</summary>
    public bool StartsFirst { get; init; }
}
