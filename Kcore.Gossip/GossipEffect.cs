using System.Collections.Immutable;
using System.Net;

namespace Kcore.Gossip;

/// <summary>An action that the core requests from the shell. The shell must execute effects in the given order.</summary>
public abstract record GossipEffect
{
    private GossipEffect()
    {
    }

    /// <summary>
    /// Store catalog rows. If <paramref name="Durable"/> is set, the rows belong to this node's own origin and must be on disk before any later effect runs.
    /// Otherwise a crash could make the node reuse a version that peers have already seen. All other rows may be written asynchronously.
    /// </summary>
    public sealed record Persist(
        bool Durable,
        ImmutableArray<OriginHead> Heads,
        ImmutableArray<CatalogEntry> Entries,
        ImmutableArray<EntryKey> Removed,
        ImmutableArray<NodeId> RemovedOrigins) : GossipEffect;

    /// <summary>
    /// Store the addresses of these members, which replace the ones stored before. The
    /// shell passes them as <see cref="GossipInput.Contact"/> after the next start.
    /// </summary>
    public sealed record RememberMembers(ImmutableArray<Member> Members) : GossipEffect;

    /// <summary>
    /// Store a new boot counter. Peers know a later start of this node than it remembers,
    /// because its disk was restored. The counter must be on disk before any later effect runs.
    /// </summary>
    public sealed record PersistEpoch(uint Epoch) : GossipEffect;

    /// <summary>Send one datagram of at most 1,200 bytes. <paramref name="To"/> is null if it is not known which node has the address.</summary>
    public sealed record Send(NodeId? To, IPEndPoint Endpoint, ReadOnlyMemory<byte> Payload) : GossipEffect;

    /// <summary>
    /// Open a TLS stream to the member, send the body, and return every part of the answer as <see cref="GossipInput.StreamReply"/>.
    /// The core chooses the stream number. It is independent of the numbers in <see cref="GossipInput.StreamRequest"/>, which the shell chooses.
    /// </summary>
    public sealed record OpenStream(long Stream, NodeId To, IPEndPoint Endpoint, ReadOnlyMemory<byte> Body) : GossipEffect;

    /// <summary>
    /// Send a part of the answer to a <see cref="GossipInput.StreamRequest"/>. After each part but the
    /// last, the core waits for <see cref="GossipInput.StreamWritable"/>. Up to two parts can be in flight.
    /// </summary>
    public sealed record Respond(long Stream, ReadOnlyMemory<byte> Body, bool Last) : GossipEffect;

    /// <summary>A member was added or changed. <paramref name="Accuser"/> is the node that suspected it or declared it dead, if known.</summary>
    public sealed record MemberChanged(Member? Before, Member After, NodeId? Accuser) : GossipEffect;

    /// <summary>A removed member is no longer part of the view.</summary>
    public sealed record MemberForgotten(Member Member) : GossipEffect;

    /// <summary>Catalog entries became visible or changed. Tombstones are included.</summary>
    public sealed record CatalogChanged(ImmutableArray<CatalogEntry> Changed) : GossipEffect;

    /// <summary>All entries of an origin may have changed. The receiver must read the origin again.</summary>
    public sealed record CatalogResync(NodeId Origin) : GossipEffect;

    /// <summary>One difference from the catalog of a peer has lasted longer than a rumor needs, see <see cref="CatalogLag"/>.</summary>
    public sealed record DigestDiverged(NodeId Peer) : GossipEffect;

    /// <summary>A peer that differed has no lasting difference any more. If it dies or leaves, there is no such effect.</summary>
    public sealed record DigestAgreed(NodeId Peer) : GossipEffect;

    /// <summary>
    /// A peer holds different entries for the same versions of an origin. The cause is a bug or a damaged store, and the gossip protocol repairs it.
    /// </summary>
    public sealed record ContentDiverged(NodeId Peer, NodeId Origin) : GossipEffect;

    /// <summary>Two active members have the same name.</summary>
    public sealed record NameConflict(string Name, NodeId First, NodeId Second) : GossipEffect;

    /// <summary>Two running nodes use the same id, because a disk was cloned. The one with the larger boot nonce should get a new id.</summary>
    public sealed record CloneDetected(NodeId Id, IPEndPoint Other, ulong OtherBootNonce) : GossipEffect;

    /// <summary>
    /// This node no longer makes statements about itself. Another node with the same id and a smaller boot nonce keeps superseding them.
    /// The shell should find out which of the two needs a new id, and restart that one.
    /// </summary>
    public sealed record Yielded : GossipEffect;

    /// <summary>Reports whether this node is isolated: it receives messages from too few other members. An isolated node declares nobody dead.</summary>
    public sealed record Isolated(bool IsIsolated) : GossipEffect;
}

/// <summary>Identifies one row of the catalog.</summary>
public readonly record struct EntryKey(NodeId Origin, string Key);
