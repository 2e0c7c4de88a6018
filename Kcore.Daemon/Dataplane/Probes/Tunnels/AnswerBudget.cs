using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

/// <summary>Limits the number of answers for each member. Recorded questions can be replayed, and answering them must stay cheap.</summary>
internal sealed class AnswerBudget(PathRules rules)
{
    private readonly Dictionary<NodeId, TokenBucket> _members = [];

    /// <param name="node">Must be a member of the cluster, which bounds the number of entries.</param>
    public bool TryTake(NodeId node, TimeSpan now)
    {
        if (!_members.TryGetValue(node, out TokenBucket? bucket))
        {
            _members[node] = bucket = new TokenBucket(rules.AnswerBurst, rules.AnswersPerSecond);
        }

        return bucket.TryTake(now);
    }
}
