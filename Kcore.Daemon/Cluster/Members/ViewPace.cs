using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Members;

/// <summary>Tells whether a fact of another node may appear in the view a little later.</summary>
/// <param name="entry">The fact.</param>
/// <param name="isOfNewcomer">Its origin has just become a member, or is none yet.</param>
internal delegate bool CanWait(CatalogEntry entry, bool isOfNewcomer);

/// <summary>
/// Decides when the changes of the gossip core must appear in a new view, which wakes most loops of the daemon. What concerns guests appears at once. In a
/// <see cref="LargeCluster"/>, joins, suspicions and refutations wait for each other. Pure: the caller passes the time.
/// </summary>
internal sealed class ViewPace(NodeId self, CanWait canWait)
{
    private static readonly TimeSpan PerMember = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan Longest = TimeSpan.FromSeconds(4);

    /// <summary>A node has published its first facts within this time.</summary>
    private static readonly TimeSpan Arrival = TimeSpan.FromSeconds(5);

    private readonly Dictionary<NodeId, TimeSpan> _appeared = [];
    private TimeSpan _hurriesUntil = TimeSpan.MinValue;
    private TimeSpan _nextLoss = TimeSpan.MinValue;

    /// <summary><see cref="TimeSpan.MaxValue"/> if the view is up to date.</summary>
    public TimeSpan Due { get; private set; } = TimeSpan.MaxValue;

    public void Published() => Due = TimeSpan.MaxValue;

    /// <summary>Lets no change wait for a while, because a caller waits for one.</summary>
    public void Hurry(TimeSpan now)
    {
        _hurriesUntil = now + Longest;
        Due = Due == TimeSpan.MaxValue ? Due : now;
    }

    /// <summary>Notes a change that must appear at once.</summary>
    public void Urge(TimeSpan now) => DueBy(now);

    /// <summary>Notes a change that can wait.</summary>
    public void Note(int members, TimeSpan now) => DueBy(now < _hurriesUntil ? now : now + LargeCluster.Pause(members, PerMember, Longest));

    public void Note(GossipEffect effect, int members, TimeSpan now)
    {
        switch (effect)
        {
            case GossipEffect.CatalogChanged changed:
                foreach (CatalogEntry entry in changed.Changed)
                {
                    NoteFact(entry, members, now);
                }

                break;
            case GossipEffect.MemberChanged change:
                NoteMember(change, members, now);
                break;
            case GossipEffect.MemberForgotten forgotten:
                _appeared.Remove(forgotten.Member.Id);
                Urge(now);
                break;
            case GossipEffect.CatalogResync:
                Urge(now);
                break;
            default:
                break;
        }
    }

    private void NoteFact(CatalogEntry entry, int members, TimeSpan now)
    {
        bool isOfNewcomer = !_appeared.TryGetValue(entry.Origin, out TimeSpan since) || now - since < Arrival;
        if (entry.Origin == self || !canWait(entry, isOfNewcomer))
        {
            Urge(now);
        }

        Note(members, now);
    }

    private void NoteMember(GossipEffect.MemberChanged change, int members, TimeSpan now)
    {
        (Member? before, Member after) = (change.Before, change.After);
        _appeared.TryAdd(after.Id, now);
        if (before is not null && !before.Endpoint.Equals(after.Endpoint))
        {
            Urge(now);
        }
        else if (before is { IsActive: true } && !after.IsActive)
        {
            // The first death appears at once. If half of the cluster is cut off, the others follow in groups.
            bool isFirst = now >= _nextLoss;
            DueBy(isFirst ? now : _nextLoss);
            _nextLoss = isFirst ? now + (LargeCluster.Pause(members, PerMember, Longest) / 4) : _nextLoss;
        }

        Note(members, now);
    }

    private void DueBy(TimeSpan time) => Due = time < Due ? time : Due;
}
