using System.Collections.Immutable;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>The published keys of all nodes, for code that encrypts messages to them. The whole set is replaced at once.</summary>
internal sealed class PeerKeys
{
    private ImmutableDictionary<NodeId, KeyHolding> _stated = ImmutableDictionary<NodeId, KeyHolding>.Empty;
    private ImmutableDictionary<ulong, NodeId> _owners = ImmutableDictionary<ulong, NodeId>.Empty;
    private LiveEntries _facts = LiveEntries.None;

    /// <summary>Changes of the members and of their keys.</summary>
    public static ISubscription<GossipView> Changes { get; } = new KeyChanges();

    public ImmutableDictionary<NodeId, KeyHolding> Stated => Volatile.Read(ref _stated);

    public bool Holds(NodeId node, uint keyId) => Stated.TryGetValue(node, out KeyHolding? holding) && holding.Holds(keyId);

    /// <summary>Returns the node whose own key has this <see cref="PublicNodeKey.Tag"/>, or null.</summary>
    public NodeId? OwnerOf(ulong tag) => Volatile.Read(ref _owners).TryGetValue(tag, out NodeId node) ? node : null;

    /// <summary>Reads what the nodes have published. Only for <see cref="KeyLoop"/>.</summary>
    public void Read(GossipView view)
    {
        ImmutableDictionary<NodeId, KeyHolding> stated = _stated;
        ImmutableDictionary<ulong, NodeId> owners = _owners;
        foreach ((NodeId node, KeyHolding? holding) in Changed(_facts, view.Facts))
        {
            PublicNodeKey? former = stated.GetValueOrDefault(node)?.NodeKey;
            owners = former is null ? owners : owners.Remove(former.Tag());
            owners = holding?.NodeKey is null ? owners : owners.SetItem(holding.NodeKey.Tag(), node);
            stated = holding is null ? stated.Remove(node) : stated.SetItem(node, holding);
        }

        Volatile.Write(ref _stated, stated);
        Volatile.Write(ref _owners, owners);
        _facts = view.Facts;
    }

    /// <summary>Returns the nodes whose entry has changed. The keys are null if the entry is gone or cannot be read.</summary>
    private static IEnumerable<(NodeId Node, KeyHolding? Keys)> Changed(LiveEntries before, LiveEntries now) =>
        from origin in now.Origins.ChangesSince(before.Origins)
        let entry = origin.New?.Find(KeyHolding.Key)
        where !Equals(origin.Old?.Find(KeyHolding.Key), entry)
        select (origin.Key, entry is null ? null : KeyHolding.Read(entry));

    private sealed class KeyChanges : ISubscription<GossipView>
    {
        public bool Concerns(GossipView before, GossipView now) => before.Members != now.Members || Changed(before.Facts, now.Facts).Any();
    }
}
