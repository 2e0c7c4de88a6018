using Kcore.Gossip;
using Kcore.Netlink.Packet;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>What the nodes of a path have observed.</summary>
/// <param name="Source">Null unless the source is a guest whose node has answered.</param>
/// <param name="Target">The same for the end that answers.</param>
internal sealed record TraceEvidence(TracePath Path, PortAnswer? Source, PortAnswer? Target)
{
    /// <summary>Null if no probe could be sent.</summary>
    public SendResult? Sent { get; init; }

    public IReadOnlyDictionary<NodeId, NodeEvidence> Nodes { get; init; } = new Dictionary<NodeId, NodeEvidence>();

    /// <summary>The nodes without evidence. The text follows their name in a sentence.</summary>
    public IReadOnlyDictionary<NodeId, string> Absent { get; init; } = new Dictionary<NodeId, string>();

    /// <summary>True if the answer of the target has reached the source. This outweighs every other observation.</summary>
    public bool Works => Returned(Path.Port.Kind)?.Signal == ProbeSignal.Answer;

    /// <summary>Returns the reaction to a probe that has reached the source, or null.</summary>
    public ProbeEcho? Returned(ProbeKind kind) => Sent?.Returned.Where(echo => echo.Kind == kind).MinBy(echo => echo.Signal);

    /// <summary>Returns the sightings of a probe on a node, or those of the reactions to it.</summary>
    public IEnumerable<Sighting> Seen(NodeId node, ProbeKind kind, bool isReaction = false) =>
        (Nodes.GetValueOrDefault(node)?.Sightings ?? [])
            .Where(seen => seen.Packet.Kind == kind && (seen.Packet.Signal != ProbeSignal.Request) == isReaction);

    /// <summary>True if the probe was handed to the end that answers.</summary>
    public bool IsDelivered(ProbeKind kind) => Path.Last switch
    {
        { Node: null } => false,
        { Guest: null } => Seen(Path.Last.Node.Value, kind).Any(seen => seen.IsAtHost),
        _ => Seen(Path.Last.Node.Value, kind).Any(seen => seen.IsOutgoing && seen.Device == Path.Last.Guest.Nic.Device),
    };

    /// <summary>Returns the reaction of the end that answers, as its own node has seen it, or null.</summary>
    public ProbeEcho? Reaction(ProbeKind kind)
    {
        TraceEnd last = Path.Last;
        IEnumerable<Sighting> reactions = last.Node is null ? [] : Seen(last.Node.Value, kind, isReaction: true);
        return reactions.Where(seen => last.Guest is null ? seen.IsOutgoing : !seen.IsOutgoing && seen.Device == last.Guest.Nic.Device)
            .Select(seen => seen.Packet).MinBy(echo => echo.Signal);
    }

    public PeerEvidence? Peer(NodeId node, string other) =>
        Nodes.GetValueOrDefault(node)?.Peers.FirstOrDefault(peer => peer.Node == other);
}
