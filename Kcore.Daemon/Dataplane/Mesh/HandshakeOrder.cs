using System.Net;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>
/// Decides which of two nodes starts their first handshake. Both learn of each other at the same moment, and WireGuard starts a handshake
/// as soon as a peer gets its keepalive. Two handshakes that cross cost 5 or 15 s (docs/internals/dataplane.md).
/// </summary>
/// <remarks>
/// The node with the higher address starts, because it has usually joined later and finds the other one listening. The other node must
/// follow: the first attempt may have come too early, or the peer may still have a session from before a reboot of this host.
/// </remarks>
internal sealed class HandshakeOrder
{
    /// <summary>Longer than two nodes usually differ in configuring their devices, and shorter than WireGuard's retry after 5 s.</summary>
    public static readonly TimeSpan HeadStart = TimeSpan.FromSeconds(1);

    // By address, so that a new key or a repair causes no wait. Only one side starts a handshake then.
    private Dictionary<IPAddress, TimeSpan> _knownSince = [];

    /// <summary>Returns the mesh with <see cref="MeshPeer.StartsFirst"/> set for the peers that still have their head start.</summary>
    public MeshIntent Apply(MeshIntent mesh, TimeSpan now)
    {
        _knownSince = mesh.Peers.Where(p => p.Endpoint is not null).Select(p => p.Address).Distinct()
            .ToDictionary(a => a, a => _knownSince.GetValueOrDefault(a, now));
        return mesh with { Peers = [.. mesh.Peers.Select(p => StartsFirst(p.Address) ? p with { StartsFirst = true } : p)] };

        bool StartsFirst(IPAddress peer) =>
            _knownSince.TryGetValue(peer, out TimeSpan since) && now - since < HeadStart
            && peer.GetAddressBytes().AsSpan().SequenceCompareTo(mesh.Address.GetAddressBytes()) > 0;
    }

    /// <summary>Forgets all peers, after the mesh was removed.</summary>
    public void Clear() => _knownSince.Clear();
}
