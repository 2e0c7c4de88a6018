using System.Net;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Links;

internal enum LinkState
{
    /// <summary>The peer answers on no link, or may not know this one yet.</summary>
    Unknown,
    Works,
    Dead,

    /// <summary>The link answers again. Until it has done so for a while, it is used only if no other one works.</summary>
    Recovering,

    /// <summary>One of the two nodes has found a <see cref="LinkLoss"/>. It is used only if no other one works.</summary>
    Lossy,
}

/// <summary>The state of one path.</summary>
internal sealed record LinkSight(NodeId Peer, LinkPath Path, LinkState State, bool IsInUse)
{
    /// <summary>The share of lost probes while the link is lossy, and during the probation that follows. Otherwise 0.</summary>
    public int LossPercent { get; init; }
}

/// <summary>
/// Judges the links to one peer, and chooses one. A link misses a round only if another link has answered in it. So a stalled or
/// stopped daemon, on either side, changes no route. Pure.
/// </summary>
internal sealed class PeerLinks
{
    public static readonly TimeSpan Probation = TimeSpan.FromSeconds(10), LongProbation = TimeSpan.FromMinutes(10);

    private const int SuspectMisses = 2, DeadMisses = 4, SilentRounds = 10;

    private Course[] _courses;
    private Course _inUse;
    private int _unanswered, _failingThere;

    /// <param name="gateway">The next hop of the route that an earlier run has left. Null if there is none.</param>
    public PeerLinks(LinkPeer peer, IPAddress? gateway)
    {
        Peer = peer;
        _courses = [.. peer.Paths.Select(path => new Course(path))];
        _inUse = Array.Find(_courses, c => c.Path.Far.Address.Equals(gateway)) ?? _courses[^1];
    }

    public LinkPeer Peer { get; private set; }

    public LinkPath InUse => _inUse.Path;

    /// <summary>All links have to be probed in the next round.</summary>
    public bool IsInDoubt { get; private set; } = true;

    public bool IsSilent => _unanswered >= SilentRounds;

    /// <summary>The peer still owes the answers on all links.</summary>
    public bool IsLate => _unanswered > 1 && !Array.Exists(_courses, c => c.IsHeard);

    public long LastAsked => _inUse.LastAsked;

    /// <summary>Only then is it urgent to notice a failure of the link in use.</summary>
    public bool HasAlternative => Array.Exists(_courses, c => c != _inUse && c.IsUp);

    /// <summary>Whether a link may be lossy, so that all links should be probed in each regular round.</summary>
    public bool SuspectsLoss => Array.Exists(_courses, c => IsComparable(c) && (c.Loss.IsSuspect || c.LossPercentThere > 0));

    public IEnumerable<LinkSight> Sights =>
        _courses.Select(c => new LinkSight(Peer.Node, c.Path, c.State, c == _inUse) { LossPercent = c.LossPercent });

    /// <summary>When the next probation ends, or the wait for the first answer on a new link. Null if there is none.</summary>
    public TimeSpan? ProbationEnd => _courses.Min(c => c.State == LinkState.Recovering ? c.TrustedFrom : c.KnownFrom);

    private Course Advertised => _courses[^1];

    /// <param name="knownFrom">By this time the peer knows of new links too. It cannot answer on them before it does.</param>
    public void Observe(LinkPeer peer, TimeSpan knownFrom)
    {
        _courses = [.. peer.Paths.Select(path => Find(path.Link) ?? new Course(path) { KnownFrom = knownFrom })];
        foreach ((Course course, LinkPath path) in _courses.Zip(peer.Paths))
        {
            course.Path = path;
        }

        _inUse = Find(InUse.Link) ?? _courses[^1];
        (Peer, IsInDoubt) = (peer, true);
    }

    /// <param name="busyDevices">As from <see cref="LinkTraffic"/>.</param>
    public LinkProbe[] Ask(long round, bool onAllLinks, IReadOnlyCollection<string> busyDevices, TimeSpan now)
    {
        int failing = _courses.Count(c => c.Misses > 0);
        Course[] asked = onAllLinks ? _courses : [_inUse];
        foreach (Course course in asked)
        {
            (course.IsAsked, course.LastAsked) = (true, round);
            course.LastAnswered ??= round - 1;
            course.IsBusy = busyDevices.Contains(course.Path.Own.Device, StringComparer.Ordinal);
            if (IsComparable(course))
            {
                course.Loss.Asked(round, isCompared: onAllLinks, now);
            }
        }

        IsInDoubt = false;
        return
        [
            .. from course in asked
               where course.Path.IsUsable
               select new LinkProbe(Peer.Node, course.Path.Link, round, failing)
               {
                   LossPercent = course.Loss.Percent,
                   IsBusy = course.IsBusy,
               },
        ];
    }

    /// <summary>A late answer counts too, because a link with a long queue still works.</summary>
    public void Answered(LinkProbe answer)
    {
        Course? course = Find(answer.Link);
        if (course is null)
        {
            return;
        }

        if (answer.Round > course.LastAnswered && answer.Round <= course.LastAsked)
        {
            (course.IsHeard, course.LastAnswered) = (true, answer.Round);
        }

        course.Loss.LinkAnswered(answer.Round);
        if (course == Advertised)
        {
            bool isPrompt = course.IsAsked && answer.Round == course.LastAsked;
            Array.ForEach(_courses, c => c.Loss.AdvertisedAnswered(answer.Round, isPrompt));
        }
    }

