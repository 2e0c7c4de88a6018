using System.Collections.Frozen;
using System.Net;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

/// <summary>The state of the path that tunnel packets take to a peer and back.</summary>
internal enum PathState
{
    /// <summary>Not determined yet.</summary>
    Unknown,

    /// <summary>Full-size packets, as large as this node's underlay allows, are answered.</summary>
    Works,

    /// <summary>Small packets are answered, but full-size packets are not.</summary>
    TooSmall,

    /// <summary>Small packets are not answered either.</summary>
    Broken,
}

/// <summary>The path to one peer.</summary>
/// <param name="Address">The address to which the questions are sent.</param>
/// <param name="Full">The size of the largest IPv4 packet that overlays of this node may send there, in bytes.</param>
/// <param name="Passes">The size of the largest packet that was answered, in bytes. Null unless the state is <see cref="PathState.TooSmall"/>.</param>
/// <param name="Hears">True if the path is broken but questions of the peer arrive here, so only the direction to the peer is blocked.</param>
internal sealed record PathObservation(PathState State, IPAddress Address, int Full, int? Passes = null, bool Hears = false)
{
    /// <summary>True if the path leads through the encrypted mesh.</summary>
    public bool IsEncrypted { get; init; }

    /// <summary>The packet loss on the way there and back, in percent. 0 if no loss was measured.</summary>
    public int Loss { get; init; }

    /// <summary>Null unless the path is broken and probes arrive from another address than that of their sender.</summary>
    public PathTranslation? Translation { get; init; }
}

/// <summary>A router between two hosts replaces the source address of tunnel packets, so the receiver drops them.</summary>
/// <param name="From">The address from which the packets arrive.</param>
/// <param name="IsOwn">True for the packets of this node, as the peer has reported. False for the packets of the peer.</param>
internal sealed record PathTranslation(IPAddress From, bool IsOwn);

/// <summary>The paths to all peers with which this node shares an overlay.</summary>
/// <param name="Obstacle">Why this node cannot send questions. Null if it can.</param>
internal sealed record PathObservations(FrozenDictionary<NodeId, PathObservation> Paths, string? Obstacle)
{
    public static PathObservations None { get; } = new(FrozenDictionary<NodeId, PathObservation>.Empty, null);

    public PathObservation? Of(NodeId node) => Paths.GetValueOrDefault(node);
}
