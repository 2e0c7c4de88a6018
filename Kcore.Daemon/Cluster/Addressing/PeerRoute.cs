using System.Net;

namespace Kcore.Daemon.Cluster.Addressing;

/// <summary>A known or possible address of another node.</summary>
/// <param name="Address">The address.</param>
/// <param name="Answers">The node is a member that answers.</param>
/// <param name="IsCandidate">This node has no cluster yet, and has found the address. It can be any address of that host.</param>
internal sealed record PeerAddress(IPAddress Address, bool Answers, bool IsCandidate = false)
{
    /// <summary>A candidate that the setting <c>join</c> names.</summary>
    public bool IsSeed { get; init; }
}

/// <summary>The kernel's route to another node.</summary>
/// <param name="Peer">The address of the node.</param>
/// <param name="Device">The device through which packets leave.</param>
/// <param name="Source">The source address of these packets.</param>
internal sealed record PeerRoute(PeerAddress Peer, string Device, IPAddress Source);
