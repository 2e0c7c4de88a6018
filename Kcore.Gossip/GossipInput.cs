using System.Collections.Immutable;
using System.Net;

namespace Kcore.Gossip;

/// <summary>An event that the shell passes to the core.</summary>
public abstract record GossipInput
{
    private GossipInput()
    {
    }

    /// <summary>An authenticated datagram was received. The core does not keep a reference to the payload.</summary>
    public sealed record Datagram(NodeId From, IPEndPoint Source, ReadOnlyMemory<byte> Payload) : GossipInput;

    /// <summary>The deadline that the core requested has been reached.</summary>
    public sealed record Tick : GossipInput;

    /// <summary>
    /// Another node may be reachable at this address, which comes from a seed, an mDNS answer or the last run. The core tries it until a node answers.
    /// </summary>
    /// <param name="Endpoint">The address.</param>
    /// <param name="IsSpare">The first attempt waits, because the core will probably learn of this node from another one.</param>
    public sealed record Contact(IPEndPoint Endpoint, bool IsSpare = false) : GossipInput;

    /// <summary>Changes of this node's own origin, in order. A write that does not change the entry is ignored.</summary>
    public sealed record Put(ImmutableArray<LocalWrite> Writes) : GossipInput;

    /// <summary>
    /// The changes that the Raft log committed in the entries (<paramref name="FromIndex"/>, <paramref name="ToIndex"/>]. If <paramref name="FromIndex"/>
    /// is 0, the writes are the complete content. They replace all entries, even if the index is unchanged. Only nodes that apply the log send this.
    /// </summary>
    public sealed record PutCluster(ulong FromIndex, ulong ToIndex, uint ClusterEpoch, ImmutableArray<LocalWrite> Writes) : GossipInput;

    /// <summary>
    /// A peer has opened a stream to this node. The core answers with one or more <see cref="GossipEffect.Respond"/>.
    /// The stream number is independent of those in <see cref="GossipEffect.OpenStream"/>.
    /// </summary>
    public sealed record StreamRequest(long Stream, NodeId From, ReadOnlyMemory<byte> Body) : GossipInput;

    /// <summary>
    /// A part of the answer to a <see cref="StreamRequest"/> was written. The shell must send this after every
    /// <see cref="GossipEffect.Respond"/> except the last. The core produces further parts only on this input.
    /// </summary>
    public sealed record StreamWritable(long Stream) : GossipInput;

    /// <summary>The peer has closed a stream that it had opened to this node. The rest of the answer is not produced.</summary>
    public sealed record StreamAborted(long Stream) : GossipInput;

    /// <summary>A part of the answer on a stream that the core opened with <see cref="GossipEffect.OpenStream"/>.</summary>
    public sealed record StreamReply(long Stream, ReadOnlyMemory<byte> Body, bool Last) : GossipInput;

    /// <summary>A stream that the core opened has failed.</summary>
    public sealed record StreamFailed(long Stream) : GossipInput;

    /// <summary>The address of this node has changed. The core announces it with a new incarnation, and the other members use the new address.</summary>
    public sealed record Readvertise(IPEndPoint Gossip) : GossipInput;

    /// <summary>This node leaves the cluster. The shell should keep running for about a second, so that the announcement is sent.</summary>
    public sealed record Leave : GossipInput;

    /// <summary>Raft has committed the removal of a node. Its records up to this epoch are hidden permanently.</summary>
    public sealed record Forget(NodeId Id, uint Epoch) : GossipInput;
}
