using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>A peer as the WireGuard device should have it, or has it.</summary>
/// <param name="Endpoint">Null until a path is known.</param>
/// <param name="Choice">
/// Changes with each decision. The device gets the endpoint only then, and otherwise follows the peer by itself.
/// </param>
internal sealed record MeshRoute(NodeId Node, IPAddress Address, WireguardKey Key, IPEndPoint? Endpoint, int Choice)
{
    /// <summary>In a report of the device: it sends to the peer, but receives nothing from it.</summary>
    public bool IsSilent { get; init; }

    /// <summary>In a report of the device: the tunnel carries more than gossip.</summary>
    public bool IsBusy { get; init; }

    /// <summary>False if the packets of the peer arrive although this host has sent nothing to it for a long time.</summary>
    public bool NeedsKeepalive { get; init; } = true;
}

/// <summary>What a node in the mesh needs from its WireGuard device.</summary>
/// <param name="Relays">The nodes through which this node may send and receive.</param>
/// <param name="IsSettled">False just after a start. The device then keeps the relays that it has, because they may be in use.</param>
internal sealed record MeshRoutes(IPAddress Address, ValueList<MeshRoute> Peers, ValueList<IPAddress> Relays, bool IsSettled)
{
    /// <summary>The range of the device, and during a change a second one. The routes name nodes in the default range.</summary>
    public ValueList<IPNetwork> Ranges { get; init; } = [MeshAddresses.DefaultRange];
}

/// <param name="IsKnown">False until the stored catalog is loaded. The device of the last run stays as it is meanwhile.</param>
/// <param name="Routes">Null if this node is not in the mesh.</param>
internal sealed record WantedRoutes(bool IsKnown, MeshRoutes? Routes);
