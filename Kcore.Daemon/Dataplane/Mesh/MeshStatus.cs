using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>The state of this node's mesh, as of the last check.</summary>
/// <param name="IsUp">True if the device exists and is configured.</param>
/// <param name="Failure">Why the mesh is not up. Also null while the device is being created.</param>
/// <param name="Handshakes">The time of the last handshake with each peer. Peers without a handshake have no entry.</param>
internal sealed record MeshStatus(bool IsUp, string? Failure, ImmutableDictionary<WireguardKey, DateTimeOffset> Handshakes)
{
    /// <summary>The address of the device, while the mesh is the underlay and up. Otherwise null.</summary>
    public IPAddress? Address { get; init; }

    /// <summary>The peers with their present endpoints, while the mesh is the underlay and up.</summary>
    public ValueList<MeshRoute> Peers { get; init; } = [];

    public static MeshStatus None { get; } = new(false, null, ImmutableDictionary<WireguardKey, DateTimeOffset>.Empty);
}
