using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>The wanted state of the encrypted mesh on this node.</summary>
/// <param name="Address">This node's tunnel address inside the mesh.</param>
/// <param name="Mtu">The largest packet in bytes that fits into a WireGuard packet on the underlay.</param>
internal sealed record MeshIntent(IPAddress Address, int Mtu, ImmutableArray<MeshPeer> Peers)
{
    /// <summary>The name of the device, the same on every node.</summary>
    public const string Device = MeshAddresses.Device;

    /// <summary>The default UDP port. An administrator can choose another one for each node. Each node publishes its port in the catalog.</summary>
    public const ushort Port = 51820;

    /// <summary>The UDP port on which this node listens.</summary>
    public ushort ListenPort { get; init; } = Port;

    /// <summary>The other addresses of the device, if the mesh is the underlay.</summary>
    public ValueList<IPAddress> Further { get; init; } = [];

    /// <summary>True if the mesh is the underlay. The device then forwards the packets that this node relays.</summary>
    public bool IsUnderlay { get; init; }

    /// <summary>The ranges in which the device keeps its addresses, because it is not known yet whether it needs them.</summary>
    public ValueList<IPNetwork> Undecided { get; init; } = [];

    public bool Equals(MeshIntent? other) =>
        other is not null && Address.Equals(other.Address) && Mtu == other.Mtu && ListenPort == other.ListenPort
        && Peers.SequenceEqual(other.Peers) && Further.Equals(other.Further) && Undecided.Equals(other.Undecided);

    public override int GetHashCode() => HashCode.Combine(Address, Mtu, Peers.Length);
}

/// <summary>Another node of the mesh.</summary>
/// <param name="Endpoint">The address and port that the node published, or the chosen path. Null while none is known.</param>
/// <param name="Address">The node's tunnel address inside the mesh. WireGuard accepts only packets with this source address from it.</param>
internal sealed record MeshPeer(string NodeName, WireguardKey Key, IPEndPoint? Endpoint, IPAddress Address)
{
    /// <summary>True while this node leaves the first handshake to the peer (<see cref="HandshakeOrder"/>).</summary>
    public bool StartsFirst { get; init; }

    /// <summary>The other addresses that lead to the peer, and that it may use as source.</summary>
    public ValueList<IPNetwork> Further { get; init; } = [];

    /// <summary>As in <see cref="MeshRoute"/>. Null unless the mesh is the underlay.</summary>
    public int? Choice { get; init; }

    /// <inheritdoc cref="MeshRoute.NeedsKeepalive"/>
    public bool NeedsKeepalive { get; init; } = true;
}
