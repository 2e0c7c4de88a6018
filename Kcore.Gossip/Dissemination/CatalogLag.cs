using Kcore.Gossip.Wire;

namespace Kcore.Gossip;

/// <summary>
/// Decides whether the catalog of one peer differs for longer than a rumor needs. Digests alone cannot show that: while changes keep
/// arriving, they differ almost always, each time because of other changes. This class therefore follows each origin across comparisons.
/// </summary>
internal sealed class CatalogLag
{
    /// <summary>After this many repairs without a summary from the peer, the catalogs cannot be compared and count as different.</summary>
    private const int MaxUnanswered = 6;

    /// <summary>A summary omits buckets that agree, but parts of it can be lost. A gap is closed if this many summaries omit it.</summary>
    private const int OmissionsToClose = 3;

    private static readonly TimeSpan LastingAfter = TimeSpan.FromSeconds(2);

    private readonly Dictionary<NodeId, Gap> _gaps = [];
    private (ulong Mine, ulong Theirs) _digests;
    private TimeSpan _digestsSince;
    private bool _areDigestsStuck;
    private int _unanswered;
    private int _summaries;

    /// <summary>True if the same difference has outlasted a rumor, or if the peer takes no part in comparisons.</summary>
    public bool IsLasting => _areDigestsStuck || _unanswered >= MaxUnanswered || _gaps.Values.Any(gap => gap.IsLasting);

    /// <summary>True if the peer has sent a summary or an equal digest since the last repair.</summary>
    public bool IsAnswered => _unanswered == 0;

    /// <summary>True if summaries arrive and no gap has appeared in two of them.</summary>
    public bool AreRepairsWorking => IsAnswered && !_gaps.Values.Any(gap => gap.LastSeen > gap.Since);

    public void OnDigests(ulong mine, ulong theirs, TimeSpan now)
    {
        if (mine == theirs)
        {
            _gaps.Clear();
            _unanswered = 0;
        }

        if (_digests != (mine, theirs))
        {
            _digests = (mine, theirs);
            _digestsSince = now;
        }

        _areDigestsStuck = mine != theirs && now - _digestsSince >= LastingAfter;
    }

    public void OnRepairStarted() => _unanswered++;

    /// <summary>Call before the heads of a frame. All frames between two repairs count as one summary.</summary>
    public void OnSummary()
    {
        if (IsAnswered)
        {
            return;
        }

        _unanswered = 0;
        _summaries++;
        foreach ((NodeId origin, Gap gap) in _gaps)
        {
            if (_summaries - gap.LastSummary > OmissionsToClose)
            {
                _gaps.Remove(origin);
            }
        }
    }

    /// <summary>Notes how far both sides hold an origin. The head of a side that does not know the origin is the default value.</summary>
    public void OnHeads(NodeId origin, HeadDigest mine, HeadDigest theirs, TimeSpan now)
    {
        int order = PositionOf(mine).CompareTo(PositionOf(theirs));
        if (order == 0 && mine.Content == theirs.Content && mine.Surface == theirs.Surface)
        {
            _gaps.Remove(origin);
            return;
        }

        (ulong Epoch, ulong Version) ahead = PositionOf(order > 0 ? mine : theirs);
        (ulong Epoch, ulong Version) behind = PositionOf(order > 0 ? theirs : mine);
        bool isConflict = order == 0 && mine.Content != theirs.Content;
        Gap? known = _gaps.GetValueOrDefault(origin);
        if (known is not null && known.IsStillOpen(behind, ahead, isConflict))
        {
            _gaps[origin] = known with { LastSeen = now, LastSummary = _summaries };
        }
        else if (known is not null || _gaps.Count < WireLimits.Origins)
        {
            _gaps[origin] = new Gap(behind, ahead, isConflict, Since: now, LastSeen: now, _summaries);
        }
    }

    private static (ulong Epoch, ulong Version) PositionOf(HeadDigest head) => (head.Epoch, head.Version);

    /// <summary>A difference in one origin, with the positions of the two sides when it was first seen.</summary>
    /// <param name="IsConflict">The sides had different entries at the same position.</param>
    private sealed record Gap(
        (ulong Epoch, ulong Version) Behind, (ulong Epoch, ulong Version) Ahead, bool IsConflict,
        TimeSpan Since, TimeSpan LastSeen, int LastSummary)
    {
        public bool IsLasting => LastSeen - Since >= LastingAfter;

        public bool IsStillOpen((ulong Epoch, ulong Version) behind, (ulong Epoch, ulong Version) ahead, bool isConflict)
        {
            bool hasNotCaughtUp = behind.CompareTo(Ahead) < 0;
            bool hasNotMoved = behind == Behind && ahead == Ahead;
            return hasNotCaughtUp || hasNotMoved || (isConflict && IsConflict);
        }
    }
}