    public void Questioned(LinkProbe question)
    {
        // A question on a link that does not answer shows that it may work now. Among 100 peers, its own turn can be minutes away.
        IsInDoubt |= IsSilent || question.Failing != _failingThere || Find(question.Link) is { Answers: false, IsHeard: false };
        _failingThere = question.Failing;

        Course? course = Find(question.Link);
        if (course is null || course == Advertised)
        {
            return;
        }

        IsInDoubt |= question.LossPercent != course.LossPercentThere;
        course.LossPercentThere = question.LossPercent;
        if (question.IsBusy)
        {
            course.Loss.DiscardPending();
        }
    }

    /// <summary>Evaluates a round in which the peer was asked.</summary>
    /// <returns>Whether a link has begun to fail or has returned, which can concern other peers too.</returns>
    public bool Judge(TimeSpan now)
    {
        bool isHeard = Array.Exists(_courses, c => c.IsHeard), isNews = false;
        _unanswered = isHeard ? 0 : Math.Min(_unanswered + 1, SilentRounds);
        foreach (Course course in _courses)
        {
            course.KnownFrom = course.IsHeard || (course.IsAsked && now >= course.KnownFrom) ? null : course.KnownFrom;
            EvaluateLoss(course, now);
            if (course.IsHeard)
            {
                isNews |= course.State == LinkState.Dead;
                course.Hit(now);
            }
            else if (isHeard && course is { IsAsked: true, KnownFrom: null, State: not LinkState.Dead })
            {
                isNews |= ++course.Misses == SuspectMisses;
                course.State = course.Misses == DeadMisses ? LinkState.Dead : course.State;
            }
            else if (IsSilent)
            {
                (course.State, course.Misses) = (LinkState.Unknown, 0);
            }

            course.IsAsked = course.IsHeard = false;
        }

        IsInDoubt |= isNews || (!IsSilent && (!isHeard || Array.Exists(_courses, c => c.Misses is > 0 and < DeadMisses)));
        Choose(now);
        return isNews;
    }

    /// <summary>An outage of the link or of the advertised network says nothing about losses, and leaves the verdict as it is.</summary>
    private bool IsComparable(Course course) => course != Advertised && course.IsUp && Advertised.IsUp;

    private void EvaluateLoss(Course course, TimeSpan now)
    {
        if (course.IsBusy || !IsComparable(course))
        {
            course.Loss.DiscardPending();
        }

        // The next question tells the peer of a new verdict.
        int before = course.Loss.Percent;
        course.Loss.Evaluate(now);
        IsInDoubt |= course.Loss.Percent != before;
    }

    private void Choose(TimeSpan now)
    {
        if (IsSilent)
        {
            _inUse = Peer.IsGone ? _courses[^1] : _inUse;
        }
        else if (_inUse.State == LinkState.Lossy)
        {
            LeaveFor(Array.Find(_courses, c => c is { Answers: true, State: LinkState.Works }), now);
        }
        else if (_inUse.State != LinkState.Dead)
        {
            _inUse = _courses.First(c => c == _inUse || c is { Answers: true, State: LinkState.Works });
        }
        else
        {
            LeaveFor(_courses.Where(c => c.Answers).OrderBy(c => c.State != LinkState.Works).FirstOrDefault(), now);
        }
    }

    /// <param name="next">Null if no link is better than the faulty one in use.</param>
    private void LeaveFor(Course? next, TimeSpan now)
    {
        if (next is not null)
        {
            (_inUse.Wait, _inUse.LeftAt) = (now - _inUse.LeftAt < LongProbation ? LongProbation : Probation, now);
            _inUse = next;
        }
    }

    private Course? Find(IPNetwork link) => Array.Find(_courses, c => c.Path.Link == link);

    private sealed class Course(LinkPath path)
    {
        public LinkPath Path { get; set; } = path;

        public LinkState State { get; set; }

        public int Misses { get; set; }

        public bool IsAsked { get; set; }

        public bool IsHeard { get; set; }

        public long LastAsked { get; set; }

        public long? LastAnswered { get; set; }

        /// <summary>Until then, a new link misses no round. Null afterwards, and after its first answer.</summary>
        public TimeSpan? KnownFrom { get; set; }

        /// <summary>When it last failed while it was in use.</summary>
        public TimeSpan? LeftAt { get; set; }

        /// <summary>The probation after a failure. A link that has never worked has none.</summary>
        public TimeSpan Wait { get; set; }

        public TimeSpan TrustedFrom { get; private set; }

        public LinkLoss Loss { get; } = new();

        /// <summary>The verdict in the last question of the peer.</summary>
        public int LossPercentThere { get; set; }

        /// <inheritdoc cref="LinkSight.LossPercent"/>
        public int LossPercent { get; private set; }

        public bool IsBusy { get; set; }

        public bool IsUp => State is LinkState.Works or LinkState.Recovering or LinkState.Lossy;

        public bool Answers => Misses == 0 && IsUp;

        public void Hit(TimeSpan now)
        {
            TrustedFrom = State is LinkState.Dead or LinkState.Lossy ? now + Wait : TrustedFrom;
            Misses = 0;
            int lossPercent = Math.Max(Loss.Percent, LossPercentThere);
            if (lossPercent > 0)
            {
                (State, LossPercent) = (LinkState.Lossy, lossPercent);
            }
            else if (now < TrustedFrom)
            {
                State = LinkState.Recovering;
            }
            else
            {
                (State, Wait, LossPercent) = (LinkState.Works, Probation, 0);
            }
        }
    }
}
