using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Members;

internal enum Urgency
{
    AtOnce,

    /// <summary>Appears at once, unless such changes have kept coming. Then they share a few views each second.</summary>
    Paced,

    /// <summary>A single change appears at once. If many nodes make one at the same time, the others follow in groups.</summary>
    InGroups,
    Later,
}

/// <summary>Tells how soon a fact of another node must appear in the view.</summary>
/// <param name="entry">The fact.</param>
/// <param name="isOfNewcomer">Its origin has just become a member, or is none yet.</param>
internal delegate Urgency UrgencyOf(CatalogEntry entry, bool isOfNewcomer);

/// <summary>
/// Decides when the changes of the gossip core must appear in a new view, which wakes most loops of the daemon. What concerns guests appears at once. In a
/// <see cref="LargeCluster"/>, joins, suspicions and refutations wait for each other. Pure: the caller passes the time.
/// </summary>
internal sealed class ViewPace(NodeId self, UrgencyOf urgencyOf)
{
    private static readonly TimeSpan PerMember = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan Longest = TimeSpan.FromSeconds(4);

    /// <summary>A node has published its first facts within this time.</summary>
    private static readonly TimeSpan Arrival = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan PacePerMember = TimeSpan.FromMilliseconds(3);
    private static readonly TimeSpan SlowestPace = TimeSpan.FromMilliseconds(250);

    /// <summary>How many paced views can follow each other without a wait. A new guest needs two or three.</summary>
    private const int Burst = 8;

    private readonly Dictionary<NodeId, TimeSpan> _appeared = [];
    private TimeSpan _hurriesUntil = TimeSpan.MinValue;
    private TimeSpan _nextLoss = TimeSpan.MinValue, _nextFacts = TimeSpan.MinValue;

    // Each paced view moves this time on by one interval, as in a leaky bucket.
    private TimeSpan _busyUntil;
    private bool _hasPaced;

    /// <summary><see cref="TimeSpan.MaxValue"/> if the view is up to date.</summary>
    public TimeSpan Due { get; private set; } = TimeSpan.MaxValue;

    public void Published() => (Due, _hasPaced) = (TimeSpan.MaxValue, false);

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
        Urgency urgency = entry.Origin == self ? Urgency.AtOnce : urgencyOf(entry, isOfNewcomer);
        if (urgency == Urgency.AtOnce)
        {
            Urge(now);
        }
        else if (urgency == Urgency.Paced && !_hasPaced)
        {
            Pace(members, now);
        }
        else if (urgency == Urgency.InGroups)
        {
            Group(ref _nextFacts, members, now);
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
            Group(ref _nextLoss, members, now);
        }

        Note(members, now);
    }

    private void Pace(int members, TimeSpan now)
    {
        TimeSpan interval = LargeCluster.Pause(members, PacePerMember, SlowestPace);
        TimeSpan backlog = TimeSpan.FromTicks(Math.Clamp((_busyUntil - now).Ticks, 0, (interval * Burst).Ticks));
        TimeSpan wait = backlog - (interval * (Burst - 1));
        DueBy(wait > TimeSpan.Zero ? now + wait : now);
        (_busyUntil, _hasPaced) = (now + backlog + interval, true);
    }

    private void Group(ref TimeSpan next, int members, TimeSpan now)
    {
        bool isFirst = now >= next;
        DueBy(isFirst ? now : next);
        next = isFirst ? now + (LargeCluster.Pause(members, PerMember, Longest) / 4) : next;
    }

    private void DueBy(TimeSpan time) => Due = time < Due ? time : Due;
}
