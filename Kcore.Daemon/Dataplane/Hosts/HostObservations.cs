using System.Collections.Frozen;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Hosts;

/// <summary>The state of the host on which a member runs, determined independently of the member's daemon.</summary>
internal enum HostState
{
    /// <summary>The host has not replied since this daemon started, so a missing reply says nothing.</summary>
    Unknown,

    /// <summary>The host replies to ICMP echo requests.</summary>
    Answers,

    /// <summary>The host does not reply although its daemon is alive. ICMP is filtered, so a missing reply says nothing.</summary>
    Mute,

    /// <summary>Neither the daemon nor the host replies.</summary>
    Silent,
}

/// <summary>The hosts of all other members, as this node observes them.</summary>
internal sealed record HostObservations(FrozenDictionary<NodeId, HostState> States, string? Obstacle)
{
    public static HostObservations None { get; } = new(FrozenDictionary<NodeId, HostState>.Empty, null);

    /// <summary>A text that changes only if <see cref="IsGone"/> does for some node.</summary>
    public string Gone => string.Join(' ', States.Where(s => s.Value == HostState.Silent).Select(s => s.Key).Order());

    /// <summary>True if the node's daemon and its host are both dead, so frames to this node are lost.</summary>
    public bool IsGone(NodeId node) => Of(node) == HostState.Silent;

    public HostState Of(NodeId node) => States.GetValueOrDefault(node);
}
