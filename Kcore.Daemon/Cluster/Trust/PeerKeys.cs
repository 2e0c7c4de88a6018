using System.Collections.Frozen;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>The published keys of all nodes, for code that encrypts messages to them. The whole set is replaced at once.</summary>
internal sealed class PeerKeys
{
    private FrozenDictionary<NodeId, KeyHolding> _stated = FrozenDictionary<NodeId, KeyHolding>.Empty;
    private LiveEntries _facts = LiveEntries.None;

    /// <summary>Changes of the members and of their keys.</summary>
    public static ISubscription<GossipView> Changes { get; } = new KeyChanges();

    public FrozenDictionary<NodeId, KeyHolding> Stated => Volatile.Read(ref _stated);

    public bool Holds(NodeId node, uint keyId) => Stated.TryGetValue(node, out KeyHolding? holding) && holding.Holds(keyId);

    /// <summary>Reads what the nodes have published. Only for <see cref="KeyLoop"/>.</summary>
    public void Read(GossipView view)
    {
        if (HaveOtherKeys(_facts, view.Facts))
        {
            IEnumerable<(NodeId Node, KeyHolding Holding)> holdings =
                from origin in view.Facts.Origins
                let entry = origin.Value.Find(KeyHolding.Key)
                let holding = entry is null ? null : KeyHolding.Read(entry)
                where holding is not null
                select (origin.Key, holding);
            Volatile.Write(ref _stated, holdings.ToFrozenDictionary(h => h.Node, h => h.Holding));
        }

        _facts = view.Facts;
    }

    private static bool HaveOtherKeys(LiveEntries before, LiveEntries now) =>
        now.Origins.ChangesSince(before.Origins)
            .Any(origin => !Equals(origin.Old?.Find(KeyHolding.Key), origin.New?.Find(KeyHolding.Key)));

    private sealed class KeyChanges : ISubscription<GossipView>
    {
        public bool Concerns(GossipView before, GossipView now) => before.Members != now.Members || HaveOtherKeys(before.Facts, now.Facts);
    }
}
