using System.Collections.Immutable;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>The latest removal that the creator of a cluster key knew.</summary>
/// <param name="Cluster">A key can outlive the log that has this removal: by a reset, a copy of its file, or a recovery.</param>
internal sealed record RemovalMark(NodeId Node, ClusterRef Cluster);

/// <summary>What this node knows from the Raft log about who may have the cluster key. Pure.</summary>
/// <param name="Keys">The recorded keys of the admitted nodes. Empty as long as the cluster has a node of 0.4.0.</param>
/// <param name="Removed">In the order of the log.</param>
internal sealed record Roster(ClusterRef Cluster, ImmutableDictionary<NodeId, PublicNodeKey> Keys, ImmutableArray<NodeId> Removed)
{
    public static Roster None { get; } = new(default, ImmutableDictionary<NodeId, PublicNodeKey>.Empty, []);

    /// <summary>Whether this node is the leader, which replaces the key after a removal.</summary>
    public bool Leads { get; init; }

    public NodeId? LatestRemoval => Removed.IsEmpty ? null : Removed[^1];

    /// <summary>The mark of a key that is created now. Null while a removed node could fetch that key with an older one.</summary>
    public RemovalMark? Mark => Keys.IsEmpty || LatestRemoval is null ? null : new RemovalMark(LatestRemoval.Value, Cluster);

    /// <summary>Whether a removed node may have this key.</summary>
    public bool IsExposed(RingKey key) => RankOf(key) < Removed.Length - 1;

    /// <summary>Whether the key follows a removal that this node has not received yet.</summary>
    public bool IsBehind(RingKey key) => RankOf(key) == int.MaxValue;

    /// <summary>Orders keys by the removals that they follow.</summary>
    public int RankOf(RingKey key)
    {
        if (key.After is null)
        {
            return -1;
        }

        int rank = Removed.IndexOf(key.After.Node);
        bool isOfThisLog = key.After.Cluster.Id == Cluster.Id && key.After.Cluster.Epoch >= Cluster.Epoch;
        return rank < 0 && isOfThisLog ? int.MaxValue : rank;
    }

    /// <summary>Whether a node must wait for its admission until the key has changed.</summary>
    public bool Delays(NodeId node, RingContent own) => Mark is not null && !Keys.ContainsKey(node) && own.Keys.Any(IsExposed);

    /// <summary>Decides on a question without a token.</summary>
    public KeyVerdict Judge(KeyQuestion question) =>
        Removed.Contains(question.Node) ? KeyVerdict.Removed
        : Keys.GetValueOrDefault(question.Node) == question.Key ? KeyVerdict.Granted
        : KeyVerdict.NotRecorded;

    /// <summary>Adds the keys to a verdict, except those that follow a removal which is unknown here. It may be the sender's.</summary>
    public KeyAnswer Answer(KeyVerdict verdict, string member, RingContent own)
    {
        if (verdict != KeyVerdict.Granted)
        {
            return new KeyAnswer(verdict, member, []);
        }

        RingKey active = own.ActiveKey;
        return IsBehind(active)
            ? new KeyAnswer(KeyVerdict.NotYet, member, [])
            : new KeyAnswer(verdict, member, [.. own.Keys.Where(key => key.Name >= active.Name && !IsBehind(key))]);
    }
}
